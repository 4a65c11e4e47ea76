/**
 * Transitions of tasks that this worker computes. Mirrors `_transition_*` of
 * distributed/worker_state_machine.py; differences are noted on each function.
 */

import { assertTask } from "../../internal/assert.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reschedule, TaskFinished } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { beginCancelledRun } from "./cancelled_runs.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { type Payload, State, type TaskState } from "./task_state.ts";
import { beginTimedRun } from "./task_timeouts.ts";
import { isEnding, toCancelled, toReleased } from "./transitions_release.ts";

const NO_KEYS: readonly Key[] = [];
const NO_METADATA: Readonly<Record<string, unknown>> = {};
// The pickled string "object": the type reported for a result that another worker computed.
const UNKNOWN_TYPE: Uint8Array = Uint8Array.of(0x80, 4, 0x8c, 6, 0x6f, 0x62, 0x6a, 0x65, 0x63, 0x74, 0x2e);

/** Makes a task wait for its missing inputs, and recommends fetching them. */
export function releasedWaiting(m: WorkerMachine, ts: TaskState): void { // hot: per task
  assertTask(ts.run !== null, ts, "is waiting, but has no run spec");
  for (const dependency of ts.dependencies) {
    if (dependency.state === State.MEMORY) continue;
    ts.addWaitingFor(dependency);
    // Don't fetch an input that this worker is computing itself. Unlike Dask's scheduler, this package's may
    // send a task before its input is finished.
    if (dependency.whoHas.size === 0 && dependency.isProcessing()) continue;
    // Skip a dependency in `FETCH`: it may have just lost its last holder, and be recommended for `MISSING`.
    if (dependency.state !== State.FETCH && !isEnding(dependency)) m.recommend(dependency, State.FETCH);
  }
  if (ts.waitingForData.size === 0) m.recommend(ts, State.READY);
  m.setState(ts, State.WAITING);
}

/** Queues a task as ready, or recommends `CONSTRAINED` if it requires resources. */
export function waitingReady(m: WorkerMachine, ts: TaskState): void { // hot: per task
  assertTask(ts.waitingForData.size === 0, ts, "is ready, but still waits for inputs");
  if (ts.resources !== null) {
    m.recommend(ts, State.CONSTRAINED);
    return;
  }
  m.setState(ts, State.READY);
  m.ready.push(ts);
}

/** Queues a ready task that requires abstract resources. */
export function waitingConstrained(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.resources !== null, ts, "is constrained, but requires no resources");
  m.setState(ts, State.CONSTRAINED);
  m.constrained.push(ts);
}

/** Sends a task to the executor. */
export function readyExecuting(m: WorkerMachine, ts: TaskState): void { // hot: per task
  const { run } = ts;
  assertTask(run !== null, ts, "is ready, but has no run spec");
  assertTask(m.executing.has(ts), ts, "is to be run without a slot");
  assertTask(ts.executingRunId === null, ts, "is started while it is already in the executor");
  m.setState(ts, State.EXECUTING);
  ts.executingRunId = ts.runId;
  ts.executingSince = m.now;
  ts.isRecalled = false;
  beginTimedRun(m, ts);
  m.instructions.push({
    op: "execute",
    key: ts.key,
    run_id: ts.runId,
    attempt: run.attempt,
    skip_rule: run.skipRule,
    timeout: run.timeout,
    permissions: run.permissions,
    program: run.program,
    run_spec: run.spec,
    dependencies: inputKeysOf(ts),
    actor: run.isActor,
    inline_result: ts.inlineResult,
    annotations: run.annotations,
  });
}

function inputKeysOf({ dependencies, ranges }: TaskState): readonly Key[] {
  if (dependencies.length === 0) return NO_KEYS;
  return dependencies.map((ts) => {
    assertTask(ts.state === State.MEMORY, ts, "is an input of a starting task, but is not in memory");
    return ranges?.get(ts.key) ?? ts.key;
  });
}

/** Requeues a task that was withdrawn from the executor before it started. Not in Dask. */
export function executingReady(m: WorkerMachine, ts: TaskState): void {
  assertTask(!m.executing.has(ts), ts, "is ready, but is still in the executor");
  if (isComplete(ts)) {
    m.setState(ts, State.WAITING);
    waitingReady(m, ts);
  } else {
    m.setState(ts, State.RELEASED);
    m.recommend(ts, State.WAITING);
  }
}

function isComplete(ts: TaskState): boolean {
  for (const dependency of ts.dependencies) if (dependency.state !== State.MEMORY) return false;
  return true;
}

/** Records a task's result, and reports it to the scheduler. */
export function executingMemory(m: WorkerMachine, ts: TaskState, payload: Payload): void { // hot: per task
  assertTask(ts.done, ts, "is in memory before it has ended");
  toMemory(m, ts);
  sendTaskFinished(m, ts, payload);
}

/** Stops counting a task that seceded as occupying a thread. The task keeps its abstract resources. */
export function executingLongRunning(m: WorkerMachine, ts: TaskState, payload: Payload): void {
  assertTask(payload?.op === "secede", ts, "is long-running without a secede stimulus");
  assertTask(m.executing.delete(ts), ts, "seceded, but does not occupy a slot");
  m.largeInputs.delete(ts);
  m.longRunning.add(ts);
  m.setState(ts, State.LONG_RUNNING);
  sendLongRunning(m, ts, payload.compute_duration);
}

/** Reports that `ts` has seceded. `seconds` is its run time before seceding; null if reported before. */
export function sendLongRunning(m: WorkerMachine, ts: TaskState, seconds: number | null): void {
  const { key, runId: run_id } = ts;
  m.instructions.push({
    op: "long-running",
    key,
    run_id,
    compute_duration: seconds,
    stimulus_id: m.stimulusId,
  });
}

/** Asks the scheduler to assign the task again, because it asked to be rescheduled or was recalled. */
export function executingRescheduled(m: WorkerMachine, ts: TaskState, payload: Payload): void {
  assertTask(ts.done, ts, "is rescheduled before it has ended");
  const message: Reschedule = { op: "reschedule", key: ts.key, stimulus_id: m.stimulusId };
  const hasRun = payload?.op === "execute-reschedule";
  const recall = ts.isRecalled && { run_id: ts.runId, ...!hasRun && { recalled: true as const } };
  m.instructions.push({ ...message, ...recall, ...hasRun && payload.lacks });
  toReleased(m, ts);
}

/** Reports the failure of a task. */
export function executingError(m: WorkerMachine, ts: TaskState, payload: Payload): void {
  assertTask(payload !== null && payload.op === "execute-failure", ts, "fails without an error");
  m.setState(ts, State.ERROR);
  ts.run = null;
  m.instructions.push({
    op: "task-erred",
    status: "error",
    key: ts.key,
    run_id: payload.run_id,
    exception: payload.exception,
    traceback: payload.traceback,
    exception_text: payload.exception_text,
    traceback_text: payload.traceback_text,
    thread: payload.thread,
    startstops: ts.startstops,
    stimulus_id: m.stimulusId,
  });
}

/**
 * Cancels a running task, which stays `CANCELLED` until it leaves the executor. Unlike in Dask, it is
 * withdrawn if it has not started, and interrupted if it does not finish soon.
 */
export function executingReleased(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.executingRunId !== null, ts, "is executing, but is not in the executor");
  ts.previous = ts.state;
  toCancelled(m, ts);
  beginCancelledRun(m, ts);
  m.instructions.push({ op: "withdraw", key: ts.key });
}

/** Moves a task to `MEMORY`, and recommends `READY` for dependents that now have all their inputs. */
export function toMemory(m: WorkerMachine, ts: TaskState): void { // hot: per task
  assertTask(ts.nbytes >= 0, ts, "is in memory, but has no size");
  assertTask(ts.executingRunId === null, ts, "is in memory, but is still in the executor");
  m.setState(ts, State.MEMORY);
  m.nbytes += ts.nbytes;
  ts.run = null; // the arguments are not needed any more
  if (ts.dependents.size === 0) return;
  for (const dependent of ts.dependents.list) {
    dependent.removeWaitingFor(ts);
    if (dependent.state === State.WAITING && dependent.waitingForData.size === 0) {
      m.recommend(dependent, State.READY);
    }
  }
}

/** Sends `task-finished` for `ts` to the scheduler. */
export function sendTaskFinished(m: WorkerMachine, ts: TaskState, payload: Payload): void { // hot: per task
  assertTask(ts.state === State.MEMORY, ts, "is reported as finished, but is not in memory");
  const success = payload?.op === "execute-success" ? payload : null;
  assertTask(success === payload, ts, "is reported as finished, but did not succeed");
  ts.finishedRunId = success === null ? ts.runId : success.run_id;
  const message = finishedMessage(ts, ts.finishedRunId, m.stimulusId);
  if (ts.checksum !== undefined) message.checksum = ts.checksum;
  if (ts.omissions !== undefined) message.omissions = ts.omissions;
  if (ts.parts !== undefined) message.parts = ts.parts;
  if (success?.cached === true) message.cached = true;
  if (ts.inlineResult && success?.result !== undefined) message.result = success.result;
  m.instructions.push(message);
}

type Writable<T> = { -readonly [Field in keyof T]: T[Field] };

function finishedMessage(ts: TaskState, runId: number, stimulusId: string): Writable<TaskFinished> {
  return {
    op: "task-finished",
    status: "OK",
    key: ts.key,
    run_id: runId,
    nbytes: ts.nbytes,
    type: ts.type ?? UNKNOWN_TYPE,
    typename: ts.type === null ? "object" : ts.typename,
    metadata: NO_METADATA,
    thread: ts.thread,
    startstops: ts.startstops,
    stimulus_id: stimulusId,
  };
}
