/**
 * An order of tasks in which few results are held at a time: the purpose of `dask.order`, by simpler means.
 *
 * It goes from result to result: what uses the newest one is next, with all that it needs. What frees a
 * result runs at once.
 *
 * @module
 */

import { assert } from "../assert.ts";
import type { Edges } from "./edges.ts";

/** Maximum number of users of a result that get a detour, and of tasks on the detour to each. */
const NEAR = 8;
/** In place of a task. */
const NONE = -1;

/** One walk through a graph without cycles. */
export class Walk {
  /** Whether it has taken a detour. */
  tookDetour = false;
  readonly #inputs: Edges;
  readonly #users: Edges;
  readonly #submitted: Uint32Array;
  readonly #takesDetours: boolean;
  /** The tasks that are done, in their order. */
  readonly #walked: Uint32Array;
  /** Number of those, and of those in `#submitted` that the walk has set out for. */
  #placed = 0;
  #begun = 0;
  readonly #isDone: Uint8Array;
  /** Where the present component begins in `#walked`. All tasks that are connected follow each other. */
  #component = 0;
  /** The same for each task that is done. */
  readonly #componentOf: Uint32Array;
  /** For each task, the number of its inputs and of its users that are done. */
  readonly #inputsDone: Uint32Array;
  readonly #usersDone: Uint32Array;
  /** For each task, where the search for an input or a user that is not done goes on. */
  readonly #inputAt: Uint32Array;
  readonly #userAt: Uint32Array;
  /** Tasks that are to run, with all that they need; the last one first. */
  readonly #goals: number[] = [];
  /** Results that may have users yet, the newest last. */
  readonly #results: number[] = [];
  /** What can run and frees a result, or gives none that others use. */
  readonly #free: number[] = [];
  /** New results that a few tasks take. */
  readonly #shared: number[] = [];

  /**
   * @param submitted All tasks in the order that decides ties.
   * @param takesDetours Whether all users of a shared result run before the goal, if they are near. Else the
   * result is held all the way to a distant goal.
   */
  constructor(inputs: Edges, users: Edges, submitted: Uint32Array, takesDetours: boolean) {
    const { length } = submitted;
    this.#inputs = inputs;
    this.#users = users;
    this.#submitted = submitted;
    this.#takesDetours = takesDetours;
    this.#walked = new Uint32Array(length);
    this.#isDone = new Uint8Array(length);
    this.#componentOf = new Uint32Array(length);
    this.#inputsDone = new Uint32Array(length);
    this.#usersDone = new Uint32Array(length);
    this.#inputAt = new Uint32Array(length);
    this.#userAt = new Uint32Array(length);
  }

  /** Puts up to `count` further tasks in order. Returns whether some are left. */
  advance(count: number): boolean {
    const until = Math.min(this.#placed + count, this.#walked.length);
    while (this.#placed < until) this.#step();
    return until < this.#walked.length;
  }

  /**
   * Returns all tasks, when none is left. Components are sorted by their last submitted task: by the first,
   * one early input would pull a whole graph before unrelated work.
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
      const lacking = this.#next(this.#inputs, this.#inputAt, goals.at(-1) as number);
      if (lacking === NONE) this.#run(goals.pop() as number);
      else goals.push(lacking);
    } else if (this.#results.length > 0) {
      const user = this.#next(this.#users, this.#userAt, this.#results.at(-1) as number);
      if (user === NONE) this.#results.pop();
      else goals.push(user);
    } else {
      this.#component = this.#placed;
      goals.push(this.#submitted[this.#begun++] as number);
    }
  }

  /** Returns the first entry of a task's list that is not done. */
  #next(edges: Edges, positions: Uint32Array, task: number): number { // hot: per task
    const count = edges.count(task);
    let i = positions[task] as number;
    while (i < count && this.#isDone[edges.at(task, i)] === 1) i++;
    positions[task] = i;
    return i < count ? edges.at(task, i) : NONE;
  }

  #run(task: number): void { // hot: per task
    if (this.#isDone[task] === 1) return;
    assert(this.#isReady(task), "A task is in order before its inputs");
    this.#isDone[task] = 1;
    this.#walked[this.#placed++] = task;
    this.#componentOf[task] = this.#component;
    this.#results.push(task);
    const inputs = this.#inputs;
    const users = this.#users;
    for (let i = 0, count = inputs.count(task); i < count; i++) {
      const input = inputs.at(task, i);
      (this.#usersDone[input] as number)++;
      const last = this.#hasOneUserLeft(input) ? this.#next(users, this.#userAt, input) : NONE;
      if (last !== NONE && this.#isReady(last)) this.#free.push(last);
    }
    const count = users.count(task);
    if (this.#takesDetours && count > 1 && count <= NEAR) this.#shared.push(task);
    for (let i = 0; i < count; i++) {
      const user = users.at(task, i);
      (this.#inputsDone[user] as number)++;
      if (this.#isReady(user) && (users.count(user) === 0 || this.#freesInput(user))) this.#free.push(user);
    }
  }

  #isReady(task: number): boolean {
    return this.#inputsDone[task] === this.#inputs.count(task);
  }

  #hasOneUserLeft(task: number): boolean {
    return this.#usersDone[task] === this.#users.count(task) - 1;
  }

  #freesInput(task: number): boolean {
    for (let i = this.#inputs.count(task) - 1; i >= 0; i--) {
      if (this.#hasOneUserLeft(this.#inputs.at(task, i))) return true;
    }
    return false;
  }

  #planDetour(shared: number): void {
    const users = this.#users;
    const count = users.count(shared);
    for (let i = 0; i < count; i++) if (this.#effort(users.at(shared, i), NEAR) > NEAR) return;
    for (let i = count - 1; i >= 0; i--) this.#goals.push(users.at(shared, i));
    this.tookDetour = true;
  }

  /** Counts a task and all that it still needs. Stops when these are more than `most`. */
  #effort(task: number, most: number): number {
    if (this.#isDone[task] === 1) return 0;
    const count = this.#inputs.count(task);
    if (count > NEAR) return count;
    let sum = 1;
    for (let i = 0; i < count && sum <= most; i++) sum += this.#effort(this.#inputs.at(task, i), most - sum);
    return sum;
  }
}
