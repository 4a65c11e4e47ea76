/**
 * A queue of task batches that the thread has not unpacked yet. Batches can arrive while an asynchronous task
 * is running, so it is a linked list that uses no built-in method which the task could have replaced.
 */

import type { RunTasks } from "../channel/messages.ts";

interface Node {
  readonly batch: RunTasks;
  next: Node | undefined;
}

/** A queue of batches. */
export class BatchQueue {
  #first: Node | undefined = undefined;
  #last: Node | undefined = undefined;

  /** Whether no batch is queued. */
  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  /** Appends a batch. */
  add(batch: RunTasks): void { // hot: per batch
    const node: Node = { batch, next: undefined };
    if (this.#last === undefined) this.#first = node;
    else this.#last.next = node;
    this.#last = node;
  }

  /** Removes all batches, and passes each to `read` in order. */
  drain(read: (batch: RunTasks) => void): void { // hot: per batch
    for (let node = this.#first; node !== undefined; node = node.next) read(node.batch);
    this.#first = this.#last = undefined;
  }
}
