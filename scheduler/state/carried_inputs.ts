/**
 * Small results that travel with a task which takes many of them. To find, fetch, note and free a result
 * costs a worker more than a short task does (`docs/decisions/0102-tasks-carry-small-inputs.md`).
 *
 * To the rest of the scheduler nothing changes: workers hold these results, and the task's worker lacks some.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { isNative, type NativeSpec, type Reference } from "../../messages/run_spec.ts";
import { FRAME_TEXT_BYTES, type FrameText, frameText, listOfFrames } from "../../protocol/frame_text.ts";
import type { SchedulerMachine } from "./machine.ts";
import type { TaskState } from "./task_state.ts";

/** Maximum bytes that one task carries. They are put together in one go. */
const CARRIED_BYTES = 16 * 2 ** 20;

/** Keeps a result that came with the report of its task, if it takes less memory than the task does. */
// hot: per task
export function keepResult(m: SchedulerMachine, ts: TaskState, frame: Uint8Array | undefined): void {
  assert(ts.smallResult === null, "A task has a result of an earlier run");
  if (frame === undefined || frame.length > FRAME_TEXT_BYTES || m.manyInputs === Infinity) return;
  ts.smallResult = frameText(frame);
}

/** Whether a task that waits for the result could carry it. */
export function isToBeCarried(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  for (const dts of ts.waiters.list) if (mayCarry(m, dts)) return true;
  return false;
}

/** A result that stands in two places is one object there, which it would not be as two values. */
function mayCarry(m: SchedulerMachine, { references, dependencies }: TaskState): boolean {
  return references.length >= m.manyInputs && references.length === dependencies.size;
}

/** A task with some of its inputs inside. */
export interface CarryingTask {
  /** What to run. */
  readonly spec: NativeSpec;
  /** The other inputs, which its worker has or fetches. */
  readonly others: readonly TaskState[];
}

/** Puts the small inputs of a task into its spec. Returns undefined if it goes as it is. */
export function carryInputs(m: SchedulerMachine, ts: TaskState): CarryingTask | undefined { // hot: per task
  if (!mayCarry(m, ts) || ts.processingOn === null) return undefined;
  const { runSpec, dependencies: { list: inputs } } = ts;
  assert(runSpec !== null, "A value takes the results of tasks");
  if (!isNative(runSpec)) return undefined;
  const frames: FrameText[] = [];
  const places = new Places();
  const [references, others]: [Reference[], TaskState[]] = [[], []];
  let nbytes = 0;
  for (let i = 0; i < inputs.length; i++) { // hot: per input
    const input = inputs[i] as TaskState;
    const reference = ts.references[i] as Reference;
    if (input.key !== reference[0]) return undefined; // it was lost once, and is linked again
    if (input.smallResult !== null && nbytes < CARRIED_BYTES) {
      frames.push(input.smallResult);
      nbytes += input.smallResult.length;
      places.add(reference);
    } else {
      references.push(reference);
      others.push(input);
    }
  }
  if (frames.length === 0) return undefined;
  m.carryingRuns.add(ts, m.now);
  return { spec: [runSpec[0], runSpec[1], references, [listOfFrames(frames), places.list]], others };
}

/** Collects places of results. Neighbours in an array, as a list of Futures has them, become one entry. */
class Places {
  readonly list: [count: number, ...path: (string | number)[]][] = [];

  add(reference: Reference): void { // hot: per input
    const last = this.list[this.list.length - 1];
    if (last !== undefined && follows(reference, last, last[0])) last[0]++;
    else {
      const [, ...path] = reference;
      this.list.push([1, ...path]);
    }
  }
}

/** Whether a place is `distance` behind another in the same array. Paths begin at the second entry. */
function follows(place: readonly unknown[], other: readonly unknown[], distance: number): boolean {
  const end = place.length - 1;
  if (other.length !== place.length) return false;
  for (let i = 1; i < end; i++) if (place[i] !== other[i]) return false;
  const index = other[end];
  return typeof index === "number" && place[end] === index + distance;
}

/** Has a task that was too large to be sent go without its inputs next time. Returns whether it had any. */
export function dropCarried(m: SchedulerMachine, ts: TaskState): boolean {
  const kept = mayCarry(m, ts) ? ts.dependencies.list.filter(({ smallResult }) => smallResult !== null) : [];
  for (const input of kept) input.smallResult = null;
  return kept.length > 0;
}
