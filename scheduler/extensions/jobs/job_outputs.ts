/** Keeps the last lines of each job's console output, and answers `get_job_output`. */

import { sum } from "../../../internal/sum.ts";
import type { JobOutput } from "../../../protocol/messages/monitoring/jobs.ts";
import type { GetJobOutput } from "../../../protocol/messages/requests/jobs.ts";
import {
  OUTPUT_SIZE_MAX,
  type ProgramOutput,
  type TaskOutput,
} from "../../../protocol/messages/streams/job_output.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { resumeRequest, wait } from "../coordination/request_helpers.ts";
import { findJob } from "./job_requests.ts";
import { OutputBuffer } from "./output_buffer.ts";
import { programOfTicket } from "../../../protocol/messages/types/programs.ts";

/** Maximum size of the output of all jobs. Beyond it, the largest output loses its oldest lines. */
export const TOTAL_SIZE_MAX = 20 * OUTPUT_SIZE_MAX;

/** The output of all jobs. */
export class JobOutputs implements Extension {
  readonly #buffers = new Map<Job, OutputBuffer>();
  #size = 0;
  /** The requests that wait for more output, by `ask` id. */
  readonly #waiting = new Map<number, { readonly job: Job; readonly request: GetJobOutput }>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    get_job_output: (m, given, ask) => {
      const job = findJob(m, given.job);
      const output = this.#read(job, given);
      if (output.isLast || output.next !== given.from || given.timeout === 0) return output;
      const request = { ...given, last: null };
      this.#waiting.set(ask, { job, request });
      return wait(m, ask, request.timeout, () => {
        this.#waiting.delete(ask);
        return this.#read(job, request);
      });
    },
  };

  #read(job: Job, request: GetJobOutput): JobOutput {
    return (this.#buffers.get(job) ?? new OutputBuffer(job.id)).read(request, job.state !== "running");
  }

  /** Adds lines to their job, even if it has ended: a cancelled task or program may print while it stops. */
  outputArrived(m: SchedulerMachine, ws: WorkerState, message: TaskOutput | ProgramOutput): void {
    const job = writerOf(m, ws, message);
    if (job === undefined) return;
    const buffer = this.#buffers.get(job) ?? new OutputBuffer(job.id);
    this.#buffers.set(job, buffer);
    this.#resize(buffer, () => {
      if (message.op === "task-output") buffer.add(m.journal, message.dropped, message.lines);
      else buffer.addOfProgram(m.journal, message.first, message.lines);
    });
    while (this.#size > TOTAL_SIZE_MAX) {
      const largest = this.#buffers.values().reduce((a, b) => b.size > a.size ? b : a);
      this.#resize(largest, () => largest.dropPage(m.journal));
    }
    this.#wake(m, job);
  }

  #resize(buffer: OutputBuffer, change: () => void): void {
    this.#size -= buffer.size;
    change();
    this.#size += buffer.size;
  }

  /** Answers the requests that wait for a job's output. */
  #wake(m: SchedulerMachine, job: Job): void {
    for (const [ask, waiter] of this.#waiting) {
      if (waiter.job !== job) continue;
      this.#waiting.delete(ask);
      resumeRequest(m, ask, () => this.#read(job, waiter.request));
    }
  }

  jobEnded(m: SchedulerMachine, job: Job): void {
    this.#wake(m, job);
  }

  jobDropped(m: SchedulerMachine, job: Job): void {
    const buffer = this.#buffers.get(job);
    if (buffer !== undefined) this.#resize(buffer, () => buffer.delete(m.journal));
    this.#buffers.delete(job);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    const pages = Map.groupBy(facts.of("job-lines"), ({ id: [job] }) => job);
    for (const fact of facts.of("job-output")) {
      const buffer = OutputBuffer.restore(fact, pages.get(fact.id[0]) ?? []);
      const job = m.features.jobs.find(fact.id[0]);
      // The restore itself may have ended jobs, and so dropped older ones.
      if (job?.id === fact.id[0]) this.#buffers.set(job, buffer);
      else buffer.delete(m.journal);
    }
    this.#size = sum([...this.#buffers.values()], ({ size }) => size);
  }
}

/** Returns the job that wrote some lines. Only the worker of a detached job may send its program's. */
function writerOf(
  m: SchedulerMachine,
  ws: WorkerState,
  message: TaskOutput | ProgramOutput,
): Job | undefined {
  if (message.op === "task-output") return m.features.jobs.ofProgram(programOfTicket(message.program));
  const job = m.features.jobs.find(message.job);
  return job?.worker === ws.name ? job : undefined;
}
