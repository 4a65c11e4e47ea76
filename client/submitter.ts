/** Submits tasks, and scatters and gathers values, with one fixed set of task options. */

import { wrongArgument } from "../internal/errors.ts";
import { FUNCTION, RECORD, text, type Validator } from "../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../internal/options/options.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { type Actor, type ActorMaker, actorOf } from "./actors.ts";
import { gather, GATHER_OPTIONS, type GatherOptions } from "./fetch/gather.ts";
import { SCATTER_OPTIONS, type Scatterer, type ScatterOptions } from "./fetch/scatter.ts";
import { makerOf } from "./functions/function_source.ts";
import { refuseAsTask } from "./functions/known_bodies.ts";
import { pythonFunction } from "./functions/python_function.ts";
import type { Future } from "./futures/future.ts";
import { runOnWorkers } from "./run_on_workers.ts";
import type { Session } from "./session/session.ts";
import {
  type Computed,
  type Delayed,
  GRAPH_OPTIONS,
  type GraphOptions,
  isDelayed,
  persisted,
} from "./graph/delayed.ts";
import { delayedIn, GraphSubmission } from "./graph/graph.ts";
import type { MapStreamOptions, ResultStream } from "./streams/result_stream.ts";
import { pathText, replaceFutures, replaceHandles, WITHOUT_PATHS } from "./submit/nested_futures.ts";
import { TaskSubmitter } from "./submit/submit.ts";
import { timesOf } from "./submit/retry_policy.ts";
import { checkTaskOptions, mergeOptions, type TaskOptions, withSignal } from "./submit/task_options.ts";
import { KEY_PREFIX } from "./submit/tokenize.ts";
import type {
  ArgsOf,
  Fitting,
  Gathered,
  MapArgs,
  MapStreamArgs,
  Resolved,
  RowOf,
  TaskArgs,
  Unresolved,
} from "./submit/types.ts";

/** The task methods of a client, bound to a fixed set of options; see {@linkcode Client.with}. */
export interface Submitter {
  /** Returns a submitter with this one's options, overridden by `options`. */
  with(options?: TaskOptions): Submitter;
  /** Runs `fn(...args)` on a worker and returns a Future immediately; see {@linkcode Client.submit}. */
  submit<A extends unknown[], F extends (...args: ArgsOf<A>) => unknown>(
    fn: F,
    ...args: A & Fitting<A, F>
  ): Future<Awaited<ReturnType<F>>>;
  /**
   * Overload of `submit` for functions whose parameter types can't be inferred from the arguments, such as
   * tuples.
   */
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: TaskArgs<NoInfer<P>>
  ): Future<Awaited<R>>;
  /** Overload of `submit` for plain values. With four overloads, TypeScript explains only the last. */
  submit<P extends readonly unknown[], R>(fn: (...args: P) => R, ...args: NoInfer<P>): Future<Awaited<R>>;
  /** Overload of `submit` for values and Futures, which makes the error for a wrong argument short. */
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: { [I in keyof P]: P[I] | Future<P[I]> }
  ): Future<Awaited<R>>;
  /** Calls `fn` once per element of the iterables; see {@linkcode Client.map}. */
  map<I extends (Iterable<unknown> & object)[], F extends (...args: RowOf<I>) => unknown>(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): Future<Awaited<ReturnType<F>>>[];
  /**
   * Overload of `map` for functions whose parameter types can't be inferred from the elements, such as
   * tuples.
   */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapArgs<NoInfer<P>>
  ): Future<Awaited<R>>[];
  /** Overload for async iterables: calls `fn` as the elements arrive; see {@linkcode Client.map}. */
  map<
    I extends (Iterable<unknown> & object | AsyncIterable<unknown>)[],
    F extends (...args: RowOf<I>) => unknown,
  >(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): AsyncIterableIterator<Future<Awaited<ReturnType<F>>>>;
  /**
   * Overload of `map` for async iterables, if the parameter types of `fn` can't be inferred from the
   * elements.
   */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapStreamArgs<NoInfer<P>>
  ): AsyncIterableIterator<Future<Awaited<R>>>;
  /** Yields the results of `fn` over the elements of a source; see {@linkcode Client.mapStream}. */
  mapStream<T, R>(
    fn: (element: NoInfer<Resolved<T>>) => R,
    source: Iterable<T> | AsyncIterable<T>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  /**
   * Overload of `mapStream` for a function whose parameter type can't be inferred from the elements, such as
   * a tuple.
   */
  mapStream<E, R>(
    fn: (element: E) => R,
    source: Iterable<Unresolved<NoInfer<E>>> | AsyncIterable<Unresolved<NoInfer<E>>>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  /** Submits delayed tasks; see {@linkcode Client.compute}. */
  compute<const T>(value: T, options?: GraphOptions): Computed<T>;
  /** Submits a graph of named tasks; see {@linkcode Client.graph}. */
  graph<const Tasks extends Readonly<Record<string, Delayed<unknown>>>>(
    tasks: Tasks,
    options?: GraphOptions,
  ): Computed<Tasks>;
  /** Submits delayed tasks, and keeps their results on the cluster; see {@linkcode Client.persist}. */
  persist<const T>(value: T, options?: GraphOptions): T;
  /** Calls a function once on each worker; see {@linkcode Client.run}. */
  run<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: P
  ): Promise<Record<Address, Awaited<R>>>;
  /** Creates an object on a worker, and returns a proxy for its methods; see {@linkcode Client.actor}. */
  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>>;
  /** Overload for arguments that contain Futures: `make` receives their results. */
  actor<P extends unknown[], T extends object>(
    make: ActorMaker<P, T>,
    ...args: TaskArgs<NoInfer<P>>
  ): Promise<Actor<T>>;
  /** Returns a Python function whose calls are tasks; see {@linkcode Client.python}. */
  python<R = unknown>(fn: string, keywords?: Readonly<Record<string, unknown>>): PythonFunction<R>;
  /** Returns `value` with every Future replaced by its result; see {@linkcode Client.gather}. */
  gather<const T, const O extends GatherOptions = GatherOptions>(
    value: T,
    options?: O & GatherOptions,
  ): Promise<Gathered<T, O>>;
  /** Stores a value on workers; see {@linkcode Client.scatter}. */
  scatter<T>(value: T, options?: ScatterOptions): Promise<Future<T>>;
}

/**
 * A wrapper for a Python function: each call submits a task, and returns its Future immediately. See
 * {@linkcode Client.python}.
 */
export type PythonFunction<R> = (...args: readonly unknown[]) => Future<R>;

const PYTHON: Validator = { ...text(1, 1e6), wanted: 'a name such as "math:sqrt", or Python source' };

const DELAYED: Validator = { wanted: "a delayed task from delayed(fn)(…)", accepts: isDelayed };

/** Returns a submitter that lacks some options of `submitter`, and the values that it had for them. */
export let withoutOptions: (
  submitter: Submitter,
  names: readonly (keyof TaskOptions)[],
) => [rest: Submitter, removed: TaskOptions];

/** Returns the session that a submitter belongs to. */
export let sessionOf: (submitter: Submitter) => Session;

/** Implements {@linkcode Submitter} on a session. */
export class SessionSubmitter implements Submitter {
  readonly #session: Session;
  readonly #scatterer: Scatterer;
  readonly #tasks: TaskSubmitter;
  readonly #options: TaskOptions;

  /** @throws {TypeError | RangeError} If an option is unknown or has a wrong value. */
  constructor(session: Session, scatterer: Scatterer, options: TaskOptions) {
    this.#session = session;
    this.#scatterer = scatterer;
    this.#tasks = new TaskSubmitter(session, options);
    this.#options = mergeOptions({}, options);
  }

  static {
    sessionOf = (submitter) => (submitter.with() as SessionSubmitter).#session;
    withoutOptions = (submitter, names) => {
      const own = submitter.with() as SessionSubmitter;
      const only = (isNamed: boolean): TaskOptions =>
        Object.fromEntries(
          Object.entries(own.#options).filter(([name]) => names.some((one) => one === name) === isNamed),
        );
      return [new SessionSubmitter(own.#session, own.#scatterer, only(false)), only(true)];
    };
  }

  with(options: TaskOptions = {}): Submitter {
    checkTaskOptions(options);
    return new SessionSubmitter(this.#session, this.#scatterer, mergeOptions(this.#options, options));
  }

  submit<A extends unknown[], F extends (...args: ArgsOf<A>) => unknown>(
    fn: F,
    ...args: A & Fitting<A, F>
  ): Future<Awaited<ReturnType<F>>>;
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: TaskArgs<NoInfer<P>>
  ): Future<Awaited<R>>;
  submit(fn: (...args: never[]) => unknown, ...args: readonly unknown[]): unknown {
    return this.#tasks.submit(fn, args);
  }

  map<I extends (Iterable<unknown> & object)[], F extends (...args: RowOf<I>) => unknown>(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): Future<Awaited<ReturnType<F>>>[];
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapArgs<NoInfer<P>>
  ): Future<Awaited<R>>[];
  map<
    I extends (Iterable<unknown> & object | AsyncIterable<unknown>)[],
    F extends (...args: RowOf<I>) => unknown,
  >(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): AsyncIterableIterator<Future<Awaited<ReturnType<F>>>>;
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapStreamArgs<NoInfer<P>>
  ): AsyncIterableIterator<Future<Awaited<R>>>;
  map(fn: (...args: never[]) => unknown, ...iterables: unknown[]): unknown {
    return this.#tasks.map(fn, iterables);
  }

  mapStream<T, R>(
    fn: (element: NoInfer<Resolved<T>>) => R,
    source: Iterable<T> | AsyncIterable<T>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  mapStream<E, R>(
    fn: (element: E) => R,
    source: Iterable<Unresolved<NoInfer<E>>> | AsyncIterable<Unresolved<NoInfer<E>>>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  mapStream(fn: (element: never) => unknown, source: unknown, options: MapStreamOptions = {}): unknown {
    return this.#tasks.mapStream(fn, source, options);
  }

  compute<const T>(value: T, options?: GraphOptions): Computed<T> {
    const futures = this.#submitGraph("Client.compute", options, delayedIn(value));
    return replaceHandles(value, isDelayed, (task) => futures.get(task), WITHOUT_PATHS) as Computed<T>;
  }

  graph<const Tasks extends Readonly<Record<string, Delayed<unknown>>>>(
    tasks: Tasks,
    options?: GraphOptions,
  ): Computed<Tasks> {
    checkArgument("Client.graph", "tasks", tasks, RECORD);
    const names = new Map<Delayed<unknown>, string>();
    for (const [name, task] of Object.entries(tasks)) {
      checkArgument("Client.graph", "name", name, KEY_PREFIX);
      checkArgument("Client.graph", name, task, DELAYED);
      if (!names.has(task)) names.set(task, name);
    }
    const futures = this.#submitGraph("Client.graph", options, names.keys(), names);
    return Object.fromEntries(
      Object.entries(tasks).map(([name, task]) => [name, futures.get(task)]),
    ) as Computed<Tasks>;
  }

  persist<const T>(value: T, options?: GraphOptions): T {
    const futures = this.#submitGraph("Client.persist", options, delayedIn(value));
    return replaceHandles(value, isDelayed, (task) => {
      return persisted(task, futures.get(task) as Future<unknown>);
    }, WITHOUT_PATHS) as T;
  }

  /** Submits delayed tasks. Returns their Futures. */
  #submitGraph(
    what: string,
    given: GraphOptions = {},
    tasks: Iterable<Delayed<unknown>>,
    names?: ReadonlyMap<Delayed<unknown>, string>,
  ): ReadonlyMap<Delayed<unknown>, Future<unknown>> {
    checkOptions(what, given, GRAPH_OPTIONS);
    const { key, ...options } = this.#options;
    if (key !== undefined) {
      throw wrongArgument(
        `${what} does not support the "key" option, because a graph has many tasks: ` +
          `name them with client.graph({ name: task })`,
      );
    }
    this.#session.lifecycle.checkOpen();
    const fuse = given.fuse ?? this.#session.config.boolean("optimization.fuse.delayed");
    return new GraphSubmission(this.#session, options, names).submit(tasks, fuse);
  }

  async run<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: P
  ): Promise<Record<Address, Awaited<R>>> {
    const results = await runOnWorkers(
      this.#session,
      fn as (...args: never[]) => unknown,
      args,
      this.#options,
    );
    return results as Record<Address, Awaited<R>>;
  }

  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>>;
  actor<P extends unknown[], T extends object>(
    make: ActorMaker<P, T>,
    ...args: TaskArgs<NoInfer<P>>
  ): Promise<Actor<T>>;
  async actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>> {
    checkArgument("Client.actor", "make", make, FUNCTION);
    const tasks = new TaskSubmitter(this.#session, { ...this.#options, pure: false }, true);
    const future = tasks.submit(makerOf(make as (...args: never[]) => unknown), args);
    const { retries, signal, timeout } = this.#options;
    return await actorOf<T>(this.#session, future, timesOf(retries), { signal, timeout });
  }

  python<R = unknown>(fn: string, keywords: Readonly<Record<string, unknown>> = {}): PythonFunction<R> {
    checkArgument("Client.python", "fn", fn, PYTHON);
    checkArgument("Client.python", "keywords", keywords, RECORD);
    replaceFutures(keywords, (_, path) => {
      throw wrongArgument(
        `Client.python: ${
          pathText("keywords", path)
        } is a Future, but keyword arguments can't contain Futures. ` +
          "Pass it as a positional argument when calling the function",
      );
    });
    const body = pythonFunction(fn, keywords);
    return refuseAsTask((...args) => this.#tasks.submitPython(body, args) as Future<R>, {
      why: "each call of it submits a task for Python",
      whatToDo: "call it: f(x), or xs.map((x) => f(x))",
    });
  }

  async gather<const T, const O extends GatherOptions = GatherOptions>(
    value: T,
    options?: O & GatherOptions,
  ): Promise<Gathered<T, O>> {
    checkOptions("Client.gather", options, GATHER_OPTIONS);
    using deadline = this.#session.lifecycle.deadline(
      withSignal(options ?? {}, this.#options.signal),
      "gather",
    );
    return await gather(value, options ?? {}, deadline) as Gathered<T, O>;
  }

  async scatter<T>(value: T, options: ScatterOptions = {}): Promise<Future<T>> {
    checkOptions("Client.scatter", options, SCATTER_OPTIONS);
    const { workers, allowOtherWorkers = false, pure, key } = this.#options;
    if (key !== undefined) checkArgument("Client.scatter", "key", key, KEY_PREFIX);
    const defaults = {
      ...workers !== undefined && !allowOtherWorkers && { workers },
      ...pure !== undefined && { hash: pure },
    };
    const all = { ...defaults, ...withSignal(options, this.#options.signal) };
    return await this.#scatterer.scatter(value, all, key) as Future<T>;
  }
}
