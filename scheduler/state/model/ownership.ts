/**
 * Keeps users apart. Only its owner or an administrator may cancel, retry or move work, or read its output,
 * errors and inputs. {@linkcode mayAccess} is that check for every interface; the other functions find its
 * arguments.
 */

import type { JobFailure, JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ClientAccess } from "../../../protocol/messages/types/access_grant.ts";
import { isTaskClient, programOf } from "../../../protocol/messages/types/programs.ts";
import type { ClientState } from "./records/client_state.ts";
import type { Job } from "./jobs/job.ts";
import type { SchedulerMachine } from "./scheduler_machine.ts";
import type { TaskFailure } from "./records/task_details.ts";
import type { TaskState } from "./records/task_state.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import type { SharedRecord } from "../../../protocol/messages/requests/coordination.ts";
import { isNative } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";

/** Who asks. */
export interface Caller {
  /** Identity of the certificate; empty without TLS. */
  readonly identity: string;
  /** `administer` without TLS or rules. */
  readonly access: ClientAccess;
}

/** The scheduler itself, or any peer without TLS. */
export const ADMINISTRATOR: Caller = { identity: "", access: "administer" };

/** The identities to which something belongs. With none, it is for administrators only. */
export type Owners = readonly string[];

/** Stands for an error that the caller may not read. */
export const ERROR_WITHHELD =
  "The task belongs to another user: only its owner and administrators may read " +
  "its error";

/** Whether the caller is an administrator, or an owner who may submit. */
export function mayAccess({ identity, access }: Caller, owners: Owners): boolean {
  return access === "administer" || (access === "submit" && owners.includes(identity));
}

/** Returns the identity under which the program of a detached job connects. */
export function detachedIdentity(job: JobId): string {
  return `job ${job}`;
}

/** Returns the owners of a job: its submitter, and the program of a detached job. */
export function ownersOfJob({ id, owner, isDetached }: Job): Owners {
  if (owner === null) return [];
  return isDetached ? [detachedIdentity(id), owner.identity] : [owner.identity];
}

/** Returns the owners of a client. That of a task belongs to its program, whatever its certificate. */
export function ownersOfClient(m: SchedulerMachine, { id, owner }: ClientState): Owners {
  const job = m.features.jobs.ofProgram(programOf(id));
  if (job !== undefined) return ownersOfJob(job);
  return owner === null ? [] : [owner.identity];
}

/** Whether a task can have opened a client. A ticket proves the client's program, but not its task. */
export function mayHaveOpened({ submitter }: TaskState, client: ClientId): boolean {
  return !isTaskClient(client) || (submitter !== null && programOf(submitter) === programOf(client));
}

/** Returns whom a client acts for on its stream. */
export function callerOfClient(m: SchedulerMachine, cs: ClientState): Caller {
  const identity = isTaskClient(cs.id) ? ownersOfClient(m, cs)[0] : cs.owner?.identity;
  return { identity: identity ?? "", access: cs.access };
}

/** Returns the owners of each job that has submitted a task, beginning with the job that created it. */
export function submittersOf(m: SchedulerMachine, ts: TaskState): Owners[] {
  const first = ts.submitter === null ? undefined : m.features.jobs.ofProgram(programOf(ts.submitter));
  const jobs = [first, ...ts.counters.map(({ tally }) => tally.job)].flatMap((job) => job ?? []);
  if (jobs.length > 0) return jobs.map(ownersOfJob);
  const cs = ts.submitter === null ? undefined : m.clients.get(ts.submitter);
  const identity = ts.submitterIdentity ?? cs?.owner?.identity;
  return [identity === undefined ? [] : [identity]];
}

/** Returns the owners of a task and its inputs. Submitting its key again does not make one. */
export function ownersOfTask(m: SchedulerMachine, ts: TaskState): Owners {
  return submittersOf(m, ts)[0] ?? [];
}

/**
 * Returns why the caller may not decide whether or where a task runs; undefined if it may. A pure task has no
 * side effects, so all who have submitted it may. So may those of a Python task, which is pure by default.
 *
 * @param action What the caller asks for, such as "retry".
 */
export function controlRefusal(
  m: SchedulerMachine,
  ts: TaskState,
  caller: Caller,
  action: string,
): string | undefined {
  const isShared = ts.isPure || (ts.runSpec !== null && !isNative(ts.runSpec));
  if (mayAccess(caller, isShared ? submittersOf(m, ts).flat() : ownersOfTask(m, ts))) return undefined;
  return `The task "${keyText(ts.key)}" belongs to another user: ask its owner or an administrator to ` +
    `${action} it`;
}

/** Returns the owners of a task's error: all who have submitted the call that raised it. */
export function ownersOfError(m: SchedulerMachine, ts: TaskState): Owners {
  const culprit = ts.failure === null ? undefined : m.tasks.get(ts.failure.culprit);
  return submittersOf(m, culprit ?? ts).flat();
}

/** Returns a task's failure, without its error if the caller may not read that; null if it has none. */
export function failureFor(m: SchedulerMachine, ts: TaskState, caller: Caller): TaskFailure | null {
  const { failure } = ts;
  if (failure === null || caller.access === "administer") return failure; // hot: per failed task
  if (mayAccess(caller, ownersOfError(m, ts))) return failure;
  return { ...failure, ...withheldError(m) };
}

/** Returns the failures that a job has recorded, without their errors if the caller may not read those. */
export function failuresFor(job: Job, caller: Caller): readonly JobFailure[] {
  if (mayAccess(caller, ownersOfJob(job))) return job.failures;
  return job.failures.map((failure) => ({ ...failure, error: null }));
}

/** Returns the value of a variable or queue, without its task's error if the caller may not read that. */
export function recordFor(m: SchedulerMachine, record: SharedRecord, caller: Caller): SharedRecord {
  if (record.type !== "Future" || record.exception === undefined) return record;
  const ts = m.tasks.get(record.value);
  const owners = ts === undefined ? [] : ownersOfError(m, ts);
  return mayAccess(caller, owners) ? record : { ...record, ...withheldError(m) };
}

function withheldError(m: SchedulerMachine): Pick<TaskFailure, "exception" | "traceback"> {
  const error = Object.assign(new Error(ERROR_WITHHELD), { name: "PermissionError" });
  return { exception: m.encodeError(error), traceback: null };
}
