/**
 * Decides whether a task gets its own copy of a large input, or shares one. A task gets one of three things:
 *
 * - A copy of its own. This is the default.
 * - A cached value that earlier tasks of this thread have used. For that, its function must be on the
 *   allow-list (`analysis/functions/sharing_allow_list.ts`), or be marked with `readOnly`. Allow-listed and
 *   marked functions never get the same value, so a wrong mark can harm only other marked functions. A
 *   function that is both counts as allow-listed.
 * - Views of the stored typed arrays, with no copy at all. Only allow-listed functions get those.
 */

import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { getHeapStatistics } from "node:v8";
import type { Ledger } from "../../../../runtime/memory/ledger.ts";
import { type InputUse, sharesValues } from "../../../../protocol/messages/functions/input_access_mode.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { deserializeValue, serializeValue } from "../../../../protocol/values/serialize.ts";
import type { Builtins } from "../guards/builtins.ts";
import { InputCache } from "./input_cache.ts";
import { measureInput } from "./input_size.ts";
import type { TaskRun } from "../task/task_run.ts";
import type { CapturedValues } from "../functions/closure_function.ts";
import type { LoadedFunction } from "../functions/function_cache.ts";
import { REUSED_BYTES_MIN, TaskField } from "../../channel/batch_format.ts";
import { RepeatedDecodeWarning } from "./repeated_decode_warning.ts";
import type { TaskSettings } from "../../task_settings.ts";

const { getPrototypeOf, ownKeys } = Reflect;

/**
 * One sample value of each built-in class that a task with shared inputs can use. The prototypes of these
 * values are watched for added properties.
 */
const EXAMPLES: readonly unknown[] = [
  ...[
    [],
    new Map(),
    new Set(),
    new Date(),
    / /,
    "",
    0,
    0n,
    true,
    () => {},
    new RangeError(),
    new TypeError(),
  ],
  ...[[].values(), new Map().values(), new Set().values(), Buffer.alloc(0), new DataView(new ArrayBuffer(0))],
  ...[ArrayBuffer, BigInt64Array, BigUint64Array, Float16Array, Float32Array, Float64Array, Int8Array]
    .map((Class) => new Class(0)),
  ...[Int16Array, Int32Array, Uint8ClampedArray, Uint16Array, Uint32Array].map((Class) => new Class(0)),
];

/** Part of the thread's heap that cached inputs may take. */
const HEAP_PART = 1 / 4;
/**
 * Size that the cache counts for an `"uncached"` marker, which records that an input is not worth keeping, or
 * does not fit.
 */
const NOTE_SIZE = { heapBytes: 100, bufferBytes: 0, storedBytes: 0 };

/** Captured at load time, because tasks can replace the global. */
const now = performance.now.bind(performance);

/** A large input that earlier tasks of the thread have taken, too. */
export interface RepeatedInput {
  /** The number that the executor gave to its payload. A payload never changes. */
  readonly number: number;
  /** Whether `decode` returns views of the stored result. */
  readonly hasViews: boolean;
  /** Returns a new value of the input. */
  readonly decode: () => unknown;
  /** Returns a copy of the stored result; absent for captured values. */
  readonly payload?: () => Serialized;
  /** For captured values: the variable with the most data. */
  readonly variable?: string;
}

/** An input in the cache. */
interface Cached {
  readonly value: unknown;
  /**
   * The latest task that got this value. No task gets a cached value twice, because two different Futures in
   * its arguments must become two separate values.
   */
  task: object;
}

/**
 * Each payload has three cache keys: for a decoded copy, for views of the stored result, and for the copy
 * that `readOnly` functions get.
 */
const KEYS_PER_PAYLOAD = 3;

/** The shared inputs of one thread. */
export class SharedInputs {
  /** Whether the worker checks that tasks change nothing that others use. */
  readonly validates: boolean;
  readonly #builtins: Pick<Builtins, "isIntact">;
  readonly #hasAdditions = watchAdditions();
  readonly #cache: InputCache<number, Cached | "uncached">;
  readonly #repeated = new WeakMap<LoadedFunction, RepeatedDecodeWarning>();
  readonly #warn: (message: string, slot: number) => void;
  /**
   * Whether the built-ins are unmodified; undefined if they must be checked again, which takes about 0.1 ms.
   */
  #areBuiltinsOriginal: boolean | undefined = undefined;
  /** The latest task that missed the cache, and a test for the keys of its inputs. */
  #latest: { readonly task: object; readonly isNeeded: (key: number) => boolean } | undefined = undefined;

  /** @param warn Logs a line for the task in a slot. */
  constructor(
    rules: Pick<TaskSettings, "validate">,
    ledger: Ledger,
    builtins: Pick<Builtins, "isIntact">,
    warn: (message: string, slot: number) => void,
  ) {
    this.validates = rules.validate;
    this.#builtins = builtins;
    this.#cache = new InputCache(ledger, getHeapStatistics().heap_size_limit * HEAP_PART);
    this.#warn = warn;
  }

  /** Empties the cache. */
  clear(): void {
    this.#cache.shed();
  }

  /**
   * Returns how a task may use its inputs now. The static analysis that proves a function read-only
   * (`sharing_allow_list.ts`) assumes that the function calls only unmodified built-in methods. So its
   * verdict is ignored if built-ins were changed, or if the task takes an actor, whose methods can have any
   * name.
   */
  useFor(declared: InputUse, hasActor: boolean): InputUse {
    if (declared.sharing === "none") return declared;
    const isProven = !hasActor &&
      (this.#areBuiltinsOriginal ??= this.#builtins.isIntact() && !this.#hasAdditions());
    return isProven ? { ...declared, isReadOnly: false } : { ...declared, sharing: "none" };
  }

  /** Notes that code which is not proven read-only may have run, so the built-ins must be checked again. */
  noteOtherCode(): void {
    this.#areBuiltinsOriginal = undefined;
  }

  /**
   * Returns the value of an input: from the cache if `use` allows that, else a new one.
   *
   * @throws {Error} If the worker validates, and an earlier task has changed the cached value.
   */
  get(run: TaskRun, use: InputUse, input: RepeatedInput): unknown { // hot: per input
    if (!sharesValues(use)) return this.#decode(run, use, input);
    run.ownsResult = false;
    const key = input.number * KEYS_PER_PAYLOAD + (use.isReadOnly ? 2 : input.hasViews ? 1 : 0);
    const cached = this.#cache.get(key);
    if (cached === undefined) return this.#decodeAndCache(run, use, input, key);
    if (cached === "uncached" || cached.task === run.task) return this.#decode(run, use, input);
    if (this.validates && input.payload !== undefined) {
      checkUnchanged(run, use, cached.value, input.payload());
    }
    cached.task = run.task;
    return cached.value;
  }

  /**
   * Returns the captured values of a closure, as {@linkcode get} does for an input, and whether they need no
   * check after the task. Returns undefined if the task must decode them itself.
   */
  captured(
    run: TaskRun,
    declared: InputUse,
    values: CapturedValues,
  ): readonly [unknown, boolean] | undefined {
    const use = this.useFor(declared, false);
    if (!values.isAutomatic && use.sharing === "none") return undefined;
    return [this.get(run, use, { ...values, hasViews: false }), sharesValues(use) && !this.validates];
  }

  #decodeAndCache(run: TaskRun, use: InputUse, input: RepeatedInput, key: number): unknown {
    if (this.#latest?.task !== run.task) {
      this.#latest = { task: run.task, isNeeded: keysOfInputs(run) };
      this.#cache.trim(this.#latest.isNeeded);
    }
    const { isNeeded } = this.#latest;
    const value = this.#decode(run, use, input);
    const size = measureInput(value);
    // Don't cache a value that has a buffer as a `length` property. The read-only analysis assumes that
    // `length` is a size, but `new Uint8Array(x.length)` would then be a writable view of the cached value.
    const isSafe = use.isReadOnly || !size.hasBufferAsLength;
    const isCached = isSafe && size.heapBytes + size.bufferBytes >= REUSED_BYTES_MIN &&
      this.#cache.add(key, { value, task: run.task }, size, isNeeded);
    if (!isCached) this.#cache.add(key, "uncached", NOTE_SIZE, isNeeded);
    return value;
  }

  /**
   * Decodes an input. Warns once if a function's tasks waste much time decoding the same inputs repeatedly.
   */
  #decode(run: TaskRun, use: InputUse, { number, hasViews, decode, variable }: RepeatedInput): unknown {
    if (hasViews) return decode(); // creating views is cheap, so it is not timed
    const fn = run.fn as LoadedFunction;
    const start = now();
    const value = decode();
    const repeated = this.#repeated.getOrInsertComputed(fn, () => new RepeatedDecodeWarning());
    if (repeated.note(run.task, number, now() - start, fn.longest)) {
      this.#warn(warningFor(use, variable), run.slot);
    }
    return value;
  }
}

/** Returns a test for the cache keys that belong to the inputs of a task. */
function keysOfInputs({ task, batch }: TaskRun): (key: number) => boolean {
  const numbers = new Set(task[TaskField.dependencies].map((index) => batch.reused.at(index)));
  return (key) => numbers.has(Math.floor(key / KEYS_PER_PAYLOAD));
}

function warningFor({ isReadOnly }: InputUse, variable: string | undefined): string {
  const advice = isReadOnly
    ? "These inputs did not stay in the thread's cache: submit tasks that share an input together, or raise " +
      "--memory-limit and --thread-heap"
    : "If the function changes none of its inputs, submit readOnly(fn), so that its tasks can share them";
  const what = variable === undefined ? "the same inputs" : `the outer variable "${variable}"`;
  return `Tasks of this function spend much of their time copying ${what}. ${advice}`;
}

function checkUnchanged({ key }: TaskRun, use: InputUse, value: unknown, payload: Serialized): void {
  const copyOf = (original: unknown) => deserializeValue(serializeValue(original));
  if (isDeepStrictEqual(copyOf(value), copyOf(deserializeValue(payload)))) return;
  const advice = use.isReadOnly
    ? "use readOnly() only for functions that change no input"
    : "please report this bug";
  throw new Error(
    `Task "${key}" cannot run, because another task has changed an input that both tasks share: ${advice}`,
  );
}

/**
 * Notices properties that tasks add to the built-ins which `analysis/functions/sharing_allow_list.ts` relies
 * on. Libraries do that, and such additions stay. But an added getter, or a method such as
 * `Array.prototype.trim`, might change the input on which it is used.
 *
 * Returns a function that tells whether a property has been added since this call.
 */
function watchAdditions(): () => boolean {
  const owners = new Set<object>([Math]);
  for (const example of EXAMPLES) {
    for (let at = getPrototypeOf(Object(example)); at !== null; at = getPrototypeOf(at)) {
      owners.add(at).add(at.constructor);
    }
  }
  const counts = Array.from(owners, (owner) => ({ owner, count: ownKeys(owner).length }));
  return () => counts.some(({ owner, count }) => ownKeys(owner).length !== count);
}
