/**
 * Copies that a leaving worker waits for.
 *
 * @module
 */

import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

interface Copy {
  readonly receiver: WorkerState;
  /** What it counts for there. The size of the result may change meanwhile. */
  readonly bytes: number;
}

/**
 * The worker that was asked to fetch each result. It keeps {@linkcode WorkerState.comingBytes}, so that
 * choosing a receiver takes no look at the results of all other workers that leave.
 */
export class AskedCopies implements Iterable<readonly [TaskState, Copy]> {
  readonly #copies = new Map<TaskState, Copy>();

  /** Number of results. */
  get size(): number {
    return this.#copies.size;
  }

  /** Returns the worker that was asked for a result, if any. */
  receiverOf(ts: TaskState): WorkerState | undefined {
    return this.#copies.get(ts)?.receiver;
  }

  /** Notes that a worker is asked for a result, in place of any other, and gets `bytes` more by that. */
  set(ts: TaskState, receiver: WorkerState, bytes: number): void {
    this.delete(ts);
    this.#copies.set(ts, { receiver, bytes });
    receiver.comingBytes += bytes;
  }

  /** Forgets a result. */
  delete(ts: TaskState): void {
    const copy = this.#copies.get(ts);
    if (copy === undefined) return;
    this.#copies.delete(ts);
    copy.receiver.comingBytes -= copy.bytes;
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
