/**
 * Inputs of tasks that a thread has used. They are in memory that it shares with others, which is freed when
 * each of them has looked for garbage. Others would wait for a look, so it is taken when the thread is idle,
 * unless there is much.
 *
 * @module
 */

import { setTimeout } from "node:timers";
import { freeDropped, noteDropped } from "../../../../internal/v8/shared_memory.ts";

/** Milliseconds without a task after which a thread is idle. */
const IDLE_MS = 1000;

/** A copy, because tasks can replace the global one. */
const now = performance.now.bind(performance);

/** What one thread has used. */
export class UsedInputs {
  readonly #isResting: () => boolean;
  /** Bytes that the latest tasks use. */
  #bytes = 0;
  #restsSince = 0;
  #isWaiting = false;

  /** @param isResting Whether the thread has nothing to do. */
  constructor(isResting: () => boolean) {
    this.#isResting = isResting;
  }

  /** Notes that the thread got tasks with `bytes` bytes of inputs. Earlier inputs count as used. */
  add(bytes: number): void { // hot: per batch
    if (this.#bytes > 0) noteDropped(this.#bytes);
    this.#bytes = bytes;
  }

  /** The thread has nothing left to do. */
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
      if (!this.#isResting()) return; // it will rest again
      const left = this.#restsSince + IDLE_MS - now();
      if (left > 0) this.#wait(left);
      else if (freeDropped(true)) this.#wait(IDLE_MS); // a look can take a while, or is not due yet
    }, milliseconds);
  }
}
