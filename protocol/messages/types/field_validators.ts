/**
 * Branded types for identifiers in messages, and functions that validate the fields of messages from peers.
 *
 * All of `protocol/messages/` keeps the spelling of the wire (`who_has`, `"task-finished"`). Renaming fields
 * would need a copy of each message, and a decoded message is also the stimulus of a state machine.
 */

import { DistributedError } from "../../../internal/errors.ts";
import { described } from "../../../internal/options/described.ts";
import { StringSet } from "../../../internal/collections/string_map.ts";
import { parseTimedelta } from "../../../internal/units.ts";
import { canonicalForm } from "../../msgpack/canonical_keys.ts";
import { KEY_MAX, keyedFromWire, keyFromWire, keysFromWire } from "./keys.ts";

// The `__brand` properties make the type checker keep the following types apart from each other and from
// unvalidated strings. The properties don't exist at run time.

/** Name of a task, unique in the cluster. */
export type Key = string & { readonly __brand: "Key" };
/** Contact address with scheme, such as `tls://10.0.0.7:8786`. */
export type Address = string & { readonly __brand: "Address" };
/** Name under which a client registers, such as `Client-4f1c…`. */
export type ClientId = string & { readonly __brand: "ClientId" };

/** SHA-256 of a function body, hexadecimal. */
export type FunctionHash = string & { readonly __brand: "FunctionHash" };

/** States of a worker, as `distributed.core.Status` names them. */
export type WorkerStatus =
  | "init"
  | "running"
  | "paused"
  | "closing_gracefully"
  | "closing"
  | "closed";

/** `[-userPriority, generation, order]`, or longer: smaller runs first. */
export type Priority = readonly number[];

/** A message as it came from the wire: a map whose values are not checked. */
export type RawMessage = Readonly<Record<string, unknown>>;

/**
 * A message lacks a field, or a field has the wrong type. User code gets this error if a peer's response is
 * malformed.
 *
 * ```ts
 * import { Client, MessageError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * try {
 *   console.log((await client.schedulerInfo()).type); // Scheduler
 * } catch (error) {
 *   if (!(error instanceof MessageError)) throw error;
 *   console.error(`Check the release of the scheduler: ${error.message}`);
 * }
 * ```
 */
export class MessageError extends DistributedError {
  /** Creates the error; message parsers throw it. */
  constructor(message: string, options?: ErrorOptions) {
    super("BAD_MESSAGE", message, options);
  }
}

/** Throws a {@linkcode MessageError} saying that `field` must be `wanted`. */
export function refuse(message: RawMessage, field: string, wanted: string): never {
  const value = message[field];
  const got = value === null
    ? "nil"
    : value === undefined
    ? "nothing"
    : Array.isArray(value)
    ? "an array"
    : typeof value === "object"
    ? "an object"
    : described(value);
  throw new MessageError(
    `Cannot handle "${String(message["op"])}": field "${field}" must be ${wanted}, got ${got}`,
  );
}

/** Checks that `message[field]` is a string. Throws {@linkcode MessageError}. */
export function checkString(message: RawMessage, field: string): string {
  const value = message[field];
  return typeof value === "string" ? value : refuse(message, field, "a string");
}

/** Checks that `message[field]` is a task's key. Throws {@linkcode MessageError}. */
export function checkKey(message: RawMessage, field: string): Key {
  return keyFromWire(message[field]) ??
    refuse(message, field, `a key (of at most ${KEY_MAX} characters)`);
}

/**
 * Returns the key in `message[field]`; null if it is absent or nil. Throws {@linkcode MessageError} if it is
 * something else.
 */
export function optionalKey(message: RawMessage, field: string): Key | null {
  return (message[field] ?? null) === null ? null : checkKey(message, field);
}

/**
 * Checks the key of a message about one task. Returns the message with the key's canonical form. Throws
 * {@linkcode MessageError}.
 */
export function checkAboutKey(message: RawMessage): RawMessage { // hot: per task
  const key = checkKey(message, "key");
  return key === message["key"] ? message : { ...message, key };
}

/**
 * Maximum characters of an ID, name or address. Servers keep these strings for as long as the peer is
 * connected.
 */
export const NAME_MAX = 1000;

/** Checks that `message[field]` is an id or a name. Throws {@linkcode MessageError}. */
export function checkName(message: RawMessage, field: string): string {
  const value = message[field];
  return isName(value) ? value : refuse(message, field, `a name (of at most ${NAME_MAX} characters)`);
}

/** Checks that `message[field]` is an address. Throws {@linkcode MessageError}. */
export function checkAddress(message: RawMessage, field: string): Address {
  const value = message[field];
  return isName(value)
    ? value as Address
    : refuse(message, field, `an address (of at most ${NAME_MAX} characters)`);
}

/** Checks that `message[field]` is a finite number. Throws {@linkcode MessageError}. */
export function checkNumber(message: RawMessage, field: string): number {
  const value = message[field];
  return typeof value === "number" && Number.isFinite(value) ? value : refuse(message, field, "a number");
}

/**
 * Returns the number in `message[field]`; null if it is absent or nil. Throws {@linkcode MessageError} if it
 * is something else.
 */
export function optionalNumber(message: RawMessage, field: string): number | null {
  return (message[field] ?? null) === null ? null : checkNumber(message, field);
}

/**
 * Returns the duration in `message[field]` in seconds. It can be a number, or a string such as `"30 s"`.
 * Returns null if it is absent or nil, and throws {@linkcode MessageError} if it is anything else.
 */
export function optionalSeconds(message: RawMessage, field: string): number | null {
  const value = message[field] ?? null;
  if (value === null) return null;
  try {
    const seconds = typeof value === "number" || typeof value === "string" ? parseTimedelta(value) : NaN;
    if (!Number.isNaN(seconds)) return seconds;
  } catch {
    // Not a duration: rejected below.
  }
  return refuse(message, field, 'a duration, such as "30 s"');
}

/**
 * Maximum size of a task result in bytes. It is low enough that adding up the sizes of many results stays
 * exact.
 */
const SIZE_MAX = 2 ** 43;

/** Whether `value` is a valid size of a result in bytes; -1 means unknown. */
export function isSize(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= -1 && (value as number) <= SIZE_MAX;
}

/** Checks that `message[field]` is the size of a result. Throws {@linkcode MessageError}. */
export function checkSize(message: RawMessage, field: string): number {
  const value = message[field];
  return isSize(value) ? value : refuse(message, field, "a size in bytes");
}

/** Checks that `message[field]` is a non-negative integer. Throws {@linkcode MessageError}. */
export function checkCount(message: RawMessage, field: string): number {
  const value = message[field];
  if (Number.isSafeInteger(value) && value as number >= 0) return value as number;
  return refuse(message, field, "a whole number from 0 up");
}

/** Checks that `message[field]` is a boolean. Throws {@linkcode MessageError}. */
export function checkBoolean(message: RawMessage, field: string): boolean {
  const value = message[field];
  return typeof value === "boolean" ? value : refuse(message, field, "a boolean");
}

/** Checks that `message[field]` is an array. Throws {@linkcode MessageError}. */
export function checkArray(message: RawMessage, field: string): readonly unknown[] {
  const value = message[field];
  return Array.isArray(value) ? value : refuse(message, field, "an array");
}

/**
 * Checks that `message[field]` is an array or set of keys, and returns it as an array. Throws {@linkcode
 * MessageError}.
 */
export function checkKeys(message: RawMessage, field: string): readonly Key[] {
  const value = message[field];
  const keys: unknown = value instanceof Set ? [...value] : value;
  if (!Array.isArray(keys)) return refuse(message, field, "a list or set of keys");
  const valid = keysFromWire(keys);
  if (valid !== undefined) return valid;
  const wrong = keys.find((key) => keyFromWire(key) === undefined);
  throw new MessageError(
    `Cannot handle "${message["op"]}": field "${field}" has ${
      described(wrong)
    } in it, which is not a key of at most ` +
      `${KEY_MAX} characters`,
  );
}

/** Like {@linkcode checkKeys}, but returns null, meaning all keys, if the field is absent or nil. */
export function optionalKeys(message: RawMessage, field: string): readonly Key[] | null {
  return (message[field] ?? null) === null ? null : checkKeys(message, field);
}

/** Checks that `message[field]` is a map with string keys. Throws {@linkcode MessageError}. */
export function checkRecord(message: RawMessage, field: string): Readonly<Record<string, unknown>> {
  const value = message[field];
  return isRecord(value) ? value : refuse(message, field, "a map");
}

/**
 * Checks that `message[field]` is a map from keys of tasks, and returns it with their canonical forms. Throws
 * {@linkcode MessageError}.
 */
export function checkKeyed(message: RawMessage, field: string): Readonly<Record<Key, unknown>> {
  const value = message[field];
  const keyed = isRecord(value) || value instanceof Map ? keyedFromWire(value) : undefined;
  return keyed ?? refuse(message, field, `a map from keys (of at most ${KEY_MAX} characters)`);
}

/** Checks that `message[field]` is a map from keys to lists of addresses. Throws {@linkcode MessageError}. */
export function checkWhoHas(
  message: RawMessage,
  field: string,
): Readonly<Record<Key, readonly Address[]>> {
  const whoHas = checkKeyed(message, field);
  for (const key in whoHas) {
    if (!isNameList(whoHas[key as Key])) refuse(message, field, "a map from keys to lists of addresses");
  }
  return whoHas as Readonly<Record<Key, readonly Address[]>>;
}

/**
 * Returns the worker addresses or names in a field, which may hold one, several, or null. Duplicates are
 * removed, because receivers act once per entry. In Python, names can be numbers. Throws
 * {@linkcode MessageError}.
 */
export function checkNames(message: RawMessage, field: string): readonly string[] | null {
  const value = message[field] ?? null;
  if (value === null) return null;
  const list: readonly unknown[] = Array.isArray(value) ? value : value instanceof Set ? [...value] : [value];
  const names = list.map((name) => typeof name === "number" ? canonicalForm(name) : name);
  return names.every(isName)
    ? [...new StringSet(names)]
    : refuse(message, field, "a list of addresses or names, or null");
}

/** A shared empty record, to avoid allocating one for each of millions of tasks. */
export const EMPTY: Readonly<Record<string, never>> = Object.freeze({});

/** Whether `value` is a map with string keys, as the decoder returns them. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/** Whether `value` is a string. */
export function isString(value: unknown): value is string {
  return typeof value === "string";
}

/** Whether `value` is an id, a name or an address. */
export function isName(value: unknown): value is string {
  return typeof value === "string" && value.length <= NAME_MAX;
}

/** Whether `value` is a safe integer. */
export function isInteger(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

/** Whether `value` is a number. */
export function isNumber(value: unknown): value is number {
  return typeof value === "number";
}

/** Returns a check for lists whose items pass `isItem`. */
export function listOf<Item>(
  isItem: (value: unknown) => value is Item,
): (value: unknown) => value is Item[] {
  return (value): value is Item[] => Array.isArray(value) && value.every(isItem);
}

/** Whether a value is a list of ids, names or addresses. */
export const isNameList: (value: unknown) => value is string[] = listOf(isName);

/** Returns a check for maps whose values pass `isItem`. */
export function mapOf<Item>(
  isItem: (value: unknown) => value is Item,
): (value: unknown) => value is Record<string, Item> {
  return (value): value is Record<string, Item> => {
    if (!isRecord(value)) return false;
    for (const key in value) if (!isItem(value[key])) return false;
    return true;
  };
}

/**
 * Returns `message[field]`; undefined if it is absent or nil. Throws {@linkcode MessageError} if its type is
 * wrong.
 */
export function optional<T>(
  message: RawMessage,
  field: string,
  isValid: (value: unknown) => value is T,
): T | undefined {
  const value = message[field];
  if (value === undefined || value === null) return undefined;
  if (!isValid(value)) {
    throw new MessageError(`Cannot handle "${String(message["op"])}": field "${field}" has a wrong type`);
  }
  return value;
}

const STATUSES: ReadonlySet<unknown> = new Set<WorkerStatus>([
  "init",
  "running",
  "paused",
  "closing_gracefully",
  "closing",
  "closed",
]);

/** Checks that `message.status` is a worker's status. Throws {@linkcode MessageError}. */
export function checkStatus(message: RawMessage): WorkerStatus {
  const { status } = message as { readonly status?: unknown };
  return STATUSES.has(status) ? status as WorkerStatus : refuse(message, "status", "the status of a worker");
}
