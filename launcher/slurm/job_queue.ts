/** Submits the Slurm jobs of a cluster a few at a time, watches them with one `squeue`, and cancels them. */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { ClusterWorker } from "../spec.ts";
import { clusterArguments, type JobId, type ListedJob, type Slurm, slurmError } from "./commands.ts";

const logger = getLogger("distributed.deploy");

/**
 * Milliseconds between polls. The pause doubles while nothing changes, to spare Slurm's controller. It stays
 * below the five minutes for which Slurm lists a job that has ended (`MinJobAge`).
 */
const POLL_MS = { first: 1000, last: 120_000 };
/** Number of consecutive failed jobs after which submission pauses. */
const FAILURES_MAX = 3;
/** Milliseconds of that pause. It doubles until a worker registers. */
const PAUSE_MS = { first: 30_000, last: 600_000 };

/** The states in which a job has ended. Slurm has many others, and adds more. */
const ENDED = /^(?:BOOT_FAIL|CANCELLED|COMPLETED|DEADLINE|FAILED|NODE_FAIL|OUT_OF_MEMORY|PREEMPTED|TIMEOUT)$/;
/** The reasons for waiting that need no attention. */
const USUAL_REASONS = ["None", "Priority", "Resources", "BeginTime"];

/** Options of a {@linkcode JobQueue}. */
export interface JobQueueOptions {
  readonly slurm: Slurm;
  readonly clock: Clock;
  /** Maximum number of jobs whose workers have not registered. */
  readonly maxPending: number;
  /** The requested time limit, in milliseconds. It is used only if `squeue` does not tell the real one. */
  readonly walltimeMs: number;
  /** Describes the end of a job's log, for errors. Never rejects. */
  readonly logOf: (id: string) => Promise<string>;
}

interface Job extends JobId {
  /** The name of its worker. */
  readonly name: string;
  readonly end: PromiseWithResolvers<void>;
  hasRegistered: boolean;
  /** Its state at the last poll. */
  state: string;
  /** When it reaches its time limit, if a poll has found it running. */
  endsAt: number | undefined;
}

/** The Slurm jobs of one cluster. Dispose of it after closing its workers. */
export class JobQueue implements AsyncDisposable {
  readonly #options: JobQueueOptions;
  /** The submitted jobs that have not ended, by the names of their workers. */
  readonly #jobs = new Map<string, Job>();
  /** The starts that wait for their turn, in order. The first one stays here while it runs `sbatch`. */
  readonly #turns = new Set<PromiseWithResolvers<void>>();
  /** The jobs that still have to be cancelled. */
  readonly #unwanted = new Set<Job>();
  #nextCancel: Promise<void> | undefined;
  #failures = 0;
  #pauseMs = PAUSE_MS.first;
  /** Cancels the timer of the current pause; undefined if submission is not paused. */
  #cancelPause: (() => void) | undefined;
  #pollMs = POLL_MS.first;
  /** Resolves when a poll that has not yet begun has ended. */
  #nextPoll = Promise.withResolvers<void>();
  /** The clusters whose last `squeue` has failed. */
  readonly #unlisted = new Set<string | undefined>();
  readonly #knownReasons = new Set(USUAL_REASONS);
  readonly #closed = new AbortController();
  readonly #watching: Promise<void>;

  constructor(options: JobQueueOptions) {
    this.#options = options;
    this.#watching = this.#watch().catch((error) => {
      if (!this.#closed.signal.aborted) throw error;
    });
  }

  /**
   * Waits for its turn, then gets the script of the worker `name` and submits it. The worker's `finished`
   * rejects if the job fails, or ends before {@linkcode JobQueue.onRegistered}.
   *
   * @throws {DistributedError} With code `"SLURM"`, if `sbatch` fails, or a pause begins during the wait.
   */
  async submit(name: string, script: () => Promise<string>, signal: AbortSignal): Promise<ClusterWorker> {
    const turn = Promise.withResolvers<void>();
    this.#turns.add(turn);
    try {
      this.#advance();
      await orAborted(turn.promise, signal);
      const submitted = await script().then((text) => this.#options.slurm.submit(text)).catch((error) => {
        this.#onFailure();
        throw error;
      });
      const end = Promise.withResolvers<void>();
      const job: Job = { ...submitted, name, end, hasRegistered: false, state: "PENDING", endsAt: undefined };
      logger.info(`Submitted ${titleOf(job)} for worker "${name}"`);
      job.end.promise.catch(() => {}); // nobody awaits it if the start is aborted
      this.#jobs.set(name, job);
      this.pollSoon();
      return { finished: job.end.promise, close: () => this.#cancel(job) };
    } finally {
      this.#turns.delete(turn);
      this.#advance();
    }
  }

  /** Records that a worker has registered. Returns the time at which its job reaches the time limit. */
  async onRegistered(name: string): Promise<number> {
    const job = this.#jobs.get(name);
    if (job === undefined) return Infinity;
    const estimate = this.#options.clock.now() + this.#options.walltimeMs;
    job.hasRegistered = true;
    this.#failures = 0;
    this.#pauseMs = PAUSE_MS.first;
    this.#advance();
    this.pollSoon();
    await this.#nextPoll.promise;
    return job.endsAt ?? estimate;
  }

  /** Returns to the shortest pause between polls, because a job has changed or is about to. */
  pollSoon(): void {
    this.#pollMs = POLL_MS.first;
  }

  /** Stops polling. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort();
    this.#cancelPause?.();
    await this.#watching;
    this.#nextPoll.resolve();
  }

  /** Lets the first waiting start submit its job, if it may. */
  #advance(): void {
    const pending = [...this.#jobs.values()].filter(({ hasRegistered }) => !hasRegistered);
    if (this.#cancelPause !== undefined || pending.length >= this.#options.maxPending) return;
    this.#turns.values().next().value?.resolve();
  }

  #onFailure(): void {
    if (++this.#failures < FAILURES_MAX || this.#cancelPause !== undefined) return;
    const text =
      `Submitting to Slurm is paused for ${this.#pauseMs / 1000} s, because ${this.#failures} jobs ` +
      "in a row failed before their workers registered";
    logger.warning(text);
    this.#cancelPause = this.#options.clock.timer(this.#pauseMs, () => {
      this.#cancelPause = undefined;
      this.#advance();
    });
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS.last);
    // Otherwise `scale(100)` would report its error only after 97 pauses.
    for (const turn of this.#turns) turn.reject(slurmError(text));
  }

  async #cancel(job: Job): Promise<void> {
    if (!this.#jobs.delete(job.name)) return;
    this.#unwanted.add(job);
    await this.#cancelUnwanted();
    if (this.#unwanted.has(job)) this.pollSoon();
    job.end.resolve();
    this.#advance();
  }

  /** Runs one `scancel` per cluster for all calls of this tick. Never rejects: the next poll retries. */
  #cancelUnwanted(): Promise<void> {
    return this.#nextCancel ??= this.#options.clock.sleep(0).then(async () => {
      this.#nextCancel = undefined;
      for (const [cluster, jobs] of Map.groupBy(this.#unwanted, ({ cluster }) => cluster)) {
        const ids = jobs.map(({ id }) => id);
        try {
          await this.#options.slurm.cancel(cluster, ids);
          for (const job of jobs) this.#unwanted.delete(job);
        } catch (error) {
          const command = ["scancel", ...clusterArguments(cluster), ...ids].join(" ");
          logger.warning(`Cannot cancel Slurm jobs; run "${command}". ${messageOf(error)}`);
        }
      }
    });
  }

  async #watch(): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      // Sleep in steps, because `pollSoon` shortens the pause.
      for (let sleptMs = 0; sleptMs < this.#pollMs; sleptMs += POLL_MS.first) {
        await clock.sleep(POLL_MS.first, this.#closed.signal);
      }
      this.#pollMs = Math.min(2 * this.#pollMs, POLL_MS.last);
      const polled = this.#nextPoll;
      this.#nextPoll = Promise.withResolvers();
      // Grouped first, because a list may lack a job that is submitted while `squeue` runs.
      for (const [cluster, jobs] of Map.groupBy(this.#jobs.values(), ({ cluster }) => cluster)) {
        await this.#poll(cluster, jobs);
      }
      polled.resolve();
      if (this.#unwanted.size > 0) await this.#cancelUnwanted();
    }
  }

  async #poll(cluster: string | undefined, jobs: readonly Job[]): Promise<void> {
    const { slurm, clock } = this.#options;
    const now = clock.now();
    let listing: ReadonlyMap<string, ListedJob>;
    try {
      listing = await slurm.list(cluster, this.#closed.signal);
    } catch (error) {
      if (this.#unlisted.has(cluster) || this.#closed.signal.aborted) return;
      this.#unlisted.add(cluster);
      return logger.warning(`Cannot check the Slurm jobs, and will try again: ${messageOf(error)}`);
    }
    this.#unlisted.delete(cluster);
    for (const job of jobs) {
      const listed = listing.get(job.id);
      if (listed?.state !== job.state) this.pollSoon();
      job.state = listed?.state ?? job.state;
      if (listed === undefined || ENDED.test(listed.state)) await this.#onEnd(job, listed);
      else if (listed.state === "RUNNING" && listed.leftMs !== undefined) job.endsAt = now + listed.leftMs;
      else if (listed.state === "PENDING" && !this.#knownReasons.has(listed.reason)) {
        this.#knownReasons.add(listed.reason);
        logger.warning(`${titleOf(job)} waits in the queue, for the reason "${listed.reason}"`);
      }
    }
  }

  async #onEnd(job: Job, listed: ListedJob | undefined): Promise<void> {
    const log = await this.#options.logOf(job.id);
    if (!this.#jobs.delete(job.name)) return; // the cluster has cancelled it
    if (listed === undefined) this.#unwanted.add(job); // in case it is only hidden
    if (job.hasRegistered && listed?.state === "COMPLETED") return job.end.resolve();
    const how = listed === undefined
      ? "is not listed by squeue: Slurm has forgotten it, or hides it"
      : `ended with the state ${listed.state}${listed.reason === "None" ? "" : ` (${listed.reason})`}`;
    const when = job.hasRegistered ? "" : `Worker "${job.name}" has not registered. `;
    job.end.reject(slurmError(`${titleOf(job)} ${how}. ${when}${log}`));
    if (!job.hasRegistered) this.#onFailure();
    this.#advance();
  }
}

function titleOf({ id, cluster }: JobId): string {
  return `Slurm job ${id}${cluster === undefined ? "" : ` on ${cluster}`}`;
}
