/**
 * Assigns detached jobs to workers, and ends each job with its program (`docs/operations/jobs.md`). A program
 * is never assigned again, so it can't run twice. Its code and environment never enter the state machine.
 */

import type { JobId } from "../../../protocol/messages/monitoring/jobs.ts";
import { DEPARTURES } from "../../../protocol/messages/monitoring/worker_departure.ts";
import type { JobPrograms } from "../../../protocol/messages/streams/detached_programs.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { removeClient } from "../../state/handlers/client_stimuli.ts";
import type { JobPlacement, ProgramAccess } from "../../state/model/jobs/detached_job.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { Check } from "../../state/model/feature_hooks.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import type { ProgramEnd } from "../../state/model/job_hooks.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { settle } from "../../state/transitions/transitions.ts";

const NOT_STARTED = "the scheduler was restarted while it started the program";

/** A program that runs, or is being started. */
interface Assignment {
  readonly ws: WorkerState;
  /** Whether an earlier scheduler made it. Then no request to start the program is under way. */
  readonly isRestored: boolean;
}

/** The programs of detached jobs. */
export class DetachedJobs implements Extension {
  readonly #assignments = new Map<Job, Assignment>();
  /** The submission of each detached job that has a record. */
  readonly #submissions = new Map<Job, string>();
  /** Jobs whose programs have ended. Their clients are removed after the stimulus. */
  readonly #ended = new Set<Job>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    place_job: (m, { submission }): JobPlacement => {
      const known = this.#jobOf(submission);
      if (known !== undefined) return { known: known.id };
      const workers = m.workers.values().filter(takesJobs).toArray();
      workers.sort((a, b) => a.programCount - b.programCount || a.processing.size - b.processing.size);
      return { workers: workers.map(({ address }) => address) };
    },
    open_job: (m, { submission, name, worker, access, keeping }): JobId | null => {
      const ws = m.workers.get(worker);
      if (ws === undefined || !takesJobs(ws) || this.#jobOf(submission) !== undefined) return null;
      const { submitter } = access;
      const owner = submitter && { name: submitter.name, identity: submitter.identity };
      const job = m.features.jobs.open({ name, owner, worker: ws.name, keeping });
      this.#submissions.set(job, submission);
      this.#assign(job, { ws, isRestored: false });
      this.#store(m, job, access);
      m.emit({ event: "job-program-assigned", job: job.id, access });
      return job.id;
    },
    abandon_job: (m, { job: id, reason }) => {
      const job = m.features.jobs.find(id);
      if (job !== undefined) this.#end(m, job, { lost: reason });
      return null;
    },
  };

  #jobOf(submission: string): Job | undefined {
    return this.#submissions.entries().find(([, one]) => one === submission)?.[0];
  }

  #assign(job: Job, assignment: Assignment): void {
    this.#assignments.set(job, assignment);
    assignment.ws.programCount++;
  }

  #store(m: SchedulerMachine, job: Job, access: ProgramAccess | null): void {
    m.journal?.record("detached-job", [job.id], { submission: this.#submissions.get(job) ?? "", access });
  }

  /** Records exits, ends the programs that have no job, and the jobs whose programs never started. */
  programsListed(m: SchedulerMachine, ws: WorkerState, { programs }: JobPrograms): void {
    const unknown = new Map(programs);
    for (const [job, assignment] of this.#assignments) {
      if (assignment.ws !== ws) continue;
      const exitCode = unknown.get(job.id);
      unknown.delete(job.id);
      if (typeof exitCode === "number") this.#end(m, job, { exitCode });
      else if (exitCode === undefined && assignment.isRestored) this.#end(m, job, { lost: NOT_STARTED });
    }
    for (const job of unknown.keys()) endProgram(m, ws, job);
  }

  /** Ends the worker's jobs as lost. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    for (const [job, assignment] of this.#assignments) {
      if (assignment.ws !== ws) continue;
      this.#end(m, job, { lost: `its worker "${ws.name}" left (${DEPARTURES[ws.departure].reason})` });
    }
  }

  /** Ends the program of a cancelled job. */
  jobEnded(m: SchedulerMachine, job: Job): void {
    this.#end(m, job);
  }

  /** Forgets the submission. */
  jobDropped(m: SchedulerMachine, job: Job): void {
    if (this.#submissions.delete(job)) m.journal?.record("detached-job", [job.id], null);
  }

  /** Takes a job's program away from its worker, if it has one. `end` is absent if the job has ended. */
  #end(m: SchedulerMachine, job: Job, end?: ProgramEnd): void {
    const { ws } = this.#assignments.get(job) ?? {};
    if (ws === undefined) return;
    this.#assignments.delete(job);
    ws.programCount--;
    this.#close(m, job, end);
    if (!ws.hasLeft) endProgram(m, ws, job.id);
  }

  #close(m: SchedulerMachine, job: Job, end: ProgramEnd | undefined): void {
    if (end !== undefined) m.features.jobs.close(job, end);
    this.#store(m, job, null);
    this.#ended.add(job);
    m.emit({ event: "job-program-ended", job: job.id });
  }

  get deadline(): number { // hot: per batch
    return this.#ended.size > 0 ? 0 : Infinity;
  }

  /** Removes the clients of ended programs, which would otherwise be kept for a reconnect. */
  tick(m: SchedulerMachine): void {
    for (const job of this.#ended) {
      this.#ended.delete(job);
      for (const [program, isConnected] of [...job.programs]) {
        if (isConnected) settle(m, removeClient(m, program as string as ClientId));
      }
    }
  }

  /** Restores the assignments. Their workers list their programs when they rejoin. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [id], value: { submission, access } } of facts.of("detached-job")) {
      const job = m.features.jobs.find(id);
      if (job === undefined) continue;
      this.#submissions.set(job, submission);
      const ws = m.workersByName.named(job.worker ?? "");
      if (access === null) this.#ended.add(job);
      else if (ws === undefined) this.#close(m, job, { lost: "the cluster was shut down" });
      else this.#assign(job, { ws, isRestored: true });
    }
  }

  /** Checks that exactly the open detached jobs have a worker. */
  validate(m: SchedulerMachine, check: Check): void {
    const assigned = Map.groupBy(this.#assignments.values(), ({ ws }) => ws);
    for (const ws of m.workers.values()) {
      check(
        ws.programCount === (assigned.get(ws)?.length ?? 0),
        `worker ${ws.address} miscounts its programs`,
      );
    }
    for (const [{ id, state, isClosed }, { ws }] of this.#assignments) {
      check(state === "running" && !isClosed && !ws.hasLeft, `job ${id} keeps a program that has ended`);
    }
  }
}

/** Whether a worker may be asked to start a program. One that is paused lacks the memory for it. */
function takesJobs(ws: WorkerState): boolean {
  return ws.pool.runtime !== "python" && ws.status === "running" && ws.backlog === null;
}

function endProgram(m: SchedulerMachine, ws: WorkerState, job: JobId): void {
  m.journal?.holdCommands(); // the worker must remember an exit until the journal has it
  m.outbox.sendToWorker(ws, { op: "end-job-program", job });
}
