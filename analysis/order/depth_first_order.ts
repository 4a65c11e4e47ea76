/**
 * Finds a topological order that holds few results in memory at a time: a simpler counterpart of
 * `dask.order`.
 *
 * The walk is depth-first: the next goal is a dependent of the newest result, preceded by its missing inputs.
 * A ready task that frees a result runs at once.
 */

import { assert } from "../../internal/assert.ts";
import type { AdjacencyLists } from "./adjacency_lists.ts";

/**
 * Limit for detours, in which the walk computes all dependents of a result early so that the result can be
 * freed. A detour is taken only for a result with at most 8 dependents, each of which needs at most 8 more
 * tasks.
 */
const NEAR = 8;
/** Sentinel for "no task". */
const NONE = -1;

/** One depth-first walk through an acyclic graph. */
export class DepthFirstOrder {
  /** Whether the walk took a detour; see the constructor's `takesDetours`. */
  tookDetour = false;
  readonly #inputs: AdjacencyLists;
  readonly #dependents: AdjacencyLists;
  readonly #submitted: Uint32Array;
  readonly #takesDetours: boolean;
  /** The tasks ordered so far. */
  readonly #walked: Uint32Array;
  /**
   * `#placed` is the number of tasks ordered so far. `#begun` is the number of tasks in `#submitted` that the
   * walk has used as starting points.
   */
  #placed = 0;
  #begun = 0;
  readonly #isDone: Uint8Array;
  /** Index in `#walked` at which the current connected component starts. Components are contiguous. */
  #component = 0;
  /** For each ordered task, the start index of its component. */
  readonly #componentOf: Uint32Array;
  /** For each task, the number of its inputs and of its dependents that are already ordered. */
  readonly #inputsDone: Uint32Array;
  readonly #dependentsDone: Uint32Array;
  /** For each task, the cursors of the searches for an unordered input and an unordered dependent. */
  readonly #inputAt: Uint32Array;
  readonly #dependentAt: Uint32Array;
  /** Stack of tasks to order next, each after its missing inputs. */
  readonly #goals: number[] = [];
  /** Stack of results that may still have unordered dependents. */
  readonly #results: number[] = [];
  /** Ready tasks that free a result or have no dependents. These go first. */
  readonly #free: number[] = [];
  /**
   * New results with 2 to `NEAR` dependents. The walk may take a detour to compute those dependents early.
   */
  readonly #shared: number[] = [];

  /**
   * @param dependents The dependents of each task.
   * @param submitted All tasks in submission order, which breaks ties.
   * @param takesDetours Whether to run all nearby dependents of a shared result before continuing to the
   * goal. Otherwise the result is held all the way to a distant goal.
   */
  constructor(
    inputs: AdjacencyLists,
    dependents: AdjacencyLists,
    submitted: Uint32Array,
    takesDetours: boolean,
  ) {
    const { length } = submitted;
    this.#inputs = inputs;
    this.#dependents = dependents;
    this.#submitted = submitted;
    this.#takesDetours = takesDetours;
    this.#walked = new Uint32Array(length);
    this.#isDone = new Uint8Array(length);
    this.#componentOf = new Uint32Array(length);
    this.#inputsDone = new Uint32Array(length);
    this.#dependentsDone = new Uint32Array(length);
    this.#inputAt = new Uint32Array(length);
    this.#dependentAt = new Uint32Array(length);
  }

  /** Orders up to `count` more tasks. Returns whether any are left. */
  advance(count: number): boolean {
    const until = Math.min(this.#placed + count, this.#walked.length);
    while (this.#placed < until) this.#step();
    return until < this.#walked.length;
  }

  /**
   * Returns the order once the walk is complete. Connected components are sorted by their last submitted
   * task. If they were sorted by their first task, one input that was submitted early would pull its whole
   * component ahead of unrelated work.
   */
  order(): Uint32Array {
    const { length } = this.#walked;
    const sizes = new Uint32Array(length);
    for (let task = 0; task < length; task++) (sizes[this.#componentOf[task] as number] as number)++;
    const order = new Uint32Array(length);
    for (let i = length - 1, place = length; place > 0; i--) {
      const start = this.#componentOf[this.#submitted[i] as number] as number;
      for (let j = sizes[start] as number - 1; j >= 0; j--) {
        order[--place] = this.#walked[start + j] as number;
      }
      sizes[start] = 0;
    }
    return order;
  }

  #step(): void { // hot: per task
    if (this.#free.length > 0) return this.#run(this.#free.pop() as number);
    if (this.#shared.length > 0) return this.#planDetour(this.#shared.pop() as number);
    const goals = this.#goals;
    if (goals.length > 0) {
      const missing = this.#next(this.#inputs, this.#inputAt, goals.at(-1) as number);
      if (missing === NONE) this.#run(goals.pop() as number);
      else goals.push(missing);
    } else if (this.#results.length > 0) {
      const dependent = this.#next(this.#dependents, this.#dependentAt, this.#results.at(-1) as number);
      if (dependent === NONE) this.#results.pop();
      else goals.push(dependent);
    } else {
      this.#component = this.#placed;
      goals.push(this.#submitted[this.#begun++] as number);
    }
  }

  /** Returns the first neighbour of a task that is not ordered yet, or `NONE`. */
  #next(edges: AdjacencyLists, positions: Uint32Array, task: number): number { // hot: per task
    const count = edges.count(task);
    let i = positions[task] as number;
    while (i < count && this.#isDone[edges.at(task, i)] === 1) i++;
    positions[task] = i;
    return i < count ? edges.at(task, i) : NONE;
  }

  #run(task: number): void { // hot: per task
    if (this.#isDone[task] === 1) return;
    assert(this.#isReady(task), "A task was ordered before its inputs");
    this.#isDone[task] = 1;
    this.#walked[this.#placed++] = task;
    this.#componentOf[task] = this.#component;
    this.#results.push(task);
    const inputs = this.#inputs;
    const dependents = this.#dependents;
    for (let i = 0, count = inputs.count(task); i < count; i++) {
      const input = inputs.at(task, i);
      (this.#dependentsDone[input] as number)++;
      const last = this.#hasOneDependentLeft(input) ? this.#next(dependents, this.#dependentAt, input) : NONE;
      if (last !== NONE && this.#isReady(last)) this.#free.push(last);
    }
    const count = dependents.count(task);
    if (this.#takesDetours && count > 1 && count <= NEAR) this.#shared.push(task);
    for (let i = 0; i < count; i++) {
      const dependent = dependents.at(task, i);
      (this.#inputsDone[dependent] as number)++;
      if (this.#isReady(dependent) && (dependents.count(dependent) === 0 || this.#freesInput(dependent))) {
        this.#free.push(dependent);
      }
    }
  }

  #isReady(task: number): boolean {
    return this.#inputsDone[task] === this.#inputs.count(task);
  }

  #hasOneDependentLeft(task: number): boolean {
    return this.#dependentsDone[task] === this.#dependents.count(task) - 1;
  }

  #freesInput(task: number): boolean {
    for (let i = this.#inputs.count(task) - 1; i >= 0; i--) {
      if (this.#hasOneDependentLeft(this.#inputs.at(task, i))) return true;
    }
    return false;
  }

  #planDetour(shared: number): void {
    const dependents = this.#dependents;
    const count = dependents.count(shared);
    for (let i = 0; i < count; i++) if (this.#effort(dependents.at(shared, i), NEAR) > NEAR) return;
    for (let i = count - 1; i >= 0; i--) this.#goals.push(dependents.at(shared, i));
    this.tookDetour = true;
  }

  /** Counts a task and its unordered ancestors. Stops once the count exceeds `most`. */
  #effort(task: number, most: number): number {
    if (this.#isDone[task] === 1) return 0;
    const count = this.#inputs.count(task);
    if (count > NEAR) return count;
    let sum = 1;
    for (let i = 0; i < count && sum <= most; i++) sum += this.#effort(this.#inputs.at(task, i), most - sum);
    return sum;
  }
}
