/**
 * The facts that a journal stores. These types are a file format: a later release must read what an earlier
 * one wrote. So they are declared here, and not shared with the state machine, whose types may change freely.
 * Keys and names are stored in the form of `protocol/msgpack/canonical_keys.ts`.
 *
 * An older release refuses a kind that it does not know, and ignores such a field. For any other change, and
 * for a field that must not be ignored, raise `SCHEMA_VERSION` in `scheduler/journal/sqlite_format.ts`.
 */

import type { Labels } from "../../../protocol/messages/types/run_spec.ts";
import type {
  Address,
  ClientId,
  FunctionHash,
  Key,
} from "../../../protocol/messages/types/field_validators.ts";
import type { DetachedJobFact } from "./jobs/detached_job.ts";
import type { Pickled, Serialized } from "../../../protocol/msgpack/serialized.ts";

/** The scheduler's identity, and counters that must not repeat after a restart. */
export interface SchedulerFact {
  /** `Scheduler-<uuid>`. */
  readonly id: string;
  /** The highest run id. */
  readonly runs: number;
  /** The highest count of keys that a worker was told to free. */
  readonly frees: number;
  /** The number of the next task. */
  readonly sequence: number;
  /** The generation of the latest graph. */
  readonly generation: number;
}

/** A client's session. */
export interface ClientFact {
  /** SHA-256 of the session secret. */
  readonly proof: string;
  /** Identity in the client's certificate; null without TLS. */
  readonly owner: string | null;
  /** The host under which the client counts for per-host limits. */
  readonly host: string;
  /** Seconds that the client has to reconnect. */
  readonly seconds: number;
  /** Sequence number of the last message that the journal reflects. */
  readonly handled: number;
  /** Name of the client's job. Default: `unnamed`. */
  readonly jobName?: string;
  /** Name in the client's certificate. Default: empty. */
  readonly ownerName?: string;
}

/** A worker's registration. */
export interface WorkerFact {
  /** `Worker-<uuid>`, which the worker shows when it rejoins. */
  readonly serverId: string;
  /** Identity in the worker's certificate; null without TLS. */
  readonly owner: string | null;
  /** Name of the worker. */
  readonly name: string;
  /** Whether the name is a number. */
  readonly isNumbered: boolean;
  /** Number of tasks that the worker runs at once. */
  readonly threads: number;
  /** Memory limit in bytes; null for none. */
  readonly memoryLimit: number | null;
  /** Amounts of abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Directory that the worker spills to. */
  readonly directory: string;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Address of the worker's nanny; null for none. */
  readonly nanny: Address | null;
  /** Process id. */
  readonly pid: number;
}

/** Which errors are retried, and after what delay. `RetryPolicy` describes the fields. */
export interface RetryPolicyFact {
  readonly delay: number;
  readonly factor: number;
  readonly maxDelay: number;
  readonly jitter: number;
  readonly errors: readonly string[] | null;
}

/** The limit on the starts of a task. `TaskLimit` describes the fields. */
export interface LimitFact {
  readonly name: string | null;
  readonly rate: readonly [count: number, seconds: number] | null;
  readonly concurrency: number | null;
}

/** Why a task failed. `TaskFailure` describes the fields. */
export interface FailureFact {
  readonly culprit: Key;
  readonly exception: Serialized | Uint8Array | string | null;
  readonly traceback: unknown;
  readonly worker: Address | null;
  readonly attempt: number | null;
}

/** The options with which a task was submitted. `DetailedTask` describes the fields. */
export interface TaskOptionsFact {
  readonly submitter: ClientId | null;
  readonly annotations: Readonly<Record<string, unknown>>;
  readonly retries: number;
  readonly retryPolicy: RetryPolicyFact | null;
  readonly limit: LimitFact | null;
  readonly restrictions: readonly string[] | null;
  readonly looseRestrictions: boolean;
  readonly resources: Readonly<Record<string, number>> | null;
  readonly isActor: boolean;
  /** Default: false. */
  readonly isPure?: boolean;
  /** Default: null. */
  readonly submitterIdentity?: string | null;
}

/** The definitions of a page of tasks. All fields but the last three have one entry per task. */
export interface TasksFact {
  /** Numbers of the tasks, which are never reused. */
  readonly numbers: readonly number[];
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Indexes into `functionHashes`. */
  readonly functions: readonly number[];
  /** Serialized arguments, or the pickles of Python tasks; null for scattered values. */
  readonly arguments: readonly (Uint8Array | Serialized | Pickled | null)[];
  /** Where the results of other tasks go in the arguments. */
  readonly references: readonly (readonly (readonly [key: Key, ...path: (string | number)[]])[])[];
  /** Numbers of the tasks whose results are the inputs. */
  readonly inputs: readonly (readonly number[])[];
  /** Negated user priority, generation, and position in the generation. */
  readonly priorities: readonly (readonly [number, number, number])[];
  /** Positions of the tasks in their `map`; -1 for none. Default: none. */
  readonly mapIndexes?: readonly number[];
  /** Indexes into `optionSets`. */
  readonly options: readonly number[];
  /** The distinct options of the tasks. */
  readonly optionSets: readonly TaskOptionsFact[];
  /** Hashes of the functions that the tasks share; null for Python tasks and scattered values. */
  readonly functionHashes: readonly (FunctionHash | null)[];
  /** For each of those, the label that its tasks were submitted with; null for none. Default: none. */
  readonly labels?: readonly (string | null)[];
}

/** What has changed about a task since it was submitted, apart from its result. */
export interface TaskHistoryFact {
  /** Number of retries left. */
  readonly retries: number;
  /** Number of runs that failed. */
  readonly failures: number;
  /** Number of workers that died while they ran the task. */
  readonly deaths: number;
  /** End of the delay before the next retry, in seconds since the epoch; null for none. */
  readonly retryAt: number | null;
  /** The error, if the task raised it, or has `lost`. The errors of other dependents follow from these. */
  readonly failure: FailureFact | null;
  /** The lost scattered value without which the task can't run again. */
  readonly lost: { readonly key: Key; readonly worker: Address | null } | null;
  /** Whether the result is an actor. */
  readonly isActor: boolean;
  /** Whether Dask marked the task as a data producer. */
  readonly producesData: boolean;
}

/** What is known about a task's result, also after its loss. */
export const RESULT_FLAGS = {
  /** The task has finished. */
  computed: 1,
  /** A program may have read the result, or something computed from it. */
  seen: 2,
  /** The result is lost, and is recomputed only if it is needed. */
  deferred: 4,
  /** The task has failed because its result changed. */
  changed: 8,
  /** The task needs a scattered value to run again. */
  scattered: 16,
  /** The task has the annotation `rerun: false`, and may have started. Since schema version 2. */
  started: 32,
} as const;

/**
 * The progress of a page of tasks. The fields up to `histories` are in the order of its `TasksFact`.
 */
export interface ProgressFact {
  /** Indexes into `peers`: the clients that want each result. */
  readonly wantedBy: readonly number[];
  /** Indexes into `peers`: the workers that hold each result; -1 if there is no result. */
  readonly heldBy: readonly number[];
  /** Indexes into `peers`: the worker that each task is assigned to; -1 for none. */
  readonly assignedTo: readonly number[];
  /** Ids of the latest assignments; -1 for none. */
  readonly runIds: readonly number[];
  /** Bytes of the results; -1 if unknown. */
  readonly sizes: readonly number[];
  /** Indexes into `types`; -1 if unknown. */
  readonly typeOf: readonly number[];
  /** Checksums that recomputed results must have; null for none. Default: none. */
  readonly checksums?: readonly (number | null)[];
  /** Rows, uncompressed bytes and stored bytes of each part of the results; null for none. Default: none. */
  readonly parts?: readonly (readonly (readonly [number, number, number])[] | null)[];
  /** Sums of {@linkcode RESULT_FLAGS}. Default: `seen` for each task with a size. */
  readonly flags?: readonly number[];
  /** Null for a task to which nothing unusual has happened. */
  readonly histories: readonly (TaskHistoryFact | null)[];
  /** The distinct lists of client ids or worker addresses. */
  readonly peers: readonly (readonly string[])[];
  /** The distinct pickled types of the results. */
  readonly types: readonly Uint8Array[];
  /** Numbers of the assigned tasks whose start their limit has counted. Default: none. */
  readonly started?: readonly number[];
  /** One index into `counters` per task. Default: no job counts the tasks. */
  readonly countedIn?: readonly number[];
  /** The distinct lists of the jobs that count a task. */
  readonly counters?: readonly (readonly CounterFact[])[];
}

/** How a job counts a task: the job's id, the name of the function, and the outcome. */
export type CounterFact = readonly [job: string, name: string, "unfinished" | "done" | "failed" | "skipped"];

/** A job's record, without its failures. `Job` and `Tally` describe the fields. */
export interface JobFact {
  readonly number: number;
  readonly name: string;
  readonly owner: { readonly name: string; readonly identity: string } | null;
  readonly worker: string | null;
  /** Absent if the job keeps no failed tasks. */
  readonly keeping?: { readonly seconds: number; readonly main: string };
  readonly started: number;
  readonly ended: number | null;
  readonly state: "running" | "finished" | "failed" | "cancelled" | "lost";
  readonly reason: string;
  readonly exitCode: number | null;
  readonly isClosed: boolean;
  readonly programs: readonly (readonly [program: string, isConnected: boolean])[];
  readonly functions: readonly (
    & { readonly name: string; readonly cached?: number }
    & Readonly<Record<CounterFact[2] | "retried" | "runs" | "seconds", number>>
  )[];
  /** Absent if the job has no Bag. */
  readonly steps?: readonly (
    { readonly name: string } & Readonly<Record<"done" | "failed" | "seconds", number>>
  )[];
  readonly slowest: readonly (NamedTaskFact & { readonly seconds: number; readonly hasFailed: boolean })[];
}

/** The listed failures of a job. `JobFailure` describes the fields. */
export interface JobFailuresFact {
  readonly failures: readonly (NamedTaskFact & { readonly time: number; readonly error: string | null })[];
}

/** A failed task that a detached job keeps. `KeptCall` describes the fields. */
export interface KeptCallFact {
  readonly number: number;
  readonly key: string;
  readonly function: string;
  readonly index: number | null;
  readonly error: string;
  readonly attempt: number;
  readonly worker: Address | null;
  readonly body: Uint8Array;
  readonly args: Uint8Array | Serialized;
  readonly positions: readonly (readonly [input: number, ...path: (string | number)[]])[];
  readonly inputs: readonly Serialized[];
  readonly mayRerun: boolean;
  readonly bytes: number;
}

/** A line of a job's console output. `JobLine` describes the fields. */
export interface OutputLineFact {
  /** Number of the job's earlier lines, including those that were dropped. */
  readonly position: number;
  readonly time: number;
  readonly key: Key | null;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}

/** A task that a job's record names. */
interface NamedTaskFact {
  readonly key: Key;
  readonly index?: number;
  readonly function: string;
  readonly worker: string;
}

/** The content of a variable or of a queue item: the key of a task, or plain data. */
export type SharedValue = { readonly key: Key } | { readonly data: unknown };

/** A fact whose existence says everything. */
export type Marker = Readonly<Record<never, never>>;

/** For each kind of fact, the parts of its id and its value. */
export interface FactKinds {
  "scheduler": [id: [], value: SchedulerFact];
  /** The key that signs the tickets of programs. Only a scheduler with TLS has one. */
  "ticket-key": [id: [], value: { key: Uint8Array }];
  "client": [id: [client: ClientId], value: ClientFact];
  /** The reply to the last request in a slot that must not be handled twice. */
  "reply": [id: [client: ClientId, slot: number], value: { number: number; reply: unknown }];
  "worker": [id: [address: Address], value: WorkerFact];
  /** Only 0.3 wrote `labels`. */
  "function": [id: [hash: FunctionHash], value: { body: Uint8Array; labels?: Labels }];
  /** A client sent a function, and may use it again without sending it. */
  "function-owner": [id: [hash: FunctionHash, client: ClientId], value: Marker];
  "tasks": [id: [page: number], value: TasksFact];
  "progress": [id: [page: number], value: ProgressFact];
  "job": [id: [job: string], value: JobFact];
  "job-failures": [id: [job: string], value: JobFailuresFact];
  /** The position of a job's next line of output, and the number of lines that its detached program wrote. */
  "job-output": [id: [job: string], value: { end: number; programLines: number }];
  "job-lines": [id: [job: string, position: number], value: { lines: readonly OutputLineFact[] }];
  "detached-job": [id: [job: string], value: DetachedJobFact];
  "kept-call": [id: [job: string, number: number], value: KeptCallFact];
  "fire-and-forget": [id: [key: Key], value: Marker];
  "dataset": [id: [name: Key], value: { data: unknown; keys: readonly Key[] }];
  "variable": [id: [name: Key], value: SharedValue];
  /** A client has read a task from a variable, and has no Future of it yet. */
  "variable-read": [id: [name: Key, token: string], value: { key: Key; client: ClientId }];
  "queue": [id: [name: Key], value: { capacity: number; handles: number }];
  /** `token` is that of the request that got the item, until its client acknowledges the item. */
  "queue-item": [id: [name: Key, number: number], value: { value: SharedValue; token: string | null }];
  /** The number of times that a queue keeps a task alive. */
  "queue-task": [id: [name: Key, key: Key], value: { count: number }];
  "metadata": [id: [name: Key], value: { data: unknown }];
  /** An event that is set. */
  "event": [id: [name: Key], value: Marker];
  /**
   * A semaphore that is held or, with `isOfPython`, that a Python client may use without registering again.
   */
  "semaphore": [
    id: [name: Key],
    value: { maxLeases: number; leaseSeconds: number | null; isOfPython?: boolean },
  ];
  "lease": [id: [name: Key, lease: string], value: Marker];
  "multi-lock": [id: [request: string], value: { locks: readonly Key[] }];
  /** A rate limit lets its next task start at `nextAt`, in seconds since the epoch. */
  "rate": [id: [limit: string], value: { nextAt: number }];
  /** `order` sorts plugins by the time of their registration. */
  "plugin": [
    id: [role: "worker" | "nanny", runtime: "deno" | "python", name: string],
    value: { plugin: Uint8Array; order: number },
  ];
  /** The id of a joined worker or of a token that was revoked under 0.3. Later ones have another file. */
  "revoked": [id: [id: string], value: Marker];
  /**
   * When the last certificate that 0.3 signed for a joined worker expires, in seconds since the epoch, by the
   * fingerprint of the CA above it. A journal of 0.3 lacks this fact.
   */
  "below-ca": [id: [], value: { readonly until: Readonly<Record<string, number>> }];
}

/** The name of a kind of fact. */
export type FactKind = keyof FactKinds;

/** All kinds of facts. */
export const FACT_KINDS: ReadonlySet<string> = new Set(Object.keys(
  {
    "scheduler": true,
    "ticket-key": true,
    "client": true,
    "reply": true,
    "worker": true,
    "function": true,
    "function-owner": true,
    "tasks": true,
    "progress": true,
    "job": true,
    "job-failures": true,
    "job-output": true,
    "job-lines": true,
    "detached-job": true,
    "kept-call": true,
    "fire-and-forget": true,
    "dataset": true,
    "variable": true,
    "variable-read": true,
    "queue": true,
    "queue-item": true,
    "queue-task": true,
    "metadata": true,
    "event": true,
    "semaphore": true,
    "lease": true,
    "multi-lock": true,
    "rate": true,
    "plugin": true,
    "revoked": true,
    "below-ca": true,
  } satisfies Record<FactKind, true>,
));

/** Identifies a fact among those of its kind. */
export type FactId<Kind extends FactKind> = Readonly<FactKinds[Kind][0]>;

/** The value of a fact. */
export type FactValue<Kind extends FactKind> = Readonly<FactKinds[Kind][1]>;

/** A stored fact. */
export interface Fact<Kind extends FactKind = FactKind> {
  /** What the fact is about. */
  readonly kind: Kind;
  /** A new fact with the same kind and id replaces this one. */
  readonly id: FactId<Kind>;
  /** The content. */
  readonly value: FactValue<Kind>;
}

/** A fact to store or, if its value is null, to delete. */
export type FactChange<Kind extends FactKind = FactKind> = Omit<Fact<Kind>, "value"> & {
  readonly value: FactValue<Kind> | null;
};

/** The facts of a journal, by kind. */
export class StoredFacts {
  readonly #byKind: ReadonlyMap<FactKind, readonly Fact[]>;

  constructor(facts: readonly Fact[]) {
    this.#byKind = Map.groupBy(facts, ({ kind }) => kind);
  }

  /** Returns the facts of one kind, in no particular order. */
  of<Kind extends FactKind>(kind: Kind): readonly Fact<Kind>[] {
    return (this.#byKind.get(kind) ?? []) as readonly Fact<Kind>[];
  }
}
