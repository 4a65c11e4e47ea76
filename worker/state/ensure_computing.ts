/**
 * Sends ready tasks to the executor. Mirrors `_ensure_computing` of distributed/worker_state_machine.py. Dask
 * calls that function during transitions. Here it runs after all transitions, so that the newly ready task
 * with the highest priority starts first.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { WorkerMachine } from "./state_machine_data.ts";
import { State, type TaskState, urgencyOf } from "./task_state.ts";
import { transition } from "./transitions.ts";

/** Sends ready tasks to the executor in priority order, as long as it has room for them. */
export function ensureComputing(m: WorkerMachine): void { // hot: per batch
  if (!m.running) return;
  let ts = m.nextReady();
  if (ts === undefined) return;
  if (urgencyOf(ts) < m.leastUrgent) withdrawFor(m, ts);
  for (; ts !== undefined && m.hasSlotFor(ts); ts = m.nextReady()) {
    m.takeSlot(ts);
    transition(m, ts, State.EXECUTING, null);
    assertTask(ts.state === State.EXECUTING, ts, "was given a slot, but is not executing");
  }
}

/**
 * Withdraws the queued tasks that have a lower user priority than `urgent` from the executor. Each thread has
 * a queue of short tasks, and `urgent` would otherwise wait for all of them. Tasks that have started are not
 * affected.
 */
function withdrawFor(m: WorkerMachine, urgent: TaskState): void {
  assert(
    urgencyOf(urgent) < m.leastUrgent,
    "Tasks are being withdrawn for a task that does not have a higher priority",
  );
  m.leastUrgent = urgencyOf(urgent);
  for (const ts of m.executing) {
    if (ts.state !== State.EXECUTING || urgencyOf(ts) <= m.leastUrgent) continue;
    m.instructions.push({ op: "withdraw", key: ts.key });
  }
}
