/** Tells programs of the work that their tasks have left pending, so that closing can wait for it. */

import { FIRE_AND_FORGET } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import {
  mostImportant,
  type PendingWork,
  type PendingWorkChanged,
} from "../../../protocol/messages/types/pending_work.ts";
import { PendingWorkTable } from "../../../protocol/messages/streams/pending_work_table.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import {
  isTaskClient,
  type ProgramId,
  programOf,
  programOfTicket,
} from "../../../protocol/messages/types/programs.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";

/** Combines the workers' `pending-work` messages, and passes them on. */
export class PendingWorkReports implements Extension {
  readonly #table = new PendingWorkTable<WorkerState>();
  /** The first lost write of each connected program. It is repeated to a client that reconnects. */
  readonly #lost = new Map<ProgramId, string>();

  /** The most important work of all programs; null if there is none. */
  get pending(): PendingWork | null {
    return mostImportant(Array.from(this.#table.programs(), (program) => this.#table.ofProgram(program)));
  }

  pendingWorkChanged(m: SchedulerMachine, ws: WorkerState, message: PendingWorkChanged): void {
    const change = this.#table.update(ws, { ...message, program: programOfTicket(message.program) });
    if (change !== undefined) this.#passOn(m, change);
  }

  clientResumed(m: SchedulerMachine, { id }: ClientState): void {
    const program = programOf(id);
    const [pending, lost] = [this.#table.ofProgram(program), this.#lost.get(program) ?? null];
    if (isTaskClient(id) || (pending === null && lost === null)) return;
    this.#passOn(m, { op: "pending-work", program, pending, lost });
  }

  /**
   * Forgets what a program has waited for or given up, so that its cluster does not wait again. The work may
   * also be that of fire-and-forget tasks, as long as there are any.
   */
  clientLeft(m: SchedulerMachine, { id }: ClientState): void {
    if (isTaskClient(id)) return;
    this.#lost.delete(programOf(id));
    if (!m.clients.get(FIRE_AND_FORGET)?.wantsWhat.size) this.#table.removeProgram(programOf(id));
  }

  needsWorker(ws: WorkerState): boolean {
    return this.#table.ofSource(ws)?.kind === "write";
  }

  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    for (const change of this.#table.removeSource(ws, "its worker left")) this.#passOn(m, change);
  }

  #passOn(m: SchedulerMachine, message: PendingWorkChanged): void {
    const { program, lost } = message;
    const cs = m.clients.get(program as string as ClientId);
    if (cs?.reportsReads !== true) return; // the program has left, or is Python's
    if (lost !== null && !this.#lost.has(program)) this.#lost.set(program, lost);
    m.outbox.sendToClient(cs, message);
  }
}
