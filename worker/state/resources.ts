/**
 * Accounts for a worker's abstract resources, such as GPUs, and queues the tasks that wait for them.
 *
 * Unlike in Dask, a task may pass waiting tasks that need none of its resources, and amounts are compared
 * with a tolerance. Otherwise tasks that need 0.1 GPU would leave 0.9999999999999999, and block one that
 * needs 1.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { Heap } from "../../internal/collections/heap.ts";
import { RESOURCE_ROUNDING } from "../../protocol/messages/types/name_validators.ts";
import { isBefore, TaskHeap } from "./task_heap.ts";
import type { TaskState } from "./task_state.ts";

/** Tracks the available amount of each resource. */
export class Resources {
  /** Total amount of each resource. */
  readonly total: ReadonlyMap<string, number>;
  /** Amount of each resource that no task holds. */
  available: Map<string, number>;
  /** Number of tasks that hold resources. */
  #holders = 0;

  constructor(total: Readonly<Record<string, number>>) {
    this.total = new Map(Object.entries(total));
    this.available = new Map(this.total);
  }

  /** Whether enough resources are available for a task. */
  sufficeFor({ resources }: TaskState): boolean {
    for (const name in resources) {
      const free = (this.available.get(name) ?? 0) + RESOURCE_ROUNDING * (this.total.get(name) ?? 0);
      if (free < (resources[name] ?? 0)) return false;
    }
    return true;
  }

  /** Reserves a task's resources. */
  take(ts: TaskState): void {
    assertTask(!ts.holdsResources, ts, "takes its resources twice");
    assertTask(this.sufficeFor(ts), ts, "takes more of a resource than there is");
    ts.holdsResources = true;
    this.#holders++;
    this.#add(ts, -1);
  }

  /** Releases a task's resources. */
  release(ts: TaskState): void {
    assert(this.#holders > 0, "Releasing resources that no task holds");
    ts.holdsResources = false;
    if (--this.#holders > 0) this.#add(ts, 1);
    else this.available = new Map(this.total); // reset, so that rounding errors do not accumulate
  }

  #add({ resources }: TaskState, sign: number): void {
    for (const name in resources) {
      this.available.set(name, (this.available.get(name) ?? 0) + sign * (resources[name] ?? 0));
    }
  }
}

/** Ready tasks that require resources. Tasks that require the same set of resource names share one queue. */
export class ConstrainedTasks {
  readonly #queues = new Map<string, Heap<TaskState>>();
  /** The name of each task's queue. */
  readonly #queueNames = new Map<TaskState, string>();

  /** Whether `ts` is queued. */
  has(ts: TaskState): boolean {
    return this.#queueNames.has(ts);
  }

  /** All queued tasks, in no particular order. */
  values(): IterableIterator<TaskState> {
    return this.#queueNames.keys();
  }

  /** Adds a task. */
  push(ts: TaskState): void {
    const name = JSON.stringify(Object.keys(ts.resources ?? {}).sort());
    const queue = this.#queues.get(name) ?? new Heap<TaskState>(isBefore);
    queue.push(ts);
    this.#queues.set(name, queue);
    this.#queueNames.set(ts, name);
  }

  /** Removes a task. Returns whether it was queued. */
  remove(ts: TaskState): boolean {
    const name = this.#queueNames.get(ts);
    if (name === undefined) return false;
    const queue = this.#queues.get(name);
    assertTask(queue?.remove(ts) === true, ts, "is not in its resource queue");
    if (queue?.size === 0) this.#queues.delete(name);
    return this.#queueNames.delete(ts);
  }

  /**
   * Returns the highest-priority task whose resources are available. A task may overtake a blocked one only
   * if they share no resource; otherwise a task with large requirements could starve.
   */
  next(resources: Resources): TaskState | undefined { // hot: per task
    if (this.#queues.size === 0) return undefined;
    const firsts = [...this.#queues.values()].flatMap((queue) => queue.peek() ?? []).sort(TaskHeap.compare);
    const awaited = new Set<string>();
    for (const ts of firsts) {
      const names = Object.keys(ts.resources ?? {});
      if (!names.some((name) => awaited.has(name)) && resources.sufficeFor(ts)) return ts;
      for (const name of names) awaited.add(name);
    }
    return undefined;
  }
}
