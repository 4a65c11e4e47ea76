/** The jobs that a scheduler keeps: all that run, and the latest that have ended. */

import { StringMap } from "../../../../internal/collections/string_map.ts";
import { fnv1a } from "../../../../internal/hash.ts";
import type { JobId } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { ProgramId } from "../../../../protocol/messages/types/programs.ts";
import { Job, type JobOrigin } from "../../model/jobs/job.ts";

/**
 * Number of ended jobs that are kept: so many detached ones, and so many others. They are counted apart, so
 * that short programs don't displace the last nightly run.
 */
export const ENDED_MAX = 200;
/** Number of programs above which a job forgets those that have left. */
const PROGRAMS_MAX = 100;
/** Minimum length of the start of an id that selects a job. */
const PREFIX_MIN = 4;

/** Finds jobs by id, name or program, and drops old ones. */
export class JobRegistry {
  /** The running jobs by id, oldest first. */
  readonly running: Map<string, Job> = new StringMap();
  /** All jobs by id, oldest first. */
  readonly #all: Map<string, Job> = new StringMap();
  readonly #byProgram: Map<ProgramId, Job> = new StringMap();
  /** The jobs that may be dropped, in the order in which they ended. */
  readonly #ended = { attached: new Set<Job>(), detached: new Set<Job>() };
  #nextNumber = 0;

  /** Creates a running job. Its id is a hash that includes the time, so other schedulers give other ids. */
  create(origin: JobOrigin, now: number): Job {
    let id: JobId;
    do {
      const seed = `${this.#nextNumber++} ${now}`;
      id = sixDigits(`${seed} ${origin.name}`) + sixDigits(`${origin.name} ${seed} id`) as JobId;
    } while (this.#all.has(id));
    const job = new Job(id, this.#nextNumber - 1, origin, now);
    this.add(job);
    return job;
  }

  /** Adds a job, which must be newer than all others. */
  add(job: Job): void {
    this.#nextNumber = job.number + 1;
    this.#all.set(job.id, job);
    if (job.state === "running") this.running.set(job.id, job);
    for (const program of job.programs.keys()) this.#byProgram.set(program, job);
  }

  /** Makes a connected program part of a job. */
  attach(job: Job, program: ProgramId): void {
    job.programs.set(program, true);
    this.#byProgram.set(program, job);
    for (const [other, isConnected] of job.programs) {
      if (job.programs.size <= PROGRAMS_MAX) return;
      if (!isConnected) this.#detach(job, other);
    }
  }

  #detach(job: Job, program: ProgramId): void {
    job.programs.delete(program);
    if (this.#byProgram.get(program) === job) this.#byProgram.delete(program);
  }

  /**
   * Notes that a job has ended, or that a program of an ended job has left. Returns the job that is dropped
   * for it, if any. A job stays while a program is connected, because it must go on refusing that one's
   * tasks.
   */
  retire(job: Job): Job | undefined {
    this.running.delete(job.id);
    if (job.isConnected) return undefined;
    const ended = this.#ended[job.isDetached ? "detached" : "attached"].add(job);
    const [oldest = job] = ended;
    if (ended.size <= ENDED_MAX) return undefined;
    ended.delete(oldest);
    this.#all.delete(oldest.id);
    for (const program of oldest.programs.keys()) this.#detach(oldest, program);
    return oldest;
  }

  /** Returns the job of a program. */
  ofProgram(program: ProgramId): Job | undefined { // hot: per graph
    return this.#byProgram.get(program);
  }

  /**
   * Returns the job with this id or client, else the newest with this name, else the only one whose id begins
   * so.
   */
  find(text: string): Job | undefined {
    const exact = this.#all.get(text) ?? this.#byProgram.get(text as ProgramId);
    if (exact !== undefined) return exact;
    const all = [...this.#all.values()];
    const begun = text.length < PREFIX_MIN ? [] : all.filter(({ id }) => id.startsWith(text));
    return all.findLast(({ name }) => name === text) ?? (begun.length === 1 ? begun[0] : undefined);
  }

  /** All jobs, oldest first. */
  values(): MapIterator<Job> {
    return this.#all.values();
  }
}

function sixDigits(seed: string): string {
  return (fnv1a(seed) >>> 8).toString(16).padStart(6, "0");
}
