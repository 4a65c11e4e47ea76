/** Submits tasks, and scatters and gathers values, with one fixed set of task options. */

import { absoluteFolder } from "./cache/location.ts";
import { wrongArgument } from "../internal/errors.ts";
import { FUNCTION, RECORD, text, type Validator } from "../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../runtime/options/options.ts";
import { actorOf } from "./actors.ts";
import { gather, GATHER_OPTIONS, type GatherOptions } from "./fetch/gather.ts";
import { SCATTER_OPTIONS, type Scatterer, type ScatterOptions } from "./fetch/scatter.ts";
import { watchStatics } from "./functions/bodies/changed_classes.ts";
import { functionBody, makerOf, ownBody } from "./functions/function_source.ts";
import { placeholderFor, refuseAsTask } from "./functions/bodies/known_bodies.ts";
import { pythonFunction } from "./functions/python_function.ts";
import type { Future } from "./futures/future.ts";
import { runOnWorkers } from "./run_on_workers.ts";
import type { Session } from "./session/session.ts";
import { type Delayed, GRAPH_OPTIONS, type GraphOptions, isDelayed, persisted } from "./graph/delayed.ts";
import { delayedIn, GraphSubmission } from "./graph/graph.ts";
import type { MapStreamOptions } from "./streams/result_stream.ts";
import { pathText, replaceFutures, replaceHandles, WITHOUT_PATHS } from "./submit/nested_futures.ts";
import { TaskSubmitter } from "./submit/task_submitter.ts";
import { timesOf } from "./options/retry_policy.ts";
import { checkTaskOptions, mergeOptions, type TaskOptions, withSignal } from "./options/task_options.ts";
import { KEY_PREFIX } from "./submit/tokenize.ts";
import type { AnyFunction } from "./functions/bodies/source_body.ts";

/**
 * A wrapper for a Python function: each call submits a task, and returns its Future immediately. See
 * {@linkcode Client.python}.
 */
export type PythonFunction<R> = (...args: readonly unknown[]) => Future<R>;

const PYTHON: Validator = { ...text(1, 1e6), wanted: 'a name such as "math:sqrt", or Python source' };

const DELAYED: Validator = { wanted: "a delayed task from delayed(fn)(…)", accepts: isDelayed };

/** A client, or a result of its `with`. */
interface AnySubmitter {
  with(): unknown;
}

/** Returns a submitter that lacks some options of `submitter`, and the values that it had for them. */
export let withoutOptions: <S extends AnySubmitter>(
  submitter: S,
  names: readonly (keyof TaskOptions)[],
) => [rest: ReturnType<S["with"]>, removed: TaskOptions];

/** Returns the session that a submitter belongs to. */
export let sessionOf: (submitter: AnySubmitter) => Session;

/** Implements `Submitter` on a session. `Client` has the generic signatures and the documentation. */
export class SessionSubmitter {
  readonly #session: Session;
  readonly #scatterer: Scatterer;
  readonly #tasks: TaskSubmitter;
  readonly #options: TaskOptions;

  /** @throws {TypeError | RangeError} If an option is unknown or has a wrong value. */
  constructor(session: Session, scatterer: Scatterer, options: TaskOptions) {
    this.#session = session;
    this.#scatterer = scatterer;
    this.#tasks = new TaskSubmitter(session, options);
    this.#options = mergeOptions(
      {},
      options.cache ? { ...options, cache: absoluteFolder(options.cache) } : options,
    );
  }

  static {
    sessionOf = (submitter) => (submitter.with() as SessionSubmitter).#session;
    withoutOptions = (submitter, names) => {
      const own = submitter.with() as SessionSubmitter;
      const only = (isNamed: boolean): TaskOptions =>
        Object.fromEntries(
          Object.entries(own.#options).filter(([name]) => names.some((one) => one === name) === isNamed),
        );
      return [new SessionSubmitter(own.#session, own.#scatterer, only(false)) as never, only(true)];
    };
  }

  with(options: TaskOptions = {}): SessionSubmitter {
    checkTaskOptions(options);
    return new SessionSubmitter(this.#session, this.#scatterer, mergeOptions(this.#options, options));
  }

  submit(fn: AnyFunction, ...args: readonly unknown[]): unknown {
    return this.#tasks.submit(fn, args);
  }

  map(fn: AnyFunction, ...iterables: unknown[]): unknown {
    return this.#tasks.map(fn, iterables);
  }

  mapStream(fn: (element: never) => unknown, source: unknown, options: MapStreamOptions = {}): unknown {
    return this.#tasks.mapStream(fn, source, options);
  }

  compute(value: unknown, options?: GraphOptions): unknown {
    const futures = this.#submitGraph("Client.compute", options, delayedIn(value));
    return replaceHandles(value, isDelayed, (task) => futures.get(task), WITHOUT_PATHS);
  }

  graph(tasks: Readonly<Record<string, Delayed<unknown>>>, options?: GraphOptions): unknown {
    checkArgument("Client.graph", "tasks", tasks, RECORD);
    const names = new Map<Delayed<unknown>, string>();
    for (const [name, task] of Object.entries(tasks)) {
      checkArgument("Client.graph", "name", name, KEY_PREFIX);
      checkArgument("Client.graph", name, task, DELAYED);
      if (!names.has(task)) names.set(task, name);
    }
    const futures = this.#submitGraph("Client.graph", options, names.keys(), names);
    return Object.fromEntries(Object.entries(tasks).map(([name, task]) => [name, futures.get(task)]));
  }

  persist(value: unknown, options?: GraphOptions): unknown {
    const futures = this.#submitGraph("Client.persist", options, delayedIn(value));
    return replaceHandles(value, isDelayed, (task) => {
      return persisted(task, futures.get(task) as Future<unknown>);
    }, WITHOUT_PATHS);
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

  run(fn: AnyFunction, ...args: unknown[]): Promise<unknown> {
    return runOnWorkers(this.#session, fn, args, this.#options);
  }

  async actor(make: AnyFunction, ...args: unknown[]): Promise<unknown> {
    checkArgument("Client.actor", "make", make, FUNCTION);
    const tasks = new TaskSubmitter(this.#session, { ...this.#options, pure: false }, true);
    const body = ownBody(makerOf(make), functionBody);
    const future = tasks.submit(placeholderFor(body), args);
    const { retries, signal, timeout } = this.#options;
    const statics = body.objects === undefined ? undefined : watchStatics(make);
    return await actorOf(this.#session, future, timesOf(retries), { signal, timeout }, body.objects, statics);
  }

  python(fn: string, keywords: Readonly<Record<string, unknown>> = {}): PythonFunction<unknown> {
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
    return refuseAsTask((...args) => this.#tasks.submitPython(body, args), {
      why: "each call of it submits a task for Python",
      whatToDo: "call it: f(x), or xs.map((x) => f(x))",
    });
  }

  async gather(value: unknown, options?: GatherOptions): Promise<unknown> {
    checkOptions("Client.gather", options, GATHER_OPTIONS);
    using deadline = this.#session.lifecycle.deadline(
      withSignal(options ?? {}, this.#options.signal),
      "gather",
    );
    return await gather(value, options ?? {}, deadline);
  }

  async scatter(value: unknown, options: ScatterOptions = {}): Promise<Future<unknown>> {
    checkOptions("Client.scatter", options, SCATTER_OPTIONS);
    const { workers, allowOtherWorkers = false, pure, key } = this.#options;
    if (key !== undefined) checkArgument("Client.scatter", "key", key, KEY_PREFIX);
    const defaults = {
      ...workers !== undefined && !allowOtherWorkers && { workers },
      ...pure !== undefined && { hash: pure },
    };
    const all = { ...defaults, ...withSignal(options, this.#options.signal) };
    return await this.#scatterer.scatter(value, all, key);
  }
}
