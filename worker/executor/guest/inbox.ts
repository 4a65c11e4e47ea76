/**
 * Batches that a thread has not looked at yet. They can come while a task is awaited, so their list takes no
 * method that this task could have replaced.
 *
 * @module
 */

import type { RunTasks } from "../channel/packing.ts";

interface Letter {
  readonly batch: RunTasks;
  next: Letter | undefined;
}

/** A queue of batches. */
export class Inbox {
  #first: Letter | undefined = undefined;
  #last: Letter | undefined = undefined;

  /** Whether it has none. */
  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  /** Adds one at the end. */
  add(batch: RunTasks): void { // hot: per batch
    const letter: Letter = { batch, next: undefined };
    if (this.#last === undefined) this.#first = letter;
    else this.#last.next = letter;
    this.#last = letter;
  }

  /** Removes all, and passes them to `read` in their order. */
  drain(read: (batch: RunTasks) => void): void { // hot: per batch
    for (let letter = this.#first; letter !== undefined; letter = letter.next) read(letter.batch);
    this.#first = this.#last = undefined;
  }
}
