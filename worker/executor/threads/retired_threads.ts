/** Tracks threads that were replaced in good order. Each finishes its remaining tasks, and is then closed. */

import type { ExecutorThread } from "./executor_thread.ts";

/** Number of polls for which an idle thread stays open, so that its tasks' clients can finish closing. */
const LINGER_POLLS = 2;

/** Threads that take no requests, and have not ended yet. */
export class RetiredThreads {
  /** The number of polls at which each thread was idle. */
  readonly #threads = new Map<ExecutorThread, number>();
  readonly #onStuck: (thread: ExecutorThread) => void;

  /** `onStuck` takes over a thread that does not exit when asked to. */
  constructor(onStuck: (thread: ExecutorThread) => void) {
    this.#onStuck = onStuck;
  }

  /** Adds a thread that has left the pool. */
  add(thread: ExecutorThread): void {
    this.#threads.set(thread, 0);
    this.closeIfDone(thread);
  }

  /** Forgets a thread. Returns whether it was retired. */
  delete(thread: ExecutorThread): boolean {
    return this.#threads.delete(thread);
  }

  /** Closes a retired thread that has nothing left to do. Ignores any other thread. */
  closeIfDone(thread: ExecutorThread): void {
    const polls = this.#threads.get(thread);
    if (polls === undefined || !thread.isIdle) return;
    if (!thread.hasHadClients || polls >= LINGER_POLLS) thread.close();
  }

  /** Called periodically: gives up on the threads that have not exited `maxPolls` calls after their close. */
  poll(maxPolls: number): void {
    for (const [thread, polls] of this.#threads) {
      if (thread.isIdle) this.#threads.set(thread, polls + 1);
      if (polls >= LINGER_POLLS + maxPolls && this.delete(thread)) this.#onStuck(thread);
    }
  }

  /** Iterates over the threads. */
  [Symbol.iterator](): Iterator<ExecutorThread> {
    return this.#threads.keys();
  }
}
