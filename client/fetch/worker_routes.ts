/**
 * Tracks whether a client has high latency to its cluster, and whether it can reach workers.
 * `result_fetcher.ts`, `scatter.ts` and `../actors.ts` use this to choose between a direct request and one
 * through the scheduler.
 */

import { CommTimeoutError } from "../../comm/core/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { isRelayed, VIA_SCHEDULER } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Latency } from "../../comm/rpc/latency.ts";
import { UnansweredError } from "../../comm/rpc/min_transfer_rate.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { DialLimits } from "../../comm/rpc/pooled_requests.ts";

const logger = getLogger("distributed.client");

/** Limits for dialling a worker. They are low, because the scheduler can relay the request instead. */
export const SHORT_DIAL: DialLimits = { timeout: 2000, tries: 1 };
/** Number of failed dials before all workers count as unreachable. A single worker may just be gone. */
const FAILURES_MIN = 2;
/**
 * Maximum size in bytes of a fetch that a high-latency client sends through the scheduler. Up to this size,
 * that is faster than opening a new connection to a worker.
 */
const RELAYED_BYTES = 8 * 2 ** 20;
/**
 * Maximum size in bytes of a fetch or upload that goes through the scheduler while no worker has been reached
 * yet. Until then, it is not known whether dialling a worker can succeed.
 */
const UNTRIED_BYTES = 64 * 2 ** 20;
/** Milliseconds for which an unresponsive worker is not asked for results. */
const UNRESPONSIVE_MS = 60_000;
/** First and longest pause between two probes, in milliseconds. */
const PROBE_MS = { first: 1000, most: 60_000 };
/** A `get_data` request for no keys, used as a probe. */
const NO_RESULTS = { keys: [], who: null };

/** What {@linkcode WorkerRoutes} needs from its session. */
export interface RouteParts {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
  /** The clock for probes and back-off. */
  readonly clock: Pick<Clock, "now">;
  /** Whether the client may dial workers (`directToWorkers`). Default: true. */
  readonly mayDial?: boolean;
  /** Whether the scheduler can relay requests to workers. Default: false. */
  readonly relays?: boolean | undefined;
  /** Tells whether the latency to the scheduler is high. Default: it is low. */
  readonly distance?: Pick<Latency, "isFar"> | undefined;
}

/** A client's knowledge of which workers it can reach directly. */
export class WorkerRoutes {
  readonly #parts: RouteParts;
  /** Whether any worker has accepted a connection. After that, a failure only concerns that one worker. */
  #hasReached = false;
  #failures = 0;
  #lastFailure: { readonly worker: Address; readonly time: number } | undefined = undefined;
  /** Earliest time of the next probe. */
  #probeAt = 0;
  #probePauseMs = PROBE_MS.first;
  /** Workers that timed out, each with the time until which it is skipped. */
  readonly #unresponsive = new Map<Address, number>();
  #isGatherRefused = false;

  constructor(parts: RouteParts) {
    this.#parts = parts;
  }

  /**
   * Whether latency to the scheduler is high and the scheduler can relay requests. Relaying is then faster
   * than dialling workers, for small values and broadcasts.
   */
  get isFar(): boolean {
    return this.#parts.relays === true && this.#parts.distance?.isFar === true;
  }

  /**
   * Whether it is still unknown if this client can reach workers directly: the scheduler can relay requests,
   * and no worker has been reached yet.
   */
  get isInDoubt(): boolean {
    return this.#parts.relays === true && !this.#hasReached;
  }

  /** Whether workers are not dialled at all: `directToWorkers` is false, or none is reachable. */
  get isCutOff(): boolean {
    return this.#parts.mayDial === false || (this.isInDoubt && this.#failures >= FAILURES_MIN);
  }

  /** Whether to dial a worker. While none is reachable, this occasionally probes one in the background. */
  shouldDial(worker: Address): boolean { // hot: per result
    if (worker === VIA_SCHEDULER) return false;
    if (!this.isCutOff) return true;
    if (isRelayed(worker)) return this.#parts.mayDial !== false;
    this.#probe(worker);
    return false;
  }

  /**
   * Whether to try fetching results of `nbytes` bytes through the scheduler before asking workers. May start
   * a background probe of `holder`, a worker that holds one of the results.
   */
  shouldGather(nbytes: number, holder: Address | undefined): boolean {
    if (!this.isFar || this.isCutOff || this.#isGatherRefused) return false;
    return nbytes <= RELAYED_BYTES || (holder !== undefined && this.relaysWhileProbing(nbytes, holder));
  }

  /** Records that the scheduler refuses to fetch results for this client. */
  noteGatherRefused(): void {
    this.#isGatherRefused = true;
  }

  /**
   * Whether to send a transfer of `nbytes` bytes through the scheduler, because latency is high and no worker
   * has been reached yet. If so, `worker` is probed in the background, so that later transfers can go
   * directly.
   */
  relaysWhileProbing(nbytes: number, worker: Address): boolean {
    if (!this.isFar || !this.isInDoubt || nbytes > UNTRIED_BYTES || isRelayed(worker)) return false;
    if (worker !== VIA_SCHEDULER) this.#probe(worker);
    return true;
  }

  /** Records that a worker could not be dialled, or did not deliver results in time. */
  markUnresponsive(worker: Address, error: CommTimeoutError): void {
    if (isFailedDial(error) && !this.isUnresponsive(worker)) this.#dialOnceMore(worker);
    this.#unresponsive.set(worker, this.#parts.clock.now() + UNRESPONSIVE_MS);
  }

  /**
   * Dials a worker once more after a timeout, because the timeout may only mean that one side was busy. If
   * the worker replies, it is marked as responsive again.
   */
  #dialOnceMore(worker: Address): void {
    // Use the pool directly, because `this.call` would count a second failure of this worker as evidence that
    // no worker is reachable.
    this.#parts.pool.call(worker, WORKER_OPERATIONS.get_data, NO_RESULTS, undefined, SHORT_DIAL).then(() => {
      this.#hasReached ||= !isRelayed(worker);
      this.#unresponsive.delete(worker);
    }, () => {});
  }

  /** Whether a worker timed out recently. */
  isUnresponsive(worker: Address): boolean { // hot: per result
    const until = this.#unresponsive.get(worker);
    if (until === undefined) return false;
    if (this.#parts.clock.now() < until) return true;
    this.#unresponsive.delete(worker);
    return false;
  }

  /** Like {@linkcode ConnectionPool.call}, and records whether the worker was reached. */
  readonly call: ConnectionPool["call"] = async (worker, operation, request, signal, ...more) => {
    // A relayed worker is dialled through the scheduler, which says nothing about other workers.
    if (isRelayed(worker)) return await this.#parts.pool.call(worker, operation, request, signal, ...more);
    const began = this.#parts.clock.now();
    try {
      const reply = await this.#parts.pool.call(worker, operation, request, signal, ...more);
      this.#hasReached = true;
      return reply;
    } catch (error) {
      if (isFailedDial(error)) this.#noteFailure(worker, began, error);
      // The call was aborted before it showed whether the worker is reachable, so probe the worker.
      else if (signal?.aborted === true && this.isInDoubt) this.#probe(worker);
      throw error;
    }
  };

  #noteFailure(worker: Address, began: number, error: Error): void {
    // An open connection to this worker proves that it is reachable. The dial may have timed out only because
    // earlier requests congest the network.
    this.#hasReached ||= this.#parts.pool.openComms.some(({ peerAddress }) => peerAddress === worker);
    const last = this.#lastFailure;
    if (last?.worker === worker && began <= last.time) return; // concurrent dials count as one failure
    this.#lastFailure = { worker, time: this.#parts.clock.now() };
    if (++this.#failures !== FAILURES_MIN || !this.isInDoubt) return;
    logger.warning(
      `No worker can be reached from here, so values and actor calls go through the scheduler. ` +
        `Connect with { directToWorkers: false } to skip the failing attempts. ${error.message}`,
    );
  }

  /** Sends an empty request to a worker, if a probe is due. Closing the pool aborts the request. */
  #probe(worker: Address): void {
    if (this.#parts.mayDial === false || this.#parts.clock.now() < this.#probeAt) return;
    this.#probeAt = Infinity;
    this.call(worker, WORKER_OPERATIONS.get_data, NO_RESULTS, undefined, SHORT_DIAL).catch(() => {
      this.#probeAt = this.#parts.clock.now() + this.#probePauseMs;
      this.#probePauseMs = Math.min(2 * this.#probePauseMs, PROBE_MS.most);
    });
  }
}

/** Whether a request failed because no connection could be opened, and so was never sent. */
export function isFailedDial(error: unknown): error is CommTimeoutError {
  return error instanceof CommTimeoutError && !(error instanceof UnansweredError);
}
