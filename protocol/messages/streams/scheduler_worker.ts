/**
 * Messages of the scheduler on a worker's stream; those in the other direction are in `worker_scheduler.ts`.
 * Fields and their meaning are Dask's. Additions of this package are marked "Not in Dask", and described in
 * `docs/wire.md`.
 *
 * @module
 */

import type { CloseStream } from "./client_scheduler.ts";
import {
  type Address,
  checkAboutKey,
  checkAddress,
  checkArray,
  checkBoolean,
  checkKeyed,
  checkKeys,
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
} from "../types/common.ts";
import { keyFromWire } from "../types/keys.ts";
import {
  lacking,
  type MessageOf,
  named,
  streamParser,
  streamParts,
  THE_SCHEDULER,
  unchecked,
} from "../types/operations.ts";
import { functionParts, holderParts, keyParts, type Parts, resultParts, valueParts } from "../types/parts.ts";
import { checkBodies, type HashedBody, parseRunSpec, type RunSpec } from "../types/run_spec.ts";
import { type AboutKeys, aboutKeys, parseStatusChange } from "./worker_scheduler.ts";

/** A result that a task takes. */
export type Input = readonly [key: Key, nbytes: number, holders: readonly Address[]];

/** Scheduler → worker: run a task. */
export interface ComputeTask {
  /** Operation. */
  readonly op: "compute-task";
  /** Key. */
  readonly key: Key;
  /** Grows with each assignment, so that late answers can be recognised. */
  readonly run_id: number;
  /** Smaller runs first. */
  readonly priority: Priority;
  /** What caused it. */
  readonly stimulus_id: string;
  /** Holders of each dependency. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** Bytes of each dependency. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** The task. */
  readonly run_spec: RunSpec;
  /** Abstract resources. */
  readonly resource_restrictions: Readonly<Record<string, number>> | null;
  /** Whether the result is an actor. */
  readonly actor: boolean;
  /** Any data. */
  readonly annotations: Readonly<Record<string, unknown>>;
  /** Dask's span, or null. */
  readonly span_id: string | null;
  /**
   * Not in Dask: the dependencies, in place of `who_has` and `nbytes`. V8 takes long for objects whose
   * properties have ever new names. Read both forms by {@linkcode inputsOf}.
   */
  readonly inputs?: readonly Input[];
  /** Not in Dask: the scheduler has use for the result, so {@linkcode TaskFinished} includes a small one. */
  readonly inline_result?: boolean;
  /** Not in Dask: number of this run, if the task failed before. */
  readonly attempt?: number;
}

/** Returns the dependencies of a task. A size that is not known, or is none, is -1. */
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
  /** Operation. */
  readonly op: "free-keys";
  /**
   * Not in Dask: the scheduler knew of these results here, and counts them as gone already. The worker need
   * not confirm those of which it told only that it had computed them.
   */
  readonly quiet?: true;
}

/**
 * Not in Dask, scheduler → worker: a thread idles elsewhere, so the worker gives back those of these tasks
 * that have not begun. Each comes back as {@linkcode Reschedule}.
 */
export interface RecallTasks extends AboutKeys {
  /** Operation. */
  readonly op: "recall-tasks";
}

/** Scheduler → worker: fetches copies of these results. */
export interface AcquireReplicas {
  /** Operation. */
  readonly op: "acquire-replicas";
  /** Holders of each. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** Bytes of each. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** What caused it. */
  readonly stimulus_id: string;
}

/**
 * Not in Dask, scheduler → worker: holds these results from now on. Each is answered with
 * `add-keys`, or with `release-worker-data` if it can't be taken.
 */
export interface KeepResults {
  /** Operation. */
  readonly op: "keep-results";
  /** Each as one MessagePack frame. */
  readonly results: readonly (readonly [key: Key, frame: Uint8Array])[];
  /** The answers have it, too. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: drops the worker's copies of these results. */
export interface RemoveReplicas extends AboutKeys {
  /** Operation. */
  readonly op: "remove-replicas";
}

/** Scheduler → worker: the current holders of keys. */
export interface RefreshWhoHas {
  /** Operation. */
  readonly op: "refresh-who-has";
  /** Holders of each. */
  readonly who_has: Readonly<Record<string, readonly Address[]>>;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: a peer left. */
export interface RemoveWorker {
  /** Operation. */
  readonly op: "remove-worker";
  /** The peer. */
  readonly worker: Address;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Scheduler → worker: shut down. */
export interface CloseWorker {
  /** Operation. */
  readonly op: "close";
  /** Why. {@linkcode RESTART} means that a worker of this package registers again. */
  readonly reason: string;
}

/** Why a worker is closed that is to come back. */
export const RESTART = "scheduler-restart";

/** Not in Dask, scheduler → worker: bodies of functions that later tasks name. */
export interface RegisterFunctions {
  /** Operation. */
  readonly op: "register-functions";
  /** The bodies. */
  readonly functions: readonly HashedBody[];
}

/**
 * Not in Dask, scheduler → worker: functions that later tasks will not name unless their bodies are sent
 * again.
 */
export interface FreeFunctions {
  /** Operation. */
  readonly op: "free-functions";
  /** Hashes. */
  readonly functions: readonly FunctionHash[];
}

/**
 * Not in Dask, scheduler → worker: whether a client wants to know what tasks write to their console. Then the
 * worker sends each line as an event of {@linkcode CONSOLE_TOPIC}.
 */
export interface TellConsole {
  /** Operation. */
  readonly op: "tell-console";
  /** Whether from now on. */
  readonly wanted: boolean;
}

/** Topic of what tasks write to their console. */
export const CONSOLE_TOPIC = "console";
/** Topics of what Python's tasks print and warn of. Python's clients subscribe to them by themselves. */
export const PYTHON_TOPICS: readonly string[] = ["print", "warn"];

/** Whether a topic has what tasks say. That is for those who may have their results. */
export function isOfTasks(topic: string): boolean {
  // `Client.forward_logging` makes the last ones.
  return topic === CONSOLE_TOPIC || PYTHON_TOPICS.includes(topic) || topic.startsWith("forwarded-log-record");
}

/**
 * Scheduler → worker: gives a task back, if it has not begun. This package's scheduler sends it to Python's
 * workers alone; ours get `recall-tasks`. With a key of no task, it asks whether the orders to free values
 * before it were carried out (`docs/wire.md`).
 */
export interface StealRequest {
  /** Operation. */
  readonly op: "steal-request";
  /** Key. */
  readonly key: Key;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Python's scheduler → worker: this task is not wanted any more. Does nothing if it has begun. */
export interface CancelCompute {
  /** Operation. */
  readonly op: "cancel-compute";
  /** Key. */
  readonly key: Key;
  /** What caused it. */
  readonly stimulus_id: string;
}

/** Scheduler → Python worker: a run of a shuffle is over. */
export interface ShuffleFail {
  /** Operation. */
  readonly op: "shuffle-fail";
  /** The shuffle. */
  readonly shuffle_id: string;
  /** Its run. */
  readonly run_id: number;
  /** Why. */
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

/** Checks where results are, and how large. Returns the message with canonical keys. */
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

function parseTellConsole(message: RawMessage): TellConsole {
  return { op: "tell-console", wanted: checkBoolean(message, "wanted") };
}

/** Messages from the scheduler on a worker's stream, after the registration. */
export const WORKER_COMMANDS = named({
  "compute-task": { access: THE_SCHEDULER, parse: parseComputeTask },
  "free-keys": { access: THE_SCHEDULER, parse: parseFreeKeys, parts: keyParts, isPatient: true },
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
    isPatient: true,
  },
  "tell-console": { access: THE_SCHEDULER, parse: parseTellConsole },
  "close-stream": { access: THE_SCHEDULER, parse: unchecked<CloseStream> },
  ...lacking(["shuffle-fail"]),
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

/** Cuts a large message from the scheduler to a worker. */
export const workerCommandParts: (message: RawMessage) => Parts | undefined = streamParts(WORKER_COMMANDS);
