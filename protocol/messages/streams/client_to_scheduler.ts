/**
 * Stream messages from a client to the scheduler; the other direction is in `scheduler_to_client.ts`. The
 * fields follow Dask, except for graphs: Dask sends a pickled expression, and this package sends one row per
 * task (see `docs/internals/wire.md`).
 */

import type { Position } from "../functions/task_frames.ts";
import { sum } from "../../../internal/sum.ts";
import {
  checkAboutKey,
  checkArray,
  checkBoolean,
  checkKeys,
  checkName,
  checkNumber,
  checkRecord,
  checkString,
  type ClientId,
  type FunctionHash,
  isInteger,
  isName,
  isRecord,
  isSize,
  isString,
  type Key,
  MessageError,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { COORDINATION_STREAM } from "../requests/coordination.ts";
import {
  type MessageOf,
  named,
  OBSERVE,
  streamParser,
  streamParts,
  SUBMIT,
  unchecked,
} from "../types/operation_table.ts";
import { canonicalForm } from "../../msgpack/canonical_keys.ts";
import { KEY_MAX, keyFromWire, keysFromWire } from "../types/keys.ts";
import { isResources, OWN_ANNOTATIONS } from "../types/name_validators.ts";
import { type Numbered, numberOf } from "../types/sequence_numbers.ts";
import {
  cancelParts,
  functionParts,
  graphParts,
  keyParts,
  type Parts,
  valueParts,
} from "../types/message_splitting.ts";
import { parsePickledGraph, type PickledGraph } from "../types/python_graph.ts";
import { requestedFrom, type RequestedPermissions } from "../types/sandbox.ts";
import { isRetryPolicy, type RetryPolicy } from "../types/retry_policy.ts";
import { isTaskLimit, type TaskLimit } from "../types/task_limit.ts";
import { parseUpdateData } from "../types/update_data.ts";
import {
  checkBodies,
  type HashedBody,
  isLabel,
  isTaskArguments,
  type OpaqueSpec,
  type Reference,
  referencesFromWire,
  type TaskArguments,
} from "../types/run_spec.ts";

/**
 * A task in a graph: its key, its arguments, and the positions in them where other tasks' results go. A task
 * for Python workers has its whole pickle instead of the arguments. A task of a `map` also has its index
 * there.
 */
export type TaskRow = readonly [
  key: Key,
  args: TaskArguments | OpaqueSpec,
  references: readonly Reference[],
  index?: number,
];

/** Tasks of one function. */
export interface TaskGroupRows {
  /** The function that all tasks call. */
  readonly function: FunctionHash;
  /** One row per task. */
  readonly tasks: readonly TaskRow[];
  /** Index of the tasks' options in {@linkcode UpdateGraph.variants}. Default: the graph's `annotations`. */
  readonly variant?: number;
  /** What to show in place of the name in the tasks' keys, such as `main.ts:12` for `lambda`. */
  readonly label?: string;
}

/** Maximum number of {@linkcode UpdateGraph.variants}, because every part of a split graph repeats them. */
export const VARIANTS_MAX = 15;

/** Task options, named as Dask's annotations. */
export interface GraphAnnotations {
  /** Higher runs earlier. Default: 0. */
  readonly priority?: number;
  /** Addresses, names or hosts of workers that may run the tasks. Default: any. */
  readonly workers?: readonly string[];
  /** Whether `workers` is only a preference. Default: false. */
  readonly allow_other_workers?: boolean;
  /** Number of times that a failed task runs again. Default: 0. */
  readonly retries?: number;
  /** Not in Dask: retry delays, and which errors are retried. Default: immediately, after any error. */
  readonly retry_policy?: RetryPolicy;
  /** Not in Dask: a task that may have started is never started again. Absent if it may be. */
  readonly rerun?: false;
  /** Not in Dask: limits the starts of the tasks. Default: none. */
  readonly limit?: TaskLimit;
  /** Abstract resources that each task needs while it runs. Default: none. */
  readonly resources?: Readonly<Record<string, number>>;
  /** Whether each task creates an actor. Default: false. */
  readonly actor?: boolean;
  /** Not in Dask: the tasks return the same results if they run again. Absent if they may not. */
  readonly pure?: true;
  /** Not in Dask: the user chose the keys, so a task is refused if a different one has its key. */
  readonly named?: true;
  /** Not in Dask: seconds that a run may take. Default: no limit. */
  readonly timeout?: number;
  /** Not in Dask: restricts the tasks to fewer permissions than their workers have. */
  readonly permissions?: RequestedPermissions;
  /** User-defined annotations. Not in Dask, which mixes them with the others. */
  readonly own?: Readonly<Record<string, unknown>>;
}

/** Client → scheduler: new tasks. The sender wants all of them. */
export interface UpdateGraph extends Numbered {
  /** Operation name. */
  readonly op: "update-graph";
  /**
   * The tasks, grouped by function. A task can refer to earlier tasks in the message, and to tasks that the
   * scheduler knows. In a small graph it can also refer to later tasks.
   */
  readonly groups: readonly TaskGroupRows[];
  /** Function bodies that this client has not sent yet, or has released since. */
  readonly functions: readonly HashedBody[];
  /** Options of the tasks in all groups that have no `variant`. */
  readonly annotations: GraphAnnotations;
  /**
   * Alternative sets of task options, all with the same priority. They allow tasks with different options to
   * be sent in one message. That matters because the scheduler optimizes the order of tasks only within a
   * message.
   */
  readonly variants?: readonly GraphAnnotations[];
  /**
   * Graphs that are submitted within this many seconds of each other have the same first-in, first-out
   * priority (Dask's generation).
   */
  readonly fifo_timeout: number;
}

/** Client → scheduler: this client no longer needs these function bodies. */
export interface ClientReleasesFunctions {
  /** Operation name. */
  readonly op: "client-releases-functions";
  /** Hashes sent before in {@linkcode UpdateGraph.functions}. */
  readonly functions: readonly FunctionHash[];
}

/** Client → scheduler: the sender wants these keys, which other clients submitted. */
export interface ClientDesiresKeys extends Numbered {
  /** Operation name. */
  readonly op: "client-desires-keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /**
   * The client that wants the keys. If it is {@linkcode FIRE_AND_FORGET}, the message is a
   * {@linkcode FireAndForget}.
   */
  readonly client?: ClientId;
}

/** The reserved client name that holds tasks which must run although no client waits for them. */
export const FIRE_AND_FORGET = "fire-and-forget" as ClientId;

/**
 * Client → scheduler: run these tasks to completion, even if no client wants them any more. On the wire it is
 * a {@linkcode ClientDesiresKeys} from the client {@linkcode FIRE_AND_FORGET}.
 */
export interface FireAndForget extends Numbered {
  /** Operation name. */
  readonly op: "fire-and-forget";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
}

/** Client → scheduler: the sender no longer wants these keys. */
export interface ClientReleasesKeys {
  /** Operation name. */
  readonly op: "client-releases-keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Not in Dask: the program has read these results. Absent if it has read none of them. */
  readonly read?: true;
}

/** Client → scheduler, not in Dask: the program is fetching these results, which no worker holds. */
export interface ClientNeedsKeys {
  /** Operation name. */
  readonly op: "client-needs-keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
}

/** Client → scheduler, not in Dask: answers `check-reads` for some of its keys. */
export interface ReadsChecked {
  /** Operation name. */
  readonly op: "reads-checked";
  /** Echo of the question's `run_id`. */
  readonly run_id: number;
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Whether the program has read these results. */
  readonly read: boolean;
}

/** Client → scheduler: cancels these keys. */
export interface CancelKeys extends Numbered {
  /** Operation name. */
  readonly op: "cancel-keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Whether to cancel the keys even if other clients want them. */
  readonly force: boolean;
  /** Short reason, reported to clients. */
  readonly reason: string;
  /** Longer explanation, or null. */
  readonly msg: string | null;
}

/** Client → scheduler: asks the scheduler to report the state of this task again. */
export interface ReportKey {
  /** Operation name. */
  readonly op: "report-key";
  /** Key of the task. */
  readonly key: Key;
}

/** Client → scheduler: a heartbeat. */
export interface HeartbeatClient {
  /** Operation name. */
  readonly op: "heartbeat-client";
}

/** Client → scheduler: the sender leaves; all keys that it wants are released. */
export interface CloseClient {
  /** Operation name. */
  readonly op: "close-client";
}

/** Not in Dask, client → scheduler, before {@linkcode CloseClient}: the program has set an error code. */
export interface ExitCode {
  /** Operation name. */
  readonly op: "exit-code";
  /** The code. */
  readonly code: number;
}

function parseExitCode(message: RawMessage): ExitCode {
  const { code } = message;
  return isInteger(code) ? { op: "exit-code", code } : refuse(message, "code", "an integer");
}

/** Either side of any stream: the last message. */
export interface CloseStream {
  /** Operation name. */
  readonly op: "close-stream";
}

/** Maximum number of characters of a place in {@linkcode PositionsLocated}. */
export const PLACE_LENGTH_MAX = 500;

/** Client → scheduler, not in Dask: answers `locate-positions`. */
export interface PositionsLocated {
  /** Operation name. */
  readonly op: "positions-located";
  /**
   * Each position with its place, such as `file:///main.ts:12:5`; null if the function is not the sender's.
   */
  readonly places: readonly (readonly [position: Position, place: string | null])[];
}

function parsePositionsLocated(message: RawMessage): PositionsLocated {
  const isPlace = (place: unknown) => place === null || (isString(place) && place.length <= PLACE_LENGTH_MAX);
  const isPair = (pair: unknown) => Array.isArray(pair) && isString(pair[0]) && isPlace(pair[1]);
  if (!checkArray(message, "places").every(isPair)) {
    refuse(message, "places", "an array of [position, place]");
  }
  return message as unknown as PositionsLocated;
}

function parseReleaseFunctions(message: RawMessage): ClientReleasesFunctions {
  const functions: readonly string[] = checkKeys(message, "functions");
  return { op: "client-releases-functions", functions: functions as readonly FunctionHash[] };
}

/**
 * Parses the `keys` of a message that refers to existing tasks. Keys that are too long are accepted here.
 * They simply match no task, whereas rejecting the message would also fail its valid keys.
 */
function namedKeys(message: RawMessage): readonly Key[] {
  const { keys } = message;
  return (Array.isArray(keys) ? keysFromWire(keys) : undefined) ?? readable(keys) ??
    checkKeys(message, "keys");
}

function parseDesiresKeys(message: RawMessage): ClientDesiresKeys | FireAndForget {
  const keys = namedKeys(message);
  if (message["client"] === FIRE_AND_FORGET) return { op: "fire-and-forget", keys, ...numberOf(message) };
  return { op: "client-desires-keys", keys, ...numberOf(message) };
}

function parseReleasesKeys(message: RawMessage): ClientReleasesKeys {
  const keys = namedKeys(message);
  return { op: "client-releases-keys", keys, ...message["read"] === true && { read: true } };
}

function parseNeedsKeys(message: RawMessage): ClientNeedsKeys {
  return { op: "client-needs-keys", keys: namedKeys(message) };
}

function parseReadsChecked(message: RawMessage): ReadsChecked {
  return {
    op: "reads-checked",
    run_id: checkNumber(message, "run_id"),
    keys: namedKeys(message),
    read: checkBoolean(message, "read"),
  };
}

function parseCancelKeys(message: RawMessage): CancelKeys {
  return {
    op: "cancel-keys",
    keys: namedKeys(message),
    force: checkBoolean(message, "force"),
    reason: message["reason"] === null ? "" : checkString(message, "reason").slice(0, KEY_MAX),
    msg: typeof message["msg"] === "string" ? message["msg"].slice(0, KEY_MAX) : null,
    ...numberOf(message),
  };
}

/** Parses a message about one task. Only the message's `key` is validated. */
export function aboutKey<Message>(message: RawMessage): Message {
  return checkAboutKey(message) as unknown as Message;
}

/** Returns the number of tasks of a graph. */
export function taskCount({ groups }: UpdateGraph): number { // hot: per batch
  return sum(groups, ({ tasks }) => tasks.length);
}

/** Whether any task of a graph has a dependency, which may be in an earlier graph. */
export function takesResults({ groups }: UpdateGraph): boolean { // hot: per batch
  for (const { tasks } of groups) for (const row of tasks) if (row[2].length > 0) return true;
  return false;
}

function parseUpdateGraph(message: RawMessage): UpdateGraph | PickledGraph {
  if ("expr_ser" in message) return parsePickledGraph(message);
  const annotations = checkRecord(message, "annotations");
  checkAnnotations(annotations);
  const variants = message["variants"] === undefined ? undefined : checkVariants(message, annotations);
  for (const group of checkArray(message, "groups")) {
    const { function: hash, tasks, variant, label } = (group ?? {}) as RawMessage;
    if (variant !== undefined && (typeof variant !== "number" || variants?.[variant] === undefined)) {
      throw new MessageError(
        `Cannot handle "update-graph": a task's "variant" is not a valid index into "variants"`,
      );
    }
    const raw = { op: "update-graph", function: hash, tasks, label };
    if (label !== undefined && !isLabel(label)) refuse(raw, "label", "a short text");
    checkName(raw, "function");
    for (const row of checkArray(raw, "tasks")) {
      // hot: per task
      const isRow = Array.isArray(row) && (row.length === 3 || (row.length === 4 && isSize(row[3]))) &&
        isString(row[0]) &&
        keyFromWire(row[0]) !== undefined && isTaskArguments(row[1]);
      const references = isRow ? referencesFromWire(row[2]) : undefined;
      if (!isRow || references === undefined) {
        throw new MessageError(`Cannot handle "update-graph": a task is not [key, args, references]`);
      }
      if (references !== row[2]) row[2] = references; // Futures of Python clients can have tuples as keys
    }
  }
  checkBodies(message);
  checkNumber(message, "fifo_timeout");
  numberOf(message);
  return message as unknown as UpdateGraph;
}

function checkVariants(message: RawMessage, { priority }: RawMessage): readonly unknown[] {
  const variants = checkArray(message, "variants");
  for (const variant of variants) {
    if (variants.length > VARIANTS_MAX || !isRecord(variant) || variant["priority"] !== priority) {
      throw new MessageError(
        `Cannot handle "update-graph": "variants" must be a list of at most ${VARIANTS_MAX} maps, ` +
          `each with the same priority as the graph`,
      );
    }
    checkAnnotations(variant);
  }
  return variants;
}

/** Maximum number of workers in a task's `workers` annotation, because the list is scanned for each task. */
const PLACES_MAX = 10_000;

const ANNOTATIONS: Readonly<Record<string, (value: unknown) => boolean>> = {
  priority: (value) => typeof value === "number" && Number.isFinite(value),
  workers: (value) => Array.isArray(value) && value.length <= PLACES_MAX && value.every(isName),
  allow_other_workers: (value) => typeof value === "boolean",
  retries: (value) => Number.isInteger(value) && (value as number) >= 0,
  retry_policy: isRetryPolicy,
  rerun: (value) => value === false,
  limit: isTaskLimit,
  resources: isResources,
  actor: (value) => typeof value === "boolean",
  pure: (value) => value === true,
  named: (value) => value === true,
  timeout: (value) => typeof value === "number" && value > 0,
  permissions: (value) => requestedFrom(value) !== undefined,
  own: OWN_ANNOTATIONS.accepts,
};

function checkAnnotations(annotations: Readonly<Record<string, unknown>>): void {
  for (const name in annotations) {
    const valid = Object.hasOwn(ANNOTATIONS, name) ? ANNOTATIONS[name] : undefined;
    if (valid === undefined) {
      throw new MessageError(
        `Cannot handle "update-graph": annotation "${name}" is not supported (known: ${
          Object.keys(ANNOTATIONS).join(", ")
        })`,
      );
    }
    if (!valid(annotations[name])) {
      throw new MessageError(`Cannot handle "update-graph": annotation "${name}" has a wrong type`);
    }
  }
}

/** Messages from a client on its stream. */
export const CLIENT_STREAM = named({
  "update-graph": { access: SUBMIT, parse: parseUpdateGraph, parts: graphParts },
  "client-releases-functions": { access: SUBMIT, parse: parseReleaseFunctions, parts: functionParts },
  "client-desires-keys": { access: SUBMIT, parse: parseDesiresKeys, parts: keyParts },
  "client-releases-keys": {
    access: SUBMIT,
    parse: parseReleasesKeys,
    parts: keyParts,
    mayLinger: true,
  },
  "client-needs-keys": { access: SUBMIT, parse: parseNeedsKeys, parts: keyParts },
  "reads-checked": { access: SUBMIT, parse: parseReadsChecked, parts: keyParts },
  "positions-located": { access: SUBMIT, parse: parsePositionsLocated },
  "cancel-keys": { access: SUBMIT, parse: parseCancelKeys, parts: cancelParts },
  "update-data": { access: SUBMIT, parse: parseUpdateData, parts: valueParts },
  // `report-key` requires submit access, because the scheduler's reply can contain a small result, or an
  // error that quotes a task's arguments.
  "report-key": { access: SUBMIT, parse: aboutKey<ReportKey> },
  "heartbeat-client": { access: OBSERVE, parse: unchecked<HeartbeatClient> },
  "exit-code": { access: OBSERVE, parse: parseExitCode },
  "close-client": { access: OBSERVE, parse: unchecked<CloseClient> },
  "close-stream": { access: OBSERVE, parse: unchecked<CloseStream> },
  ...COORDINATION_STREAM,
});

/** Returns the keys that the sender waits for after this message. */
export function awaitedKeys(message: ClientStreamMessage): readonly Key[] {
  if (message.op === "client-desires-keys" || message.op === "pickled-graph") return message.keys;
  if (message.op === "update-data") return Object.keys(message.who_has) as Key[];
  if (message.op !== "update-graph") return [];
  return message.groups.flatMap((group) => group.tasks.map(([key]) => key));
}

/**
 * Returns the keys that the sender of an invalid message waits for, including overlong ones; undefined if
 * even the keys can't be read.
 */
export function keysOfInvalid(message: RawMessage): readonly Key[] | undefined {
  const { op, groups, keys, who_has: whoHas } = message;
  switch (op) {
    case "update-graph":
      return groups === undefined ? readable(keys) : readable(keysOfGroups(groups));
    case "client-desires-keys":
      return readable(keys);
    case "update-data":
      return isRecord(whoHas) ? readable(Object.keys(whoHas)) : undefined;
    default:
      return [];
  }
}

function keysOfGroups(groups: unknown): readonly unknown[] | undefined {
  if (!Array.isArray(groups)) return undefined;
  const keys: unknown[] = [];
  for (const group of groups as readonly unknown[]) {
    if (!isRecord(group) || !Array.isArray(group["tasks"])) return undefined;
    for (const row of group["tasks"] as readonly unknown[]) {
      keys.push(Array.isArray(row) ? row[0] : undefined);
    }
  }
  return keys;
}

function readable(values: unknown): readonly Key[] | undefined {
  if (!(Array.isArray(values) || values instanceof Set)) return undefined;
  const keys = Array.from(values as Iterable<unknown>, canonicalForm);
  return keys.includes(undefined) ? undefined : keys as Key[];
}

/** Any message from a client on its stream. */
export type ClientStreamMessage = MessageOf<typeof CLIENT_STREAM>;

/**
 * Parses a message from a client. Returns `undefined` for an unknown op: as in Dask, it does not end the
 * stream. Throws {@linkcode MessageError} if the message is invalid.
 */
export const parseClientStreamMessage: (message: RawMessage) => ClientStreamMessage | undefined =
  streamParser(CLIENT_STREAM, () => undefined);

/** Splits a large message from a client into parts. */
export const clientStreamParts: (message: RawMessage) => Parts | undefined = streamParts(CLIENT_STREAM);
