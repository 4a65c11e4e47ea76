/**
 * Messages of a client on its stream to the scheduler; those in the other direction are in
 * `scheduler_client.ts`. Fields and their meaning are Dask's, except for the graph: Dask sends a pickled
 * expression, this package sends rows (see `docs/wire.md`).
 *
 * @module
 */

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
  isName,
  isRecord,
  isText,
  type Key,
  MessageError,
  type RawMessage,
} from "../types/common.ts";
import { COORDINATION_STREAM } from "../requests/coordination.ts";
import {
  type MessageOf,
  named,
  OBSERVE,
  streamParser,
  streamParts,
  SUBMIT,
  unchecked,
} from "../types/operations.ts";
import { canonicalForm } from "../../msgpack/keys.ts";
import { KEY_MAX, keyFromWire, keysFromWire } from "../types/keys.ts";
import { isResources, OWN_ANNOTATIONS } from "../types/names.ts";
import { type Numbered, numberOf } from "../types/numbered.ts";
import { cancelParts, functionParts, graphParts, keyParts, type Parts, valueParts } from "../types/parts.ts";
import { parsePickledGraph, type PickledGraph } from "../types/python_graph.ts";
import { PERMISSIONS, type Permissions } from "../types/permissions.ts";
import { isRetryPolicy, type RetryPolicy } from "../types/retry_policy.ts";
import { parseUpdateData } from "../types/update_data.ts";
import {
  checkBodies,
  type HashedBody,
  isTaskArguments,
  type OpaqueSpec,
  type Reference,
  referencesFromWire,
  type TaskArguments,
} from "../types/run_spec.ts";

/**
 * A task in a graph: its key, its arguments, and the places of other tasks' results in them. A task for
 * Python workers has its whole pickle in place of the arguments.
 */
export type TaskRow = readonly [key: Key, args: TaskArguments | OpaqueSpec, references: readonly Reference[]];

/** Tasks of one function. */
export interface TaskGroupRows {
  /** The function that all tasks call. */
  readonly function: FunctionHash;
  /** One row per task. */
  readonly tasks: readonly TaskRow[];
  /** Index of their options in {@linkcode UpdateGraph.variants}. Default: they have those of the graph. */
  readonly variant?: number;
}

/** Maximum number of {@linkcode UpdateGraph.variants}: each part of a graph repeats them. */
export const VARIANTS_MAX = 15;

/** Options of tasks, in the spelling of Dask's annotations. */
export interface GraphAnnotations {
  /** Higher runs earlier. Default: 0. */
  readonly priority?: number;
  /** Addresses, names or hosts of workers that may run the tasks. Default: any. */
  readonly workers?: readonly string[];
  /** Whether `workers` is only a preference. Default: false. */
  readonly allow_other_workers?: boolean;
  /** Number of times that a failed task runs again. Default: 0. */
  readonly retries?: number;
  /** Not in Dask: when failed tasks run again, and after which errors. Default: at once, after all. */
  readonly retry_policy?: RetryPolicy;
  /** Abstract resources that each task needs while it runs. Default: none. */
  readonly resources?: Readonly<Record<string, number>>;
  /** Whether each task makes an actor. Default: false. */
  readonly actor?: boolean;
  /** Not in Dask: seconds that a run may take. Default: no limit. */
  readonly timeout?: number;
  /** Not in Dask: what the tasks may do, if that is less than their workers allow. */
  readonly permissions?: Permissions;
  /** Not in Dask, where they lie beside the others: what a program notes about its tasks. */
  readonly own?: Readonly<Record<string, unknown>>;
}

/** Client → scheduler: new tasks. The sender wants all of them. */
export interface UpdateGraph extends Numbered {
  /** Operation. */
  readonly op: "update-graph";
  /**
   * The tasks, by function. A task can refer to tasks before it in the message, and to tasks that the
   * scheduler knows. In a small graph it can also refer to tasks behind it.
   */
  readonly groups: readonly TaskGroupRows[];
  /** Function bodies that this client has not sent yet, or has released since. */
  readonly functions: readonly HashedBody[];
  /** Options of the tasks whose group names no variant. */
  readonly annotations: GraphAnnotations;
  /** Other options, with the same priority. Only tasks of one message are put in order together. */
  readonly variants?: readonly GraphAnnotations[];
  /** Seconds within which graphs share a generation. */
  readonly fifo_timeout: number;
}

/** Client → scheduler: this client no longer needs these function bodies. */
export interface ClientReleasesFunctions {
  /** Operation. */
  readonly op: "client-releases-functions";
  /** Hashes sent before in {@linkcode UpdateGraph.functions}. */
  readonly functions: readonly FunctionHash[];
}

/** Client → scheduler: the sender wants these keys, which other clients submitted. */
export interface ClientDesiresKeys extends Numbered {
  /** Operation. */
  readonly op: "client-desires-keys";
  /** Keys. */
  readonly keys: readonly Key[];
  /** In the name of {@linkcode FIRE_AND_FORGET}, as {@linkcode FireAndForget}. */
  readonly client?: ClientId;
}

/** Name under which the scheduler wants tasks that run although no client waits for them. */
export const FIRE_AND_FORGET = "fire-and-forget" as ClientId;

/**
 * Client → scheduler: these tasks are to run to their end, also when no client wants them any more. On the
 * wire it is a {@linkcode ClientDesiresKeys} in the name of {@linkcode FIRE_AND_FORGET}.
 */
export interface FireAndForget extends Numbered {
  /** Operation. */
  readonly op: "fire-and-forget";
  /** Keys. */
  readonly keys: readonly Key[];
}

/** Client → scheduler: the sender no longer wants these keys. */
export interface ClientReleasesKeys {
  /** Operation. */
  readonly op: "client-releases-keys";
  /** Keys. */
  readonly keys: readonly Key[];
}

/** Client → scheduler: cancels these keys. */
export interface CancelKeys extends Numbered {
  /** Operation. */
  readonly op: "cancel-keys";
  /** Keys. */
  readonly keys: readonly Key[];
  /** Whether they are cancelled even if other clients want them. */
  readonly force: boolean;
  /** Reason that clients are told. */
  readonly reason: string;
  /** Longer text, or null. */
  readonly msg: string | null;
}

/** Client → scheduler: asks for another report about this key. */
export interface ReportKey {
  /** Operation. */
  readonly op: "report-key";
  /** Key. */
  readonly key: Key;
}

/** Client → scheduler: a heartbeat. */
export interface HeartbeatClient {
  /** Operation. */
  readonly op: "heartbeat-client";
}

/** Client → scheduler: the sender leaves; all keys that it wants are released. */
export interface CloseClient {
  /** Operation. */
  readonly op: "close-client";
}

/** Either side of any stream: the last message. */
export interface CloseStream {
  /** Operation. */
  readonly op: "close-stream";
}

function parseReleaseFunctions(message: RawMessage): ClientReleasesFunctions {
  const functions: readonly string[] = checkKeys(message, "functions");
  return { op: "client-releases-functions", functions: functions as readonly FunctionHash[] };
}

/**
 * Returns keys that are only looked up. They can be longer than keys may be: there is no such task, and a
 * client names it among others.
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
  return { op: "client-releases-keys", keys: namedKeys(message) };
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

/** Parses a message about one task of which only the key has to be checked. */
export function aboutKey<Message>(message: RawMessage): Message {
  return checkAboutKey(message) as unknown as Message;
}

/** Returns the number of tasks of a graph. */
export function taskCount({ groups }: UpdateGraph): number { // hot: per batch
  return sum(groups, ({ tasks }) => tasks.length);
}

/** Whether any task of a graph takes the result of another, which may be of an earlier graph. */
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
    const { function: hash, tasks, variant } = (group ?? {}) as RawMessage;
    if (variant !== undefined && (typeof variant !== "number" || variants?.[variant] === undefined)) {
      throw new MessageError(`Cannot handle "update-graph": a "variant" is no index of "variants"`);
    }
    const raw = { op: "update-graph", function: hash, tasks };
    checkName(raw, "function");
    for (const row of checkArray(raw, "tasks")) {
      // hot: per task
      const isRow = Array.isArray(row) && row.length === 3 && isText(row[0]) &&
        keyFromWire(row[0]) !== undefined && isTaskArguments(row[1]);
      const references = isRow ? referencesFromWire(row[2]) : undefined;
      if (!isRow || references === undefined) {
        throw new MessageError(`Cannot handle "update-graph": a task is not [key, args, references]`);
      }
      if (references !== row[2]) row[2] = references; // Futures of Python's programs can have tuples as keys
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
        `Cannot handle "update-graph": "variants" must be at most ${VARIANTS_MAX} maps with the graph's priority`,
      );
    }
    checkAnnotations(variant);
  }
  return variants;
}

/** Workers that a graph can name: they are looked through for each task. */
const PLACES_MAX = 10_000;

const ANNOTATIONS: Readonly<Record<string, (value: unknown) => boolean>> = {
  priority: (value) => typeof value === "number" && Number.isFinite(value),
  workers: (value) => Array.isArray(value) && value.length <= PLACES_MAX && value.every(isName),
  allow_other_workers: (value) => typeof value === "boolean",
  retries: (value) => Number.isInteger(value) && (value as number) >= 0,
  retry_policy: isRetryPolicy,
  resources: isResources,
  actor: (value) => typeof value === "boolean",
  timeout: (value) => typeof value === "number" && value > 0,
  permissions: (value) => isRecord(value) && PERMISSIONS.accepts(value),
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
    isPatient: true,
  },
  "cancel-keys": { access: SUBMIT, parse: parseCancelKeys, parts: cancelParts },
  "update-data": { access: SUBMIT, parse: parseUpdateData, parts: valueParts },
  // The answer can contain a small result, or an error with arguments in it.
  "report-key": { access: SUBMIT, parse: aboutKey<ReportKey> },
  "heartbeat-client": { access: OBSERVE, parse: unchecked<HeartbeatClient> },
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
 * Returns the keys that the sender of a message waits for, although it could not be parsed; undefined if they
 * can't be read. They can be longer than keys may be.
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

/** Cuts a large message from a client. */
export const clientStreamParts: (message: RawMessage) => Parts | undefined = streamParts(CLIENT_STREAM);
