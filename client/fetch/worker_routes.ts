/**
 * Whether a client is far from its cluster, and whether it reaches workers
 * (`docs/decisions/0118-distant-clients.md`). `results.ts`, `scatter.ts` and `../actors.ts` choose by that
 * between a worker and the scheduler.
 *
 * @module
 */

import { CommTimeoutError } from "../../comm/core/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Distance } from "../../comm/rpc/distance.ts";
import { UnansweredError } from "../../comm/rpc/pace.ts";
import type { ConnectionPool, DialLimits } from "../../comm/rpc/pool.ts";

const logger = getLogger("distributed.client");

/** Limits for dialling a worker. They are low, because the scheduler can do the same work. */
export const SHORT_DIAL: DialLimits = { timeout: 2000, tries: 1 };
/** Dials that must fail before all workers count as out of reach. A single worker may just be gone. */
const FAILURES_MIN = 2;
/** Bytes of results that a distant client gets through the scheduler at a time: a new link takes longer. */
const RELAYED_BYTES = 8 * 2 ** 20;
/** The same for results and values, until a worker was reached: the dial may also be in vain. */
const UNTRIED_BYTES = 64 * 2 ** 20;
/** Milliseconds for which a silent worker is not asked for results. */
const SILENT_MS = 60_000;
/** First and longest pause between two probes, in milliseconds. */
const PROBE_MS = { first: 1000, most: 60_000 };
/** The request of a probe. */
const NO_RESULTS = { keys: [], who: null };

/** What {@linkcode WorkerRoutes} needs from its session. */
export interface RouteParts {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
  /** Time. */
  readonly clock: Pick<Clock, "now">;
  /** Whether the program lets its client dial workers. Default: true. */
  readonly mayDial?: boolean;
  /** Whether the scheduler says that it can ask workers for its clients. Default: false. */
  readonly relays?: boolean | undefined;
  /** How far the scheduler is. Default: near. */
  readonly distance?: Pick<Distance, "isFar"> | undefined;
}

/** What a client has learnt about its ways to workers. */
export class WorkerRoutes {
  readonly #parts: RouteParts;
  /** Whether any worker ever took a link. From then on, failures are those of single workers. */
  #hasReached = false;
  #failures = 0;
  #lastFailure: { readonly worker: Address; readonly time: number } | undefined = undefined;
  /** When the next probe may begin. */
  #probeAt = 0;
  #probePauseMs = PROBE_MS.first;
  /** Workers that gave no results in time, with the time until which they are not asked again. */
  readonly #silent = new Map<Address, number>();
  #isGatherRefused = false;

  constructor(parts: RouteParts) {
    this.#parts = parts;
  }

  /** Whether round trips are dear. The scheduler then is the quicker way for small values and broadcasts. */
  get isFar(): boolean {
    return this.#parts.relays === true && this.#parts.distance?.isFar === true;
  }

  /** Whether a failed dial may mean that the client reaches no worker, though the scheduler does. */
  get isInDoubt(): boolean {
    return this.#parts.relays === true && !this.#hasReached;
  }

  /** Whether no worker is dialled: the program said so, or they are all out of reach. */
  get isCutOff(): boolean {
    return this.#parts.mayDial === false || (this.isInDoubt && this.#failures >= FAILURES_MIN);
  }

  /** Whether to dial a worker. If none is in reach, that is now and then tried again in the background. */
  shouldDial(worker: Address): boolean { // hot: per result
    if (!this.isCutOff) return true;
    this.#probe(worker);
    return false;
  }

  /** Whether to ask the scheduler first for results of this size. It may probe `holder`, who has one. */
  shouldGather(nbytes: number, holder: Address | undefined): boolean {
    if (!this.isFar || this.isCutOff || this.#isGatherRefused) return false;
    return nbytes <= RELAYED_BYTES || (holder !== undefined && this.relaysWhileProbing(nbytes, holder));
  }

  /** Notes that the scheduler does not fetch results for this client. */
  noteGatherRefused(): void {
    this.#isGatherRefused = true;
  }

  /**
   * Whether a distant client, which has reached no worker yet, passes this much through the scheduler. If so,
   * `worker` is tried in the background, for later values.
   */
  relaysWhileProbing(nbytes: number, worker: Address): boolean {
    if (!this.isFar || !this.isInDoubt || nbytes > UNTRIED_BYTES) return false;
    this.#probe(worker);
    return true;
  }

  /** Notes that a worker could not be dialled, or gave no results in time. */
  noteSilent(worker: Address, error: CommTimeoutError): void {
    if (isFailedDial(error) && !this.isSilent(worker)) this.#dialOnceMore(worker);
    this.#silent.set(worker, this.#parts.clock.now() + SILENT_MS);
  }

  /** A dial also fails if this program or the worker is busy meanwhile. An answer ends the silence. */
  #dialOnceMore(worker: Address): void {
    // Not by `call`: a second failure of the same worker says nothing about the others.
    this.#parts.pool.call(worker, WORKER_OPERATIONS.get_data, NO_RESULTS, undefined, SHORT_DIAL).then(() => {
      this.#hasReached = true;
      this.#silent.delete(worker);
    }, () => {});
  }

  /** Whether a worker was silent a short while ago. */
  isSilent(worker: Address): boolean { // hot: per result
    const until = this.#silent.get(worker);
    if (until === undefined) return false;
    if (this.#parts.clock.now() < until) return true;
    this.#silent.delete(worker);
    return false;
  }

  /** As {@linkcode ConnectionPool.call}; it notes whether the worker was reached. */
  readonly call: ConnectionPool["call"] = async (worker, operation, request, signal, ...more) => {
    const began = this.#parts.clock.now();
    try {
      const reply = await this.#parts.pool.call(worker, operation, request, signal, ...more);
      this.#hasReached = true;
      return reply;
    } catch (error) {
      if (isFailedDial(error)) this.#noteFailure(worker, began, error);
      else if (signal?.aborted === true && this.isInDoubt) this.#probe(worker); // short waits tell nothing
      throw error;
    }
  };

  #noteFailure(worker: Address, began: number, error: Error): void {
    // The first requests to it may still be under way, and fill the network so that further dials are slow.
    this.#hasReached ||= this.#parts.pool.openComms.some(({ peerAddress }) => peerAddress === worker);
    const last = this.#lastFailure;
    if (last?.worker === worker && began <= last.time) return; // they waited together
    this.#lastFailure = { worker, time: this.#parts.clock.now() };
    if (++this.#failures !== FAILURES_MIN || !this.isInDoubt) return;
    logger.warning(
      `No worker can be reached from here, so values and calls of actors go through the scheduler. ` +
        `Connect with { directToWorkers: false } to save the wait. ${error.message}`,
    );
  }

  /** Asks a worker for no results, if a probe is due. The pool ends the request when it closes. */
  #probe(worker: Address): void {
    if (this.#parts.mayDial === false || this.#parts.clock.now() < this.#probeAt) return;
    this.#probeAt = Infinity;
    this.call(worker, WORKER_OPERATIONS.get_data, NO_RESULTS, undefined, SHORT_DIAL).catch(() => {
      this.#probeAt = this.#parts.clock.now() + this.#probePauseMs;
      this.#probePauseMs = Math.min(2 * this.#probePauseMs, PROBE_MS.most);
    });
  }
}

/** Whether a request failed because no link could be opened. Then it was not sent. */
export function isFailedDial(error: unknown): error is CommTimeoutError {
  return error instanceof CommTimeoutError && !(error instanceof UnansweredError);
}
