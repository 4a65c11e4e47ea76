/**
 * Asks workers for copies of results. `receivers.ts` chooses the workers, `renewal.ts` when to ask again.
 *
 * @module
 */

import type { Address } from "../../../protocol/messages/types/common.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { holders } from "../placement/reports.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Copies to ask for, with one message for each receiver. */
export class CopyRequests {
  readonly #byReceiver = new Map<WorkerState, TaskState[]>();

  /** Notes that a worker is to fetch a result. */
  add(receiver: WorkerState, ts: TaskState): void {
    const tasks = this.#byReceiver.get(receiver);
    if (tasks === undefined) this.#byReceiver.set(receiver, [ts]);
    else tasks.push(ts);
  }

  /** Tells the receivers. */
  send(m: SchedulerMachine, stimulusId: string): void {
    for (const [ws, tasks] of this.#byReceiver) {
      // Without a prototype, because a key can have any name.
      const whoHas: Record<string, readonly Address[]> = Object.create(null);
      const nbytes: Record<string, number> = Object.create(null);
      for (const ts of tasks) {
        whoHas[ts.key] = holders(ts);
        nbytes[ts.key] = ts.nbytes;
      }
      m.outbox.tellWorker(ws, { op: "acquire-replicas", who_has: whoHas, nbytes, stimulus_id: stimulusId });
    }
  }
}
