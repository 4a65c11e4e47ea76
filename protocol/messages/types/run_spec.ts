/**
 * Run specs: the definitions of tasks. The scheduler forwards them, and reads them only to find out which
 * workers can run them.
 */

import { MARK } from "../../msgpack/canonical_keys.ts";
import { Pickled, type Serialized } from "../../msgpack/serialized.ts";
import {
  checkArray,
  type FunctionHash,
  isRecord,
  isSize,
  isString,
  type Key,
  MessageError,
  type RawMessage,
  refuse,
} from "./field_validators.ts";
import { nameBeforeToken } from "./key_split.ts";
import { keyFromWire } from "./keys.ts";

/**
 * The arguments of a task, serialized by the client as an array with a placeholder for each Future. A
 * placeholder is the Future's index among the distinct Futures of the call. If the placeholder is `null`, all
 * references to the same key get the same value.
 *
 * Plain data and other small values are inline in the message (`Uint8Array`, the usual case). Anything else
 * is a `Serialized`.
 */
export type TaskArguments = Uint8Array | Serialized;

/**
 * A position in the arguments where another task's result goes: that task's key, then the path to the
 * position, which starts with the index of the argument. In a `Map`, a step is the index of the entry.
 */
export type Reference = readonly [key: Key, ...path: readonly (string | number)[]];

/**
 * A function body with its hash. Messages use arrays of these pairs, because V8 would create a hidden class
 * for each new hash used as a property name.
 */
export type HashedBody = readonly [hash: FunctionHash, body: Uint8Array];

/**
 * What to show in place of the names in the keys of a function's tasks, such as `main.ts:12` for `lambda`.
 * Only the function of a cached graph has several names.
 */
export type Labels = readonly (readonly [name: string, label: string])[] | undefined;

/** Maximum number of characters of a label. */
export const LABEL_LENGTH_MAX = 200;

/** Whether a value is a text that may be shown in place of a function's name. */
export function isLabel(value: unknown): value is string {
  return isString(value) && value.length <= LABEL_LENGTH_MAX;
}

/** Returns the label of the task `key`, from those of its function; undefined if its name is shown. */
export function labelIn(labels: NonNullable<Labels>, key: Key): string | undefined { // hot: per task
  const name = nameBeforeToken(key);
  if (name === undefined) return labels.length === 1 ? labels[0]?.[1] : undefined;
  return labels.find(([one]) => one === name)?.[1];
}

function isHashedBody(entry: unknown): boolean {
  return Array.isArray(entry) && isString(entry[0]) && entry[1] instanceof Uint8Array && entry.length === 2;
}

/** Returns the bodies in the field `functions`. Throws {@linkcode MessageError} if it has something else. */
export function checkBodies(message: RawMessage): readonly HashedBody[] {
  const bodies = checkArray(message, "functions");
  if (!bodies.every(isHashedBody)) refuse(message, "functions", "an array of [hash, bytes]");
  return bodies as readonly HashedBody[];
}

/**
 * A run of consecutive positions in the arguments: their count, then the path to the first. The last step of
 * the path increases by one for each further position.
 */
export type PositionRun = readonly [count: number, ...path: readonly (string | number)[]];

/** Inputs inlined in a task: a MessagePack array of the values, and their positions in the arguments. */
export type InlinedInputs = readonly [values: Uint8Array, places: readonly PositionRun[]];

/**
 * A Deno task: its function, its arguments, and references to other tasks' results. When it is sent to a
 * worker, some of those results may be inlined instead of referenced.
 */
export type NativeSpec = readonly [
  functionHash: FunctionHash,
  args: TaskArguments,
  references: readonly Reference[],
  carried?: InlinedInputs,
];

/** A task that only its own runtime can read: a Python pickle. It is forwarded unchanged. */
export type OpaqueSpec = Pickled;

/** The definition of a task of either runtime. */
export type RunSpec = NativeSpec | OpaqueSpec;

/** Runtime of tasks and workers: `deno` is this package, `python` is Dask. */
export type Runtime = "deno" | "python";

/** Names of the workers of each runtime, for messages to users. */
export const WORKER_FOR: Readonly<Record<Runtime, string>> = {
  deno: "worker for TypeScript",
  python: "Python worker",
};

/** Whether a task comes from a client of this package. */
export function isNative(spec: RunSpec): spec is NativeSpec {
  return Array.isArray(spec);
}

/** Returns the runtime of a task. */
export function runtimeOf(spec: RunSpec): Runtime {
  return isNative(spec) ? "deno" : "python";
}

/**
 * Whether `value` has the shape of {@linkcode TaskArguments}. Workers must be able to read everything that a
 * scheduler accepts.
 */
export function isTaskArguments(value: unknown): value is TaskArguments {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !isRecord(value);
}

/**
 * Validates a run spec from a peer, and returns it with canonical keys. Its size is limited only by the
 * message limits, because Dask's scheduler sends large arguments inside run specs. Throws
 * {@linkcode MessageError}.
 */
export function parseRunSpec(value: unknown): RunSpec {
  if (value instanceof Pickled) return value;
  if (
    Array.isArray(value) && typeof value[0] === "string" && isTaskArguments(value[1]) &&
    (value.length === 3 || (value.length === 4 && isInlinedInputs(value[3])))
  ) {
    const references = referencesFromWire(value[2]);
    if (references !== undefined) {
      return (references === value[2] ? value : value.with(2, references)) as unknown as NativeSpec;
    }
  }
  throw new MessageError(
    `Cannot run a task: its run_spec is neither [function, arguments, references] nor a pickle`,
  );
}

/**
 * Parses a list of {@linkcode Reference}s, making their keys canonical; `undefined` if it is invalid. If all
 * keys are strings, the list is not copied.
 */
export function referencesFromWire(value: unknown): readonly Reference[] | undefined { // hot: per task
  if (!Array.isArray(value)) return undefined;
  let all = value;
  for (let i = 0; i < value.length; i++) {
    const reference: unknown = value[i];
    if (!Array.isArray(reference) || reference.length < 2) return undefined;
    const key = keyFromWire(reference[0]);
    if (key === undefined) return undefined;
    for (let at = 1; at < reference.length; at++) if (!isStep(reference[at])) return undefined;
    if (key === reference[0]) continue;
    if (all === value) all = value.slice();
    all[i] = reference.with(0, key);
  }
  return all;
}

function isInlinedInputs(value: unknown): value is InlinedInputs {
  return Array.isArray(value) && value.length === 2 && value[0] instanceof Uint8Array &&
    Array.isArray(value[1]) && value[1].every(isPositionRun);
}

function isPositionRun(value: unknown): value is PositionRun {
  return Array.isArray(value) && value.length >= 2 && isSize(value[0]) && value.every(isStep);
}

/**
 * Whether a value is a valid step in a path. Strings that start with U+0001 are not, because the message
 * encoder would mistake them for the canonical form of a task key.
 */
function isStep(value: unknown): boolean {
  return typeof value === "string" ? !value.startsWith(MARK) : typeof value === "number";
}
