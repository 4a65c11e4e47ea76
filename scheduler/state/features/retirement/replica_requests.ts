/** Tracks the replicas that were requested to drain a retiring worker, or for Python tasks. */

import type { TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";

interface Copy {
  readonly receiver: WorkerState;
  /** Bytes added to the receiver's `incomingBytes`. Stored, because the size of the result may change. */
  readonly bytes: number;
}

/**
 * Maps each result to the worker that was asked to fetch it. Maintains {@linkcode WorkerState.incomingBytes},
 * so that choosing a receiver needs no scan of the results of all other retiring workers.
 */
export class ReplicaRequests implements Iterable<readonly [TaskState, Copy]> {
  readonly #copies = new Map<TaskState, Copy>();

  /** Number of results for which a replica was requested. */
  get size(): number {
    return this.#copies.size;
  }

  /** Returns the worker that was asked for a result, if any. */
  receiverOf(ts: TaskState): WorkerState | undefined {
    return this.#copies.get(ts)?.receiver;
  }

  /** Records the receiver of a result, replacing any earlier one, and adds `bytes` to its incoming bytes. */
  set(ts: TaskState, receiver: WorkerState, bytes: number): void {
    this.delete(ts);
    this.#copies.set(ts, { receiver, bytes });
    receiver.incomingBytes += bytes;
  }

  /** Forgets a result. */
  delete(ts: TaskState): void {
    const copy = this.#copies.get(ts);
    if (copy === undefined) return;
    this.#copies.delete(ts);
    copy.receiver.incomingBytes -= copy.bytes;
  }

  /** Forgets all results. */
  clear(): void {
    for (const ts of this.#copies.keys()) this.delete(ts);
  }

  /** The results, with their receivers. */
  [Symbol.iterator](): Iterator<readonly [TaskState, Copy]> {
    return this.#copies.entries();
  }
}
