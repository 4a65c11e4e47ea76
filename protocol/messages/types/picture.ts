/**
 * What the dashboard's page is told of a cluster. Lists of equal things are columns: that is shorter than a
 * record for each, and what charts take.
 *
 * @module
 */

import type { Key } from "./common.ts";
import type { TaskExplanation, WaitingFacts } from "./facts.ts";

/** Columns of equal length. */
type Columns<Row> = { readonly [Name in keyof Row]: readonly Row[Name][] };

/** A worker, as the page shows it. */
export interface ShownWorker {
  /** Name. */
  readonly name: string;
  /** Address. */
  readonly address: string;
  /** Status, such as `"running"`. */
  readonly status: string;
  /** Number of tasks that it can run at once. */
  readonly threads: number;
  /** Number of tasks that it was given. */
  readonly processing: number;
  /** Seconds of work that it has. */
  readonly occupancy: number;
  /** Number of results that it holds. */
  readonly results: number;
  /** Bytes of results in memory. */
  readonly managed: number;
  /** Bytes that its process has needed for a while, and that no result needs. */
  readonly unmanaged: number;
  /** Bytes that its process needs since a short time, and that no result needs. */
  readonly recent: number;
  /** Bytes of results on disk. */
  readonly spilled: number;
  /** Bytes that it may use, 0 for no limit. */
  readonly limit: number;
  /** Processor use in percent, 100 per core. */
  readonly cpu: number;
  /** Bytes of results that it has fetched from others so far. */
  readonly fetched: number;
  /** Number of tasks that it gave back so far, because threads of others were idle. */
  readonly returned: number;
  /** Seconds since its last message. */
  readonly silence: number;
}

/** Tasks of one name. */
export interface ShownPrefix {
  /** Name. */
  readonly name: string;
  /** Seconds that a task takes, -1 if unknown. */
  readonly seconds: number;
  /** Number of tasks that wait for others, or are not begun for other reasons. */
  readonly waiting: number;
  /** Number of tasks that are ready and wait for a worker. */
  readonly queued: number;
  /** Number of tasks that workers have. */
  readonly processing: number;
  /** Number of results that are held. */
  readonly memory: number;
  /** Number of tasks that are done and needed no more. */
  readonly released: number;
  /** Number of tasks that failed. */
  readonly erred: number;
}

/** A block of the task stream: one run of a task, or short ones that follow each other. */
export interface ShownRun {
  /** Index in {@linkcode ShownRuns.lanes}. */
  readonly lane: number;
  /** Index in {@linkcode ShownRuns.names}. */
  readonly name: number;
  /** Milliseconds from the moment's time, mostly negative. */
  readonly start: number;
  /** Milliseconds from the first begin to the last end. */
  readonly length: number;
  /** Milliseconds of these in which a task ran. */
  readonly busy: number;
  /** Number of runs. */
  readonly count: number;
}

/** What ran since the last moment. */
export interface ShownRuns extends Columns<ShownRun> {
  /** Threads of workers. */
  readonly lanes: readonly string[];
  /** Names of tasks; one that begins with `!` stands for runs that failed, one with `>` for transfers. */
  readonly names: readonly string[];
  /** Number of runs on threads that are not shown. */
  readonly hidden: number;
}

/** Sums over all workers. */
export type ShownTotals =
  & Omit<ShownWorker, "name" | "address" | "status" | "silence">
  & {
    /** Number of workers. */
    readonly workers: number;
  };

/** What charts need of one moment. */
export interface Moment {
  /** Seconds since the epoch. */
  readonly time: number;
  /** Seconds since the last moment. */
  readonly seconds: number;
  /** Number of runs since then that had a result. */
  readonly finished: number;
  /** Number of runs since then that failed for good. */
  readonly failed: number;
  /** Sums over all workers. */
  readonly totals: ShownTotals;
  /** What ran since then. */
  readonly runs: ShownRuns;
}

/** How things are now. */
export interface Present {
  /** Number of clients. */
  readonly clients: number;
  /** Number of known tasks. */
  readonly tasks: number;
  /** What waits because no worker can run it. */
  readonly waiting: readonly WaitingFacts[];
  /** Number of names of tasks; {@linkcode Present.prefixes} has those with the most tasks. */
  readonly prefixCount: number;
  /** Tasks by name. */
  readonly prefixes: Columns<ShownPrefix>;
  /** Number of workers. */
  readonly workerCount: number;
  /** Workers, in the order of their registration; a part if there are very many. */
  readonly workers: Columns<ShownWorker>;
}

/** Tasks and what needs what; groups of tasks if there are too many. */
export interface TaskGraph {
  /** Whether the nodes are tasks or groups. */
  readonly nodes: "tasks" | "groups";
  /** Number of tasks in all. */
  readonly total: number;
  /** Number of nodes in all; the lists have the first of them. */
  readonly nodeCount: number;
  /** Keys of tasks, or names of groups. */
  readonly keys: readonly string[];
  /** Names of the tasks. */
  readonly names: readonly string[];
  /** States, such as `"memory"`; of a group that of the task that is furthest behind. */
  readonly states: readonly string[];
  /** Number of tasks of each node. */
  readonly counts: readonly number[];
  /** Number of them that are done. */
  readonly done: readonly number[];
  /** Pairs of indexes: the first is needed by the second. */
  readonly edges: readonly (readonly [number, number])[];
}

/** Which tasks to list. */
export interface TaskFilter {
  /** Part of the key; empty for any. */
  readonly text: string;
  /** State; empty for any. */
  readonly state: string;
  /** Address of the worker that runs it or has its result; empty for any. */
  readonly worker: string;
}

/** Some tasks. */
export interface TaskList {
  /** The first that were found. */
  readonly tasks: readonly {
    readonly key: Key;
    readonly text: string;
    readonly state: string;
    readonly worker: string;
    readonly nbytes: number;
  }[];
  /** Whether there may be more. */
  readonly isPart: boolean;
}

/** All about one task. */
export interface TaskPage {
  /** Its key, as people write it. */
  readonly text: string;
  /** Keys of the explanation's blockers, as people write them. */
  readonly blockerTexts: readonly string[];
  /** Why it is where it is. Its workers have their names, too. */
  readonly explanation: TaskExplanation;
  /** Facts by their names, as Dask has them. */
  readonly facts: Readonly<Record<string, string | number | boolean | null>>;
  /** Clients that want the result. */
  readonly clients: readonly string[];
  /** Workers that hold the result. */
  readonly holders: readonly string[];
  /** What it needs, and what needs it: the first of them, and how many there are. */
  readonly dependencies: RelatedTasks;
  /** What needs it. */
  readonly dependents: RelatedTasks;
  /** What happened to it: seconds since the epoch, from, to, why. */
  readonly story: readonly (readonly [number, string, string, string])[];
}

/** The first of the tasks that are next to one, and their number. */
export interface RelatedTasks {
  /** Number. */
  readonly count: number;
  /** Key, text of the key, and state. */
  readonly first: readonly (readonly [Key, string, string])[];
}
