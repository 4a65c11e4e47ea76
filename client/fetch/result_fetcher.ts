/**
 * Fetches results from the workers that hold them, with one request per worker for all of its keys. Results
 * go through the scheduler if a worker is unreachable, and small ones also if latency is high.
 */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { CommClosed, CommTimeoutError, isConnectionFailure } from "../../comm/core/errors.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import { gatherFromWorkers, getDataWithRetries, type Results } from "../../comm/rpc/gather_from_workers.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { inParts } from "../../comm/rpc/split_requests.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { looksRefused } from "../../comm/core/retry.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { GetDataReply } from "../../protocol/messages/requests/data_transfer.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { deserializeInline, deserializeValue } from "../../protocol/values/serialize.ts";
import { sharesMemory } from "../connection/inproc_payload_copies.ts";
import type { PrefetchWindow } from "../futures/prefetch_window.ts";
import { FetchBatcher, type Fetched } from "./fetch_batcher.ts";
import { whileWorkerAlive } from "./worker_liveness.ts";
import { SHORT_DIAL, WorkerRoutes } from "./worker_routes.ts";
import type { KeyState } from "../state/key_state.ts";
import type { DialLimits } from "../../comm/rpc/pooled_requests.ts";

const logger = getLogger("distributed.client");

/** Maximum number of keys in a request that asks the scheduler whether a worker still holds results. */
const CHECKED_KEYS_MAX = 100;
/**
 * Maximum number of `who_has` requests in flight that check whether a worker still holds results. Beyond this
 * number, fetches from the same worker share one request.
 */
const CHECKS_MAX = 8;

/**
 * Names of the serializers that clients can read. Python workers try them in this order, and stop at `error`.
 * They therefore never reach `javascript`, which they don't know.
 */
const SERIALIZERS: readonly string[] = ["dask", "pickle", "error", "javascript"];

/**
 * The task states whose results have not been fetched yet, by key. A key that was submitted in several
 * event-loop turns has several states.
 */
type Wanted = Map<Key, KeyState[]>;

/** Fetches results in serialized form. */
export class ResultFetcher {
  #pool: Pick<ConnectionPool, "call">;
  #platform: Pick<Platform, "clock" | "ids">;
  #scheduler: Address;
  #sharesMemory: boolean;
  readonly #routes: WorkerRoutes;
  /** The last error from each worker that failed to reply, by address. */
  #failures = new Map<Address, Error>();
  /** Why workers are out of reach, as the scheduler said in its last failed `gather`. */
  #reasons: Readonly<Record<string, string>> = {};
  /** The requests in flight that ask the scheduler whether a worker still holds results. */
  readonly #checks = new Set<{ readonly worker: Address; readonly holds: Promise<boolean> }>();
  readonly #batcher = new FetchBatcher((...args) => this.#fetch(...args));

  constructor(
    pool: Pick<ConnectionPool, "call" | "openComms">,
    scheduler: Address,
    platform: Pick<Platform, "clock" | "ids">,
    routes = new WorkerRoutes({ pool, clock: platform.clock }),
  ) {
    this.#routes = routes;
    this.#platform = platform;
    this.#pool = pool;
    this.#scheduler = scheduler;
    this.#sharesMemory = sharesMemory(scheduler);
  }

  /**
   * Adds the results of finished tasks to `fetched`. Returns the tasks whose results could not be fetched.
   *
   * @param ahead The prefetch window of the calling stream. It receives the sizes of the results.
   */
  async fetch(
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
    ahead?: PrefetchWindow,
  ): Promise<KeyState[]> {
    const missing = await this.#batcher.fetch(states, fetched, signal, ahead?.areSmall);
    if (ahead !== undefined) fetched.forEach((result) => ahead.note(result));
    return missing;
  }

  async #fetch(
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
    isAbandoned?: (key: Key) => boolean,
  ): Promise<KeyState[]> {
    const wanted: Wanted = new StringMap();
    let nbytes = 0;
    let holder: Address | undefined;
    for (const state of states) {
      // hot: skip results that arrived inside the scheduler's report, or that were already fetched
      // hot: the result was inlined in its report
      if (state.result !== undefined || fetched.has(state)) continue;
      const same = wanted.get(state.key);
      if (same !== undefined) {
        same.push(state);
        continue;
      }
      wanted.set(state.key, [state]);
      nbytes += state.nbytes;
      holder ??= state.workers[0];
    }
    if (wanted.size === 0) return [];
    if (this.#routes.shouldGather(nbytes, holder)) await this.#tryScheduler(wanted, fetched, signal);
    if (wanted.size > 0) await this.#directly(wanted, fetched, signal);
    // Drop the keys whose callers have all aborted, because these keys were probably released. Asking the
    // scheduler for them would make it log an error, and would delay the other callers.
    for (const key of wanted.keys()) if (isAbandoned?.(key) === true) wanted.delete(key);
    const missing: KeyState[][] = [];
    while (wanted.size > 0) missing.push(await this.#fromScheduler(wanted, fetched, signal));
    return missing.flat();
  }

  /** Tries the scheduler once, and removes the keys that it delivered from `wanted`. */
  async #tryScheduler(wanted: Wanted, fetched: Fetched, signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.#fromScheduler(new StringMap(wanted), fetched, signal, SHORT_DIAL);
    } catch (error) {
      if (signal?.aborted === true) throw error;
      if (error instanceof RpcError) this.#routes.noteGatherRefused();
      else if (!isConnectionFailure(error)) throw error;
    }
    for (const [key, states] of wanted) if (states.every((state) => fetched.has(state))) wanted.delete(key);
  }

  /** Fetches from reachable workers, and removes the keys that they delivered from `wanted`. */
  async #directly(wanted: Wanted, fetched: Fetched, signal: AbortSignal | undefined): Promise<void> {
    const routes = this.#routes;
    const holders = new StringMap<Key, Address[]>();
    for (const [key, [state]] of wanted) {
      // Try only one holder. If it fails, the scheduler is asked, which knows the other holders and whether
      // they are reachable.
      const worker = state?.workers.find((one) => routes.shouldDial(one) && !routes.isUnresponsive(one));
      if (worker !== undefined) holders.set(key, [worker]);
    }
    await this.#fromHolders(holders, wanted, fetched, signal);
    if (routes.isCutOff) return;
    // The scheduler would also wait for an unresponsive holder, so try other holders first.
    const unanswered = [...wanted.keys()].filter((key) =>
      wanted.get(key)?.[0]?.workers.some((one) => routes.isUnresponsive(one))
    );
    if (unanswered.length > 0) {
      await this.#fromHolders(await this.#otherHolders(unanswered, signal), wanted, fetched, signal);
    }
  }

  /** Returns the scheduler's reason why a worker is out of reach, or else its last failure to reply. */
  failureOf(worker: Address): string | undefined {
    return this.#reasons[worker] ?? this.#failures.get(worker)?.message;
  }

  async #fromHolders(
    holders: ReadonlyMap<Key, readonly Address[]>,
    wanted: Wanted,
    fetched: Fetched,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { data } = await gatherFromWorkers([...holders.keys()], {
      holders: (keys) => new StringMap(keys.map((key) => [key, holders.get(key) ?? []])),
      ask: (worker, keys, given) => this.#fromWorker(worker, keys, given),
    }, signal);
    this.#keep(data, wanted, fetched);
  }

  /**
   * Asks the scheduler which workers hold `keys`. Returns one holder per key, skipping workers that are known
   * to be unresponsive.
   */
  async #otherHolders(keys: readonly Key[], signal: AbortSignal | undefined): Promise<Map<Key, Address[]>> {
    const holders = new StringMap<Key, Address[]>();
    await inParts(keys, async (some) => {
      const all = await this.#pool.call(
        this.#scheduler,
        SCHEDULER_OPERATIONS.who_has,
        { keys: some },
        signal,
      );
      for (const key of some) {
        const worker = Object.hasOwn(all, key)
          ? all[key]?.find((one) => !this.#routes.isUnresponsive(one))
          : undefined;
        if (worker !== undefined) holders.set(key, [worker]);
      }
    });
    return holders;
  }

  async #fromWorker(
    worker: Address,
    keys: readonly Key[],
    signal: AbortSignal,
  ): Promise<Results | undefined> {
    try {
      const results = await whileWorkerAlive(
        (given) => {
          const ask = (some: readonly Key[]) => this.#ask(worker, some, given);
          return getDataWithRetries(keys, ask, this.#platform, given, () => this.#failures.get(worker));
        },
        (given) => this.#check(worker, keys, given),
        signal,
        this.#platform.clock,
      );
      this.#failures.delete(worker);
      return results;
    } catch (error) {
      if (signal.aborted || !isConnectionFailure(error)) throw error;
      if (error instanceof CommTimeoutError) this.#routes.markUnresponsive(worker, error);
      // A refused certificate causes the same error on every fetch until it is replaced, so warn only once.
      const isNews = looksRefused(error) && this.#failures.get(worker)?.message !== error.message;
      this.#failures.set(worker, error);
      logger[isNews ? "warning" : "debug"](
        `Cannot fetch from ${worker}, asking the scheduler: ${error.message}`,
      );
      return undefined;
    }
  }

  #ask(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<GetDataReply> {
    return this.#routes.call(worker, WORKER_OPERATIONS.get_data, { keys, who: null }, signal, SHORT_DIAL);
  }

  /**
   * Checks whether a worker still holds any of `keys`. Returns undefined if it does, and otherwise the error
   * with which to abort the fetch.
   */
  async #check(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<Error | undefined> {
    // Thousands of fetches may wait for one worker, so share a check that is already in flight. If the worker
    // still holds the keys of another fetch, it is alive, and this fetch can keep waiting too.
    const other = this.#checks.size < CHECKS_MAX
      ? undefined
      : this.#checks.values().find((one) => one.worker === worker);
    if (other !== undefined && await orAborted(other.holds.catch(() => false), signal)) return undefined;
    const check = { worker, holds: this.#holdsAny(worker, keys.slice(0, CHECKED_KEYS_MAX), signal) };
    this.#checks.add(check);
    const holds = await check.holds.finally(() => this.#checks.delete(check));
    return holds ? undefined : new CommClosed(worker, `"${worker}" no longer holds "${keys[0]}"`);
  }

  async #holdsAny(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<boolean> {
    const holders = await this.#pool.call(this.#scheduler, SCHEDULER_OPERATIONS.who_has, { keys }, signal);
    return keys.some((key) => holders[key]?.includes(worker) === true);
  }

  /**
   * Fetches results through the scheduler, and removes at least one key from `wanted`. Returns the tasks
   * whose results could not be fetched.
   */
  async #fromScheduler(
    wanted: Wanted,
    fetched: Fetched,
    signal: AbortSignal | undefined,
    dial?: DialLimits,
  ): Promise<KeyState[]> {
    const keys = [...wanted.keys()];
    const parts = await inParts(keys, async (some) => {
      const request = { keys: some, serializers: SERIALIZERS };
      const reply = await this.#pool.call(
        this.#scheduler,
        SCHEDULER_OPERATIONS.gather,
        request,
        signal,
        dial,
      );
      if (reply.status !== "OK") {
        this.#reasons = reply.reasons ?? {};
        return reply.keys;
      }
      this.#keep(Object.entries(reply.data) as [Key, unknown][], wanted, fetched);
      return some;
    });
    const failed = parts.flat();
    const missing: KeyState[] = [];
    for (const key of failed.some((name) => wanted.has(name)) ? failed : keys) {
      for (const state of wanted.get(key) ?? []) missing.push(state);
      wanted.delete(key);
    }
    return missing;
  }

  #keep(results: Iterable<[Key, unknown]>, wanted: Wanted, fetched: Fetched): void {
    for (const [key, value] of results) {
      const states = wanted.get(key);
      if (states === undefined || !(value instanceof Serialized)) continue;
      const own = this.#sharesMemory ? isolated(value) : value;
      for (const state of states) fetched.set(state, own);
      wanted.delete(key);
    }
  }
}

/** Whether all results were fetched. */
export function areFetched(states: readonly KeyState[], fetched: Fetched): boolean {
  return states.every((state) => state.result !== undefined || fetched.has(state));
}

/** Deserializes the fetched results of tasks. A result that is needed twice gives two separate values. */
export function valuesOf(states: readonly KeyState[], fetched: Fetched): unknown[] {
  const lastUse = new Map<Serialized | undefined, number>();
  if (fetched.size > 0) states.forEach((state, i) => lastUse.set(fetched.get(state), i));
  return states.map((state, i) => {
    if (state.result !== undefined) return deserializeInline(state.result);
    const serialized = fetched.get(state);
    if (serialized === undefined) throw new Error(`The result of "${state.key}" has not been fetched`);
    return deserializeValue(lastUse.get(serialized) === i ? serialized : isolated(serialized));
  });
}
