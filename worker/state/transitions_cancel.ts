/**
 * Transitions of tasks that were cancelled during their execution or transfer. Mirrors `_transition_*` of
 * distributed/worker_state_machine.py; differences are noted on each function.
 */

import { assertTask } from "../../internal/assert.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { type Payload, State, type TaskState } from "./task_state.ts";
import { sendLongRunning, sendTaskFinished, toMemory } from "./transitions_execute.ts";
import { sendAddKeys } from "./transitions_gather.ts";
import { toCancelled, toReleased } from "./transitions_release.ts";

/** Releases a cancelled task once its execution or transfer has ended, discarding the result. */
export function cancelledReleased(m: WorkerMachine, ts: TaskState): void {
  if (ts.done) toReleased(m, ts);
}

/** A cancelled task must now be fetched: its transfer simply continues, but an execution has to end first. */
export function cancelledFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.previous === State.FLIGHT) {
    if (ts.done) m.recommend(ts, State.RELEASED);
    else restore(m, ts, State.FLIGHT);
    return;
  }
  assertTask(!ts.done, ts, "moves from cancelled to fetch after its execution ended");
  ts.next = State.FETCH;
  m.setState(ts, State.RESUMED);
}

/**
 * A cancelled task must now be computed, once its execution or transfer has ended. The execution is still
 * interrupted: it may be of another call, and the scheduler accepts no outcome of an earlier run.
 */
export function cancelledWaiting(m: WorkerMachine, ts: TaskState): void {
  assertTask(!ts.done, ts, "moves from cancelled to waiting after its run or transfer ended");
  if (ts.previous !== State.FLIGHT) {
    restore(m, ts, ts.previous);
    if (ts.state === State.LONG_RUNNING) sendLongRunning(m, ts, null);
    return;
  }
  ts.next = State.WAITING;
  m.setState(ts, State.RESUMED);
}

/**
 * Handles a resumed task whose original execution or transfer succeeded. Keeps the result, and reports it as
 * the scheduler's latest request expects: with `add-keys` for a fetch, or `task-finished` for a computation.
 */
export function resumedMemory(m: WorkerMachine, ts: TaskState, payload: Payload): void {
  assertTask(ts.done, ts, "is in memory before its run or transfer ended");
  const expected = ts.next;
  ts.previous = State.NONE;
  ts.next = State.NONE;
  toMemory(m, ts);
  if (expected === State.FETCH) sendAddKeys(m, ts);
  else sendTaskFinished(m, ts, payload);
}

/**
 * The cancelled execution or transfer failed: moves on to the `next` state, without reporting the failure.
 */
export function resumedNext(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.done, ts, "moves to its next state before its cancelled run or transfer ended");
  const { next } = ts;
  ts.done = false;
  restore(m, ts, State.RELEASED);
  m.recommend(ts, next);
}

/** A resumed task must now be fetched from a peer. */
export function resumedFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.previous !== State.FLIGHT) return; // its next state is already `FETCH`
  if (ts.done) resumedNext(m, ts);
  else restore(m, ts, State.FLIGHT);
}

/** A resumed task is cancelled again. */
export function resumedReleased(m: WorkerMachine, ts: TaskState): void {
  assertTask(!ts.done, ts, "is cancelled again after its run or transfer ended");
  ts.next = State.NONE;
  toCancelled(m, ts);
}

/** Moves a cancelled or resumed task to `state`, and clears its cancellation. */
function restore(m: WorkerMachine, ts: TaskState, state: State): void {
  assertTask(ts.previous !== State.NONE, ts, "is being restored, but was not cancelled");
  m.setState(ts, state);
  ts.previous = State.NONE;
  ts.next = State.NONE;
}
