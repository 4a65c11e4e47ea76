/** Tracks the default client, as in Dask (`Client.current`). */

import { AsyncLocalStorage } from "node:async_hooks";
import { DistributedError } from "../../internal/errors.ts";
import { findTaskServices } from "../../runtime/task_client_interface.ts";

/** The part of a client that `Delayed.compute` uses. */
export interface CurrentClient {
  /** Submits delayed tasks. */
  compute(value: unknown, options?: { fuse?: boolean }): unknown;
}

/** Open clients, the latest last. */
const open = new Set<CurrentClient>();
/** The client that `Client.asCurrent` set for the current async context. */
const chosen = new AsyncLocalStorage<CurrentClient>();
/** The client of each task; several tasks with clients can run in one thread. */
const ofTasks = new WeakMap<object, CurrentClient>();

/** Registers an open client, until the returned function is called. */
export function noteCurrent(client: CurrentClient): () => void {
  open.add(client);
  const task = findTaskServices()?.task();
  if (task !== undefined) ofTasks.set(task, client);
  return () => void open.delete(client);
}

/** Calls `fn` with `client` as the current client, also across its `await`s. */
export function runAsCurrent<T>(client: CurrentClient, fn: () => T): T {
  return chosen.run(client, fn);
}

/**
 * Returns the current client: that of the async context or task, otherwise the most recently opened one.
 *
 * @throws {DistributedError} With code `"NO_CLIENT"`, if none is open.
 */
export function currentClient(what: string): CurrentClient {
  const around = chosen.getStore() ?? ofTasks.get(findTaskServices()?.task() ?? {});
  const client = around !== undefined && open.has(around) ? around : [...open].at(-1);
  if (client !== undefined) return client;
  throw new DistributedError(
    "NO_CLIENT",
    `${what} needs a client, and none is open: call Client.connect first`,
  );
}
