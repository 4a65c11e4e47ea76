/** The scheduler's record of one job: a run of a program that submits tasks (`docs/operations/jobs.md`). */

import { StringMap } from "../../../../internal/collections/string_map.ts";
import { shortened } from "../../../../internal/shortened.ts";
import type {
  FunctionTotals,
  JobFailure,
  JobId,
  JobRecord,
  JobRun,
  JobState,
  JobSummary,
  StepRows,
  StepTotals,
} from "../../../../protocol/messages/monitoring/jobs.ts";
import type { ProgramId } from "../../../../protocol/messages/types/programs.ts";
import { inputHint } from "./input_hints.ts";
import type { Keeping, KeptCall } from "./kept_call.ts";

/** Maximum number of functions that a job counts separately. */
export const FUNCTIONS_MAX = 100;
/** The name under which further functions are counted. */
const OTHERS = "(others)";
/** Number of slowest runs that a job keeps. */
export const SLOWEST_MAX = 10;
/** Number of failures that a job lists of one function. */
export const FUNCTION_FAILURES_MAX = 20;
/** Number of failures that a job lists in all. It leaves room for one of each function. */
export const FAILURES_MAX = 120;
/** Maximum characters of a name or key in a record. */
export const NAME_MAX = 300;

/** The certificate that a job belongs to. */
export interface JobOwner {
  /** Its name, for people. */
  readonly name: string;
  /** Its identity, for comparisons. It survives renewal. */
  readonly identity: string;
}

/** Who runs a job, and where. */
export interface JobOrigin {
  /** Name of the job. */
  readonly name: string;
  /** Null without TLS. */
  readonly owner: JobOwner | null;
  /** Name of the worker that runs the program of a detached job; null for other jobs. */
  readonly worker: string | null;
  /** How a detached job keeps its failed tasks. Default: it keeps none. */
  readonly keeping?: Keeping | null | undefined;
}

/** What has become of a task; see `TaskCounts`. */
export type Outcome = "pending" | "done" | "failed" | "skipped" | "cancelled";

/** The number of one job's tasks that have one function and one outcome. */
export class Counter {
  readonly tally: Tally;
  readonly outcome: Outcome;
  /** A list of only this counter. All its tasks that no other job counts share it as their `counters`. */
  readonly alone: readonly Counter[] = [this];
  size = 0;

  constructor(tally: Tally, outcome: Outcome) {
    this.tally = tally;
    this.outcome = outcome;
  }
}

/** The counts and times of one function in one job. */
export class Tally {
  /** Name of the function. */
  readonly name: string;
  /** Null once the job has ended: the counts are then final, and tasks don't keep the record in memory. */
  job: Job | null;
  readonly pending: Counter = new Counter(this, "pending");
  readonly done: Counter = new Counter(this, "done");
  readonly failed: Counter = new Counter(this, "failed");
  readonly skipped: Counter = new Counter(this, "skipped");
  readonly cancelled: Counter = new Counter(this, "cancelled");
  /** Number of failures after which the task ran again. */
  retried = 0;
  /** Number of the done tasks that a cache has answered, or made unnecessary. */
  cached = 0;
  /** Number of runs whose duration is known. */
  runs = 0;
  /** Total duration of those runs. */
  seconds = 0;

  constructor(job: Job, name: string) {
    this.job = job;
    this.name = name;
  }

  /** Returns the present numbers. */
  totals(): FunctionTotals {
    const { name, pending, done, failed, skipped, cancelled, retried, cached, runs, seconds } = this;
    return {
      name,
      pending: pending.size,
      done: done.size,
      failed: failed.size,
      skipped: skipped.size,
      cancelled: cancelled.size,
      retried,
      cached,
      runs,
      seconds,
    };
  }
}

/** One job. Only `features/jobs/` writes its fields, except `kept`. */
export class Job implements JobOrigin {
  readonly id: JobId;
  /** Orders jobs by their start, whatever the clock did. */
  readonly number: number;
  readonly name: string;
  readonly owner: JobOwner | null;
  readonly worker: string | null;
  readonly keeping: Keeping | null;
  /** Start in seconds since the epoch. */
  readonly started: number;
  /** End in seconds since the epoch; null while the job runs. */
  ended: number | null = null;
  state: JobState = "running";
  /** Who cancelled the job, or why it was lost; else empty. It is set as soon as the program is lost. */
  reason = "";
  /** Exit code of the program; null if it is not known. */
  exitCode: number | null = null;
  /** Whether the program has ended. The job then ends with its last pending task. */
  isClosed = false;
  /** Its programs, each with whether it is connected or may reconnect. Only a detached job has several. */
  readonly programs: Map<ProgramId, boolean> = new Map();
  /** The tallies by name, in the order of their first tasks. */
  readonly tallies: Map<string, Tally> = new StringMap();
  /** The rows of the steps of its Bags, by name. */
  readonly steps: Map<string, StepRows> = new Map();
  /** For each step: the seconds in which it has run, and the time up to which those are counted. */
  readonly stepTimes: Map<string, { readonly seconds: number; readonly until: number }> = new Map();
  /** Number of pending tasks of all functions. */
  pending = 0;
  /** The slowest runs, slowest first. Replaced at each change. */
  slowest: readonly JobRun[] = [];
  /** Examples of the tasks that failed and were not retried since, oldest first. Replaced at each change. */
  failures: readonly JobFailure[] = [];
  /** Copies of its failed tasks, by the keys that users see (`extensions/debugging/kept_calls.ts`). */
  readonly kept: Map<string, KeptCall> = new Map();
  /** Whether the record has changed since the journal last read it. */
  hasChanged = false;

  constructor(
    id: JobId,
    number: number,
    { name, owner, worker, keeping = null }: JobOrigin,
    started: number,
  ) {
    this.id = id;
    this.number = number;
    this.name = shortened(name, NAME_MAX);
    this.owner = owner;
    this.worker = worker;
    this.keeping = keeping;
    this.started = started;
  }

  /** Whether the program runs on a worker. */
  get isDetached(): boolean {
    return this.worker !== null;
  }

  /** When its kept tasks are dropped, in seconds since the epoch; null while it runs, or if it keeps none. */
  get keptUntil(): number | null {
    return this.ended === null || this.keeping === null ? null : this.ended + this.keeping.seconds;
  }

  /** Whether one of its programs is connected, or may reconnect. */
  get isConnected(): boolean {
    return this.programs.values().some(Boolean);
  }

  /** Returns the tally of a function, which is created if necessary. */
  tallyOf(functionName: string): Tally {
    const known = this.tallies.get(functionName);
    if (known !== undefined) return known;
    const short = shortened(functionName, NAME_MAX);
    const name = this.tallies.size < FUNCTIONS_MAX || this.tallies.has(short) ? short : OTHERS;
    let tally = this.tallies.get(name);
    if (tally === undefined) this.tallies.set(name, tally = new Tally(this, name));
    return tally;
  }

  /** Returns the job's row in the list of jobs. */
  summary(): JobSummary {
    const { id, name, owner, state, started, ended, worker, exitCode } = this;
    const tasks = { pending: 0, done: 0, failed: 0, skipped: 0, cancelled: 0, retried: 0, cached: 0 };
    for (const { pending, done, failed, skipped, cancelled, retried, cached } of this.tallies.values()) {
      tasks.pending += pending.size;
      tasks.done += done.size;
      tasks.failed += failed.size;
      tasks.skipped += skipped.size;
      tasks.cancelled += cancelled.size;
      tasks.retried += retried;
      tasks.cached += cached;
    }
    const isOutlived = state === "running" && this.isClosed;
    const reason = isOutlived ? "its program has ended, but some of its tasks are still needed" : this.reason;
    const counts = { tasks, steps: this.stepTotals() };
    return { id, name, owner: owner?.name ?? "", state, reason, started, ended, worker, exitCode, ...counts };
  }

  /** Returns the rows and times of the steps of its Bags. */
  stepTotals(): StepTotals[] {
    return Array.from(
      this.steps.values(),
      (rows) => ({ ...rows, seconds: this.stepTimes.get(rows.name)?.seconds ?? 0 }),
    );
  }

  /** Returns the whole record, with its errors. */
  record(): JobRecord {
    const functions = Array.from(this.tallies.values(), (tally) => tally.totals());
    const { slowest, failures, kept: { size: keptTasks } } = this;
    const hasIndex = [...slowest, ...failures].some(({ index }) => index !== undefined);
    return {
      ...this.summary(),
      functions,
      slowest,
      failures,
      keptTasks,
      keptUntil: keptTasks === 0 ? null : this.keptUntil,
      inputHint: inputHint(keptTasks === 0 ? undefined : this.id, hasIndex),
    };
  }
}
