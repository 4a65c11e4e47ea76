/**
 * Orders the tasks of a graph as they were submitted, except that a result is consumed before the next one is
 * computed (the idea of `dask.order`). Also finds cycles, and tasks that depend on refused ones. A large
 * graph is first ordered when it is split into parts (`protocol/messages/types/message_splitting.ts`).
 */

import { assert } from "../../../internal/assert.ts";
import { AdjacencyLists } from "../../../analysis/order/adjacency_lists.ts";
import { lowMemoryOrderSync } from "../../../analysis/order/low_memory_order.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskGroupRows, TaskRow } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { TaskState } from "../model/records/task_state.ts";

/** Shared empty list for rows without dependencies. */
const NO_ROWS: readonly GraphRow[] = [];

/** A new task of a graph. */
export class GraphRow {
  /** Key of the task. */
  readonly key: Key;
  /** Function and options of the task. */
  readonly group: TaskGroupRows;
  /** The row as the client sent it. */
  readonly row: TaskRow;
  /** Dependencies that are new tasks of the graph, too. */
  dependencies: readonly GraphRow[] = NO_ROWS;
  /** Position in the order, -1 until it is known. */
  order: number = -1;
  /**
   * The highest index in the message among the roots that this row depends on. A root is a row without
   * dependencies, and has its own index here.
   */
  last = 0;
  /** Whether the depth-first search has reached this row. */
  isVisited = false;
  /** Number of this row's dependencies that the search has visited. */
  seen = 0;
  /** Whether this row is on the current path of the search. */
  onPath = false;
  /** Why the task is refused; empty if it can run. */
  refusal: string;
  /** The task created from this row; null if there is none. */
  task: TaskState | null = null;

  constructor(group: TaskGroupRows, row: TaskRow, refusal: string) {
    this.key = row[0];
    this.group = group;
    this.row = row;
    this.refusal = refusal;
  }

  /** Adds a dependency on another row. */
  addDependency(other: GraphRow): void {
    if (this.dependencies === NO_ROWS) this.dependencies = [other];
    else (this.dependencies as GraphRow[]).push(other);
  }
}

/**
 * Sets the position of each row, and refuses rows that are in a cycle or depend on refused rows.
 *
 * Rows keep the order of the message, except that a row with inputs moves up to just after its last input. If
 * another order would keep far fewer results in memory, that order is used instead.
 */
export function orderRows(rows: readonly GraphRow[]): void {
  const sorted: GraphRow[] = []; // in topological order
  for (let i = 0; i < rows.length; i++) (rows[i] as GraphRow).last = i;
  for (const row of rows) if (!row.isVisited) walk(row, sorted);
  assert(sorted.length === rows.length, "The topological sort missed rows of the graph");
  // Counting sort by last input: prefix sums give the first position for each value of `last`.
  const places = new Uint32Array(rows.length);
  for (const row of sorted) places[row.last] = (places[row.last] ?? 0) + 1;
  let sum = 0;
  for (let i = 0; i < places.length; i++) {
    const count = places[i] ?? 0;
    places[i] = sum;
    sum += count;
  }
  for (const row of sorted) {
    row.order = places[row.last] ?? 0;
    places[row.last] = row.order + 1;
  }
  if (sorted.every(({ refusal }) => refusal === "")) saveMemory(rows);
}

/** Reorders the rows if that keeps far fewer results in memory at a time. */
function saveMemory(rows: readonly GraphRow[]): void {
  const byOrder = new Array<GraphRow>(rows.length);
  const submitted = new Uint32Array(rows.length);
  let edges = 0;
  for (const row of rows) {
    byOrder[row.order] = row;
    submitted[row.order] = row.order;
    edges += row.dependencies.length;
  }
  const inputs = new AdjacencyLists(rows.length, edges);
  for (const { dependencies } of byOrder) {
    for (const { order } of dependencies) inputs.add(order);
    inputs.endList();
  }
  const order = lowMemoryOrderSync(inputs, submitted);
  if (order !== submitted) order.forEach((task, place) => (byOrder[task] as GraphRow).order = place);
}

/** Adds a row to `sorted`, after the rows that it depends on. */
function walk(start: GraphRow, sorted: GraphRow[]): void {
  assert(!start.isVisited, "The topological sort visited a row twice");
  const path: GraphRow[] = [start];
  start.isVisited = start.onPath = true;
  for (let row = path.at(-1); row !== undefined; row = path.at(-1)) {
    const dependency = row.dependencies[row.seen++];
    if (dependency === undefined) {
      row.onPath = false;
      inherit(row);
      sorted.push(row);
      path.pop();
    } else if (dependency.onPath) {
      row.refusal ||= "cyclic dependencies";
    } else if (!dependency.isVisited) {
      dependency.isVisited = dependency.onPath = true;
      path.push(dependency);
    }
  }
}

/** Derives a row's `last` and `refusal` from its dependencies. */
function inherit(row: GraphRow): void {
  assert(!row.onPath, "The topological sort finished a row that is still on its search path");
  const { dependencies } = row;
  if (dependencies.length > 0) row.last = 0;
  for (const { last, refusal } of dependencies) {
    row.last = Math.max(row.last, last);
    row.refusal ||= refusal;
  }
}
