/**
 * Asks workers to fetch replicas of results. `receivers.ts` chooses the workers, and
 * `replica_retry_schedule.ts` decides when to repeat a request.
 */

import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { sourcesFor } from "../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** Collects replica requests, so that each receiving worker gets one message. */
export class AcquireReplicasBatch {
  readonly #byReceiver = new Map<WorkerState, TaskState[]>();

  /** Adds a request for `receiver` to fetch the result of `ts`. */
  add(receiver: WorkerState, ts: TaskState): void {
    if (ts.whoHas.size === 0) return;
    const tasks = this.#byReceiver.get(receiver);
    if (tasks === undefined) this.#byReceiver.set(receiver, [ts]);
    else tasks.push(ts);
  }

  /** Sends one `acquire-replicas` message to each receiver. */
  send(m: SchedulerMachine, stimulusId: string): void {
    for (const [ws, tasks] of this.#byReceiver) {
      // These objects have no prototype, because a task key can be any string, even `__proto__`.
      const whoHas: Record<string, readonly Address[]> = Object.create(null);
      const nbytes: Record<string, number> = Object.create(null);
      for (const ts of tasks) {
        whoHas[ts.key] = sourcesFor(ws, ts.whoHas.list);
        nbytes[ts.key] = ts.nbytes;
      }
      m.outbox.sendToWorker(ws, { op: "acquire-replicas", who_has: whoHas, nbytes, stimulus_id: stimulusId });
    }
  }
}
