/**
 * Releases the shared memory of the inputs that a thread has finished with. That memory is freed only after
 * every thread that used it has collected garbage. A collection delays tasks, so it waits until the thread is
 * idle, unless a lot of memory is at stake.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { freeDropped, noteDropped } from "../../../../internal/v8/shared_memory.ts";

/** Milliseconds without a task after which a thread is idle. */
const IDLE_MS = 1000;

/** Captured at load time, because tasks can replace the global. */
const now = performance.now.bind(performance);

/** Counts the shared input bytes of one thread, and schedules their garbage collection. */
export class UsedInputs {
  readonly #isResting: () => boolean;
  /** Shared input bytes of the latest batch. */
  #bytes = 0;
  #restsSince = 0;
  #isWaiting = false;

  /** @param isResting Whether the thread has nothing to do. */
  constructor(isResting: () => boolean) {
    this.#isResting = isResting;
  }

  /**
   * Records a new batch with `bytes` bytes of shared inputs. The previous batch's inputs count as dropped.
   */
  add(bytes: number): void { // hot: per batch
    if (this.#bytes > 0) noteDropped(this.#bytes);
    this.#bytes = bytes;
  }

  /** Schedules the release of used inputs. Call this when the thread runs out of tasks. */
  rest(): void {
    this.add(0);
    this.#restsSince = now();
    if (freeDropped(false)) this.#wait(IDLE_MS);
  }

  #wait(milliseconds: number): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    setTimeout(() => {
      this.#isWaiting = false;
      if (!this.#isResting()) return; // `rest` will be called again
      const left = this.#restsSince + IDLE_MS - now();
      if (left > 0) this.#wait(left);
      // retry: the collection is unfinished, or was throttled
      else if (freeDropped(true)) this.#wait(IDLE_MS);
    }, milliseconds);
  }
}
