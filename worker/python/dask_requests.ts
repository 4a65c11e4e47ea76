/** Handlers for the worker requests that only Dask's Python scheduler sends: `gather` and `free_keys`. */

import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { DASK_REQUESTS } from "../../protocol/messages/requests/dask_scheduler_requests.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { gatherFromWorkers, getDataWithRetries, type Results } from "../../comm/rpc/gather_from_workers.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { getDataOfPeer, IncomingFiles } from "../memory/file_transfers.ts";

const logger = getLogger("distributed.worker");

/** The view of a worker that these handlers use. */
export interface DaskWorker {
  /** Contact address. */
  readonly address: Address;
  /** Clock and randomness, for the back-off from busy peers. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  /** Connections to peers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** The result store. */
  readonly store: { has(key: Key): boolean };
  /** The state machine's driver, which stores and frees results. */
  readonly driver: {
    takeData(data: ReadonlyMap<Key, Serialized>): unknown;
    free(keys: readonly Key[]): void;
  };
}

/** Returns the handlers, keyed by operation. `started` returns the worker, or throws while it is starting. */
export function daskRequests(started: () => DaskWorker): Handlers<typeof DASK_REQUESTS> {
  return {
    gather: async ({ who_has }, _comm, signal) => {
      const worker = started();
      const keys = (Object.keys(who_has) as Key[]).filter((key) => !worker.store.has(key));
      const { data, missing } = await gatherFromWorkers(keys, {
        holders: (wanted) => new Map(wanted.map((key) => [key, who_has[key] ?? []])),
        ask: (holder, wanted, given) => ask(worker, holder, wanted, given),
      }, signal);
      worker.driver.takeData(data);
      return missing.length === 0 ? { status: "OK" } : { status: "partial-fail", keys: missing };
    },
    free_keys: ({ keys }) => {
      started().driver.free(keys);
      return null;
    },
  };
}

/** Fetches results from a peer; undefined if it is unreachable. */
async function ask(
  { address, platform, pool }: DaskWorker,
  holder: Address,
  keys: readonly Key[],
  signal: AbortSignal,
): Promise<Results | undefined> {
  using incoming = new IncomingFiles(undefined, keys); // in memory, from where the store may spill them
  const request = (some: readonly Key[]) =>
    getDataOfPeer(pool, holder, { keys: some, who: address }, signal, (part) => incoming.take(part));
  try {
    const results = await getDataWithRetries(keys, request, platform, signal);
    return new StringMap([...results, ...incoming.results as Results]);
  } catch (error) {
    const isGone = [CommClosed, CommAuthError, TimeoutError].some((kind) => error instanceof kind);
    if (signal.aborted || !isGone) throw error;
    logger.warning(`Cannot copy from ${holder}: ${messageOf(error)}`);
    return undefined;
  }
}
