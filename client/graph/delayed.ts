/**
 * Lazy tasks (`dask.delayed`). They refer to each other, so that user code can build a graph first, and then
 * submit it as a whole.
 */

import { wrongArgument } from "../../internal/errors.ts";
import { showAs } from "../../internal/inspect.ts";
import { BOOLEAN, FUNCTION } from "../../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { adviseAgainstSending } from "../../protocol/values/clone/error_hints.ts";
import { argumentsFor, checkBesideClasses, functionBody } from "../functions/function_source.ts";
import { placeholderFor, refuseAsTask } from "../functions/bodies/known_bodies.ts";
import { type Future, isFuture, stateOf } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";
import { handleNumbers, IN_ARGUMENTS, isFlat } from "../submit/arguments.ts";
import { currentClient } from "../submit/current_client.ts";
import { type PathStep, replaceHandles } from "../submit/nested_futures.ts";
import { pack, type PackedArguments, snapshot } from "../submit/packed_arguments.ts";
import { checkTaskOptions, mergeOptions, type TaskOptions } from "../options/task_options.ts";
import type { IsTuple, WholeValue } from "../submit/types.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

const ALREADY_DELAYED = {
  why: "it was made by delayed(), so each call of it makes a task",
  whatToDo: "use the function itself, as in client.submit(fn) or delayed(readOnly(fn))",
} as const;

/**
 * `T`, a delayed task or Future of `T`, or `T` with delayed tasks or Futures in place of nested values.
 *
 * @internal
 */
export type Later<T> =
  | T
  | Delayed<T>
  | Future<T>
  | (T extends WholeValue ? never
    : T extends ReadonlyMap<infer K, infer V> ? ReadonlyMap<K, Later<V>>
    : T extends readonly unknown[]
      ? IsTuple<T> extends true ? { readonly [I in keyof T]: Later<T[I]> } : readonly Later<T[number]>[]
    : T extends object ? { readonly [P in keyof T]: Later<T[P]> }
    : never);

/** A function whose calls are {@linkcode Delayed}. */
export type DelayedFunction<P extends readonly unknown[], R> = (
  ...args: { [I in keyof P]: Later<P[I]> }
) => Delayed<R>;

/** The type of a value after {@linkcode Client.compute}: Futures in place of delayed tasks. */
export type Computed<T> = T extends Delayed<infer R> ? Future<R>
  : T extends WholeValue | Future<unknown> ? T
  : T extends readonly unknown[]
    ? IsTuple<T> extends true ? { -readonly [I in keyof T]: Computed<T[I]> } : Computed<T[number]>[]
  : T extends Map<infer K, infer V> ? Map<K, Computed<V>>
  : T extends Set<infer V> ? Set<Computed<V>>
  : T extends object ? { -readonly [P in keyof T]: Computed<T[P]> }
  : T;

/**
 * Options of {@linkcode Client.compute}, {@linkcode Client.graph} and {@linkcode Client.persist}.
 *
 * ```ts
 * import { Client, delayed } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const split = delayed((text: string) => text.split(" "));
 * const count = delayed((words: string[]) => words.length);
 * console.log(await client.compute(count(split("one task only")), { fuse: true }).result()); // 3
 * ```
 */
export interface GraphOptions {
  /**
   * Whether each linear chain runs as one task. Its steps then pass their results within one thread's memory,
   * and get a copy only where sharing would be observable. A task is fused with its input if it has no other
   * input, no other task takes that input, and both have the same options, without `key` or `timeout`.
   * Further rules are in `docs/internals/details/tasks.md`.
   *
   * The steps have no keys of their own: a chain fails, is retried and is shown as a whole, and other graphs
   * can't reuse its intermediate results. Default: the setting `optimization.fuse.delayed`, which is false.
   * Source: https://docs.dask.org/en/stable/optimize.html
   */
  fuse?: boolean;
}

/** Validators for {@linkcode GraphOptions}. */
export const GRAPH_OPTIONS: Validators<GraphOptions> = { fuse: BOOLEAN };

const COMPUTE_OPTIONS: Validators<WaitOptions & GraphOptions> = { ...WAIT_OPTIONS, ...GRAPH_OPTIONS };

/** An argument that stands for the result of another task. */
export type Handle = Delayed<unknown> | Future<unknown>;

/** A handle, with its path within the arguments. */
export interface PlacedHandle {
  readonly handle: Handle;
  readonly path: readonly PathStep[];
}

/** The call that a delayed task stands for. */
export interface DelayedCall {
  /** The task's function. */
  readonly fn: (...args: never[]) => unknown;
  /** The arguments as they were at the call, with a number in place of each of `handles`. */
  readonly args: PackedArguments;
  /** The Futures and delayed tasks among the arguments. */
  readonly handles: readonly PlacedHandle[];
  /** Options of the task. */
  readonly options: TaskOptions;
  /**
   * The random key suffix of an impure task. It is set at the first submit, so later graphs reuse the key.
   */
  token: string | undefined;
  /** The key of the last submit, if submitting the call again could run an impure task again. */
  key: Key | undefined;
  /** See {@linkcode KeyState.definition}; of the last submit. */
  definition: string | undefined;
}

let newDelayed: <T>(name: string, plan: DelayedCall) => Delayed<T>;

/** Creates a delayed task whose result a Future holds; see {@linkcode Client.persist}. */
export let persisted: <T>(task: Delayed<T>, future: Future<T>) => Delayed<T>;

/** Returns the call of a delayed task, or the Future that holds its result if it was persisted. */
export let planOf: (task: Delayed<unknown>) => DelayedCall | Future<unknown>;

/** Whether `value` is a delayed task of this copy of the package. */
export let isDelayed: (value: unknown) => value is Delayed<unknown>;

/**
 * A call that is not submitted yet, made by {@linkcode delayed}. Source:
 * https://docs.dask.org/en/stable/delayed.html
 *
 * ```ts
 * import { Client, delayed } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const double = delayed((x: number) => 2 * x);
 * const add = delayed((a: number, b: number) => a + b);
 * console.log(await add(double(10), double(11)).compute()); // 42
 * ```
 */
export class Delayed<out T> implements Disposable {
  readonly #plan: DelayedCall | Future<T>;
  readonly #name: string;

  private constructor(name: string, plan: DelayedCall | Future<T>) {
    this.#name = name;
    this.#plan = plan;
  }

  static {
    newDelayed = <R>(name: string, plan: DelayedCall) => new Delayed<R>(name, plan);
    persisted = <R>(task: Delayed<R>, future: Future<R>) => new Delayed<R>(task.#name, future);
    planOf = (task) => task.#plan;
    isDelayed = (value) => typeof value === "object" && value !== null && #plan in value;
  }

  /** Name of the function. */
  get name(): string {
    return this.#name;
  }

  /**
   * Runs the task and its dependencies on {@linkcode Client.current}, and returns the result. To choose the
   * client or get a Future, use `client.compute(task)`.
   *
   * @throws {TaskError} If a task failed.
   * @throws {DistributedError} With code `"NO_CLIENT"`, if no client is open.
   */
  async compute(options: WaitOptions & GraphOptions = {}): Promise<T> {
    checkOptions("Delayed.compute", options, COMPUTE_OPTIONS);
    const { fuse, ...wait } = options;
    const client = currentClient("Delayed.compute");
    using future = client.compute(this, fuse === undefined ? {} : { fuse }) as Future<T>;
    return await future.result(wait);
  }

  /**
   * Releases the result of a task from {@linkcode Client.persist}, like {@linkcode Future.release}. Tasks
   * that were already submitted with it still receive it. Does nothing for other delayed tasks.
   */
  release(): void {
    if (isFuture(this.#plan)) this.#plan.release();
  }

  /** Same as {@linkcode Delayed.release}, for `using`. */
  [Symbol.dispose](): void {
    this.release();
  }
}

showAs(Delayed.prototype, ({ name }) => ({ name }));
adviseAgainstSending(
  Delayed.prototype,
  "a delayed task is not a value; client.compute(task) gives its Future",
);

/**
 * Wraps `fn`, so that calling it returns a task of a graph. Nothing runs, and nothing is sent, until the
 * graph is passed to {@linkcode Client.compute}, {@linkcode Client.graph} or {@linkcode Client.persist}.
 * Arguments can contain other delayed tasks and Futures at any depth; the function receives their results.
 * Other arguments are copied at the call, which throws a `SerializationError` if they can't be sent.
 *
 * ```ts
 * import { Client, delayed } from "jsr:@dask/distributed";
 *
 * const load = delayed((month: number) => Array.from({ length: month }, (_, i) => i), { retries: 2 });
 * const total = delayed((parts: number[][]) => parts.flat().length);
 * const days = total([load(1), load(2), load(3)]); // runs nothing
 *
 * await using client = await Client.connect();
 * console.log(await client.compute(days).result()); // 6
 * ```
 *
 * @param fn A function that can be sent to workers, as for {@linkcode Client.submit}.
 * @param options Options for the tasks. They override those of the client that submits them.
 * @throws {TypeError} If `fn` can't be sent.
 */
export function delayed<P extends readonly unknown[], R>(
  fn: (...args: P) => R,
  options: TaskOptions = {},
): DelayedFunction<P, Awaited<R>> {
  checkArgument("delayed", "fn", fn, FUNCTION);
  checkTaskOptions(options, "delayed");
  if (typeof options.cache === "string") {
    throw wrongArgument(
      '"cache" of delayed can only be false, because a graph has one cache: use client.with({ cache }).compute()',
    );
  }
  const first = functionBody(fn as (...args: never[]) => unknown);
  // Outer variables are read now. Only the values of an explicit closure are read at each call.
  const source = first.isAutomatic === true ? placeholderFor(first) : fn as (...args: never[]) => unknown;
  const own = mergeOptions({}, options); // one object for all calls, so that they share a message
  return refuseAsTask((...given) => {
    const body = functionBody(source);
    const call = callOf(placeholderFor(body), argumentsFor(body, given), own);
    checkBesideClasses(body, given);
    return newDelayed(first.name, call);
  }, ALREADY_DELAYED);
}

const NO_HANDLES: readonly PlacedHandle[] = [];

/** @throws {TypeError} If an argument can't be serialized, or a handle is where it can't be replaced. */
// hot: per task
function callOf(fn: DelayedCall["fn"], given: readonly unknown[], options: TaskOptions): DelayedCall {
  let [plain, handles] = [given, NO_HANDLES];
  if (!isFlat(given)) {
    const found: PlacedHandle[] = [];
    const numberOf = handleNumbers();
    plain = replaceHandles(given, isHandle, (handle, path) => {
      found.push({ handle, path });
      return numberOf(handle);
    }, IN_ARGUMENTS) as readonly unknown[];
    handles = found.slice(); // without spare capacity, because a graph can have millions of calls
  }
  const args = snapshot(pack(plain));
  return { fn, args, handles, options, token: undefined, key: undefined, definition: undefined };
}

function isHandle(value: unknown): value is Handle {
  return isDelayed(value) || isFuture(value);
}

/** Makes later graphs use the result of `future` for a pure task too, for as long as the client holds it. */
export function reuseWhileHeld(task: Delayed<unknown>, future: Future<unknown>): void {
  const plan = planOf(task);
  if (!isFuture(plan)) plan.key = stateOf(future).key;
}

/**
 * Returns the state of a call that was submitted before, if the client still holds it. Its task is then used
 * as it is, because submitting its inputs again would rerun those that were freed.
 */
export function heldState(
  host: { readonly tasks: Pick<TaskRegistry, "get"> },
  { key, definition }: DelayedCall,
): KeyState | undefined { // hot: per task
  const state = key === undefined ? undefined : host.tasks.get(key);
  return state?.definition === definition ? state : undefined;
}
