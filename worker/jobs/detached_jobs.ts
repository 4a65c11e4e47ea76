/** Runs the programs of detached jobs on a worker. They take no task's slot, and end with the worker. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { CheckJob, JobTicket, StartJob } from "../../protocol/messages/requests/detached_jobs.ts";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { TaskClientSettings } from "../../runtime/config/task_client_settings.ts";
import { TaskConnectionProxy } from "../actors/task_connection_proxy.ts";
import type { ProxyMessage, ProxyServer } from "../executor/connection_proxy.ts";
import type { JobLimits } from "./job_launch.ts";
import type { JobProcess } from "./job_process.ts";
import { ProgramOutputSender } from "../registration/program_output_sender.ts";

const logger = getLogger("distributed.worker");

/** How a worker's options apply to jobs. */
export interface JobSettings {
  readonly limits: JobLimits;
  /** The settings of the programs' clients. */
  readonly clientSettings: TaskClientSettings;
}

/** Dependencies of {@linkcode DetachedJobs}. */
export interface DetachedJobsParts extends JobSettings {
  readonly platform: Platform;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /** Options of the worker's own connections. */
  readonly commOptions: CommOptions;
  /** Sends a message to the scheduler. It is lost while that is away. */
  readonly send: (message: WorkerStreamMessage) => void;
}

/**
 * The program of one job. It is kept until its process has exited, and the scheduler has no more use for it.
 */
interface Program {
  readonly output: ProgramOutputSender;
  /** Resolved when the scheduler has no more use for it, or the worker closes. */
  readonly released: PromiseWithResolvers<void>;
  /** Resolved when it is forgotten. */
  readonly forgotten: PromiseWithResolvers<void>;
  process?: JobProcess;
  exitCode: number | null;
}

/** The detached jobs of one worker. The code for processes is loaded with the first job. */
export class DetachedJobs {
  readonly #parts: DetachedJobsParts;
  readonly #programs = new Map<JobId, Program>();
  #takesJobs = true;
  #isClosing = false;

  constructor(parts: DetachedJobsParts) {
    this.#parts = parts;
  }

  /** Number of jobs that have not ended. */
  get count(): number {
    return this.#programs.size;
  }

  /** Returns why this worker can't run a job; null if it can. */
  async refusal(needs: Omit<CheckJob, "op">): Promise<string | null> {
    if (!this.#takesJobs) return "it is about to close";
    return await (await import("./job_launch.ts")).jobRefusal(needs, this.#parts.limits);
  }

  /**
   * Starts the process of a job, unless that exists.
   *
   * @throws If this worker can't run the job. No process was started then.
   */
  async start(request: StartJob): Promise<void> {
    const { id } = request.ticket;
    if (this.#programs.has(id)) return;
    const { platform: { clock }, send } = this.#parts;
    const output = new ProgramOutputSender(id, clock, send);
    const [released, forgotten] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const program: Program = { output, released, forgotten, exitCode: null };
    const forget = () => {
      this.#programs.delete(id);
      forgotten.resolve();
    };
    this.#programs.set(id, program);
    try {
      program.process = await this.#spawn(request, output);
    } catch (error) {
      forget();
      throw error;
    }
    void this.#follow(id, program, program.process).then(forget);
  }

  async #spawn(request: StartJob, output: ProgramOutputSender): Promise<JobProcess> {
    const { platform: { clock, ids }, scheduler, clientSettings, limits } = this.#parts;
    const refusal = await this.refusal({ cwd: request.cwd, variables: Object.keys(request.env) });
    if (refusal !== null) throw new DistributedError("NO_PROCESSES", refusal);
    return await (await import("./job_process.ts")).JobProcess.start(request, {
      clock,
      ids,
      limits,
      services: { scheduler, clientSettings },
      startProxy: (answer) => this.#proxyFor(request.ticket, answer),
      onLine: ({ stream, text }) => output.write(stream, text),
    });
  }

  async #follow(id: JobId, program: Program, process: JobProcess): Promise<void> {
    logger.info(`Started the program of job ${id}`);
    this.#list(); // the job may have ended while its program was on its way
    const released = program.released.promise.then(() => this.#isClosing ? process.kill() : process.stop());
    program.exitCode = await process.ended;
    logger.info(`The program of job ${id} has ended with exit code ${program.exitCode}`);
    program.output.flush();
    this.#list();
    await released;
  }

  /**
   * Sends the list of programs. A closing worker does not, because its programs are lost and have not failed.
   */
  #list(): void {
    const programs = Array.from(this.#programs, ([id, { exitCode }]) => [id, exitCode] as const);
    if (!this.#isClosing) this.#parts.send({ op: "job-programs", programs });
  }

  /** Ends and forgets the program of a job, if this worker has it. */
  end(job: JobId): void {
    this.#programs.get(job)?.released.resolve();
  }

  /** Repeats the output and the exits that a restarted scheduler may have missed. */
  onRejoined(): void {
    for (const { output } of this.#programs.values()) output.resend();
    this.#list();
  }

  /**
   * Returns the proxy for a program's connections. They have this worker's certificate, so they all lead to
   * the scheduler, which alone can check the ticket and limit them to the submitter's rights.
   */
  #proxyFor(job: JobTicket, answer: (message: ProxyMessage) => void): ProxyServer {
    const { commOptions, scheduler, limits: { sandbox } } = this.#parts;
    return new TaskConnectionProxy(() => Promise.resolve(commOptions), answer, {
      checkAddress(address) {
        if (address !== scheduler) throw new Error("a detached job reaches workers through the scheduler");
      },
      stamp: { job, ...sandbox && { sandbox } },
    });
  }

  /** Refuses further jobs, and waits until the present ones have ended. */
  async drain(): Promise<void> {
    this.#takesJobs = false;
    await Promise.all(this.#programs.values().map(({ forgotten }) => forgotten.promise));
  }

  /** Kills all programs, and waits for that. */
  close(): Promise<void> {
    this.#isClosing = true;
    for (const { output, process, released } of this.#programs.values()) {
      output.flush();
      process?.kill();
      released.resolve();
    }
    return this.drain();
  }
}
