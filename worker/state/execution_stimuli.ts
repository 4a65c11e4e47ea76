/**
 * Handles the outcomes of executions: updates tasks and recommends transitions. Mirrors `_handle_*` of
 * distributed/worker_state_machine.py.
 */

import { AssertionError, assertTask } from "../../internal/assert.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import type {
  ExecuteFailure,
  ExecuteReschedule,
  ExecuteSuccess,
  ExecutionWithdrawn,
  Secede,
  ThreadsChanged,
} from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";

/**
 * Records that a task has finished, and frees its place in the executor. `seconds` is its run time, if known.
 */
function executionDone(m: WorkerMachine, ts: TaskState, seconds: number | undefined): void { // hot: per task
  assertTask(!ts.done, ts, "finished twice");
  ts.done = true;
  m.executedCount++;
  if (seconds !== undefined) m.noteDuration(ts, seconds);
  m.freeSlot(ts);
}

/** Looks up a task that the executor reported on, and checks that it was running, as run `runId` if given. */
function runningTask(m: WorkerMachine, key: Key, runId?: number): TaskState { // hot: per task
  const ts = m.tasks.get(key);
  if (ts === undefined || ts.executingRunId === null) {
    throw unexpected(m, key, "that task was not in the executor");
  }
  if (runId !== undefined && runId !== ts.executingRunId) {
    throw unexpected(m, key, `run ${runId} was not the run in progress`);
  }
  return ts;
}

function unexpected(m: WorkerMachine, key: Key, what: string): AssertionError {
  const story = m.story.text(key);
  return new AssertionError(
    `The executor reported an outcome for task "${key}", but ${what}. Story:\n${story}`,
  );
}

/** Handles a task that returned a value. Returns its `TaskState`. */
export function executeSuccess(m: WorkerMachine, stimulus: ExecuteSuccess): TaskState { // hot: per task
  const { key, start, stop, nbytes } = stimulus;
  const ts = runningTask(m, key, stimulus.run_id);
  assertTask(nbytes >= 0, ts, "has a negative result size");
  executionDone(m, ts, stop - start);
  if (ts.state === State.RESUMED && m.keysAreReused) {
    m.recommend(ts, State.RESCHEDULED); // discard: the peer's result under this key may differ
    return ts;
  }
  ts.addStartStop({ action: "compute", start, stop });
  ts.nbytes = nbytes;
  ts.checksum = stimulus.checksum;
  ts.omissions = stimulus.omissions;
  ts.parts = stimulus.parts;
  ts.type = stimulus.type;
  ts.typename = stimulus.typename;
  ts.thread = stimulus.thread;
  m.recommend(ts, State.MEMORY, stimulus);
  return ts;
}

/** Handles a task that failed. */
export function executeFailure(m: WorkerMachine, stimulus: ExecuteFailure): void {
  const { start, stop } = stimulus;
  const ts = runningTask(m, stimulus.key, stimulus.run_id);
  const hasRun = start !== null && stop !== null;
  executionDone(m, ts, hasRun ? stop - start : undefined);
  if (hasRun) ts.addStartStop({ action: "compute", start, stop });
  m.recommend(ts, State.ERROR, stimulus);
}

/** Handles a task that seceded: it keeps running, but no longer counts towards the limit on running tasks. */
export function secede(m: WorkerMachine, stimulus: Secede): void {
  const ts = m.tasks.get(stimulus.key);
  if (ts?.state === State.EXECUTING) m.recommend(ts, State.LONG_RUNNING, stimulus);
}

/** Handles a task that asked to be rescheduled. */
export function executeReschedule(m: WorkerMachine, stimulus: ExecuteReschedule): void {
  const ts = runningTask(m, stimulus.key);
  executionDone(m, ts, undefined);
  m.recommend(ts, State.RESCHEDULED, stimulus);
}

/** Handles a task that was withdrawn before it started, or was abandoned. */
export function executionWithdrawn(m: WorkerMachine, stimulus: ExecutionWithdrawn): void {
  const ts = runningTask(m, stimulus.key, stimulus.run_id);
  assertTask(!ts.done, ts, "was withdrawn after it finished");
  m.note(ts, "withdrawn");
  m.freeSlot(ts);
  if (ts.state === State.EXECUTING && !ts.isRecalled) {
    m.recommend(ts, State.READY);
    return;
  }
  ts.done = true;
  m.recommend(ts, State.RESCHEDULED);
}

/** Called when the executor lost threads, or replaced lost ones. */
export function changeThreads(m: WorkerMachine, { nthreads, lost }: ThreadsChanged): void {
  m.nthreads = nthreads;
  m.lostThreads = new Map(Array.from(lost, ([key, seconds]) => [key, m.now - seconds]));
  m.prefetchDepth.setThreads(nthreads);
}
