/**
 * Values that clients stored on workers (`distributed/scheduler.py`, `update_data`). They are tasks in memory
 * without a function: when the last copy is lost, the value and all tasks that depend on it are forgotten.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { UpdateData } from "../../../protocol/messages/types/update_data.ts";
import type { Address, Key } from "../../../protocol/messages/types/common.ts";
import type { ClientState } from "../model/client_state.ts";
import { wantTask } from "./graph.ts";
import { isEmptied } from "./emptied.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import {
  addReplica,
  dropReplicas,
  forgetOldOrders,
  freeValue,
  isFreeing,
  isToFetch,
  mayHaveFreed,
  willFree,
} from "../placement/replicas.ts";
import { inMemoryReport, reportTask, tellWanters } from "../placement/reports.ts";
import type { UnwantedData } from "../model/stimulus.ts";
import { NO_DETAILS } from "../model/task_details.ts";
import { State, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** With this many remembered orders to free values, `check-data` frees no more: these stay for good. */
const FREEING_MAX = 100_000;

/** Registers values that workers were given. The client wants them; a value without a holder is cancelled. */
export function updateData(
  m: SchedulerMachine,
  cs: ClientState,
  { who_has, nbytes, frees = {} }: UpdateData,
): void {
  for (const name in who_has) {
    const key = name as Key;
    const workers = holdersOf(m, key, who_has[key] ?? [], frees);
    const ts = m.tasks.get(key) ?? (workers.length > 0 ? newData(m, key) : undefined);
    if (ts === undefined) {
      m.outbox.cancelKey(
        cs,
        key,
        "lost: the workers that were given this value have left, or were about to free it",
      );
      continue;
    }
    wantTask(cs, ts);
    if (ts.state === State.MEMORY) keep(m, ts, workers, nbytes[key] ?? -1);
    else keepNot(m, ts, workers);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
    if (workers.length > 0 && ts.state === State.MEMORY) {
      tellWanters(m, ts, inMemoryReport(ts));
    } else {
      reportTask(m, ts, cs);
    }
  }
}

/** Handles values that workers were given in vain. No client is told. */
export function dropData(m: SchedulerMachine, { who_has, nbytes, frees = {} }: UnwantedData): void {
  for (const name in who_has) {
    const key = name as Key;
    const workers = holdersOf(m, key, who_has[key] ?? [], frees);
    if (workers.length === 0) continue;
    const known = m.tasks.get(key);
    const ts = known ?? newData(m, key);
    if (ts.state === State.MEMORY) keep(m, ts, workers, nbytes[key] ?? -1);
    else keepNot(m, ts, workers);
    if (known === undefined) m.recommendations.add(ts, State.FORGOTTEN);
  }
}

/**
 * Has a worker free those of its values that nobody has announced. A giver that is still to announce one is
 * refused then, and gives it again.
 */
export function checkData(m: SchedulerMachine, ws: WorkerState, keys: readonly Key[]): void {
  forgetOldOrders(m, ws);
  for (const key of keys) {
    if (ws.freeing.size >= FREEING_MAX) return;
    if (isStray(m, ws, key)) freeValue(m, key, ws, true);
  }
}

/** Whether a worker has no reason to hold a value, and was not just told to free it. */
function isStray(m: SchedulerMachine, ws: WorkerState, key: Key): boolean {
  const ts = m.tasks.get(key);
  if (ts !== undefined && (!ts.isData || ts.whoHas.has(ws) || isToFetch(m, ts, ws))) return false;
  return !isFreeing(m, ws, key);
}

/**
 * Returns the workers that keep a value which they were given. The client gives it again if there is none.
 * Dask's workers don't say after how many orders they took it. If one is still to confirm an order to free
 * the key, the value counts as freed: tasks would wait for it without end.
 */
function holdersOf(
  m: SchedulerMachine,
  key: Key,
  addresses: readonly Address[],
  frees: Readonly<Record<Address, number>>,
): WorkerState[] {
  const found: WorkerState[] = [];
  for (const address of addresses) {
    const ws = m.workers.get(address);
    if (ws === undefined) continue;
    const orders = frees[address];
    if (orders === undefined ? isFreeing(m, ws, key) : willFree(ws, key, orders)) continue;
    if (!isEmptied(m, ws) && (orders === undefined || !mayHaveFreed(ws, orders))) found.push(ws);
    else if (isStray(m, ws, key)) freeValue(m, key, ws); // it may still be there
  }
  return found;
}

/** Creates a task for a value, without holders. */
function newData(m: SchedulerMachine, key: Key): TaskState {
  const ts = m.addTask(key, null, m.groups.ofName(key), [0, m.generation, 0], NO_DETAILS);
  assert(ts.pool === null, "A value has a pool of workers that can run it");
  ts.setState(State.MEMORY);
  if (m.validate) m.touched.add(ts);
  return ts;
}

function keep(m: SchedulerMachine, ts: TaskState, workers: readonly WorkerState[], nbytes: number): void {
  if (nbytes >= 0) ts.setNbytes(nbytes);
  ts.smallResult = null; // the workers may have another value now
  for (const ws of workers) addReplica(m, ts, ws);
  m.hasReplicaNews = true;
  assert(ts.whoHas.size > 0, "A value is kept, and nobody has it");
}

/**
 * Handles a value whose key belongs to a task with a function: the value is dropped. Dask would take it as
 * the task's result.
 */
function keepNot(m: SchedulerMachine, ts: TaskState, workers: readonly WorkerState[]): void {
  assert(ts.whoHas.size === 0, "A task is not done, and a worker has its result");
  for (const ws of workers) {
    if (ts.processingOn !== ws) dropReplicas(m, ws, [ts.key]);
  }
}
