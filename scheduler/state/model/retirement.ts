/**
 * Records of workers that are being drained, and of requests that wait for them. `retire.ts` has the logic.
 */

import type { Address, WorkerStatus } from "../../../protocol/messages/types/field_validators.ts";
import type { ReplicaRequests } from "../features/retirement/replica_requests.ts";
import type { Renewal } from "../replicas/replica_retry_schedule.ts";
import type { WorkerDescription, WorkerState } from "./worker_state.ts";

/**
 * How many workers to close. Without `n` and `target`, idle workers are closed as long as the remaining
 * workers have `memoryRatio` times the memory that all results take.
 */
export interface DownscaleOptions {
  /** Number of workers to close. */
  readonly n?: number | undefined;
  /** Close workers until this many remain. */
  readonly target?: number | undefined;
  /** Minimum number of workers to keep. */
  readonly minimum?: number | undefined;
  /** Memory that the remaining workers must have, as a multiple of the size of all results. Default: 2. */
  readonly memoryRatio?: number | undefined;
}

/** Which workers to retire, and what to do with them once they are drained. */
export interface RetireOptions extends DownscaleOptions {
  /** Worker addresses. Exclusive with `names`; without either, the cheapest workers to close are chosen. */
  readonly workers?: readonly string[] | undefined;
  /** Worker names. */
  readonly names?: readonly string[] | undefined;
  /** Whether the workers are told to shut down. If not, the caller must stop them. Default: false. */
  readonly closeWorkers?: boolean | undefined;
  /** Whether the scheduler removes the workers as soon as they are drained. Default: true. */
  readonly remove?: boolean | undefined;
  /**
   * Stimulus id, for the log.
   *
   * @internal
   */
  readonly stimulusId?: string | undefined;
}

/** A worker that is being drained. */
export interface Retirement {
  /** The worker. */
  readonly worker: WorkerState;
  /** Status to restore if the worker can't be drained. */
  previous: WorkerStatus;
  /** Id of the stimulus that started the retirement. */
  readonly stimulusId: string;
  /** The worker that was asked to fetch each result. */
  readonly asked: ReplicaRequests;
  /**
   * Whether the worker will close even if it can't be drained completely. If true, every result that can be
   * moved is moved, and draining waits for paused workers to resume so that they can receive results.
   */
  isThorough: boolean;
  /**
   * Number of periodic checks that found a result for which no receiver was available. It is reset when a
   * requested replica arrives. If `isThorough` is true, it is also reset when all results have a receiver.
   */
  pausedChecks: number;
  /** Whether the `worker-retiring` event was emitted. */
  isLogged: boolean;
  /** Earliest time of the next check after replicas have changed, in seconds since the epoch. */
  checkAt: number;
  /** Schedule for repeating the requests for missing replicas. */
  readonly renewal: Renewal;
}

/** A request that waits for workers to be retired. */
export interface RetireRequest {
  /** Options of the request. */
  readonly options: RetireOptions;
  /** Id of the stimulus that made the request. */
  readonly stimulusId: string;
  /** Workers that are not drained yet. */
  readonly waiting: Set<WorkerState>;
  /** Workers that were retired. */
  readonly retired: Record<Address, WorkerDescription>;
}
