/**
 * The abstract resources of a worker, and the tasks that wait for them
 * (`docs/decisions/0120-resources-are-balanced.md`).
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { Heap } from "../../internal/collections/heap.ts";
import { RESOURCE_ROUNDING } from "../../protocol/messages/types/names.ts";
import { isBefore, TaskHeap } from "./task_heap.ts";
import type { TaskState } from "./task_state.ts";

/** Which resources are free. */
export class Resources {
  /** Amounts by name. */
  readonly total: ReadonlyMap<string, number>;
  /** What no task holds. */
  available: Map<string, number>;
  /** Number of tasks that hold some. */
  #holders = 0;

  constructor(total: Readonly<Record<string, number>>) {
    this.total = new Map(Object.entries(total));
    this.available = new Map(this.total);
  }

  /** Whether what a task needs is free. */
  sufficeFor({ resources }: TaskState): boolean {
    for (const name in resources) {
      const free = (this.available.get(name) ?? 0) + RESOURCE_ROUNDING * (this.total.get(name) ?? 0);
      if (free < (resources[name] ?? 0)) return false;
    }
    return true;
  }

  /** Gives a task what it needs. */
  take(ts: TaskState): void {
    assertTask(!ts.holdsResources, ts, "takes its resources twice");
    assertTask(this.sufficeFor(ts), ts, "takes more of a resource than there is");
    ts.holdsResources = true;
    this.#holders++;
    this.#add(ts, -1);
  }

  /** Takes back what a task holds. */
  giveBack(ts: TaskState): void {
    assert(this.#holders > 0, "Resources are given back that nobody took");
    ts.holdsResources = false;
    if (--this.#holders > 0) this.#add(ts, 1);
    else this.available = new Map(this.total); // errors of rounding must not pile up
  }

  #add({ resources }: TaskState, sign: number): void {
    for (const name in resources) {
      this.available.set(name, (this.available.get(name) ?? 0) + sign * (resources[name] ?? 0));
    }
  }
}

/** Tasks that could run if their resources were free. Those that need the same ones wait in one line. */
export class ConstrainedTasks {
  readonly #lines = new Map<string, Heap<TaskState>>();
  /** Name of the line of each task. */
  readonly #places = new Map<TaskState, string>();

  /** Whether a task is among them. */
  has(ts: TaskState): boolean {
    return this.#places.has(ts);
  }

  /** All, in any order. */
  values(): IterableIterator<TaskState> {
    return this.#places.keys();
  }

  /** Adds a task. */
  push(ts: TaskState): void {
    const name = JSON.stringify(Object.keys(ts.resources ?? {}).sort());
    const line = this.#lines.get(name) ?? new Heap<TaskState>(isBefore);
    line.push(ts);
    this.#lines.set(name, line);
    this.#places.set(ts, name);
  }

  /** Removes a task. Returns whether it was there. */
  remove(ts: TaskState): boolean {
    const name = this.#places.get(ts);
    if (name === undefined) return false;
    const line = this.#lines.get(name);
    assertTask(line?.remove(ts) === true, ts, "is not in its line");
    if (line?.size === 0) this.#lines.delete(name);
    return this.#places.delete(ts);
  }

  /**
   * Returns the first task whose resources are free. It passes only tasks that need none of the same: else
   * one that needs much might never get its turn.
   */
  next(resources: Resources): TaskState | undefined { // hot: per task
    if (this.#lines.size === 0) return undefined;
    const firsts = [...this.#lines.values()].flatMap((line) => line.peek() ?? []).sort(TaskHeap.compare);
    const awaited = new Set<string>();
    for (const ts of firsts) {
      const names = Object.keys(ts.resources ?? {});
      if (!names.some((name) => awaited.has(name)) && resources.sufficeFor(ts)) return ts;
      for (const name of names) awaited.add(name);
    }
    return undefined;
  }
}
