/** Collects results for clients that can't reach the workers (`Scheduler.gather`). */

import { type Platform, systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { gatherFromWorkers, getDataWithRetries, type Results } from "../../comm/rpc/gather_from_workers.ts";
import { gatherFault } from "../../comm/rpc/gather_failure.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import type { GatherReply, GetData } from "../../protocol/messages/requests/data_transfer.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { SecurityError } from "../../security/material/errors.ts";
import type { DialLimits } from "../../comm/rpc/pooled_requests.ts";
import type { WorkerQueries } from "../state/views/worker_queries.ts";

const logger = getLogger("distributed.scheduler");

/**
 * Errors after which the result is requested from another worker that holds it. A `SecurityError` means that
 * the worker's address is unencrypted, although encryption is required.
 */
const UNREACHABLE = [CommClosed, CommAuthError, TimeoutError, SecurityError];
/**
 * Shorter connect limits for a worker that was unreachable before. Clients retry their requests, and should
 * not wait for the full timeout each time.
 */
const RETRY_DIAL: DialLimits = { timeout: 2000, tries: 1 };
/** Milliseconds between two checks whether an unreachable holder is still expected to rejoin. */
const ABSENT_POLL_MS = 500;
/** Maximum number of keys in a log line. */
const KEYS_LOGGED = 10;

/** What a {@linkcode Gatherer} needs from its scheduler. */
export interface GatherHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** What the state machine knows about workers, such as the keys that each was told to free. */
  readonly workers: Pick<
    WorkerQueries,
    "freesOf" | "willFree" | "isAbsent" | "whyExpired" | "isOpenToPython"
  >;
  /** Returns the addresses of the workers that hold each key now; an empty list for an unknown key. */
  holders(keys: readonly Key[]): ReadonlyMap<Key, readonly Address[]>;
  /** Called when a worker is missing keys that it should hold. */
  onLacking(worker: Address, keys: readonly Key[]): void;
  /** Called when keys can't be fetched from a worker, and retrying would not help. */
  onUnreachable(worker: Address, keys: readonly Key[], reason: string): void;
}

/** Collects results from their holders. */
export class Gatherer {
  readonly #host: GatherHost;
  readonly #platform: Pick<Platform, "clock" | "ids">;
  readonly #log: RateLimitedLog;
  /** The last error of each unreachable worker, so that it is logged only once. */
  readonly #unreachable = new Map<Address, unknown>();

  constructor(host: GatherHost, platform: Pick<Platform, "clock" | "ids"> = systemPlatform) {
    this.#host = host;
    this.#platform = platform;
    this.#log = new RateLimitedLog((text) => logger.error(text), platform.clock);
  }

  /** Forgets a worker that left. */
  forget(worker: Address): void {
    this.#unreachable.delete(worker);
  }

  /**
   * Collects `keys` from their holders. If a holder can't be reached, the next one is asked. A busy holder is
   * asked again until it answers or `signal` is aborted.
   *
   * @param serializers Serializers that the client can read; null for all.
   */
  async gather(
    keys: readonly Key[],
    serializers: readonly string[] | null,
    signal: AbortSignal,
  ): Promise<GatherReply> {
    let wasReached = true;
    const reasons: Record<Address, string> = {};
    const { workers } = this.#host;
    /** Number of `free-keys` commands that each worker had been sent when it was asked. */
    const frees = new Map<Address, number>();
    const { data, missing } = await gatherFromWorkers(keys, {
      holders: (wanted) => serializers === null ? this.#host.holders(wanted) : this.#holdersForPython(wanted),
      ask: async (worker, wanted, given) => {
        frees.set(worker, workers.freesOf(worker));
        const got = await this.#ask(worker, {
          keys: wanted,
          who: null,
          ...serializers !== null && { serializers },
        }, given);
        if (got !== undefined) return got;
        wasReached = false;
        const reason = workers.whyExpired(worker);
        if (reason !== undefined) reasons[worker] = reason;
        return undefined;
      },
      onLacking: (worker, lacking) => {
        // Ignore keys that were freed meanwhile: they may have been scattered again after this reply.
        const lost = lacking.filter((key) => !workers.willFree(worker, key, frees.get(worker) ?? 0));
        if (lost.length > 0) this.#host.onLacking(worker, lost);
      },
    }, signal);
    if (missing.length === 0) return { status: "OK", data: Object.fromEntries(data) };
    // A holder that died with the last scheduler stays listed for longer than a client repeats its request.
    while (this.#hasAbsentHolder(missing)) await this.#platform.clock.sleep(ABSENT_POLL_MS, signal);
    const shown = missing.slice(0, KEYS_LOGGED).join(", ") + (missing.length > KEYS_LOGGED ? ", …" : "");
    // If a worker was unreachable, log only at debug level: `#ask` has logged the cause, and clients keep
    // retrying.
    if (wasReached) this.#log.write("clients", `Couldn't gather keys: ${shown}`);
    else logger.debug(`Couldn't gather keys: ${shown}`);
    return { status: "error", keys: missing, ...Object.keys(reasons).length > 0 && { reasons } };
  }

  /** Lists joined workers last, because their replicas of Python's objects are not passed on. */
  #holdersForPython(keys: readonly Key[]): ReadonlyMap<Key, readonly Address[]> {
    const rank = (worker: Address) => Number(!this.#host.workers.isOpenToPython(worker));
    const sorted = new StringMap<Key, readonly Address[]>();
    for (const [key, holders] of this.#host.holders(keys)) {
      sorted.set(
        key,
        holders.toSorted((a, b) => rank(a) - rank(b)),
      );
    }
    return sorted;
  }

  #hasAbsentHolder(keys: readonly Key[]): boolean {
    const { workers } = this.#host;
    return this.#host.holders(keys).values().some((holders) => holders.some((one) => workers.isAbsent(one)));
  }

  async #ask(
    worker: Address,
    request: FieldsOf<GetData>,
    signal: AbortSignal,
  ): Promise<Results | undefined> {
    const { keys } = request;
    try {
      const dial = this.#unreachable.has(worker) ? RETRY_DIAL : undefined;
      const ask = (some: readonly Key[]) =>
        this.#host.pool.call(worker, WORKER_OPERATIONS.get_data, { ...request, keys: some }, signal, dial);
      const got = await getDataWithRetries(
        keys,
        ask,
        this.#platform,
        signal,
        () => this.#unreachable.get(worker),
      );
      this.#unreachable.delete(worker);
      return got;
    } catch (error) {
      if (signal.aborted || !UNREACHABLE.some((kind) => error instanceof kind)) throw error;
      const expired = this.#host.workers.whyExpired(worker); // Deno's TLS does not tell why it refuses a certificate
      if (!this.#unreachable.has(worker)) {
        logger.warning(`Cannot gather from ${worker}: ${expired ?? messageOf(error)}`);
      }
      this.#unreachable.set(worker, error);
      const { isFinal, reason } = gatherFault("the scheduler", worker, error);
      if (isFinal) this.#host.onUnreachable(worker, keys, expired ?? reason);
      return undefined;
    }
  }
}
