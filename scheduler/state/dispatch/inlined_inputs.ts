/**
 * Inlines small results into the message of a task that has many inputs. Locating, fetching, tracking and
 * freeing a result costs a worker more than running a short task.
 *
 * The scheduler does not count as a holder. `smallResult` must be cleared whenever the value may change.
 */

import { assert } from "../../../internal/assert.ts";
import { StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { isNative, type NativeSpec, type Reference } from "../../../protocol/messages/types/run_spec.ts";
import { HEAD_BYTES, INLINE_BYTES, isMarked, MARK } from "../../../protocol/values/payload_kinds.ts";
import {
  bytesToString,
  frameFromString,
  type FrameString,
  frameToString,
  listOfFrames,
} from "../../../protocol/framing/frame_strings.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { addReplica } from "./worker_accounting.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/**
 * Maximum size, in bytes, of a result that the scheduler keeps for inlining. This is less than the memory
 * that the scheduler's record of the task takes.
 */
const RESULT_BYTES_MAX = 256;
/** Maximum total bytes of inputs that are inlined into one task. Concatenating them blocks the event loop. */
const INLINED_BYTES_MAX = 16 * 2 ** 20;

/**
 * Keeps a result that arrived inside `task-finished`, if it can be inlined, or can save a task with a
 * checksum from running again. The copy is optional, so a program without room gets none.
 */
// hot: per task
export function noteSmallResult(m: SchedulerMachine, ts: TaskState, frame: Uint8Array | undefined): void {
  assert(ts.smallResult === null, "A task still has the small result of an earlier run");
  if (frame === undefined || frame.length > HEAD_BYTES + INLINE_BYTES) return;
  if (ts.checksum === null && (frame.length > RESULT_BYTES_MAX || m.manyInputs === Infinity)) return;
  if (!m.features.taskMemory.hasRoom(ts, frame.length)) return;
  ts.smallResult = isMarked(frame) ? bytesToString(frame) : frameToString(frame) ?? null;
  m.features.taskMemory.recount(ts);
}

/** Returns the scheduler's copy of a result, if it is plain data and small enough for inlining. */
function inlinable({ smallResult: frame }: TaskState): FrameString | null { // hot: per input
  return frame !== null && frame.length <= RESULT_BYTES_MAX && frame.charCodeAt(0) !== MARK ? frame : null;
}

/** Whether a task's small inputs are inlined into its message. Never true for Python tasks. */
export function canInlineInputs(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  return ts.dependencies.size >= m.manyInputs && ts.mayInline && ts.group.function !== null;
}

/** Whether the result could be inlined into a task that is waiting for it. */
export function mayBeInlined(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  for (const dts of ts.waiters.list) if (canInlineInputs(m, dts)) return true;
  return false;
}

/** A task with some of its inputs inlined. */
export interface TaskWithInlinedInputs {
  /** The run spec, including the inlined inputs. */
  readonly spec: NativeSpec;
  /** The inputs that are not inlined. The task's worker already has them, or fetches them. */
  readonly others: readonly TaskState[];
}

/** Inlines the small inputs of a task into its run spec. Returns undefined if none is inlined. */
// hot: per task
export function inlineInputs(m: SchedulerMachine, ts: TaskState): TaskWithInlinedInputs | undefined {
  if (!canInlineInputs(m, ts) || ts.processingOn === null) return undefined;
  const { runSpec, dependencies: { list: inputs } } = ts;
  assert(runSpec !== null && isNative(runSpec), "A task with a function has no native run spec");
  // Don't inline a result that is passed twice: it must arrive as one object, not as two copies.
  const repeated = repeatedKeys(ts);
  const frames: FrameString[] = [];
  const places = new PathRuns();
  const [references, others]: [Reference[], TaskState[]] = [[], []];
  let [next, nbytes] = [0, 0];
  for (const reference of ts.references) { // hot: per input
    const input = inputs[next]?.key === reference[0] ? inputs[next++] : undefined;
    const frame = input === undefined ? null : inlinable(input);
    if (frame !== null && nbytes < INLINED_BYTES_MAX && !repeated.has(reference[0])) {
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
 * Returns the keys that a task references out of dependency order. Dependencies are nearly always in the
 * order of their first references, so these are the keys that are referenced more than once.
 */
function repeatedKeys({ references, dependencies: { list } }: TaskState): ReadonlySet<Key> {
  const repeated = new StringSet<Key>();
  let next = 0;
  for (const { 0: key } of references) { // hot: per input
    if (list[next]?.key === key) next++;
    else repeated.add(key);
  }
  return repeated;
}

/** Run-length encodes argument paths: adjacent array elements, as in a list of Futures, become one entry. */
class PathRuns {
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

/**
 * Whether the path `place` refers to the array element that is `distance` positions after the one that
 * `other` refers to. In both arguments, the path starts at index 1.
 */
function follows(place: readonly unknown[], other: readonly unknown[], distance: number): boolean {
  const end = place.length - 1;
  if (other.length !== place.length) return false;
  for (let i = 1; i < end; i++) if (place[i] !== other[i]) return false;
  const index = other[end];
  return typeof index === "number" && place[end] === index + distance;
}

/**
 * Rescues small results whose last holder is leaving: each is sent to the worker of a task into which it was
 * inlined. Such a task already has all its inputs, and would otherwise be restarted.
 */
export function handOverInlined(m: SchedulerMachine, lastCopies: readonly TaskState[]): void {
  const receiverOf = ({ waiters }: TaskState) =>
    waiters.list.find((dts) => dts.processingOn?.hasLeft === false && canInlineInputs(m, dts))?.processingOn;
  const small = lastCopies.filter((ts) => inlinable(ts) !== null && !ts.isActor);
  for (const [ws, tasks] of Map.groupBy(small, receiverOf)) if (ws) handOver(m, ws, tasks);
}

/** Sends the scheduler's copies of results to a worker, which counts as their holder at once. */
export function handOver(m: SchedulerMachine, ws: WorkerState, tasks: readonly TaskState[]): void {
  const stimulus_id = `keep-results-${m.transitionCounter}`;
  const results = tasks.map((ts): [Key, Uint8Array] => {
    assert(ts.smallResult !== null, "A result is handed over, but the scheduler has no copy of it");
    addReplica(m, ts, ws);
    ws.handedOver.set(ts.key, stimulus_id);
    return [ts.key, frameFromString(ts.smallResult)];
  });
  m.outbox.sendToWorker(ws, { op: "keep-results", results, stimulus_id });
}

/**
 * Whether a worker's report of having or lacking a result is stale, because it predates the worker's receipt
 * of that result from {@linkcode handOver}.
 */
export function isBeforeHandOver(ws: WorkerState, key: Key, stimulusId: string): boolean { // hot: per input
  const awaited = ws.handedOver.get(key);
  if (awaited === stimulusId) ws.handedOver.delete(key);
  return awaited !== undefined && awaited !== stimulusId;
}
