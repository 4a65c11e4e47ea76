/**
 * Adjacency lists in compressed sparse row form, for a graph whose tasks are numbered from 0. No object is
 * allocated per task, as there can be millions.
 */

import { assert } from "../../internal/assert.ts";

/** A list of neighbours for each task, such as its inputs. A list may have duplicates. */
export class AdjacencyLists {
  /** All lists, concatenated. */
  readonly #targets: Uint32Array;
  /** Start offset of each list, followed by the end offset of the last list. */
  readonly #starts: Uint32Array;
  #lists = 0;
  #size = 0;

  /** Allocates room for `tasks` lists with at most `edges` entries in total. */
  constructor(tasks: number, edges: number) {
    this.#targets = new Uint32Array(edges);
    this.#starts = new Uint32Array(tasks + 1);
  }

  /** Appends an entry to the current task's list. */
  add(target: number): void { // hot: per input
    assert(this.#size < this.#targets.length, "A graph has more edges than were allocated");
    this.#targets[this.#size++] = target;
  }

  /** Ends the current task's list, and starts the next one. */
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

  /** Returns the graph with all edges reversed. Each list is sorted by `order`. */
  reversed(order: Uint32Array): AdjacencyLists {
    const reversed = new AdjacencyLists(order.length, this.#size);
    const starts = reversed.#starts;
    for (let i = 0; i < this.#size; i++) (starts[this.#targets[i] as number] as number)++;
    for (let i = 0; i < order.length; i++) (starts[i + 1] as number) += starts[i] as number;
    // Each offset now points to the end of its list, and moves to the start as the list is filled backwards.
    for (let place = order.length - 1; place >= 0; place--) {
      const task = order[place] as number;
      for (let i = this.count(task) - 1; i >= 0; i--) {
        reversed.#targets[--(starts[this.at(task, i)] as number)] = task;
      }
    }
    return reversed;
  }
}
