/**
 * Stream messages from the scheduler to a worker; the other direction is in `worker_to_scheduler.ts`. The
 * fields follow Dask. This package's additions are marked "Not in Dask"; `docs/internals/wire.md` has their
 * order.
 */

import { parseEndJobProgram } from "./detached_programs.ts";
import { parsePermitsGranted } from "./running_tasks.ts";
import type { CloseStream } from "./client_to_scheduler.ts";
import {
  type Address,
  checkAboutKey,
  checkAddress,
  checkArray,
  checkBoolean,
  checkKeyed,
  checkKeys,
  checkName,
  checkNumber,
  checkRecord,
  checkString,
  checkWhoHas,
  type FunctionHash,
  isNameList,
  isRecord,
  isSize,
  type Key,
  MessageError,
  type Priority,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { keyFromWire } from "../types/keys.ts";
import {
  type MessageOf,
  named,
  streamParser,
  streamParts,
  THE_SCHEDULER,
  unchecked,
  unimplemented,
} from "../types/operation_table.ts";
import {
  functionParts,
  holderParts,
  keyParts,
  type Parts,
  resultParts,
  valueParts,
} from "../types/message_splitting.ts";
import type { SkipRule } from "../functions/cached_tasks.ts";
import type { ProgramId } from "../types/programs.ts";
import { checkBodies, type HashedBody, parseRunSpec, type RunSpec } from "../types/run_spec.ts";
import { type AboutKeys, aboutKeys, parseStatusChange } from "./worker_to_scheduler.ts";
import { REJOIN_COMMANDS } from "./rejoin.ts";
import { TRUST_COMMANDS } from "../requests/joining.ts";
import { RELAY_COMMANDS } from "../requests/relay.ts";

/** A dependency of a task: its key, its size, and the workers that hold it. */
export type Input = readonly [key: Key, nbytes: number, holders: readonly Address[]];

/** Scheduler → worker: run a task. */
export interface ComputeTask {
  /** Operation name. */
  readonly op: "compute-task";
  /** Key of the task. */
  readonly key: Key;
  /**
   * ID of this run. It increases each time a task is assigned to a worker, so that the scheduler can
   * recognize reports about an earlier assignment.
   */
  readonly run_id: number;
  /** Priority of the task; smaller runs first. */
  readonly priority: Priority;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
  /** Holders of each dependency. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** Bytes of each dependency. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** Definition of the task. */
  readonly run_spec: RunSpec;
  /** Abstract resources that the task needs, or null. */
  readonly resource_restrictions: Readonly<Record<string, number>> | null;
  /** Whether the result is an actor. */
  readonly actor: boolean;
  /** Annotations of the task. */
  readonly annotations: Readonly<Record<string, unknown>>;
  /** ID of the Dask span (a named group of tasks, for metrics) that the task belongs to, or null. */
  readonly span_id: string | null;
  /**
   * Not in Dask: the dependencies as an array, in place of `who_has` and `nbytes`. Those maps have new
   * property names in every message, and V8 is slow to create such objects. {@linkcode inputsOf} reads both
   * forms.
   */
  readonly inputs?: readonly Input[];
  /** Not in Dask: whether {@linkcode TaskFinished} should include the result, if it is small. */
  readonly inline_result?: boolean;
  /** Not in Dask: attempt number of this run, if the task failed before. */
  readonly attempt?: number;
  /** Not in Dask: restricts the skipping of a cached task. */
  readonly skip_rule?: SkipRule;
  /** Not in Dask: the program that submitted the task. */
  readonly program?: ProgramId | undefined;
}

/** Returns the dependencies of a task. An unknown or invalid size becomes -1. */
export function inputsOf( // hot: per task
  { inputs, who_has, nbytes }: Pick<ComputeTask, "inputs" | "who_has" | "nbytes">,
): readonly Input[] {
  return inputs ?? Object.entries(who_has).map(([key, holders]) => {
    const size = nbytes[key];
    return [key as Key, isSize(size) ? size : -1, holders];
  });
}

/** Scheduler → worker: these results are no longer needed. */
export interface FreeKeys extends AboutKeys {
  /** Operation name. */
  readonly op: "free-keys";
  /**
   * Not in Dask: if true, the scheduler already counts these results as freed on this worker. The worker then
   * sends no confirmation for a result that it has mentioned only in `task-finished`.
   */
  readonly quiet?: true;
}

/**
 * Not in Dask, scheduler → worker: give back those of these tasks that have not started, because another
 * worker has an idle thread. The worker returns each with a {@linkcode Reschedule}.
 */
export interface RecallTasks extends AboutKeys {
  /** Operation name. */
  readonly op: "recall-tasks";
}

/** Scheduler → worker: fetches copies of these results. */
export interface AcquireReplicas {
  /** Operation name. */
  readonly op: "acquire-replicas";
  /** Addresses of the workers that hold each key. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** Size in bytes of each value. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/**
 * Not in Dask, scheduler → worker: store these results. The worker confirms each with `add-keys`, or with
 * `release-worker-data` if it can't store it.
 */
export interface KeepResults {
  /** Operation name. */
  readonly op: "keep-results";
  /** The results, each as one MessagePack frame. */
  readonly results: readonly (readonly [key: Key, frame: Uint8Array])[];
  /** Stimulus ID, which the worker echoes in its confirmations. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: drops the worker's copies of these results. */
export interface RemoveReplicas extends AboutKeys {
  /** Operation name. */
  readonly op: "remove-replicas";
}

/** Scheduler → worker: the current holders of keys. */
export interface RefreshWhoHas {
  /** Operation name. */
  readonly op: "refresh-who-has";
  /** Addresses of the workers that hold each key. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: a peer left. */
export interface RemoveWorker {
  /** Operation name. */
  readonly op: "remove-worker";
  /** Address of the worker that left. */
  readonly worker: Address;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: shut down. */
export interface CloseWorker {
  /** Operation name. */
  readonly op: "close";
  /**
   * Reason for closing. After {@linkcode RESTART}, a Deno worker registers again, or its nanny replaces it.
   */
  readonly reason: string;
}

/** The reason given to a worker that is closed for a restart. */
export const RESTART = "scheduler-restart";

/** Not in Dask, scheduler → worker: the bodies of functions that later tasks refer to by hash. */
export interface RegisterFunctions {
  /** Operation name. */
  readonly op: "register-functions";
  /** The function bodies, with their hashes. */
  readonly functions: readonly HashedBody[];
}

/**
 * Not in Dask, scheduler → worker: forget these functions. If a later task needs one of them, the scheduler
 * first sends its body again.
 */
export interface FreeFunctions {
  /** Operation name. */
  readonly op: "free-functions";
  /** Hashes of the functions. */
  readonly functions: readonly FunctionHash[];
}

/** Not in Dask, scheduler → worker: a program whose tasks follow is connected, or it has left for good. */
export interface ProgramNotice<Op extends "program-joined" | "program-left"> {
  /** Operation name. */
  readonly op: Op;
  /** The program. */
  readonly program: ProgramId;
}

/**
 * Not in Dask, scheduler → worker: whether a client subscribes to {@linkcode CONSOLE_TOPIC}. While one does,
 * the worker lifts its rate limit on `task-output`.
 */
export interface TellConsole {
  /** Operation name. */
  readonly op: "tell-console";
  /** Whether to send all console output from now on. */
  readonly wanted: boolean;
}

/** The topic for the console output of tasks. */
export const CONSOLE_TOPIC = "console";
/** The topics for prints and warnings of Python tasks. Python clients subscribe to them automatically. */
export const PYTHON_TOPICS: readonly string[] = ["print", "warn"];

/** Whether a topic carries task output, which only clients with access to results may read. */
export function isTaskOutputTopic(topic: string): boolean {
  // Dask's `Client.forward_logging` creates the `forwarded-log-record` topics.
  return topic === CONSOLE_TOPIC || PYTHON_TOPICS.includes(topic) || topic.startsWith("forwarded-log-record");
}

/**
 * Scheduler → worker: give a task back if it has not started. This package's scheduler steals this way only
 * from Python workers; Deno workers get `recall-tasks`.
 *
 * The scheduler also sends this message with a key that belongs to no task, as a barrier. The worker's
 * response then shows that it has handled all earlier `free-keys` messages (`docs/internals/wire.md`).
 */
export interface StealRequest {
  /** Operation name. */
  readonly op: "steal-request";
  /** Key of the task. */
  readonly key: Key;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Python's scheduler → worker: cancels this task, unless it has started. */
export interface CancelCompute {
  /** Operation name. */
  readonly op: "cancel-compute";
  /** Key of the task. */
  readonly key: Key;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id: string;
}

/** Scheduler → Python worker: a run of a shuffle has failed or ended. */
export interface ShuffleFail {
  /** Operation name. */
  readonly op: "shuffle-fail";
  /** ID of the shuffle. */
  readonly shuffle_id: string;
  /** ID of the shuffle's run. */
  readonly run_id: number;
  /** Why the run ended. */
  readonly message: string;
}

function checkPriority(message: RawMessage): void {
  const priority = message["priority"];
  if (Array.isArray(priority)) {
    let valid = priority.length > 0;
    for (let i = 0; i < priority.length; i++) if (typeof priority[i] !== "number") valid = false;
    if (valid) return;
  }
  refuse(message, "priority", "a list of numbers");
}

function checkResources(message: RawMessage): void { // hot: per task
  const resources = message["resource_restrictions"] ?? null;
  if (resources === null) return;
  let valid = isRecord(resources);
  for (const name in resources) {
    const amount = (resources as Readonly<Record<string, unknown>>)[name];
    if (typeof amount !== "number" || !(amount >= 0)) valid = false;
  }
  if (!valid) refuse(message, "resource_restrictions", "a map of amounts");
}

function parseComputeTask(message: RawMessage): ComputeTask { // hot: per task
  checkNumber(message, "run_id");
  checkPriority(message);
  checkString(message, "stimulus_id");
  checkResources(message);
  checkRecord(message, "annotations");
  if ((message["program"] ?? null) !== null) checkName(message, "program");
  if (message["skip_rule"] !== undefined && message["skip_rule"] !== "never") {
    checkNumber(message, "skip_rule");
  }
  const run_spec = parseRunSpec(message["run_spec"]);
  const task = checkAboutKey(run_spec === message["run_spec"] ? message : { ...message, run_spec });
  return (task["inputs"] === undefined ? withHolders(task) : withInputs(task)) as unknown as ComputeTask;
}

/** Checks the inputs of a task. Returns the message with canonical keys. */
function withInputs(message: RawMessage): RawMessage { // hot: per task
  const inputs = checkArray(message, "inputs");
  let isCanonical = true;
  for (let i = 0; i < inputs.length; i++) {
    const input = inputs[i];
    const isInput = Array.isArray(input) && isSize(input[1]) && isNameList(input[2]);
    const key = isInput ? keyFromWire(input[0]) : undefined;
    if (key === undefined) refuse(message, "inputs", "a list of keys, each with its size and its holders");
    isCanonical &&= key === (input as Input)[0];
  }
  if (isCanonical) return message;
  const canonical = (inputs as readonly Input[]).map(([key, ...rest]) => [keyFromWire(key), ...rest]);
  return { ...message, inputs: canonical };
}

/** Validates `who_has` and `nbytes`. Returns the message with canonical keys. */
function withHolders(message: RawMessage): RawMessage { // hot: per task
  const whoHas = checkWhoHas(message, "who_has");
  const nbytes = checkKeyed(message, "nbytes");
  const isCanonical = whoHas === message["who_has"] && nbytes === message["nbytes"];
  return isCanonical ? message : { ...message, who_has: whoHas, nbytes };
}

const keysToFree = aboutKeys("free-keys");

function parseFreeKeys(message: RawMessage): FreeKeys {
  const parsed = keysToFree(message);
  if (message["quiet"] !== true) return parsed;
  return { ...parsed, quiet: true };
}

function parseAboutTask<T extends StealRequest | CancelCompute>(message: RawMessage): T {
  checkString(message, "stimulus_id");
  return checkAboutKey(message) as unknown as T;
}

function parseAcquireReplicas(message: RawMessage): AcquireReplicas {
  return withHolders(message) as unknown as AcquireReplicas;
}

function parseKeepResults(message: RawMessage): KeepResults {
  const results = checkArray(message, "results").map((pair) => {
    const key = Array.isArray(pair) && pair[1] instanceof Uint8Array ? keyFromWire(pair[0]) : undefined;
    if (key === undefined) refuse(message, "results", "an array of [key, bytes]");
    return [key, (pair as readonly unknown[])[1] as Uint8Array] as const;
  });
  return { op: "keep-results", results, stimulus_id: checkString(message, "stimulus_id") };
}

function parseRefreshWhoHas(message: RawMessage): RefreshWhoHas {
  return { ...message, who_has: checkWhoHas(message, "who_has") } as unknown as RefreshWhoHas;
}

function parseRemoveWorker(message: RawMessage): RemoveWorker {
  checkAddress(message, "worker");
  return message as unknown as RemoveWorker;
}

function parseClose(message: RawMessage): CloseWorker {
  checkString(message, "reason");
  return message as unknown as CloseWorker;
}

function parseRegisterFunctions(message: RawMessage): RegisterFunctions {
  checkBodies(message);
  return message as unknown as RegisterFunctions;
}

function parseFreeFunctions(message: RawMessage): FreeFunctions {
  const functions: readonly string[] = checkKeys(message, "functions");
  return { op: "free-functions", functions: functions as readonly FunctionHash[] };
}

function aboutProgram<Op extends "program-joined" | "program-left">(
  op: Op,
): (message: RawMessage) => ProgramNotice<Op> {
  return (message) => ({ op, program: checkName(message, "program") as ProgramId });
}

function parseTellConsole(message: RawMessage): TellConsole {
  return { op: "tell-console", wanted: checkBoolean(message, "wanted") };
}

/** Messages from the scheduler on a worker's stream, after the registration. */
export const WORKER_COMMANDS = named({
  "compute-task": { access: THE_SCHEDULER, parse: parseComputeTask },
  "free-keys": { access: THE_SCHEDULER, parse: parseFreeKeys, parts: keyParts, mayLinger: true },
  "recall-tasks": { access: THE_SCHEDULER, parse: aboutKeys("recall-tasks"), parts: keyParts },
  "steal-request": { access: THE_SCHEDULER, parse: parseAboutTask<StealRequest> },
  "cancel-compute": { access: THE_SCHEDULER, parse: parseAboutTask<CancelCompute> },
  "acquire-replicas": { access: THE_SCHEDULER, parse: parseAcquireReplicas, parts: valueParts },
  "keep-results": { access: THE_SCHEDULER, parse: parseKeepResults, parts: resultParts },
  "remove-replicas": { access: THE_SCHEDULER, parse: aboutKeys("remove-replicas"), parts: keyParts },
  "refresh-who-has": { access: THE_SCHEDULER, parse: parseRefreshWhoHas, parts: holderParts },
  "remove-worker": { access: THE_SCHEDULER, parse: parseRemoveWorker },
  "worker-status-change": { access: THE_SCHEDULER, parse: parseStatusChange },
  "close": { access: THE_SCHEDULER, parse: parseClose },
  "register-functions": {
    access: THE_SCHEDULER,
    parse: parseRegisterFunctions,
    parts: functionParts,
  },
  "free-functions": {
    access: THE_SCHEDULER,
    parse: parseFreeFunctions,
    parts: functionParts,
    mayLinger: true,
  },
  "program-joined": { access: THE_SCHEDULER, parse: aboutProgram("program-joined") },
  "program-left": { access: THE_SCHEDULER, parse: aboutProgram("program-left") },
  "end-job-program": { access: THE_SCHEDULER, parse: parseEndJobProgram },
  "tell-console": { access: THE_SCHEDULER, parse: parseTellConsole },
  "permits-granted": { access: THE_SCHEDULER, parse: parsePermitsGranted },
  "close-stream": { access: THE_SCHEDULER, parse: unchecked<CloseStream> },
  ...REJOIN_COMMANDS,
  ...TRUST_COMMANDS,
  ...RELAY_COMMANDS,
  ...unimplemented(["shuffle-fail"]),
});

/** Any message from the scheduler on a worker's stream, after the registration. */
export type WorkerCommand = MessageOf<typeof WORKER_COMMANDS>;

/** Any message to a worker of any runtime. */
export type SchedulerCommand = WorkerCommand | ShuffleFail;

/** Parses a message from the scheduler to a worker. Throws {@linkcode MessageError} if it is invalid. */
export const parseWorkerCommand: (message: RawMessage) => WorkerCommand = streamParser(
  WORKER_COMMANDS,
  (op): never => {
    throw new MessageError(`Cannot handle "${op}" on the scheduler's stream`);
  },
);

/** Splits a large message from the scheduler to a worker into parts. */
export const workerCommandParts: (message: RawMessage) => Parts | undefined = streamParts(WORKER_COMMANDS);
