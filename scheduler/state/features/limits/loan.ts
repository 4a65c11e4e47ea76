/** The permits that a limiter lends to one running task, one for each of its calls. */

import type { PermitsUsed } from "../../../../protocol/messages/streams/running_tasks.ts";
import type { LimitSpec } from "../../model/records/task_details.ts";
import type { TaskState } from "../../model/records/task_state.ts";

/** Maximum number of permits that a task can wait for. It asks for the rest with its next report. */
const WAITING_MAX = 10_000;

/** The counts of one run of a task. They only grow, and each is at most the one before it. */
export class Loan {
  readonly ts: TaskState;
  readonly spec: LimitSpec;
  /** Id of the run. Null after a restart, until the task has said which permits it holds. */
  readonly run: string | null;
  asked = 0;
  granted = 0;
  started = 0;
  ended = 0;
  /** Whether only disconnected clients need the task, so that it gets no more permits. */
  isSuspended = false;
  /** Index in the heap of borrowers. Owned by `Limiter`. */
  heapIndex = -1;

  constructor(ts: TaskState, spec: LimitSpec, run: string | null) {
    this.ts = ts;
    this.spec = spec;
    this.run = run;
  }

  /** Number of permits that have not been returned. */
  get held(): number {
    return this.granted - this.ended;
  }

  /** Number of permits whose calls are not known to have started. */
  get unstarted(): number {
    return this.granted - this.started;
  }

  get wantsPermit(): boolean {
    return this.asked > this.granted && !this.isSuspended;
  }

  /** Takes over the counts of a report. The task knows of more permits if an earlier scheduler lent them. */
  update({ asked, granted, started, ended }: PermitsUsed): void {
    this.granted = Math.max(this.granted, granted);
    this.asked = Math.min(Math.max(this.asked, asked, this.granted), this.granted + WAITING_MAX);
    this.started = Math.min(Math.max(this.started, started), this.granted);
    this.ended = Math.min(Math.max(this.ended, ended), this.started);
  }
}
