/** An insertion-ordered set of tasks. */

import { IntrusiveOrderedSet } from "../../../internal/collections/intrusive_ordered_set.ts";
import type { TaskState } from "./task_state.ts";

/** A worker's assigned tasks, or queued tasks, in insertion order. A task can be in only one such set. */
export class OrderedTaskSet extends IntrusiveOrderedSet<TaskState> {
  /** Returns up to `count` tasks, from the last one backwards. */
  latest(count: number): TaskState[] {
    const tasks: TaskState[] = [];
    this.findLast((ts) => tasks.push(ts) >= count);
    return tasks;
  }

  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.heapIndex;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.heapIndex = place;
  }
}
