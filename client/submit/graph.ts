/**
 * Submits graphs of delayed tasks, in one turn: the scheduler gets a graph as a whole, and orders it.
 *
 * @module
 */

import { wrongArgument } from "../../internal/errors.ts";
import { type Future, keyOfFuture } from "../futures/future.ts";
import { type Delayed, type DelayedCall, isDelayed, planOf } from "./delayed.ts";
import { replaceHandles } from "./structure.ts";
import { type SubmitHost, TaskSubmitter } from "./submit.ts";
import type { TaskOptions } from "./task_options.ts";
import { randomToken } from "./token.ts";

/** Ends of the keys of tasks that are not pure. As in Dask, such a task has one key wherever it is used. */
const tokens = new WeakMap<Delayed<unknown>, string>();

/** Returns all delayed tasks in `value`, each once. */
export function delayedIn(value: unknown): Set<Delayed<unknown>> {
  const found = new Set<Delayed<unknown>>();
  replaceHandles(value, isDelayed, (task) => {
    found.add(task);
    return task;
  });
  return found;
}

/** Submits one graph. */
export class GraphSubmission {
  readonly #host: SubmitHost;
  readonly #options: TaskOptions;
  readonly #names: ReadonlyMap<Delayed<unknown>, string>;
  /** Submitters by the options of the tasks: tasks with the same options share a message. */
  readonly #submitters = new Map<TaskOptions, TaskSubmitter>();
  readonly #futures = new Map<Delayed<unknown>, Future<unknown>>();
  /** Tasks whose inputs are being submitted. */
  readonly #open = new Set<Delayed<unknown>>();

  /**
   * @param options Options of all tasks that don't say something else.
   * @param names Names of tasks, with which their keys begin. Default: the names of their functions.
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
   * Submits tasks, and those that they need. Returns Futures of the former alone: the results of the others
   * are freed when they have been used.
   *
   * @throws {TypeError} If a task can't be sent, or needs itself. Then none is kept.
   */
  submit(wanted: Iterable<Delayed<unknown>>): ReadonlyMap<Delayed<unknown>, Future<unknown>> {
    const found = new Map<Delayed<unknown>, Future<unknown>>();
    try {
      for (const task of wanted) {
        const future = this.#submitWithInputs(task);
        found.set(task, isHeld(task) ? this.#another(future) : future);
      }
    } catch (error) {
      found.clear();
      throw error;
    } finally {
      for (const [task, future] of this.#futures) {
        if (!isHeld(task) && !found.has(task)) future.release();
      }
    }
    return found;
  }

  /** Returns another Future of the same result, so that each can be released alone. */
  #another(future: Future<unknown>): Future<unknown> {
    return this.#host.future(this.#host.desire(keyOfFuture(future)));
  }

  /** Depth first, so that results are used before more are computed. Chains are too long to recurse. */
  #submitWithInputs(first: Delayed<unknown>): Future<unknown> {
    const stack = [first];
    for (let task = stack.at(-1); task !== undefined; task = stack.at(-1)) {
      const plan = planOf(task);
      if (this.#futures.has(task)) stack.pop();
      else if (!("fn" in plan)) this.#futures.set(task, plan);
      else if (this.#open.delete(task) || !this.#pushInputs(task, plan, stack)) {
        this.#futures.set(task, this.#submitCall(task, plan));
        stack.pop();
      }
    }
    return this.#futures.get(first) as Future<unknown>;
  }

  /** Pushes the inputs that are not submitted yet, the first one last. Returns whether there are any. */
  #pushInputs(task: Delayed<unknown>, { args }: DelayedCall, stack: Delayed<unknown>[]): boolean {
    const inputs: Delayed<unknown>[] = [];
    replaceHandles(args, isDelayed, (input) => this.#futures.has(input) || inputs.push(input));
    if (inputs.length === 0) return false;
    this.#open.add(task);
    for (const input of inputs.reverse()) { // they can be too many for the arguments of one call
      if (this.#open.has(input)) {
        throw wrongArgument(`Cannot submit "${input.name}": it needs its own result`);
      }
      stack.push(input);
    }
    return true;
  }

  #submitCall(task: Delayed<unknown>, { fn, args, options }: DelayedCall): Future<unknown> {
    const given = replaceHandles(args, isDelayed, (input) => this.#futures.get(input), {
      sets: false,
      root: "args",
    }) as readonly unknown[];
    if (options.key !== undefined) return this.#submitterOf(options).submit(fn, given);
    const name = this.#names.get(task);
    const submitter = name === undefined
      ? this.#submitterOf(options)
      : new TaskSubmitter(this.#host, { ...this.#options, ...options, key: name });
    let token = tokens.get(task);
    if (token === undefined) tokens.set(task, token = randomToken(this.#host.platform.ids));
    return submitter.submitPart(fn, given, token);
  }

  #submitterOf(options: TaskOptions): TaskSubmitter {
    let submitter = this.#submitters.get(options);
    if (submitter === undefined) {
      submitter = new TaskSubmitter(this.#host, { ...this.#options, ...options });
      this.#submitters.set(options, submitter);
    }
    return submitter;
  }
}

/** Whether a task's result is held by a Future of its own. */
function isHeld(task: Delayed<unknown>): boolean {
  return !("fn" in planOf(task));
}
