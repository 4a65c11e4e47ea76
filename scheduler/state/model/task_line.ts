/**
 * Tasks in the order in which they came.
 *
 * @module
 */

import { IndexedLine } from "../../../internal/collections/indexed_line.ts";
import type { TaskState } from "./task_state.ts";

/** Tasks that a worker was given, or that wait until one has room. A task can't be in two such lines. */
export class TaskLine extends IndexedLine<TaskState> {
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
