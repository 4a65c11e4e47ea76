/**
 * Transitions of tasks that were cancelled during their execution or transfer. Mirrors `_transition_*` of
 * distributed/worker_state_machine.py; functions that differ say how.
 *
 * @module
 */

import { assertTask } from "../../internal/assert.ts";
import { resumeCancelledRun } from "./cancelled_runs.ts";
import type { WorkerMachine } from "./machine.ts";
import { type Payload, State, type TaskState } from "./task_state.ts";
import { sendLongRunning, sendTaskFinished, toMemory } from "./transitions_execute.ts";
import { sendAddKeys } from "./transitions_gather.ts";
import { toCancelled, toReleased } from "./transitions_release.ts";

/** The execution or transfer has ended; its result is dropped. */
export function cancelledReleased(m: WorkerMachine, ts: TaskState): void {
  if (ts.done) toReleased(m, ts);
}

/**
 * Has to fetch the result: a transfer continues as if nothing had happened; an execution has to end first.
 */
export function cancelledFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.previous === State.FLIGHT) {
    if (ts.done) m.recommend(ts, State.RELEASED);
    else restore(m, ts, State.FLIGHT);
    return;
  }
  assertTask(!ts.done, ts, "is to be fetched at the end of its execution");
  ts.next = State.FETCH;
  m.setState(ts, State.RESUMED);
}

/**
 * Has to compute the task: an execution continues as if nothing had happened, unless it was told to end; a
 * transfer has to end first.
 */
export function cancelledWaiting(m: WorkerMachine, ts: TaskState): void {
  assertTask(!ts.done, ts, "is to wait at the end of what was cancelled");
  if (ts.previous !== State.FLIGHT) {
    resumeCancelledRun(m, ts);
    restore(m, ts, ts.previous);
    if (ts.state === State.LONG_RUNNING) sendLongRunning(m, ts, null);
    return;
  }
  ts.next = State.WAITING;
  m.setState(ts, State.RESUMED);
}

/** What just ended is not what the scheduler asked for last; starts that now. */
export function resumedMemory(m: WorkerMachine, ts: TaskState, payload: Payload): void {
  assertTask(ts.done, ts, "is in memory before what went on has ended");
  const expected = ts.next;
  ts.previous = State.NONE;
  ts.next = State.NONE;
  toMemory(m, ts);
  if (expected === State.FETCH) sendAddKeys(m, ts);
  else sendTaskFinished(m, ts, payload);
}

/** The execution or transfer failed: starts what is wanted, without telling the scheduler. */
export function resumedNext(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.done, ts, "goes on before what was cancelled has ended");
  const { next } = ts;
  ts.done = false;
  restore(m, ts, State.RELEASED);
  m.recommend(ts, next);
}

/** It is wanted from a peer. */
export function resumedFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.previous !== State.FLIGHT) return; // it is resumed towards fetch already
  if (ts.done) resumedNext(m, ts);
  else restore(m, ts, State.FLIGHT);
}

/** It is not wanted after all. */
export function resumedReleased(m: WorkerMachine, ts: TaskState): void {
  assertTask(!ts.done, ts, "is released at the end of what was cancelled");
  ts.next = State.NONE;
  toCancelled(m, ts);
}

/** Forgets that the task was cancelled to begin with. */
function restore(m: WorkerMachine, ts: TaskState, state: State): void {
  assertTask(ts.previous !== State.NONE, ts, "was not cancelled");
  m.setState(ts, state);
  ts.previous = State.NONE;
  ts.next = State.NONE;
}
