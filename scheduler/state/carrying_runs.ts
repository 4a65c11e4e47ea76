/**
 * Runs of tasks that carry inputs (`carried_inputs.ts`). A task begins anew when the last copy of an input is
 * lost, and a long one should not depend on the life of other workers. So if it has not ended after a second,
 * its worker fetches copies, as it does for other tasks before they begin.
 *
 * @module
 */

import { TextMap } from "../../internal/text_map.ts";
import type { Key } from "../../messages/common.ts";
import { PART_SIZE } from "../../messages/parts.ts";
import type { SchedulerMachine } from "./machine.ts";
import { askFor } from "./reports.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

const COPY_SECONDS = 1;

/** Runs that were sent with inputs a moment ago. */
export class CarryingRuns {
  /** When each is due, with its number; the earliest is first. */
  readonly #runs = new TextMap<Key, { at: number; readonly runId: number }>();
  /** When the next one is due; `Infinity` if there is none. */
  deadline = Infinity;

  /** Notes the latest run of a task, which is sent now. */
  add({ key, runId }: TaskState, now: number): void {
    const at = now + COPY_SECONDS;
    this.#runs.delete(key);
    this.#runs.set(key, { at, runId });
    this.deadline = Math.min(this.deadline, at);
  }

  /** Removes and returns those that are due. */
  takeDue(now: number): [key: Key, runId: number][] {
    const due: [Key, number][] = [];
    this.deadline = Infinity;
    for (const [key, { at, runId }] of this.#runs) {
      if (at > now) {
        this.deadline = at;
        break;
      }
      this.#runs.delete(key);
      due.push([key, runId]);
    }
    return due;
  }

  /** The clock was set back. */
  setBack(seconds: number): void {
    for (const run of this.#runs.values()) run.at -= seconds;
    this.deadline -= seconds;
  }
}

/** Has workers fetch what their tasks carried, if these are due and have not ended. */
export function copyCarried(m: SchedulerMachine, now: number): void {
  m.begin(`copy-carried-${now}`, now);
  for (const [key, runId] of m.carryingRuns.takeDue(now)) {
    const ts = m.tasks.get(key);
    if (ts?.runId === runId && ts.processingOn !== null) askForLacking(m, ts, ts.processingOn);
  }
}

function askForLacking(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  const lacking = ts.dependencies.list.filter((input) => input.smallResult !== null && !input.whoHas.has(ws));
  for (let i = 0; i < lacking.length; i += PART_SIZE) {
    askFor(m, ws, lacking.slice(i, i + PART_SIZE), m.stimulusId);
  }
}
