/** Cancels a job with its tasks. */

import { programOf } from "../../../protocol/messages/types/programs.ts";
import { jobsOf } from "../../state/features/jobs/task_counts.ts";
import { releaseKeys } from "../../state/handlers/client_stimuli.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { runTransitions } from "../../state/transitions/transitions.ts";

/**
 * Ends a running job, and cancels all Futures of its clients. Datasets, variables, queues and `fireAndForget`
 * keep its finished results, but not its unfinished tasks. Tasks that another job needs go on.
 *
 * @param reason Such as `cancelled by alice`.
 */
export function cancelJob(m: SchedulerMachine, job: Job, reason: string): void {
  const { jobs } = m.features;
  const held = m.tasks.values().filter((ts) => isOnlyHeld(m, job, ts)).toArray();
  jobs.markCancelled(job, reason);
  for (const ts of held) for (const cs of [...ts.whoWants]) cancel(m, cs, [ts], `its job was ${reason}`);
  // The client of a task is refused once that task has stopped, so each level of nesting takes a round.
  for (let isAny = true; isAny;) {
    runTransitions(m);
    isAny = false;
    for (const cs of m.clients.values()) {
      const refusal = cs.wantsWhat.size > 0 ? jobs.refusal(cs) : undefined;
      if (refusal === undefined) continue;
      cancel(m, cs, [...cs.wantsWhat], refusal);
      isAny = true;
    }
  }
  for (const cs of m.clients.values()) if (job.programs.has(programOf(cs.id))) jobs.reportCancellation(cs);
}

/**
 * Whether a task is unfinished, belongs to this job alone, and is wanted by no other job, but by a client
 * that is not the job's: an internal one, or the one that the tasks of a Python worker share.
 */
function isOnlyHeld(m: SchedulerMachine, job: Job, ts: TaskState): boolean {
  if (ts.state >= State.MEMORY || ts.hasResult) return false;
  const counting = jobsOf(ts);
  if (counting.length !== 1 || counting[0] !== job) return false;
  const others = ts.whoWants.list.filter((cs) => m.features.jobs.of(cs) !== job);
  return others.length > 0 && others.every((cs) => cs.isInternal || cs.id === ts.submitter);
}

function cancel(m: SchedulerMachine, cs: ClientState, tasks: readonly TaskState[], reason: string): void {
  const keys = tasks.map(({ key }) => key);
  releaseKeys(m, cs, keys);
  for (const key of keys) {
    if (cs.isInternal) cs.refusedKeys.set(key, reason); // for later readers of the dataset, variable or queue
    else m.outbox.cancelKey(cs, key, reason);
  }
}
