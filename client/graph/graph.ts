/**
 * Submits a graph of delayed tasks within one event-loop turn, so that the scheduler receives and orders it
 * as a whole.
 */

import { wrongArgument } from "../../internal/errors.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { type Future, isFuture, isReleased, stateOf } from "../futures/future.ts";
import { newSiblings } from "../futures/unawaited_tasks.ts";
import type { KeyState } from "../state/key_state.ts";
import { type CachedGraph, cachedGraph } from "./cached_graph.ts";
import { absoluteFolder } from "../cache/location.ts";
import { referenceAt, referenceTo } from "../submit/arguments.ts";
import {
  type Delayed,
  type DelayedCall,
  heldState,
  isDelayed,
  type PlacedHandle,
  planOf,
} from "./delayed.ts";
import { fuseChains } from "./fusion.ts";
import { replaceHandles, WITHOUT_PATHS } from "../submit/nested_futures.ts";
import {
  type LinkedArguments,
  ownStates,
  refusalBy,
  type SubmitHost,
  TaskSubmitter,
} from "../submit/task_submitter.ts";
import { type TaskOptions, withSignal } from "../options/task_options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";

/** A task whose inputs are being submitted. */
interface OpenTask extends LinkedArguments {
  readonly task: Delayed<unknown>;
  readonly call: DelayedCall;
  /**
   * The key and path of each input (delayed task or Future); the first `linked` entries are filled. The array
   * is allocated at its exact size, because it stays in memory until the scheduler has acknowledged the task.
   */
  readonly references: Reference[];
  /** Number of entries in `references` that are filled so far. */
  linked: number;
  readonly inputs: KeyState[];
}

const NONE: readonly never[] = [];
const NO_OPTIONS: TaskOptions = {};

/** Returns all delayed tasks in `value`, each once. */
export function delayedIn(value: unknown): Set<Delayed<unknown>> {
  const found = new Set<Delayed<unknown>>();
  replaceHandles(value, isDelayed, (task) => {
    found.add(task);
    return task;
  }, WITHOUT_PATHS);
  return found;
}

/** Submits one graph. */
export class GraphSubmission {
  readonly #host: SubmitHost;
  readonly #options: TaskOptions;
  readonly #names: ReadonlyMap<Delayed<unknown>, string>;
  /** Submitters by the options of the tasks: tasks with the same options share a message. */
  readonly #submitters = new Map<TaskOptions, TaskSubmitter>();
  /**
   * The state of each submitted task. States are stored instead of Futures, because Futures cost more and
   * only the requested tasks need one.
   */
  readonly #states = new Map<Delayed<unknown>, KeyState>();
  /** Tasks with a signal of their own. */
  readonly #signalled = new Set<KeyState>();
  /** The fused call for each chain, by the chain's last task. */
  #fused: ReadonlyMap<Delayed<unknown>, DelayedCall> | undefined = undefined;
  /** How the graph uses the cache, if there is one. */
  #cached: CachedGraph | undefined = undefined;

  /**
   * @param options Default options for all tasks.
   * @param names Key prefixes of tasks. Default: the names of their functions.
   */
  constructor(
    host: SubmitHost,
    options: TaskOptions,
    names: ReadonlyMap<Delayed<unknown>, string> = new Map(),
  ) {
    this.#host = host;
    this.#options = options;
    this.#names = names;
  }

  /**
   * Submits the distinct tasks in `wanted`, and their dependencies. Returns Futures of `wanted` only:
   * intermediate results are freed after their last use.
   *
   * @param fuse Whether each linear chain becomes one task. Not with a cache, which stores each result.
   * @throws {TypeError} If a task can't be sent. No task of the graph is kept then.
   */
  submit(wanted: Iterable<Delayed<unknown>>, fuse = false): ReadonlyMap<Delayed<unknown>, Future<unknown>> {
    const tasks = [...wanted];
    const { cache } = this.#options;
    if (cache) this.#cached = cachedGraph(this.#host, tasks, this.#options, absoluteFolder(cache));
    else if (fuse) this.#fused = fuseChains(this.#host, tasks, this.#options);
    const found = new Map<Delayed<unknown>, Future<unknown>>();
    try {
      for (const task of tasks) this.#submitWithInputs(task);
      const siblings = newSiblings();
      for (const task of tasks) found.set(task, this.#host.tasks.future(this.#stateOf(task), siblings));
      if (this.#cached !== undefined) {
        holdInputs(this.#host, this.#cached.inputs, found.values().map(stateOf));
      }
    } finally {
      const unwanted: KeyState[] = [];
      this.#states.forEach((state, task) => !found.has(task) && unwanted.push(state));
      this.#release(unwanted, found);
    }
    return found;
  }

  /**
   * Releases a graph's intermediate tasks. A task with its own abort signal is released later: once it has
   * ended, or all `results` have. The client must know whether such a task is still pending, and it gets
   * reports only for keys that it holds.
   */
  #release(inner: KeyState[], results: ReadonlyMap<unknown, Future<unknown>>): void {
    const host = this.#host;
    if (this.#signalled.size === 0) return host.tasks.release(inner);
    const open = [...new Set(results.values().map(stateOf))].filter(({ ended }) => !ended);
    const waits = (state: KeyState) => open.length > 0 && this.#signalled.has(state) && !state.ended;
    const kept = new Set<KeyState>();
    const others: KeyState[] = [];
    for (const state of inner) {
      if (waits(state) && !kept.has(state)) kept.add(state);
      else others.push(state);
    }
    host.tasks.release(others);
    for (const state of kept) {
      host.tasks.watch(state, () => kept.delete(state) && host.tasks.release([state]));
    }
    let left = open.length;
    const onResult = () => {
      if (--left > 0) return;
      const rest = [...kept];
      kept.clear();
      host.tasks.release(rest);
    };
    for (const state of open) host.tasks.watch(state, onResult);
  }

  /**
   * Returns a task's state. A persisted result is requested again, so that each Future is released
   * separately.
   */
  #stateOf(task: Delayed<unknown>): KeyState {
    const plan = planOf(task);
    if (!isFuture(plan)) return this.#states.get(task) as KeyState;
    return this.#submitterOf(NO_OPTIONS).desireAgain(stateOf(plan), ownStates(this.#host, [plan]));
  }

  /**
   * Submits a task and its inputs depth first, so that results are consumed before more are computed. It uses
   * an explicit stack instead of recursion, because chains can be very long.
   */
  #submitWithInputs(first: Delayed<unknown>): void { // hot: per task
    const plan = planOf(first);
    if (isFuture(plan) && isReleased(plan)) {
      throw wrongArgument(
        `Cannot submit "${first.name}": it is a persisted task whose result has been released`,
      );
    }
    if (isFuture(plan) || this.#states.has(first)) return;
    const stack: OpenTask[] = [];
    this.#begin(first, plan, stack);
    for (let open = stack.at(-1); open !== undefined; open = stack.at(-1)) {
      if (open.linked < open.call.handles.length) this.#link(open, stack);
      else {
        this.#submitCall(open.task, open.call, open);
        stack.pop();
      }
    }
  }

  /** Returns the state of a task that has no inputs to submit first. Pushes any other task on `stack`. */
  // hot: per task
  #begin(task: Delayed<unknown>, own: DelayedCall, stack: OpenTask[]): KeyState | undefined {
    const held = heldState(this.#host, own);
    if (held !== undefined) return this.#keep(task, own, this.#submitterOf(own.options).desireAgain(held));
    const call = this.#fused?.get(task) ?? own;
    const { args, handles: { length } } = call;
    if (length === 0) return this.#submitCall(task, call, { args, references: NONE, inputs: NONE });
    stack.push({ task, call, args, references: new Array(length), linked: 0, inputs: [] });
    return undefined;
  }

  /**
   * Resolves the reference to the next input of `open`. If that input has inputs itself, it is pushed on the
   * stack instead, and this is called again after it was submitted.
   */
  #link(open: OpenTask, stack: OpenTask[]): void { // hot: per input
    const { handle, path } = open.call.handles[open.linked] as PlacedHandle;
    const plan = isDelayed(handle) ? planOf(handle) : handle;
    if (isFuture(plan)) {
      open.references[open.linked++] = referenceTo(plan, path, refusalBy(this.#host));
      for (const state of ownStates(this.#host, [plan])) open.inputs.push(state);
      return;
    }
    const task = handle as Delayed<unknown>;
    const state = this.#states.get(task) ?? this.#begin(task, plan, stack);
    if (state === undefined) return;
    open.references[open.linked++] = referenceAt(state.key, path);
    open.inputs.push(state);
  }

  #submitCall(task: Delayed<unknown>, call: DelayedCall, args: LinkedArguments): KeyState { // hot: per task
    const { fn, options } = call;
    const hasKey = options.key !== undefined;
    const name = hasKey ? undefined : this.#names.get(task);
    const submitter = name === undefined
      ? this.#submitterOf(options)
      : new TaskSubmitter(this.#host, { ...this.#optionsOf(options), key: name });
    const token = hasKey ? undefined : call.token ??= this.#host.platform.ids.token();
    const state = submitter.submitPart(fn, args, token, this.#cached?.tasks.get(task));
    if (!submitter.pure || call.handles.some(mayRerun)) {
      const own = planOf(task) as DelayedCall;
      own.key = state.key;
      own.definition = state.definition;
    }
    return this.#keep(task, call, state);
  }

  #keep(task: Delayed<unknown>, { options }: DelayedCall, state: KeyState): KeyState { // hot: per task
    if (options.signal !== undefined) this.#signalled.add(state);
    this.#states.set(task, state);
    return state;
  }

  /** A task's own options override the client's, but both signals apply. */
  #optionsOf(own: TaskOptions): TaskOptions {
    return { ...this.#options, ...withSignal(own, this.#options.signal) };
  }

  #submitterOf(options: TaskOptions): TaskSubmitter {
    let submitter = this.#submitters.get(options);
    if (submitter === undefined) {
      submitter = new TaskSubmitter(this.#host, this.#optionsOf(options));
      this.#submitters.set(options, submitter);
    }
    return submitter;
  }
}

/** Whether submitting an input again could run an impure task again. */
function mayRerun({ handle }: PlacedHandle): boolean {
  const plan = isDelayed(handle) ? planOf(handle) : handle;
  return !isFuture(plan) && plan.key !== undefined;
}

/**
 * Holds the keys `inputs` of a cached graph until all `results` have ended. A skipped task may have to run
 * after all, but the scheduler forgets a released scattered value as soon as the tasks that take it have
 * finished.
 */
function holdInputs(host: SubmitHost, inputs: Iterable<Key>, results: Iterable<KeyState>): void {
  const open = new Set(Iterator.from(results).filter(({ ended }) => !ended));
  const held = open.size === 0 ? [] : Array.from(inputs, (key) => host.tasks.desire(key));
  if (held.length === 0) return;
  for (const state of open) {
    host.tasks.watch(state, () => {
      open.delete(state);
      if (open.size === 0) host.tasks.release(held);
    });
  }
}
