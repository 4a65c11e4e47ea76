/**
 * The shape of a graph whose tasks are numbered from 0. It makes no object for a task: there can be millions.
 *
 * @module
 */

import { assert } from "../assert.ts";

/** For each task a list of others, such as its inputs. One can be in a list several times. */
export class Edges {
  /** All lists, one behind the other. */
  readonly #targets: Uint32Array;
  /** Where each list begins, and where the last one ends. */
  readonly #starts: Uint32Array;
  #lists = 0;
  #size = 0;

  /** Makes room for so many tasks, and for at most so many edges. */
  constructor(tasks: number, edges: number) {
    this.#targets = new Uint32Array(edges);
    this.#starts = new Uint32Array(tasks + 1);
  }

  /** Adds to the first list that has not ended. */
  add(target: number): void { // hot: per input
    assert(this.#size < this.#targets.length, "A graph has more edges than it said");
    this.#targets[this.#size++] = target;
  }

  /** Goes on to the list of the next task. */
  endList(): void { // hot: per task
    this.#starts[++this.#lists] = this.#size;
  }

  /** Returns the length of a task's list. */
  count(task: number): number { // hot: per task
    return (this.#starts[task + 1] as number) - (this.#starts[task] as number);
  }

  /** Returns an entry of a task's list. */
  at(task: number, index: number): number { // hot: per input
    return this.#targets[(this.#starts[task] as number) + index] as number;
  }

  /** Returns for each task those in whose lists it is, sorted as in `order`. */
  reversed(order: Uint32Array): Edges {
    const reversed = new Edges(order.length, this.#size);
    const starts = reversed.#starts;
    for (let i = 0; i < this.#size; i++) (starts[this.#targets[i] as number] as number)++;
    for (let i = 0; i < order.length; i++) (starts[i + 1] as number) += starts[i] as number;
    // Each start is at the end of its list now, and moves to its place as the list is filled from behind.
    for (let place = order.length - 1; place >= 0; place--) {
      const task = order[place] as number;
      for (let i = this.count(task) - 1; i >= 0; i--) {
        reversed.#targets[--(starts[this.at(task, i)] as number)] = task;
      }
    }
    return reversed;
  }
}
