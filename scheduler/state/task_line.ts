/**
 * Tasks in the order in which they came.
 *
 * @module
 */

import { IndexedLine } from "../../internal/indexed_line.ts";
import type { TaskState } from "./task_state.ts";

/** Tasks that a worker was given, or that wait until one has room. A task can't be in two such lines. */
export class TaskLine extends IndexedLine<TaskState> {
  protected override placeOf(ts: TaskState): number { // hot: per task
    return ts.heapIndex;
  }

  protected override setPlace(ts: TaskState, place: number): void { // hot: per task
    ts.heapIndex = place;
  }
}
