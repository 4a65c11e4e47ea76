/**
 * Orders the tasks of a graph as they were submitted, except that a result is used before the next one is
 * computed (the idea of `dask.order`). It also finds tasks that can't run.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Edges } from "../../../internal/order/edges.ts";
import { frugalOrderAtOnce } from "../../../internal/order/frugal_order.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { TaskGroupRows, TaskRow } from "../../../protocol/messages/streams/client_scheduler.ts";
import type { TaskState } from "../model/task_state.ts";

/** Shared by rows that depend on no other. */
const NO_ROWS: readonly GraphRow[] = [];

/** A new task of a graph. */
export class GraphRow {
  /** Its key. */
  readonly key: Key;
  /** Its function and its options. */
  readonly group: TaskGroupRows;
  /** As it was sent. */
  readonly row: TaskRow;
  /** Dependencies that are new tasks of the graph, too. */
  dependencies: readonly GraphRow[] = NO_ROWS;
  /** Position in the order, -1 until it is known. */
  order: number = -1;
  /** Index of the last row that it needs and that needs no other; its own if it takes no results. */
  last = 0;
  /** Whether a walk has reached it. */
  isVisited = false;
  /** Number of its dependencies that the walk has seen. */
  seen = 0;
  /** Whether it is on the path of the current walk. */
  onPath = false;
  /** Why it can't run; empty if it can. */
  refusal: string;
  /** What was made of it; null if nothing was. */
  task: TaskState | null = null;

  constructor(group: TaskGroupRows, row: TaskRow, refusal: string) {
    this.key = row[0];
    this.group = group;
    this.row = row;
    this.refusal = refusal;
  }

  /** Notes that it depends on another row. */
  addDependency(other: GraphRow): void {
    if (this.dependencies === NO_ROWS) this.dependencies = [other];
    else (this.dependencies as GraphRow[]).push(other);
  }
}

/**
 * Sets the position of each row, and refuses rows that depend on themselves or on refused rows.
 *
 * Rows keep the order of the message. Only a row that takes results of others moves forward, behind the last
 * of them. If many results would have to be held then, and far fewer in another order, that one counts.
 */
export function orderRows(rows: readonly GraphRow[]): void {
  const sorted: GraphRow[] = []; // each row after those that it depends on
  for (let i = 0; i < rows.length; i++) (rows[i] as GraphRow).last = i;
  for (const row of rows) if (!row.isVisited) walk(row, sorted);
  assert(sorted.length === rows.length, "A graph has rows that no walk reaches");
  // Rows with the same last input follow each other, so the place of the first of them is a sum.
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

/** Gives rows other positions, if far fewer results are held then. */
function saveMemory(rows: readonly GraphRow[]): void {
  const byOrder = new Array<GraphRow>(rows.length);
  const submitted = new Uint32Array(rows.length);
  let edges = 0;
  for (const row of rows) {
    byOrder[row.order] = row;
    submitted[row.order] = row.order;
    edges += row.dependencies.length;
  }
  const inputs = new Edges(rows.length, edges);
  for (const { dependencies } of byOrder) {
    for (const { order } of dependencies) inputs.add(order);
    inputs.endList();
  }
  const order = frugalOrderAtOnce(inputs, submitted);
  if (order !== submitted) order.forEach((task, place) => (byOrder[task] as GraphRow).order = place);
}

/** Adds a row to `sorted`, after the rows that it depends on. */
function walk(start: GraphRow, sorted: GraphRow[]): void {
  assert(!start.isVisited, "A row is put into order twice");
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

/** Takes over what follows from the dependencies. */
function inherit(row: GraphRow): void {
  assert(!row.onPath, "A row follows from others that follow from it");
  const { dependencies } = row;
  if (dependencies.length > 0) row.last = 0;
  for (const { last, refusal } of dependencies) {
    row.last = Math.max(row.last, last);
    row.refusal ||= refusal;
  }
}
