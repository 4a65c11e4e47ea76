/**
 * Types of the cluster snapshots that the scheduler sends to the dashboard page. Lists of similar records are
 * sent as columns, which is more compact and is what the charts need.
 *
 * To add a column to the table of workers, add a field to `ShownWorker`, fill it in
 * `scheduler/extensions/dashboard/cluster_summary.ts`, and show it in `scheduler/http/page/tables.js`.
 */

import type { Key } from "../types/field_validators.ts";
import type { TaskExplanation, WaitingFacts } from "./cluster_info.ts";
import type { FunctionTotals, JobId, JobSummary } from "./jobs.ts";

/** A list of rows, stored as one array per field. All arrays have the same length. */
type Columns<Row> = { readonly [Name in keyof Row]: readonly Row[Name][] };

/** A worker, as the page shows it. */
export interface ShownWorker {
  /** Name of the worker. */
  readonly name: string;
  /** Address of the worker. */
  readonly address: string;
  /** Status, such as `"running"`. */
  readonly status: string;
  /** Number of tasks that the worker can run at once. */
  readonly threads: number;
  /** Number of tasks assigned to the worker. */
  readonly processing: number;
  /** Number of assigned tasks that are running. */
  readonly running: number;
  /** Estimated seconds of work assigned to the worker. */
  readonly occupancy: number;
  /** Number of results that the worker holds. */
  readonly results: number;
  /** Bytes of results in memory. */
  readonly managed: number;
  /**
   * Bytes of old unmanaged memory: process memory that holds no results and has stayed in use for a while.
   */
  readonly unmanaged: number;
  /** Bytes of recent unmanaged memory. */
  readonly recent: number;
  /** Bytes of results on disk. */
  readonly spilled: number;
  /** Memory limit in bytes; 0 for no limit. */
  readonly limit: number;
  /** Processor use in percent, 100 per core. */
  readonly cpu: number;
  /** Total bytes of results fetched from other workers. */
  readonly fetched: number;
  /** Total number of tasks that the worker gave back because other workers were idle. */
  readonly returned: number;
  /** Seconds since the worker's last message. */
  readonly silence: number;
}

/** The tasks of one function in one job. */
export interface ShownFunction extends FunctionTotals {
  /** Id of the job. */
  readonly job: JobId;
  /** Number of the pending tasks that are running. */
  readonly running: number;
}

/** A block of the task stream: one task run, or several short consecutive runs. */
export interface ShownRun {
  /** Index in {@linkcode ShownRuns.lanes}. */
  readonly lane: number;
  /** Index in {@linkcode ShownRuns.names}. */
  readonly name: number;
  /** Start in milliseconds relative to the sample's `time`; usually negative. */
  readonly start: number;
  /** Milliseconds from the start of the first run to the end of the last. */
  readonly length: number;
  /** Milliseconds within the block during which a task ran. */
  readonly busy: number;
  /** Number of task runs in the block. */
  readonly count: number;
}

/** The task-stream blocks since the previous sample. */
export interface ShownRuns extends Columns<ShownRun> {
  /** Labels of the task stream's rows, one for each task that a worker can run at once. */
  readonly lanes: readonly string[];
  /** Task prefixes. A leading `!` marks failed runs, and a leading `>` marks transfers. */
  readonly names: readonly string[];
  /** Number of task runs that are omitted, because their threads have no row in the task stream. */
  readonly hidden: number;
}

/** A block of the task stream for a run that has not ended. */
export interface OpenRun {
  /** Label of its row. */
  readonly lane: string;
  /** Prefix of the task. */
  readonly name: string;
  /** Milliseconds for which it has run. */
  readonly length: number;
}

/** A row of the list of the slowest tasks. */
export interface SlowRun {
  /** Key of the task. */
  readonly key: Key;
  /** The key in display form. */
  readonly text: string;
  /** Name of the worker. */
  readonly worker: string;
  /** Duration in seconds; the time so far if the task is running. */
  readonly seconds: number;
  /** Whether the run failed. */
  readonly hasFailed: boolean;
  /** Whether the task is still running. */
  readonly isRunning: boolean;
}

/** An estimate of when the tasks of all running jobs will have finished. */
export interface TimeLeft {
  /** Number of tasks that have not finished. */
  readonly tasks: number;
  /** Seconds that they will take; null if unknown, if there are none, or if some can't run. */
  readonly seconds: number | null;
  /** Whether `seconds` leaves out tasks whose duration is unknown. */
  readonly isLowerBound: boolean;
}

/** The statistics of {@linkcode ShownWorker}, summed over all workers. */
export type ShownTotals =
  & Omit<ShownWorker, "name" | "address" | "status" | "silence" | "running">
  & {
    /** Number of workers. */
    readonly workers: number;
  };

/** One sample of the dashboard's time series. */
export interface Moment {
  /** Time of the sample, in seconds since the epoch. */
  readonly time: number;
  /** Seconds since the previous sample. */
  readonly seconds: number;
  /** Number of runs that succeeded since the previous sample. */
  readonly finished: number;
  /** Number of runs that failed since the previous sample, including those that are retried. */
  readonly failed: number;
  /** The estimate of the end. */
  readonly left: TimeLeft;
  /** Worker statistics, summed over all workers. */
  readonly totals: ShownTotals;
  /** The runs since the previous sample. */
  readonly runs: ShownRuns;
}

/** A snapshot of the cluster's current state. */
export interface Present {
  /** Time of the snapshot, in seconds since the epoch. */
  readonly time: number;
  /** Number of tasks that are running. */
  readonly running: number;
  /** The runs that workers have reported as started, and that have not ended. */
  readonly openRuns: readonly OpenRun[];
  /** The slowest runs of the jobs in {@linkcode Present.jobs}, the slowest first. */
  readonly slowest: readonly SlowRun[];
  /** Number of clients. */
  readonly clients: number;
  /** Number of known tasks. */
  readonly tasks: number;
  /** Work that waits because no worker can run it. */
  readonly waiting: readonly WaitingFacts[];
  /** The first few running jobs, and the one that ended last unless another has started since. */
  readonly jobs: readonly JobSummary[];
  /** Number of the functions of those jobs. */
  readonly functionCount: number;
  /** Those functions, job by job; truncated if there are very many. */
  readonly functions: Columns<ShownFunction>;
  /** Number of workers. */
  readonly workerCount: number;
  /** The workers in order of registration, truncated if there are very many. */
  readonly workers: Columns<ShownWorker>;
}

/** The dependency graph of the tasks, or of task groups if there are too many tasks. */
export interface TaskGraph {
  /** Whether the nodes are tasks or groups. */
  readonly nodes: "tasks" | "groups";
  /** Total number of tasks. */
  readonly total: number;
  /** Total number of nodes. The lists below may be truncated. */
  readonly nodeCount: number;
  /** Keys of tasks, or names of groups. */
  readonly keys: readonly string[];
  /** Task prefix of each node. */
  readonly names: readonly string[];
  /** State of each node, such as `"memory"`. A group has the state of its least advanced task. */
  readonly states: readonly string[];
  /** Number of tasks of each node. */
  readonly counts: readonly number[];
  /** Number of finished tasks of each node. */
  readonly done: readonly number[];
  /** Edges as pairs of node indexes: the dependency, then its dependent. */
  readonly edges: readonly (readonly [number, number])[];
}

/** Which tasks to list. */
export interface TaskFilter {
  /** Substring of the key; empty for any. */
  readonly text: string;
  /** State; empty for any. */
  readonly state: string;
  /** Address of a worker that runs the task or holds its result; empty for any. */
  readonly worker: string;
}

/** The tasks that match a {@linkcode TaskFilter}. */
export interface TaskList {
  /** The first matching tasks. */
  readonly tasks: readonly {
    readonly key: Key;
    readonly text: string;
    readonly state: string;
    readonly worker: string;
    readonly nbytes: number;
  }[];
  /** Whether the list may be truncated. */
  readonly isPart: boolean;
}

/** The data for the detail page of one task. */
export interface TaskPage {
  /** The task's key in display form. */
  readonly text: string;
  /** Display form of the keys in `explanation.blockers`: the tasks that this task ultimately waits for. */
  readonly blockerTexts: readonly string[];
  /** Why the task is in its state. Workers are shown with their names too. */
  readonly explanation: TaskExplanation;
  /** Attributes of the task, named as in Dask. */
  readonly facts: Readonly<Record<string, string | number | boolean | null>>;
  /** Clients that want the result. */
  readonly clients: readonly string[];
  /** Workers that hold the result. */
  readonly holders: readonly string[];
  /** The tasks that this task needs. */
  readonly dependencies: RelatedTasks;
  /** The tasks that need this task. */
  readonly dependents: RelatedTasks;
  /** The task's transitions: time in seconds since the epoch, old state, new state, stimulus. */
  readonly story: readonly (readonly [number, string, string, string])[];
}

/** A truncated list of a task's dependencies or dependents. */
export interface RelatedTasks {
  /** Total number of tasks. */
  readonly count: number;
  /** The first tasks: key, key in display form, and state. */
  readonly first: readonly (readonly [Key, string, string])[];
}
