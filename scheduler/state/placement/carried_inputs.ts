/**
 * Small results that travel with a task which takes many of them. To find, fetch, note and free a result
 * costs a worker more than a short task does (`docs/decisions/0102-tasks-carry-small-inputs.md`).
 *
 * The scheduler does not count as a holder. `smallResult` is set only while workers hold the result, and must
 * be cleared whenever theirs may change.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextSet } from "../../../internal/collections/text_map.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import { isNative, type NativeSpec, type Reference } from "../../../protocol/messages/types/run_spec.ts";
import {
  frameOfText,
  type FrameText,
  frameText,
  listOfFrames,
} from "../../../protocol/framing/frame_text.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { addReplica } from "./replicas.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Maximum bytes of a result that is kept: less than its task takes anyway. */
const RESULT_BYTES = 256;
/** A task that carries so many bytes takes no further result along. They are put together in one go. */
const CARRIED_BYTES = 16 * 2 ** 20;

/** Keeps a result that came with the report of its task, if it is one small value. */
// hot: per task
export function noteSmallResult(m: SchedulerMachine, ts: TaskState, frame: Uint8Array | undefined): void {
  assert(ts.smallResult === null, "A task has a result of an earlier run");
  if (frame === undefined || frame.length > RESULT_BYTES || m.manyInputs === Infinity) return;
  ts.smallResult = frameText(frame) ?? null;
}

/** Whether a task is sent with those of its inputs that are kept, if any. Python's have no function here. */
export function canCarry(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  return ts.dependencies.size >= m.manyInputs && ts.mayCarry && ts.group.function !== null;
}

/** Whether a task that waits for the result could carry it. */
export function isToBeCarried(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  for (const dts of ts.waiters.list) if (canCarry(m, dts)) return true;
  return false;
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
  if (!canCarry(m, ts) || ts.processingOn === null) return undefined;
  const { runSpec, dependencies: { list: inputs } } = ts;
  assert(runSpec !== null && isNative(runSpec), "A task of a function has no arguments");
  // A result that stands in two places is one object there, which it would not be as two values.
  const repeated = repeatedKeys(ts);
  const frames: FrameText[] = [];
  const places = new PlaceRuns();
  const [references, others]: [Reference[], TaskState[]] = [[], []];
  let [next, nbytes] = [0, 0];
  for (const reference of ts.references) { // hot: per input
    const input = inputs[next]?.key === reference[0] ? inputs[next++] : undefined;
    const frame = input?.smallResult ?? null;
    if (frame !== null && nbytes < CARRIED_BYTES && !repeated.has(reference[0])) {
      frames.push(frame);
      nbytes += frame.length;
      places.add(reference);
    } else {
      references.push(reference);
      if (input !== undefined) others.push(input);
    }
  }
  if (frames.length === 0) return undefined;
  const carried = [listOfFrames(frames), places.list] as const;
  return { spec: [runSpec[0], runSpec[1], references, carried], others: others.concat(inputs.slice(next)) };
}

/**
 * Returns the keys that a task refers to out of turn. Its dependencies are nearly always in the order of
 * their first references, so these are the ones that it takes again.
 */
function repeatedKeys({ references, dependencies: { list } }: TaskState): ReadonlySet<Key> {
  const repeated = new TextSet<Key>();
  let next = 0;
  for (const { 0: key } of references) { // hot: per input
    if (list[next]?.key === key) next++;
    else repeated.add(key);
  }
  return repeated;
}

/** Collects places of results. Neighbours in an array, as a list of Futures has them, become one entry. */
class PlaceRuns {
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

/**
 * A worker leaves with the last copies of results. If a task carries one now, its worker gets it. Those
 * tasks have all that they need, and would else begin anew.
 */
export function handOverCarried(m: SchedulerMachine, lastCopies: readonly TaskState[]): void {
  const stimulus_id = `keep-results-${m.transitionCounter}`;
  const byWorker = new Map<WorkerState, [Key, Uint8Array][]>();
  for (const ts of lastCopies) {
    if (ts.smallResult === null || ts.isActor) continue;
    const ws = ts.waiters.list.find((dts) => dts.processingOn?.hasLeft === false && canCarry(m, dts))
      ?.processingOn;
    if (ws === undefined || ws === null) continue;
    addReplica(m, ts, ws);
    ws.handedOver.set(ts.key, stimulus_id);
    const results = byWorker.get(ws) ?? [];
    byWorker.set(ws, results);
    results.push([ts.key, frameOfText(ts.smallResult)]);
  }
  for (const [ws, results] of byWorker) m.outbox.tellWorker(ws, { op: "keep-results", results, stimulus_id });
}

/**
 * A worker says that it has a result, or has not. Returns whether that was before it got the result from
 * {@linkcode handOverCarried}, so that it does not count.
 */
export function isBeforeHandOver(ws: WorkerState, key: Key, stimulusId: string): boolean { // hot: per input
  const awaited = ws.handedOver.get(key);
  if (awaited === stimulusId) ws.handedOver.delete(key);
  return awaited !== undefined && awaited !== stimulusId;
}
