/**
 * A queue of task batches that the thread has not unpacked yet. Batches can arrive while an asynchronous task
 * is running, so it is a linked list that uses no built-in method which the task could have replaced.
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

  /** Whether no batch is queued. */
  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  /** Appends a batch. */
  add(batch: RunTasks): void { // hot: per batch
    const letter: Letter = { batch, next: undefined };
    if (this.#last === undefined) this.#first = letter;
    else this.#last.next = letter;
    this.#last = letter;
  }

  /** Removes all batches, and passes each to `read` in order. */
  drain(read: (batch: RunTasks) => void): void { // hot: per batch
    for (let letter = this.#first; letter !== undefined; letter = letter.next) read(letter.batch);
    this.#first = this.#last = undefined;
  }
}
