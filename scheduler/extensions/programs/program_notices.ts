/**
 * Tells workers which programs are connected, so that they can replace the threads of those that have left
 * (`docs/internals/wire.md`, "Programs"). A worker hears only of the programs whose tasks it gets.
 */

import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";

/** Sends `program-joined` and `program-left`. */
export class ProgramNotices implements Extension {
  /** The workers that know of each connected program. */
  readonly #told = new Map<string, Set<WorkerState>>();

  /** Announces a task's program ahead of the task, unless the worker knows of it, or it has left. */
  taskPlaced(m: SchedulerMachine, { submitter }: TaskState, ws: WorkerState): void { // hot: per task
    if (submitter === null || ws.pool.runtime === "python") return;
    const program = programOf(submitter);
    const told = this.#told.get(program);
    if (told?.has(ws) === true || !m.clients.has(program as string as ClientId)) return;
    this.#told.set(program, (told ?? new Set<WorkerState>()).add(ws));
    m.outbox.sendToWorker(ws, { op: "program-joined", program: m.ticketOf(program) });
  }

  /** Ends a program with its first client. A client that may still reconnect has not left. */
  clientLeft(m: SchedulerMachine, { id }: ClientState): void {
    for (const ws of this.#told.get(id) ?? []) {
      m.outbox.sendToWorker(ws, { op: "program-left", program: m.ticketOf(programOf(id)) });
    }
    this.#told.delete(id);
  }

  /** Forgets what a worker was told. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    for (const told of this.#told.values()) told.delete(ws);
  }

  /** Counts all restored workers as told, because `rejoined` lists all restored programs. */
  restore(m: SchedulerMachine): void {
    for (const program of m.programs) this.#told.set(program, new Set(m.workers.values()));
  }
}
