/**
 * Handles scattered values: data that clients stored on workers (`distributed/scheduler.py`, `update_data`).
 * They are tasks in memory without a function. When the last replica is lost, the value and all tasks that
 * depend on it are forgotten.
 */

import { assert } from "../../../internal/assert.ts";
import type { UpdateData } from "../../../protocol/messages/types/update_data.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "../model/records/client_state.ts";
import { wantTask } from "./graph.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import {
  addReplica,
  dropReplicas,
  forgetOldOrders,
  freeValue,
  isFreeing,
  isToFetch,
  mayHaveFreed,
  willFree,
} from "../dispatch/worker_accounting.ts";
import { inMemoryReport, reportTask, reportToWanters } from "../dispatch/task_messages.ts";
import type { UnwantedData } from "../model/stimulus.ts";
import { NO_DETAILS, type TaskDetails } from "../model/records/task_details.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/**
 * Maximum number of orders to free scattered values that are tracked per worker. At this limit, `checkData`
 * stops freeing values that no client has registered.
 */
const FREEING_MAX = 100_000;

const NO_HOLDER = "lost: each worker that received this scattered value has left, or was told to free it";

/** Registers scattered values as wanted by the client. A value that no worker holds is cancelled. */
export function updateData(
  m: SchedulerMachine,
  cs: ClientState,
  { who_has, nbytes, frees = {} }: UpdateData,
): void {
  const admit = m.features.taskMemory.admission(cs);
  for (const name in who_has) {
    const key = name as Key;
    const workers = holdersOf(m, key, who_has[key] ?? [], frees);
    const known = m.tasks.get(key);
    const obstacle = workers.length === 0 ? NO_HOLDER : m.journal?.refusal;
    const refusal = known === undefined ? obstacle ?? admit(m.features.taskMemory.estimate(key, 0, 0)) : "";
    if (refusal !== "") {
      for (const ws of workers) freeValue(m, key, ws);
      m.outbox.cancelKey(cs, key, refusal);
      continue;
    }
    const ts = known ?? newData(m, key, cs.plainDetails);
    wantTask(m, cs, ts);
    if (known === undefined) m.journal?.reportLater(ts); // after a restart, the value can't be sent again
    if (ts.state === State.MEMORY) keepValue(m, ts, workers, nbytes[key] ?? -1);
    else rejectValue(m, ts, workers);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
    if (workers.length > 0 && ts.state === State.MEMORY && m.journal?.isReportedLater(ts) !== true) {
      reportToWanters(m, ts, inMemoryReport(ts));
    } else {
      reportTask(m, ts, cs);
    }
  }
}

/** Handles values that workers received for a scatter that failed or was abandoned. No client is notified. */
export function dropData(m: SchedulerMachine, { who_has, nbytes, frees = {} }: UnwantedData): void {
  for (const name in who_has) {
    const key = name as Key;
    const workers = holdersOf(m, key, who_has[key] ?? [], frees);
    if (workers.length === 0) continue;
    const known = m.tasks.get(key);
    const ts = known ?? newData(m, key, NO_DETAILS);
    if (ts.state === State.MEMORY) keepValue(m, ts, workers, nbytes[key] ?? -1);
    else rejectValue(m, ts, workers);
    if (known === undefined) m.recommendations.add(ts, State.FORGOTTEN);
  }
}

/**
 * Tells a worker to free those of its scattered values that no client has registered. If a client registers
 * such a value later, the registration is refused, and the client scatters the value again.
 */
export function checkData(m: SchedulerMachine, ws: WorkerState, keys: readonly Key[]): void {
  forgetOldOrders(m, ws);
  for (const key of keys) {
    if (ws.freeing.size >= FREEING_MAX) return;
    if (isStray(m, ws, key)) freeValue(m, key, ws, true);
  }
}

/** Whether a worker has no reason to hold a value, and has no pending order to free it. */
function isStray(m: SchedulerMachine, ws: WorkerState, key: Key): boolean {
  const ts = m.tasks.get(key);
  if (ts !== undefined && (!ts.isData || ts.whoHas.has(ws) || isToFetch(m, ts, ws))) return false;
  return !isFreeing(m, ws, key);
}

/**
 * Returns the workers that will keep a newly scattered value. If there is none, the client scatters it again.
 *
 * Dask's workers don't report how many free orders they had processed when the value arrived. If such a
 * worker has an unconfirmed order to free the key, the value counts as freed; otherwise tasks could wait for
 * it forever.
 */
function holdersOf(
  m: SchedulerMachine,
  key: Key,
  addresses: readonly Address[],
  frees: Readonly<Record<Address, number>>,
): WorkerState[] {
  m.journal?.valueReplaced(key, addresses);
  const found: WorkerState[] = [];
  for (const address of addresses) {
    const ws = m.workers.get(address);
    if (ws === undefined) continue;
    const orders = frees[address];
    if (orders === undefined ? isFreeing(m, ws, key) : willFree(ws, key, orders)) continue;
    if (!m.features.retirements.isDrained(ws) && (orders === undefined || !mayHaveFreed(ws, orders))) {
      found.push(ws);
    } else if (isStray(m, ws, key)) {
      // The worker is not counted as a holder, but may still have the value, so tell it to free the value.
      freeValue(m, key, ws);
    }
  }
  return found;
}

/** Creates the task record of a scattered value, without holders. */
function newData(m: SchedulerMachine, key: Key, details: TaskDetails): TaskState {
  const ts = m.addTask(key, null, m.groups.ofName(key), [0, m.generation, 0], details);
  m.features.taskMemory.add([ts]);
  assert(ts.pool === null, "A scattered value must not have a worker pool");
  ts.setState(State.MEMORY);
  if (m.validate) m.touched.add(ts);
  return ts;
}

function keepValue(
  m: SchedulerMachine,
  ts: TaskState,
  workers: readonly WorkerState[],
  nbytes: number,
): void {
  if (nbytes >= 0) ts.setNbytes(nbytes);
  ts.smallResult = null; // Clear the cached copy, because the new value may differ from it.
  for (const ws of workers) addReplica(m, ts, ws);
  m.replicasChanged = true;
  assert(ts.whoHas.size > 0, "A registered scattered value has no holder");
}

/**
 * Drops a scattered value whose key belongs to an unfinished task with a function. Dask would take the value
 * as the task's result.
 */
function rejectValue(m: SchedulerMachine, ts: TaskState, workers: readonly WorkerState[]): void {
  assert(ts.whoHas.size === 0, "An unfinished task has a holder");
  for (const ws of workers) {
    if (ts.processingOn !== ws) dropReplicas(m, ws, [ts.key]);
  }
}
