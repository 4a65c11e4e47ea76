/**
 * Transitions of tasks whose results are fetched from peers. Mirrors `_transition_*` of
 * distributed/worker_state_machine.py; differences are noted on each function.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { State, type TaskState } from "./task_state.ts";
import { releasedWaiting, toMemory } from "./transitions_execute.ts";
import { toCancelled } from "./transitions_release.ts";

/** Queues a task for fetching, or recommends `MISSING` if no holder is known. */
export function toFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.whoHas.size === 0) {
    m.recommend(ts, State.MISSING);
    return;
  }
  assertTask(ts.comingFrom === null, ts, "is queued for fetching while in flight");
  m.setState(ts, State.FETCH);
  ts.done = false;
  for (const worker of ts.whoHas) m.addNeeded(ts, worker);
}

/** Moves a task with no known holder to `MISSING`. */
export function toMissing(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.whoHas.size === 0, ts, "is missing although peers hold it");
  assertTask(!m.inFlightTasks.has(ts), ts, "is missing while in flight");
  m.setState(ts, State.MISSING);
  m.missing.add(ts);
  ts.done = false;
}

/** Marks a task as being fetched from `comingFrom`. */
export function fetchFlight(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.comingFrom !== null, ts, "is in flight without a source peer");
  m.setState(ts, State.FLIGHT);
  ts.done = false;
  m.inFlightTasks.add(ts);
}

/** Records a fetched result, and reports the replica to the scheduler. */
export function flightMemory(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.done, ts, "is in memory before its transfer ended");
  toMemory(m, ts);
  if (!m.ranges.has(ts)) sendAddKeys(m, ts);
}

/** Queues the result to be fetched again if its transfer has ended. Otherwise does nothing. */
export function flightFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.done) toFetch(m, ts);
}

/** Cancels a task in flight. A transfer cannot be aborted, so the task stays `CANCELLED` until it ends. */
export function flightReleased(m: WorkerMachine, ts: TaskState): void {
  assertTask(!ts.done, ts, "is cancelled in flight, but its transfer has already ended");
  const transfer = ts.comingFrom === null ? undefined : m.inFlightWorkers.get(ts.comingFrom);
  if (transfer !== undefined && m.keysAreReused) (transfer.stale ??= new Set()).add(ts);
  ts.previous = State.FLIGHT;
  toCancelled(m, ts);
}

/** Queues a missing result for fetching, now that a peer is known to hold it. */
export function missingFetch(m: WorkerMachine, ts: TaskState): void {
  if (ts.whoHas.size === 0) return;
  assert(m.missing.delete(ts), "A missing task is not in the missing set");
  toFetch(m, ts);
}

/** A missing result must now be computed on this worker instead. */
export function missingWaiting(m: WorkerMachine, ts: TaskState): void {
  m.purge(ts);
  releasedWaiting(m, ts);
}

/**
 * Records a scattered value. The worker does not report it to the scheduler, because the client does (Dask:
 * `_transition_released_memory`).
 */
export function receiveData(m: WorkerMachine, ts: TaskState): void {
  const { nbytes } = ts;
  m.purge(ts);
  ts.nbytes = nbytes;
  toMemory(m, ts);
}

/** Reports a new replica to the scheduler. */
export function sendAddKeys(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.state === State.MEMORY, ts, "is reported as a replica, but is not in memory");
  ts.wasAdded = true;
  // Batch all keys of one stimulus into one message; Dask sends one per key.
  if (m.addedKeys === null) {
    m.addedKeys = [];
    m.instructions.push({ op: "add-keys", keys: m.addedKeys, stimulus_id: m.stimulusId });
  }
  m.addedKeys.push(ts.key);
}
