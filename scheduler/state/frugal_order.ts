/**
 * An order of tasks in which few results are held at a time: the purpose of `dask.order`, by simpler means.
 *
 * It goes from result to result: what uses the newest one is next, with all that it needs. What frees a
 * result runs at once.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { keepSpecimen } from "../../internal/specimens.ts";

/** A task among those that are ordered. */
export interface Orderable {
  /** Those whose results it takes. One can be there several times. */
  readonly dependencies: readonly Orderable[];
  /** Its position in the order, from 0. */
  readonly order: number;
}

/**
 * Returns how many results are held at most if tasks run one by one in this order, and how many must be held
 * in any order, because one task takes them.
 */
export function heldResults(
  tasks: readonly Orderable[],
): { readonly most: number; readonly needed: number } {
  const uses = new Uint32Array(tasks.length);
  for (const { dependencies } of tasks) {
    for (const { order } of dependencies) uses[order] = (uses[order] ?? 0) + 1;
  }
  let [held, most, needed] = [0, 0, 0];
  for (const { dependencies, order } of tasks) {
    if (uses[order] !== 0) held++;
    most = Math.max(most, held);
    needed = Math.max(needed, dependencies.length);
    for (const dependency of dependencies) {
      const left = uses[dependency.order] = (uses[dependency.order] ?? 0) - 1;
      if (left === 0) held--;
    }
  }
  assert(held === 0, "A result is held after all that take it");
  return { most, needed };
}

/** Returns tasks, which are given in their order, in a better one. None may depend on itself. */
export function frugalOrder<T extends Orderable>(tasks: readonly T[]): T[] {
  const steps = tasks.map((task) => new Step(task));
  for (const step of steps) {
    for (const { order } of step.task.dependencies) {
      const input = steps[order];
      if (input === undefined) continue;
      step.inputs.push(input);
      input.users.push(step);
    }
    step.missing = step.inputs.length;
  }
  for (const step of steps) step.unused = step.users.length;
  const ordered = new Walk<T>().through(steps);
  assert(ordered.length === tasks.length, "A graph has other tasks when it is in order");
  return ordered;
}

/** A task, and what is known of it so far. */
class Step<T> {
  readonly task: T;
  readonly inputs: Step<T>[] = [];
  readonly users: Step<T>[] = [];
  /** Number of inputs that are not there yet. */
  missing = 0;
  /** Number of users that have not run yet. */
  unused = 0;
  isDone = false;
  /** Number of the first inputs and users that are known to be done. */
  inputsDone = 0;
  usersDone = 0;

  constructor(task: T) {
    this.task = task;
  }

  nextInput(): Step<T> | undefined {
    while (this.inputs[this.inputsDone]?.isDone === true) this.inputsDone++;
    return this.inputs[this.inputsDone];
  }

  nextUser(): Step<T> | undefined {
    while (this.users[this.usersDone]?.isDone === true) this.usersDone++;
    return this.users[this.usersDone];
  }
}

keepSpecimen(new Step({}));

class Walk<T> {
  readonly #order: T[] = [];
  /** Results that may have users yet, the newest last. */
  readonly #results: Step<T>[] = [];
  /** What can run and frees a result, or gives none that others use. */
  readonly #free: Step<T>[] = [];

  through(steps: readonly Step<T>[]): T[] {
    for (const step of steps) {
      this.#make(step);
      for (let newest = this.#results.at(-1); newest !== undefined; newest = this.#results.at(-1)) {
        const user = newest.nextUser();
        if (user === undefined) this.#results.pop();
        else this.#make(user);
      }
    }
    return this.#order;
  }

  /** Runs a task, and before it all that it needs. */
  #make(goal: Step<T>): void {
    const path = [goal];
    for (let step = path.at(-1); step !== undefined; step = path.at(-1)) {
      const lacking = step.isDone ? undefined : step.nextInput();
      if (lacking !== undefined) {
        path.push(lacking);
        continue;
      }
      path.pop();
      this.#run(step);
      for (let free = this.#free.pop(); free !== undefined; free = this.#free.pop()) this.#run(free);
    }
  }

  #run(step: Step<T>): void {
    if (step.isDone) return;
    assert(step.missing === 0, "A task is in order before its inputs");
    step.isDone = true;
    this.#order.push(step.task);
    this.#results.push(step);
    for (const input of step.inputs) {
      if (--input.unused === 1) this.#look(input.nextUser());
      assert(input.unused >= 0, "A result is used more often than it has users");
    }
    for (const user of step.users) {
      user.missing--;
      this.#look(user);
    }
  }

  #look(step: Step<T> | undefined): void {
    if (step === undefined || step.isDone || step.missing > 0) return;
    if (step.users.length === 0 || step.inputs.some(({ unused }) => unused === 1)) this.#free.push(step);
  }
}

keepSpecimen(new Walk());
