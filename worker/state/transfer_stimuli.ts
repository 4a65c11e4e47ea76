/**
 * Handles the outcomes of transfers: updates tasks and recommends transitions. Mirrors `_handle_*` of
 * distributed/worker_state_machine.py.
 */

import { assert } from "../../internal/assert.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { GatherFailureInfo } from "../../protocol/messages/requests/data_transfer.ts";
import { backOff } from "./timers.ts";
import type { Transfer, WorkerMachine } from "./worker_machine.ts";
import { removeWorker } from "./scheduler_stimuli.ts";
import type { GatherFailure, GatherNetworkFailure, GatherSuccess, UpdateData } from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";
import { taskKeysOf } from "./ranges.ts";

const NO_PRIORITY = [] as const;

/** Finishes a transfer, and returns its tasks: those in `FLIGHT`, or cancelled or resumed from that state. */
function gatherDone(m: WorkerMachine, worker: Address): readonly TaskState[] {
  const transfer = m.inFlightWorkers.get(worker);
  assert(transfer !== undefined, () => `A transfer from "${worker}" ended, but was not in flight`);
  m.inFlightWorkers.delete(worker);
  m.transferIncomingBytes -= transfer.nbytes;
  assert(m.transferIncomingBytes >= 0, "The count of bytes in flight is negative");
  for (const ts of transfer.tasks) {
    assert(
      ts.comingFrom === worker,
      () => `Task "${ts.key}" is in a transfer from "${worker}", but its source is "${ts.comingFrom}"`,
    );
    ts.done = true;
    ts.comingFrom = null;
    m.inFlightTasks.delete(ts);
  }
  return transfer.tasks;
}

/** Handles results that a peer sent. */
export function gatherSuccess(m: WorkerMachine, stimulus: GatherSuccess): void {
  const { worker, start, stop } = stimulus;
  const missing: TaskState[] = [];
  const stale = m.inFlightWorkers.get(worker)?.stale;
  const asked = gatherDone(m, worker);
  if (start !== undefined && stop !== undefined) {
    // Attribute the transfer time to only one waiting task, as Dask does, so that totals count it once.
    const waiting = asked.find(({ key }) => stimulus.data.has(key))?.waiters.values().next().value;
    waiting?.addStartStop({ action: "transfer", start, stop, source: worker });
  }
  for (const ts of asked) {
    const nbytes = stimulus.data.get(ts.key);
    assert(
      nbytes === undefined || nbytes >= 0,
      () => `Fetched result "${ts.key}" has an invalid size: ${nbytes}`,
    );
    if (stale?.has(ts) === true) {
      m.recommend(ts, State.FETCH); // fetch it again, if it is still needed
    } else if (nbytes === undefined) {
      m.note(ts, "missing-dep");
      m.removeHolder(ts, worker);
      m.recommend(ts, State.FETCH);
      missing.push(ts);
    } else {
      // Use the received size only if the scheduler reported none, as Dask does.
      if (ts.nbytes < 0) ts.nbytes = nbytes;
      ts.failedTransfers = 0;
      m.recommend(ts, State.MEMORY);
    }
  }
  const reason = `worker ${worker} did not send worker ${m.address} results that it should hold`;
  reportFetchFailures(m, worker, missing, { reason, isFinal: false });
}

/**
 * Handles values that a client scattered. Unlike in Dask, a value is rejected while its task is being
 * computed on this worker. A value that is also being fetched is accepted, because the scheduler will rely on
 * this copy, and the transfer may be cancelled or come back empty.
 */
export function updateData(m: WorkerMachine, stimulus: UpdateData): void {
  const left = new Set<Transfer>();
  for (const [key, nbytes] of stimulus.data) {
    assert(nbytes >= 0, () => `Scattered value "${key}" has an invalid size: ${nbytes}`);
    const ts = m.ensureTask(key, NO_PRIORITY);
    ts.wasAdded = true;
    if (ts.state === State.FLIGHT || ts.state === State.CANCELLED) leaveTransfer(m, ts, left);
    if (ts.state === State.MEMORY) {
      m.nbytes += nbytes - ts.nbytes;
      ts.nbytes = nbytes;
    } else if (ts.state === State.RELEASED || ts.state === State.FETCH || ts.state === State.MISSING) {
      m.note(ts, "receive-from-scatter");
      ts.nbytes = nbytes;
      m.recommend(ts, State.MEMORY);
    }
  }
  for (const transfer of left) transfer.tasks = transfer.tasks.filter((ts) => ts.comingFrom !== null);
}

/** Detaches a task from its transfer, if any. The transfer continues, and is added to `left`. */
function leaveTransfer(m: WorkerMachine, ts: TaskState, left: Set<Transfer>): void {
  if (ts.comingFrom === null) return;
  const transfer = m.inFlightWorkers.get(ts.comingFrom);
  assert(transfer !== undefined, () => `"${ts.key}" belongs to a transfer that is not in flight`);
  left.add(transfer);
  m.purge(ts);
  m.setState(ts, State.RELEASED);
}

/** Handles a busy peer: it is asked again later. */
export function gatherBusy(m: WorkerMachine, worker: Address): void {
  backOff(m, worker);
  assert(m.busyWorkers.has(worker), () => `"${worker}" is busy, but has no back-off`);
  const blocked: TaskState[] = [];
  for (const ts of gatherDone(m, worker)) {
    m.recommend(ts, State.FETCH);
    if (isEveryHolderBusy(m, ts)) blocked.push(ts);
  }
  // For results whose known holders are all busy, ask the scheduler whether there are other holders.
  if (blocked.length > 0) {
    const keys = taskKeysOf(m, blocked);
    m.instructions.push({ op: "request-refresh-who-has", keys, stimulus_id: m.stimulusId });
  }
}

function isEveryHolderBusy(m: WorkerMachine, ts: TaskState): boolean {
  for (const worker of ts.whoHas) if (!m.busyWorkers.has(worker)) return false;
  return true;
}

/**
 * Handles an unreachable peer. As in Dask, the peer is treated as dead, which is faster than retrying. If it
 * is alive, the scheduler will list it as a holder again.
 */
export function gatherNetworkFailure(m: WorkerMachine, { worker, fault }: GatherNetworkFailure): void {
  const tasks = gatherDone(m, worker);
  // If the failure is permanent, it affects all results that this peer holds, not only the requested ones.
  const others = fault?.isFinal === true ? [...m.hasWhat.get(worker) ?? []] : [];
  for (const ts of tasks) {
    m.note(ts, "missing-dep");
    m.recommend(ts, State.FETCH);
  }
  removeWorker(m, worker);
  reportFetchFailures(m, worker, new Set([...tasks, ...others]), fault);
}

/**
 * Handles an invalid reply from a peer by trying other holders. Dask instead fails the dependency, which no
 * scheduler expects for a key that is in memory.
 */
export function gatherFailure(m: WorkerMachine, { worker, fault }: GatherFailure): void {
  const tasks = gatherDone(m, worker);
  for (const ts of tasks) {
    m.note(ts, "missing-dep");
    m.removeHolder(ts, worker);
    m.recommend(ts, State.FETCH);
  }
  reportFetchFailures(m, worker, tasks, fault);
}

/**
 * Number of consecutive failed transfers of a result after which `fetch-failed` is sent. By then, the
 * scheduler has repeatedly named a holder that does not deliver.
 */
const FAILED_TRANSFERS_MAX = 5;

/** Counts a failed transfer for each task, and sends `fetch-failed` for those that have failed for good. */
function reportFetchFailures(
  m: WorkerMachine,
  worker: Address,
  tasks: Iterable<TaskState>,
  fault: GatherFailureInfo = {
    reason: `worker ${m.address} can't fetch from worker ${worker}`,
    isFinal: false,
  },
): void {
  const failed: TaskState[] = [];
  for (const ts of tasks) {
    if (ts.state !== State.FLIGHT && ts.state !== State.FETCH) continue; // arrived, or no longer needed
    if (++ts.failedTransfers < FAILED_TRANSFERS_MAX && !fault.isFinal) continue;
    ts.failedTransfers = 0;
    failed.push(ts);
  }
  if (failed.length === 0) return;
  const keys = taskKeysOf(m, failed);
  m.instructions.push({ op: "fetch-failed", worker, keys, reason: fault.reason, stimulus_id: m.stimulusId });
}
