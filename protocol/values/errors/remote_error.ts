/**
 * Encodes and decodes errors: of tasks, and of RPC replies.
 *
 * An error is sent as a payload with a pickled exception, as Dask expects (`distributed/core.py`,
 * `error_message`, `clean_exception`). This package writes one of Python's builtin exceptions, with the
 * JavaScript error in its attribute `javascript`. Python raises the builtin; {@linkcode decodeError} reads
 * the attribute. Decoding never runs anything that a pickle names.
 */

import { messageMax, pickleMax, stackMax } from "./size_limits.ts";
import { isSafeStringKey } from "../../msgpack/containers.ts";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { encodePickle } from "../../pickle/encode.ts";
import { joinFrames } from "../../framing/payload_shards.ts";
import { PYTHON_CLASS } from "./python_classes.ts";
import { tracebackIn } from "./python_traceback.ts";
import { pythonNameOf } from "../python/convert.ts";
import { sendable, sizeOf } from "./serializable_fields.ts";
import { Pickled, SerializationError, Serialized } from "../../msgpack/serialized.ts";
import { encodeClone } from "../clone/encode.ts";
import { decodeClone } from "../clone/decode.ts";
import { CLASSES_MAX, read, readable, textOf } from "./thrown_values.ts";
import { bytesPayload, deserializeValue } from "../serialize.ts";

/** A serializable description of an error from another process. */
export interface RemoteErrorInfo {
  /** Class, such as `RangeError`, or Python's `ValueError`. */
  readonly name: string;
  /**
   * Names of the error's class and its superclasses, nearest first, without `Error`. Absent if that would
   * only repeat `name`.
   */
  readonly classNames?: readonly string[];
  /** The error's message. */
  readonly message: string;
  /** The stack trace. */
  readonly stack?: string;
  /** The error's `cause`. */
  readonly cause?: RemoteErrorInfo;
  /** Errors of an `AggregateError`. */
  readonly errors?: readonly RemoteErrorInfo[];
  /** Other own fields, such as `code`, as far as structured clone supports them. */
  readonly fields?: Readonly<Record<string, unknown>>;
  /** Other own fields that are errors. */
  readonly errorFields?: Readonly<Record<string, RemoteErrorInfo>>;
  /** If a cause or an element of `errors` is not an `Error`: the value itself, wrapped in an array. */
  readonly thrown?: readonly [value: unknown];
  /** Whether the error is a Python exception. */
  readonly python?: boolean;
}

/** Attribute in which a task of `Client.python` stores `str(exception)`. */
export const TEXT_ATTRIBUTE = "_dask_text";

const NAME_MAX = 200;
/** Maximum characters of the note that replaces truncated text. */
const CUT_TEXT = 50;
const CAUSES_MAX = 8;
/** When a chain of causes is truncated, at most this many of the omitted causes are counted. */
const COUNTED_MAX = 1000;
/** Maximum number of errors described or decoded for one error, including all nested ones. */
const ERRORS_TOTAL = 200;
/** Maximum total bytes of the fields of an error and all nested errors. */
const FIELD_BYTES_TOTAL = 400_000;
/** Per error: maximum number of aggregated errors, maximum number of own fields, and their maximum bytes. */
const ERRORS_MAX = 20;
const FIELDS_MAX = 50;
const FIELD_BYTES_MAX = 100_000;
/** Characters kept of a string field that is too large. */
const FIELD_TEXT = 500;
/** Fields up to this size are always kept, because a note that they were omitted would be no smaller. */
const SMALL_FIELD_BYTES = 32;
/** Properties that are not sent as fields, because they are handled separately or are unsafe. */
const NO_FIELDS = new Set(["name", "message", "stack", "cause", "errors", "__proto__"]);

let cleanedMessage = (message: string): string => message;

/** Sets a function that rewrites the messages of errors that this thread describes. Default: none. */
export function cleanMessagesBy(clean: (message: string) => string): void {
  cleanedMessage = clean;
}

/** Describes any thrown value. `cleaned` rewrites its stack traces. */
export function errorInfo(error: unknown, cleaned = (stack: string): string => stack): RemoteErrorInfo {
  return new Describer(cleaned).describe(error, 0);
}

/** Describes an error and its nested errors within size limits, since they can be numerous or cyclic. */
class Describer {
  readonly #cleaned: (stack: string) => string;
  #errors = ERRORS_TOTAL;
  /** Remaining budget of characters for messages and stacks. Each may take three bytes. */
  #text = Math.max(pickleMax / 8, messageMax + stackMax + 2 * CUT_TEXT);
  #bytes = FIELD_BYTES_TOTAL;
  #shortFields = FIELDS_MAX;

  /** @param cleaned Returns the part of a stack trace to include. */
  constructor(cleaned: (stack: string) => string) {
    this.#cleaned = cleaned;
  }

  describe(error: unknown, depth: number): RemoteErrorInfo {
    this.#errors--;
    if (typeof error !== "object" || error === null) {
      return { name: "Error", message: this.#cut(cleanedMessage(textOf(error)), messageMax) };
    }
    const errors = read(error, "errors");
    const name = read(error, "name");
    const message = read(error, "message");
    const stack = read(error, "stack");
    const cause = read(error, "cause");
    const shown = typeof name === "string" && name !== "" ? cut(name, NAME_MAX) : "Error";
    const classNames = typeof message === "string" ? classNamesOf(error) : [];
    const isPlain = classNames.every((className) => className === shown);
    const left = !this.#mayDescend(depth) && hasErrors(error, errors)
      ? " (the errors inside it are left out)"
      : "";
    return {
      name: shown,
      ...(isPlain ? {} : { classNames }),
      message:
        this.#cut(cleanedMessage(typeof message === "string" ? message : readable(error)), messageMax) +
        left,
      ...(typeof stack === "string" ? { stack: this.#cut(this.#cleaned(stack), stackMax) } : {}),
      ...(cause !== undefined && this.#mayDescend(depth) ? { cause: this.#cause(cause, depth + 1) } : {}),
      ...(Array.isArray(errors) && depth < CAUSES_MAX ? { errors: this.#all(errors, depth + 1) } : {}),
      ...this.#fields(error, depth),
    };
  }

  #mayDescend(depth: number): boolean {
    return depth < CAUSES_MAX && this.#errors > 0;
  }

  #cause(cause: unknown, depth: number): RemoteErrorInfo {
    // At the maximum depth, count the remaining causes, to report how many are omitted.
    const left = depth === CAUSES_MAX ? countCauses(cause) : 1;
    if (left === 1) return this.#inner(cause, depth);
    this.#errors--;
    const count = left === COUNTED_MAX ? `${left} or more causes` : `${left} more causes`;
    return { name: "Error", message: `${count} are left out` };
  }

  #all(errors: readonly unknown[], depth: number): RemoteErrorInfo[] {
    const infos: RemoteErrorInfo[] = [];
    // If errors are omitted, reserve the last entry for a note that says how many.
    const shown = errors.length > ERRORS_MAX ? ERRORS_MAX - 1 : errors.length;
    for (let i = 0; i < shown && this.#errors > 0; i++) infos.push(this.#inner(errors[i], depth));
    if (errors.length > ERRORS_MAX && this.#errors-- > 0) {
      infos.push({ name: "Error", message: `${errors.length - infos.length} more errors are left out` });
    }
    return infos;
  }

  /** Describes a cause or an aggregated error, which can be any value. */
  #inner(error: unknown, depth: number): RemoteErrorInfo {
    const info = this.describe(error, depth);
    if (isError(error)) return info;
    const size = sizeOf(error);
    if (size > Math.min(FIELD_BYTES_MAX, this.#bytes)) return info;
    this.#bytes -= size;
    return { name: info.name, message: info.message, thrown: [error] };
  }

  /**
   * Returns the custom fields of an error, except those that can't be serialized. A field that is too large
   * is replaced by a note. Fields of platform classes, such as the `code` of `DOMException`, are included.
   */
  #fields(error: object, depth: number): Pick<RemoteErrorInfo, "fields" | "errorFields"> {
    const fields: Record<string, unknown> = {};
    const errorFields: Record<string, RemoteErrorInfo> = {};
    const most = Math.min(FIELD_BYTES_MAX, this.#bytes);
    let bytes = 0;
    try {
      const own = isError(error) ? Object.getOwnPropertyNames(error) : Object.keys(error);
      const names = new Set(own.filter((name) => !NO_FIELDS.has(name)).slice(0, FIELDS_MAX));
      if (read(error, "code")) names.add("code");
      // Treat the `errors` of a `RunError` as an ordinary field, because it is a record by worker and not an
      // array.
      if (read(error, "name") === "RunError") names.add("errors");
      if (read(error, "name") === "QuotaExceededError") names.add("quota").add("requested");
      for (const name of names) {
        const given = read(error, name);
        if (isError(given)) {
          if (this.#mayDescend(depth)) errorFields[name] = this.describe(given, depth + 1);
          continue;
        }
        const [value, size] = sendable(given);
        if (bytes + size <= most) {
          fields[name] = value;
          bytes += size;
        } else if (size < Infinity && this.#shortFields-- > 0) {
          fields[name] = this.#shortened(value, size);
        }
      }
    } catch {
      // A proxy's trap threw: keep the fields read so far.
    }
    this.#bytes -= bytes;
    return {
      ...(Object.keys(fields).length === 0 ? {} : { fields }),
      ...(Object.keys(errorFields).length === 0 ? {} : { errorFields }),
    };
  }

  /** Returns a short replacement for a field that exceeds the budget. A tiny field is kept as it is. */
  #shortened(value: unknown, size: number): unknown {
    if (size <= SMALL_FIELD_BYTES) return value;
    return typeof value === "string" ? this.#cut(value, FIELD_TEXT) : `(${size} bytes are left out)`;
  }

  #cut(text: string, max: number): string {
    const short = cut(text, Math.min(max, Math.max(this.#text, NAME_MAX)));
    this.#text -= short.length;
    return short;
  }
}

/** Whether an error contains errors other than its cause, like `AggregateError` and `SuppressedError`. */
function hasErrors(error: object, errors: unknown): boolean {
  if (Array.isArray(errors) && errors.length > 0) return true;
  try {
    const names = isError(error) ? Object.getOwnPropertyNames(error) : [];
    return names.some((name) => !NO_FIELDS.has(name) && isError(read(error, name)));
  } catch {
    return false; // a proxy whose traps throw
  }
}

/** Counts the errors in a chain of causes, which may be cyclic. */
function countCauses(first: unknown): number {
  const found = new Set<unknown>();
  for (let cause = first; cause !== undefined && !found.has(cause); cause = read(cause, "cause")) {
    found.add(cause);
    if (found.size === COUNTED_MAX) break;
  }
  return found.size;
}

/** Returns the names of an error's class and its superclasses, excluding `Error`. */
function classNamesOf(error: object): string[] {
  const names = new Set<string>();
  try {
    let prototype: unknown = Object.getPrototypeOf(error);
    for (let depth = 0; prototype !== null && depth < CLASSES_MAX; depth++) {
      const name = read(read(prototype, "constructor"), "name");
      if (name === "Error" || name === "Object") break;
      if (typeof name === "string" && name !== "") names.add(cut(name, NAME_MAX));
      prototype = Object.getPrototypeOf(prototype);
    }
  } catch {
    // A proxy's trap threw: keep the names found so far.
  }
  return [...names];
}

/** Like `instanceof Error`, but false for a proxy whose traps throw. */
function isError(value: unknown): value is Error {
  try {
    return value instanceof Error;
  } catch {
    return false;
  }
}

function cut(text: string, max: number): string {
  const whole = text.toWellFormed();
  return whole.length <= max
    ? whole
    : `${whole.slice(0, max).toWellFormed()}… (${whole.length - max} characters more)`;
}

/**
 * Encodes `error` for the field `exception` of a failed task or of an error reply.
 *
 * @param cleaned Returns the part of a stack that is sent. Default: all of it.
 */
export function encodeError(error: unknown, cleaned?: (stack: string) => string): Serialized {
  return bytesPayload(pickleError(error, cleaned));
}

/** Returns an error from another process in a new pickle of only its description. Never throws. */
export function reencodeError(payload: unknown): Serialized {
  const info = decodeError(payload);
  try {
    return bytesPayload(pickleOf(undefined, info));
  } catch {
    return bytesPayload(pickleOf(undefined, { name: info.name, message: info.message }));
  }
}

/**
 * Key of a method on errors that have an equivalent class in Dask. The method returns that Python exception,
 * without the attribute `javascript`.
 */
export const TO_PYTHON: unique symbol = Symbol("toPython");

/** Pickles an error as the equivalent Python exception. */
export function pickleError(error: unknown, cleaned?: (stack: string) => string): Uint8Array {
  return pickleOf(error, errorInfo(error, cleaned));
}

function pickleOf(error: unknown, info: RemoteErrorInfo): Uint8Array {
  if (error instanceof Error && TO_PYTHON in error) {
    const { callable, args } = (error as { [TO_PYTHON](): PyObject })[TO_PYTHON]();
    return encodePickle(new PyObject(callable, args, { javascript: attributeOf(info) }));
  }
  const known = Object.hasOwn(PYTHON_CLASS, info.name) ? PYTHON_CLASS[info.name] : undefined;
  const python = known instanceof PyGlobal ? known : new PyGlobal("builtins", known ?? "RuntimeError");
  const text = python.name === info.name ? info.message : `${info.name}: ${info.message}`;
  return encodePickle(new PyObject(python, [text], { javascript: attributeOf(info) }));
}

/** Returns an error in a form that can be pickled. */
function attributeOf(info: RemoteErrorInfo): Record<string, unknown> {
  const { fields, errorFields, thrown, cause, errors, ...plain } = info;
  return {
    ...plain,
    ...(cause === undefined ? {} : { cause: attributeOf(cause) }),
    ...(errors === undefined ? {} : { errors: errors.map(attributeOf) }),
    ...(fields === undefined ? {} : { fields: clonedFrames(fields) }),
    ...(thrown === undefined ? {} : { thrown: clonedFrames(thrown) }),
    ...(errorFields === undefined ? {} : {
      errorFields: Object.fromEntries(
        Object.entries(errorFields).map(([name, error]) => [name, attributeOf(error)]),
      ),
    }),
  };
}

function clonedFrames(value: unknown): Uint8Array[] {
  const { body, buffers } = encodeClone(value, "error", { isBasic: true });
  return [body, ...buffers];
}

/**
 * Decodes a payload from {@linkcode encodeError} or from Python. Never throws: a payload that can't be
 * decoded is described.
 */
export function decodeError(payload: unknown): RemoteErrorInfo {
  try {
    return fromPayload(payload);
  } catch (error) {
    return { name: "Error", message: `The remote error can't be read: ${errorInfo(error).message}` };
  }
}

function fromPayload(payload: unknown): RemoteErrorInfo {
  if (typeof payload === "string") return { name: "Error", message: cut(payload, messageMax) };
  if (payload instanceof Uint8Array) return fromPickle(payload, [], 0);
  if (payload instanceof Pickled) {
    const pickle = payload.header["pickled-obj"];
    if (pickle instanceof Uint8Array) return fromPickle(pickle, payload.frames, 0);
  }
  if (payload instanceof Serialized) {
    const frames = joinFrames(payload, pickleMax);
    const [pickle, ...buffers] = frames;
    if (payload.header["serializer"] === "pickle" && pickle !== undefined) {
      return fromPickle(pickle, buffers, 0);
    }
    checkSize(frames.reduce((sum, { byteLength }) => sum + byteLength, 0));
    const value = deserializeValue(payload);
    if (!(value instanceof Serialized)) return fromPayload(value);
  }
  const isString = payload !== null && payload !== undefined && typeof payload !== "object";
  return { name: "Error", message: isString ? String(payload) : "Unknown error" };
}

function checkSize(bytes: number): void {
  if (bytes > pickleMax) {
    throw new SerializationError(`the serialized error has ${bytes} bytes, but the limit is ${pickleMax}`);
  }
}

function fromPickle(pickle: Uint8Array, buffers: readonly Uint8Array[], depth: number): RemoteErrorInfo {
  checkSize(pickle.byteLength);
  // Keep only the string keys of dicts and sets. No other keys are needed here, and a peer could choose them
  // so that their hashes collide.
  return fromPython(decodePickle(pickle, buffers, (key) => isSafeStringKey(key) ? key : undefined), depth);
}

function fromPython(value: unknown, depth: number): RemoteErrorInfo {
  if (value instanceof Uint8Array && depth < CAUSES_MAX) return fromPickle(value, [], depth + 1);
  if (typeof value === "string") return { name: "Error", message: value, python: true };
  if (!(value instanceof PyObject)) return { name: pythonNameOf(value), message: "", python: true };
  const ours = value.state instanceof Map ? value.state.get("javascript") as unknown : undefined;
  if (ours instanceof Map) return fromAttribute(ours, { errors: ERRORS_TOTAL, bytes: pickleMax });
  return fromException(value, depth);
}

/** Truncates a string from another process, unless the sender has already truncated it. */
function received(text: string, max: number): string {
  return text.length <= max + CUT_TEXT ? text : cut(text, max);
}

/**
 * How many more nested errors and bytes may be decoded for one error. The limit exists because a small pickle
 * can refer to one cause or field many times.
 */
interface Budget {
  errors: number;
  bytes: number;
}

/** Decodes the attribute that {@linkcode encodeError} writes. */
function fromAttribute(attribute: ReadonlyMap<unknown, unknown>, budget: Budget, depth = 0): RemoteErrorInfo {
  budget.errors--;
  const read = (field: string, max: number): string | undefined => {
    const value = attribute.get(field);
    return typeof value === "string" ? received(value, max) : undefined;
  };
  const stack = read("stack", stackMax);
  const given = attribute.get("classNames");
  const classNames = Array.isArray(given) ? given.filter((name) => typeof name === "string") : [];
  const inner = (value: unknown): RemoteErrorInfo[] =>
    value instanceof Map && depth < CAUSES_MAX && budget.errors > 0
      ? [fromAttribute(value, budget, depth + 1)]
      : [];
  const [cause] = inner(attribute.get("cause"));
  const errors = attribute.get("errors");
  const fields = decodeFrames(attribute.get("fields"), budget);
  const thrown = decodeFrames(attribute.get("thrown"), budget);
  const errorFields = attribute.get("errorFields");
  return {
    name: read("name", NAME_MAX) ?? "Error",
    ...(classNames.length === 0
      ? {}
      : { classNames: classNames.slice(0, CLASSES_MAX).map((one) => received(one, NAME_MAX)) }),
    message: read("message", messageMax) ?? "",
    ...(stack === undefined ? {} : { stack }),
    ...(cause === undefined ? {} : { cause }),
    ...(Array.isArray(errors) && depth < CAUSES_MAX
      ? { errors: errors.slice(0, ERRORS_MAX).flatMap(inner) }
      : {}),
    ...(isObject(fields) ? { fields } : {}),
    ...(Array.isArray(thrown) && thrown.length === 1 ? { thrown: [thrown[0]] as const } : {}),
    ...(errorFields instanceof Map
      ? {
        errorFields: Object.fromEntries(
          Array.from(errorFields).slice(0, FIELDS_MAX).flatMap(([name, error]) =>
            typeof name === "string" && !NO_FIELDS.has(name) ? inner(error).map((one) => [name, one]) : []
          ),
        ),
      }
      : {}),
  };
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

/** Decodes a structured clone; undefined if there is none, or the byte budget is exhausted. */
function decodeFrames(frames: unknown, budget: Budget): unknown {
  if (!Array.isArray(frames)) return undefined;
  const [body, ...buffers] = frames.filter((frame) => frame instanceof Uint8Array);
  if (body === undefined) return undefined;
  budget.bytes -= buffers.reduce((sum, buffer) => sum + buffer.byteLength, body.byteLength);
  return budget.bytes < 0 ? undefined : decodeClone(body, buffers);
}

/** Decodes an exception that was written by `pickle`, or by `tblib.pickling_support`, which Dask installs. */
function fromException(exception: PyObject, depth: number): RemoteErrorInfo {
  const [first, second, third] = exception.args;
  const text = exception.state instanceof Map ? exception.state.get(TEXT_ATTRIBUTE) as unknown : undefined;
  switch (pythonNameOf(exception)) {
    case "tblib.pickling_support.unpickle_exception":
    case "tblib.pickling_support.unpickle_exception_with_attrs":
    case "distributed._tblib_compat.unpickle_exception": {
      const info = pythonError(classNameOf(first), argumentsIn(second), text, third, depth);
      const frames = tracebackIn(exception.args);
      if (frames === undefined) return info;
      return { ...info, stack: cut(`${info.name}: ${info.message}\n${frames}`, stackMax) };
    }
    default:
      return pythonError(classNameOf(exception.callable), exception.args, text, undefined, depth);
  }
}

/** Returns the arguments of an exception. `tblib` stores the file names of an `OSError` as attributes. */
function argumentsIn(pickled: unknown): readonly unknown[] {
  if (!(pickled instanceof Map)) return pickled instanceof PyTuple ? pickled.items : [];
  if (pickled.has("filename")) {
    return ["errno", "strerror", "filename", "winerror", "filename2"].map((name): unknown =>
      pickled.get(name)
    );
  }
  const args: unknown = pickled.get("args");
  return args instanceof PyTuple ? args.items : [];
}

function pythonError(
  name: string,
  args: readonly unknown[],
  text: unknown,
  cause: unknown,
  depth: number,
): RemoteErrorInfo {
  const message = cut(typeof text === "string" ? text : messageOf(name, args), messageMax);
  if (!(cause instanceof PyObject) || depth >= CAUSES_MAX) return { name, message, python: true };
  return { name, message, python: true, cause: fromPython(cause, depth + 1) };
}

/** Returns the class of an exception. A class from a notebook is pickled as a call that creates the class. */
function classNameOf(value: unknown): string {
  if (value instanceof PyGlobal) return value.name;
  if (value instanceof PyObject) {
    const name = value.args.find((arg) => typeof arg === "string");
    if (typeof name === "string") return name;
  }
  return "Exception";
}

/** Python's `OSError` classes, whose `str()` starts with `[Errno n]`. */
const OS_ERRORS = new RegExp(
  "^(OS|IO|Environment|BlockingIO|ChildProcess|Connection(Aborted|Refused|Reset)?|BrokenPipe|File(Exists|NotFound)|" +
    "Interrupted|(IsA|NotA)Directory|Permission|ProcessLookup|Timeout|gai|h)[eE]rror$",
);

/** Returns the same text as Python's `str(exception)`. */
function messageOf(name: string, args: readonly unknown[]): string {
  if (name === "KilledWorker") {
    return `Attempted to run task ${repr(args[0])} several times, but all workers died while running it`;
  }
  if (args.length === 0) return "";
  if (args.length === 1) return typeof args[0] === "string" && name !== "KeyError" ? args[0] : repr(args[0]);
  const isOsError = OS_ERRORS.test(name) && typeof args[0] === "number" && typeof args[1] === "string" &&
    args.length <= 5;
  if (isOsError) {
    const files = [args[2], args[4]].filter((file) => file !== undefined).map((file) => repr(file));
    return `[Errno ${args[0]}] ${args[1]}${files.length === 0 ? "" : `: ${files.join(" -> ")}`}`;
  }
  return `(${reprItems(args, args.length, messageMax, -1)})`;
}

const REPR_ITEMS_MAX = 20;
const REPR_DEPTH_MAX = 3;

/**
 * Approximates Python's `repr`. It stops after about `room` characters, because a pickle can refer to one
 * string many times.
 */
function repr(value: unknown, room = messageMax, depth = 0): string {
  if (value === null || value === undefined) return "None";
  if (typeof value === "string") {
    return `'${value.slice(0, room).replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
  }
  if (typeof value === "boolean") return value ? "True" : "False";
  if (typeof value !== "object") return String(value);
  if (depth === REPR_DEPTH_MAX) return "…";
  const items = Array.isArray(value) ? value : value instanceof PyTuple ? value.items : undefined;
  if (items === undefined) {
    return value instanceof Uint8Array ? `${value.length} bytes` : `<${pythonNameOf(value)}>`;
  }
  const text = reprItems(items, REPR_ITEMS_MAX, room, depth);
  if (Array.isArray(value)) return `[${text}]`;
  return `(${text}${items.length === 1 ? "," : ""})`;
}

function reprItems(items: readonly unknown[], most: number, room: number, depth: number): string {
  const texts: string[] = [];
  let left = room;
  for (let i = 0; i < items.length; i++) {
    if (i === most || left <= 0) {
      texts.push("…");
      break;
    }
    const text = repr(items[i], left, depth + 1);
    texts.push(text);
    left -= text.length;
  }
  return texts.join(", ");
}

/** Returns the text of the field `exception_text`: `RangeError("Invalid array length")`. */
export function exceptionText(error: unknown): string {
  return headlineOf(errorInfo(error));
}

function headlineOf({ name, message }: RemoteErrorInfo): string {
  return `${name}(${JSON.stringify(message)})`;
}

/** Returns the text of the field `traceback_text`: the stacks of an error and of its causes. */
export function tracebackText(error: unknown, cleaned?: (stack: string) => string): string {
  return stacksOf(errorInfo(error, cleaned));
}

function stacksOf({ name, message, stack = `${name}: ${message}`, cause }: RemoteErrorInfo): string {
  return cause === undefined ? stack : `${stack}\nCaused by: ${stacksOf(cause)}`;
}

/** Returns an error's payload, `exception_text` and `traceback_text`, describing the error only once. */
export function encodeFailure(
  error: unknown,
  cleaned: (stack: string) => string,
): readonly [payload: Serialized, exceptionText: string, tracebackText: string] {
  const info = errorInfo(error, cleaned);
  return [bytesPayload(pickleOf(error, info)), headlineOf(info), stacksOf(info)];
}

/**
 * Returns the reply to a failed RPC (`distributed/core.py`, `error_message`). With `"uncaught-error"` the
 * caller throws; with `"error"` it gets the reply.
 */
export function errorReply(
  error: unknown,
  status: "uncaught-error" | "error" = "uncaught-error",
): Record<string, unknown> {
  return {
    status,
    exception: encodeError(error),
    traceback: null,
    exception_text: exceptionText(error),
    traceback_text: tracebackText(error),
  };
}
