/**
 * Chooses the execution order of a graph: submission order, unless another order keeps far fewer results in
 * memory.
 */

import { assert } from "../../internal/assert.ts";
import type { AdjacencyLists } from "./adjacency_lists.ts";
import { DepthFirstOrder } from "./depth_first_order.ts";

/** Holding up to 10 results at a time is not worth reordering for. */
const FEW = 10;
/** Another order replaces submission order only if it holds at most half as many results. */
const FAR_FEWER = 2;
/**
 * A task with more than 10 inputs is called a collector. All its inputs must be in memory together, whatever
 * the execution order, and they are often small.
 */
const COLLECTOR_INPUTS = 10;
/**
 * A result with more than 4 dependents counts as widely used. Each dependent may extract just one piece of
 * it, so it may be far larger than the dependents' results.
 */
const FEW_DEPENDENTS = 4;
/** Number of tasks that are ordered between two yields to the event loop. */
const TASKS_PER_STEP = 10_000;

/** Peak numbers of results in memory, if tasks run one at a time. */
export interface HeldResults {
  /** Peak number of results in memory for a given execution order. */
  readonly all: number;
  /**
   * Like `all`, but not counting results that only collectors (tasks with many inputs) still need. Such
   * results can dominate the count.
   */
  readonly passing: number;
  /** Lower bound for any order: the largest number of inputs of one task. */
  readonly needed: number;
}

/** Counts the results that are held if tasks run in `order`. */
export function heldResults(inputs: AdjacencyLists, order: Uint32Array): HeldResults {
  let needed = 0;
  for (let task = 0; task < order.length; task++) needed = Math.max(needed, inputs.count(task));
  const all = peakOf(inputs, order, needed);
  return { all, passing: needed > COLLECTOR_INPUTS ? peakOf(inputs, order, COLLECTOR_INPUTS) : all, needed };
}

/**
 * Returns the peak number of results held. Walks backwards, so that the last use of a result is seen first.
 *
 * @param widest Ignore the inputs of tasks that have more inputs than this.
 * @param dependents Dependents of each task. If given, only results with more than `FEW_DEPENDENTS`
 * dependents count.
 */
function peakOf(
  inputs: AdjacencyLists,
  order: Uint32Array,
  widest: number,
  dependents?: AdjacencyLists,
): number {
  const isUsed = new Uint8Array(order.length);
  let held = 0;
  let peak = 0;
  for (let place = order.length - 1; place >= 0; place--) { // hot: per task
    const task = order[place] as number;
    const count = inputs.count(task);
    for (let i = 0; i < count && count <= widest; i++) {
      const input = inputs.at(task, i);
      if (isUsed[input] === 1 || (dependents !== undefined && dependents.count(input) <= FEW_DEPENDENTS)) {
        continue;
      }
      isUsed[input] = 1;
      held++;
    }
    peak = Math.max(peak, held);
    if (isUsed[task] === 1) held--;
  }
  assert(held === 0, "The task order has a task before one of its inputs");
  return peak;
}

/**
 * Returns an order that holds far fewer results than `submitted`, or `submitted` itself if none is found.
 * Yields at points where the caller may let other work run.
 *
 * @param submitted All tasks in submission order, which must be topological.
 * @param few Skip the search if `submitted` holds at most this many results.
 */
export function* lowMemoryOrder(
  inputs: AdjacencyLists,
  submitted: Uint32Array,
  few: number = FEW,
): Generator<undefined, Uint32Array> {
  const before = heldResults(inputs, submitted);
  const hidesMany = before.needed > COLLECTOR_INPUTS && before.passing > few;
  if (before.all <= Math.max(few, FAR_FEWER * before.needed) && !hidesMany) return submitted;
  yield;
  const dependents = inputs.reversed(submitted);
  const { order, ...held } = yield* bestWalk(inputs, dependents, submitted);
  const isBetter = held.all * FAR_FEWER <= before.all ||
    (hidesMany && held.passing * FAR_FEWER <= before.passing && held.all <= before.all + FEW);
  if (!isBetter) return submitted;
  // Reject the new order if it holds many more widely used results. In a shuffle, such an order holds few
  // small pieces, but keeps all the large inputs, and rereads each input for every output.
  const widelyUsed = (tasks: Uint32Array) => peakOf(inputs, tasks, before.needed, dependents);
  return widelyUsed(order) > Math.max(FEW, FAR_FEWER * widelyUsed(submitted)) ? submitted : order;
}

/** An order, with its peak numbers of results. */
interface Candidate extends HeldResults {
  readonly order: Uint32Array;
}

/**
 * Orders the graph twice, with and without detours (computing a result's dependents early to free it), and
 * returns the better order. Neither way is better on all graphs.
 */
function* bestWalk(
  inputs: AdjacencyLists,
  dependents: AdjacencyLists,
  submitted: Uint32Array,
): Generator<undefined, Candidate> {
  const withDetours = new DepthFirstOrder(inputs, dependents, submitted, true);
  const first = yield* finish(withDetours, inputs);
  if (!withDetours.tookDetour) return first;
  const second = yield* finish(new DepthFirstOrder(inputs, dependents, submitted, false), inputs);
  return first.all + first.passing < second.all + second.passing ? first : second;
}

function* finish(walk: DepthFirstOrder, inputs: AdjacencyLists): Generator<undefined, Candidate> {
  do yield; while (walk.advance(TASKS_PER_STEP));
  const order = walk.order();
  return { order, ...heldResults(inputs, order) };
}

/** Like {@linkcode lowMemoryOrder}, but never yields. For small graphs. */
export function lowMemoryOrderSync(inputs: AdjacencyLists, submitted: Uint32Array): Uint32Array {
  const search = lowMemoryOrder(inputs, submitted);
  for (let step = search.next();; step = search.next()) if (step.done) return step.value;
}
