/**
 * Chooses between the order in which tasks were submitted, and one that holds fewer results
 * (`docs/decisions/0048-order-gives-way-to-memory.md`).
 *
 * @module
 */

import { assert } from "../assert.ts";
import type { Edges } from "./edges.ts";
import { Walk } from "./walk.ts";

/** Number of results that are no burden. */
const FEW = 10;
/** How many times fewer results another order must hold, to be worth more than that of the program. */
const FAR_FEWER = 2;
/** A task with more inputs collects results. These are held in any order, and are often small. */
const COLLECTOR_INPUTS = 10;
/** A result with more users may be cut into pieces by them, and be far larger than each. */
const FEW_USERS = 4;
/** Number of tasks that are put in order between two pauses. */
const TASKS_AT_ONCE = 10_000;

/** Numbers of results that are held at most, if tasks run one by one. */
export interface HeldResults {
  /** In one order. */
  readonly all: number;
  /** The same without those that wait only for a collector, whose number can hide the others. */
  readonly passing: number;
  /** In any order, because one task takes them. */
  readonly needed: number;
}

/** Counts the results that are held if tasks run in `order`. */
export function heldResults(inputs: Edges, order: Uint32Array): HeldResults {
  let needed = 0;
  for (let task = 0; task < order.length; task++) needed = Math.max(needed, inputs.count(task));
  const all = peakOf(inputs, order, needed);
  return { all, passing: needed > COLLECTOR_INPUTS ? peakOf(inputs, order, COLLECTOR_INPUTS) : all, needed };
}

/**
 * Goes backwards, so that the last use of a result is met first.
 *
 * @param widest Tasks with more inputs hold none.
 * @param users If given, only results with many users count.
 */
function peakOf(inputs: Edges, order: Uint32Array, widest: number, users?: Edges): number {
  const isUsed = new Uint8Array(order.length);
  let held = 0;
  let peak = 0;
  for (let place = order.length - 1; place >= 0; place--) { // hot: per task
    const task = order[place] as number;
    const count = inputs.count(task);
    for (let i = 0; i < count && count <= widest; i++) {
      const input = inputs.at(task, i);
      if (isUsed[input] === 1 || (users !== undefined && users.count(input) <= FEW_USERS)) continue;
      isUsed[input] = 1;
      held++;
    }
    peak = Math.max(peak, held);
    if (isUsed[task] === 1) held--;
  }
  assert(held === 0, "A result is used before it is made");
  return peak;
}

/**
 * Returns an order that holds far fewer results than `submitted`; else that one. Yields where others can
 * have their turn.
 *
 * @param submitted All tasks, each behind its inputs.
 * @param few Number of held results that are not worth a search.
 */
export function* frugalOrder(
  inputs: Edges,
  submitted: Uint32Array,
  few: number = FEW,
): Generator<undefined, Uint32Array> {
  const before = heldResults(inputs, submitted);
  const hidesMany = before.needed > COLLECTOR_INPUTS && before.passing > few;
  if (before.all <= Math.max(few, FAR_FEWER * before.needed) && !hidesMany) return submitted;
  yield;
  const users = inputs.reversed(submitted);
  const { order, ...held } = yield* bestWalk(inputs, users, submitted);
  const isBetter = held.all * FAR_FEWER <= before.all ||
    (hidesMany && held.passing * FAR_FEWER <= before.passing && held.all <= before.all + FEW);
  if (!isBetter) return submitted;
  // A shuffle holds few pieces if it keeps all its inputs. But then it reads each again for each output.
  const widelyUsed = (tasks: Uint32Array) => peakOf(inputs, tasks, before.needed, users);
  return widelyUsed(order) > Math.max(FEW, FAR_FEWER * widelyUsed(submitted)) ? submitted : order;
}

/** An order, and what it holds. */
interface Candidate extends HeldResults {
  readonly order: Uint32Array;
}

/** Detours help some graphs and harm others, so both ways are tried. */
function* bestWalk(inputs: Edges, users: Edges, submitted: Uint32Array): Generator<undefined, Candidate> {
  const winding = new Walk(inputs, users, submitted, true);
  const first = yield* finish(winding, inputs);
  if (!winding.tookDetour) return first;
  const second = yield* finish(new Walk(inputs, users, submitted, false), inputs);
  return first.all + first.passing < second.all + second.passing ? first : second;
}

function* finish(walk: Walk, inputs: Edges): Generator<undefined, Candidate> {
  do yield; while (walk.advance(TASKS_AT_ONCE));
  const order = walk.order();
  return { order, ...heldResults(inputs, order) };
}

/** As {@linkcode frugalOrder}, without pauses: for small graphs. */
export function frugalOrderAtOnce(inputs: Edges, submitted: Uint32Array): Uint32Array {
  const search = frugalOrder(inputs, submitted);
  for (let step = search.next();; step = search.next()) if (step.done) return step.value;
}
