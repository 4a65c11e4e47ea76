/**
 * The client that is meant where none is named, as in Dask (`Client.current`).
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { DistributedError } from "../../internal/errors.ts";
import { findPlace } from "../../internal/task_place.ts";

/** What a client does where the program did not name one. */
export interface CurrentClient {
  /** Submits delayed tasks. */
  compute(value: unknown, options?: { fuse?: boolean }): unknown;
}

/** Open clients, the latest last. */
const open = new Set<CurrentClient>();
/** The client of the function that runs. */
const chosen = new AsyncLocalStorage<CurrentClient>();
/** Clients of tasks, of which several can be in one thread. */
const ofTasks = new WeakMap<object, CurrentClient>();

/** Notes an open client, until the returned function is called. */
export function noteCurrent(client: CurrentClient): () => void {
  open.add(client);
  const task = findPlace()?.task();
  if (task !== undefined) ofTasks.set(task, client);
  return () => void open.delete(client);
}

/** Calls `fn`, to which `client` is the current one, also after it has waited for something. */
export function runAsCurrent<T>(client: CurrentClient, fn: () => T): T {
  return chosen.run(client, fn);
}

/**
 * Returns the current client: that of the function around, else the one that was opened last.
 *
 * @throws {DistributedError} With code `"NO_CLIENT"`, if none is open.
 */
export function currentClient(what: string): CurrentClient {
  const around = chosen.getStore() ?? ofTasks.get(findPlace()?.task() ?? {});
  const client = around !== undefined && open.has(around) ? around : [...open].at(-1);
  if (client !== undefined) return client;
  throw new DistributedError(
    "NO_CLIENT",
    `${what} needs a client, and none is open: call Client.connect first`,
  );
}
