/**
 * Types of the cluster snapshots that the scheduler sends to the dashboard page. Lists of similar records are
 * sent as columns, which is more compact and is what the charts need.
 *
 * To add a view, write a module like `scheduler/http/page/jobs.js`, list it in `page.js`, `page.html` and
 * `file_names.ts` there, and add its route to `scheduler/http/dashboard_views.ts`.
 *
 * To add a column to the table of workers, add a field to `ShownWorker`, fill it in
 * `scheduler/extensions/dashboard/cluster_summary.ts`, and show it in `scheduler/http/page/workers.js`.
 */

import type { Key } from "../types/field_validators.ts";
import type { TaskExplanation, WaitingFacts } from "./cluster_info.ts";
import type { FunctionTotals, JobFailure, JobId, JobLine, JobRecord, JobRun, JobSummary } from "./jobs.ts";
import type { CpuProfile } from "./sampled_calls.ts";

/** A list of rows, stored as one array per field. All arrays have the same length. */
export type Columns<Row> = { readonly [Name in keyof Row]: readonly Row[Name][] };

/** A worker, as the page shows it. */
export interface ShownWorker {
  /** Name of the worker. */
  readonly name: string;
  /** Address of the worker. */
  readonly address: string;
  /** Id of the worker's process; 0 if it is not known. */
  readonly pid: number;
  /** Status, such as `"running"`; `"silent"` while its heartbeats are overdue. */
  readonly status: string;
  /** Whether the worker accepts no connections, and is reached through the scheduler. */
  readonly isRelayed: boolean;
  /** How the worker joined by token; null if it did not. */
  readonly joined: JoinedWorker | null;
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

/** The identity of a worker that has joined by token. None of it is secret. */
export interface JoinedWorker {
  /** Id of the worker, which its certificate has as its name. */
  readonly id: string;
  /** Id of its token. */
  readonly token: string;
  /** When its latest certificate expires, in seconds since the epoch. */
  readonly expiry: number;
}

/** Work that waits for one reason, because no worker can run it. */
export interface ShownStall extends WaitingFacts {
  /** The first few jobs that wait for it. */
  readonly jobs: readonly Pick<JobSummary, "id" | "name">[];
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
  /** Position of the task in its `map`, from 0; null if it is not known. */
  readonly index: number | null;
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
  & Omit<ShownWorker, "name" | "address" | "pid" | "status" | "isRelayed" | "joined" | "silence" | "running">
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
  /** Whether the scheduler has a journal, and so knows jobs from before its start. */
  readonly hasJournal: boolean;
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
  readonly waiting: readonly ShownStall[];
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
  /** The workers that left last, newest first. */
  readonly departed: readonly DepartedWorker[];
}

/** A worker that has left. */
export interface DepartedWorker {
  /** Name of the worker. */
  readonly name: string;
  /** Address of the worker. */
  readonly address: string;
  /** When it left, in seconds since the epoch. */
  readonly time: number;
  /** Whether that was a failure. */
  readonly hasDied: boolean;
  /** How it left. */
  readonly reason: string;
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
  /** Name of the function of each node. */
  readonly names: readonly string[];
  /** State of each node, such as `"memory"`. A group has the state of its least advanced task. */
  readonly states: readonly string[];
  /** Number of tasks of each node. */
  readonly counts: readonly number[];
  /** Number of the tasks of each node that still have to run or finish. */
  readonly pending: readonly number[];
  /** Edges as pairs of node indexes: the dependency, then its dependent. */
  readonly edges: readonly (readonly [number, number])[];
}

/** The state of a task, in the words of a job's counts. A `running` task counts as pending there. */
export type TaskStatus = "pending" | "running" | "done" | "failed" | "skipped" | "cancelled";

/** Which tasks to list. An empty text matches any task. */
export interface TaskSearch {
  /** Part of the key or of the function's name, in upper or lower case. */
  readonly text: string;
  /** A {@linkcode TaskStatus}, or the scheduler's own name of a state, such as `"queued"`. */
  readonly state: string;
  /** Id of a job that counts the task. */
  readonly job: string;
  /** Name of the task's function. */
  readonly function: string;
  /** Address of a worker that runs the task or holds its result. */
  readonly worker: string;
  /** Key of a dependent. */
  readonly neededBy: string;
  /** Key of a dependency. */
  readonly needs: string;
  /** Number of matches to skip. */
  readonly offset: number;
  /** Maximum number of rows. */
  readonly limit: number;
}

/** A row of a {@linkcode TaskList}. */
export interface ListedTask extends WithKeyText {
  /** Key of the task. */
  readonly key: Key;
  /** Name of its function. */
  readonly function: string;
  /** State of the task. */
  readonly status: TaskStatus;
  /** The scheduler's own name of its state, which says why it is pending. */
  readonly state: string;
  /** Name of a worker that runs the task, holds its result, or on which it failed; else empty. */
  readonly worker: string;
  /** Bytes of the result; -1 if unknown. */
  readonly nbytes: number;
  /** First line of the error; empty if there is none, or the caller may not read it. */
  readonly error: string;
}

/** A page of the tasks that match a {@linkcode TaskSearch}. */
export interface TaskList {
  /** The tasks of the page. */
  readonly tasks: readonly ListedTask[];
  /** Number of matches on all pages. */
  readonly total: number;
  /** Whether the search ended before it had seen all tasks. */
  readonly isPart: boolean;
}

/** Something that names a task. */
interface WithKeyText {
  /** The task's key in display form. */
  readonly text: string;
}

/** A job's record, for its page. */
export interface JobPage extends JobRecord {
  readonly slowest: readonly (JobRun & WithKeyText)[];
  readonly failures: readonly (JobFailure & WithKeyText)[];
}

/** The last lines of a job's output. */
export interface OutputPage {
  /** The lines, oldest first. `source` is the task's key in display form, or empty for the program. */
  readonly lines: readonly (JobLine & { readonly source: string })[];
  /** Number of all lines that the job has written. */
  readonly total: number;
}

/** The last lines of a log. */
export interface LogPage {
  /** The lines, newest first. */
  readonly lines: readonly (readonly [level: string, line: string])[];
  /** Why lines are missing; else empty. */
  readonly remark: string;
}

/** The workers that run the tasks of a job. */
export interface JobWorkers {
  /** Their addresses. */
  readonly addresses: readonly string[];
  /** Whether they also run tasks of other jobs. */
  readonly areShared: boolean;
}

/** The samples of the running tasks. */
export interface ProfilePage {
  /** The samples, in the format of a `.cpuprofile` file. */
  readonly profile: CpuProfile;
  /** What they lack or include, as sentences. */
  readonly notes: readonly string[];
}

/** The names of all topics, and the events of one. */
export interface TopicPage {
  /** The topics, except those with the output of tasks. */
  readonly topics: readonly string[];
  /** The last events, newest first. Times are in seconds since the epoch. */
  readonly events: readonly (readonly [time: number, event: unknown])[];
}

/** The data for the detail page of one task. */
export interface TaskPage {
  /** The task's key in display form. */
  readonly text: string;
  /** State of the task; null if it is forgotten, and no job's record lists it. */
  readonly status: TaskStatus | null;
  /** The tasks that this task ultimately waits for, and why they wait. */
  readonly blockers: readonly (readonly [...NamedTask, reason: string])[];
  /** Why the task is in its state. Workers are shown with their names too. */
  readonly explanation: TaskExplanation;
  /** The running jobs that count the task, or else the job whose record lists it. */
  readonly jobs: readonly { readonly id: string; readonly name: string }[];
  /** Where the task last ran, and for how many seconds; null if that is not known. */
  readonly run: { readonly worker: string; readonly seconds: number | null } | null;
  /** Whether the task has an error, also if only its job's record knows that. */
  readonly hasFailed: boolean;
  /** Position of the task in its `map`, from 0; null if it is not known. */
  readonly index: number | null;
  /** How to get the task's input, in sentences; empty if it has not run, or is no TypeScript call. */
  readonly inputHint: string;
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

/** A task that another task's page lists. */
export type NamedTask = readonly [key: Key, keyText: string, status: TaskStatus];

/** A truncated list of a task's dependencies or dependents. */
export interface RelatedTasks {
  /** Total number of tasks. */
  readonly count: number;
  /** The first tasks. */
  readonly first: readonly NamedTask[];
}
