/**
 * Says how the Futures of a program must end, by evaluating it here.
 *
 * A Future is cancelled exactly if its task, or one that it needs, was cancelled after it was submitted: by
 * its own client, or by another one with `force`.
 */

import type { Argument, FunctionName } from "./program.ts";

/** How a Future ends: with a number, an error, or cancelled. */
export type Outcome = number | "error" | "cancelled";

/** The functions. An error is passed on by whatever takes it. */
export const FUNCTIONS: Readonly<Record<FunctionName, (...args: number[]) => number>> = {
  inc: (x = 0) => x + 1,
  dbl: (x = 0) => (2 * x) % 1_000_003,
  add: (x = 0, y = 0) => (x + y) % 1_000_003,
  fail: (x = 0) => {
    throw new Error(`no ${x}`);
  },
};

/** Most tasks that are submitted again with one. */
const LARGEST_REPEATED = 12;

interface Call {
  readonly fn: FunctionName;
  readonly args: readonly Argument[];
}

/** A task as the scheduler has it. */
interface Task {
  readonly key: string;
  /** Function and arguments; undefined for a scattered value. */
  readonly call: Call | undefined;
  readonly outcome: Outcome;
  /** Keys of this task and all that it needs. */
  readonly closure: ReadonlySet<string>;
}

interface Future {
  readonly client: number;
  readonly task: Task;
  state: "alive" | "cancelled" | "released" | "detached";
}

/** The Futures of a program. */
export class Oracle {
  readonly #futures: Future[] = [];
  /** What the names that the program chose stand for. */
  readonly #named: Map<string, Task> = new Map();

  /** Adds a Future of a task; returns its number. */
  submit(client: number, fn: FunctionName, args: readonly Argument[], name: string | undefined): number {
    const inputs = args.map((arg) => typeof arg === "number" ? arg : this.#of(arg.future));
    const isCancelled = inputs.some((input) => {
      return typeof input !== "number" && input.client === client && input.state === "cancelled";
    });
    if (isCancelled) return this.#add(client, define(fn, args, inputs, name), true);
    const task = this.#known(name) ?? define(fn, args, inputs, name);
    // Perhaps the name still stands for an input of a task whose other inputs are gone.
    const isOpen = this.#futures.some(({ task, state }) =>
      state === "detached" && task.closure.has(name ?? "")
    );
    if (isOpen) return this.#futures.push({ client, task, state: "detached" }) - 1;
    if (name !== undefined) this.#named.set(name, task);
    return this.#add(client, task, false);
  }

  /** Adds a Future of a value; returns its number. */
  scatter(client: number, value: number): number {
    const key = `value(${value})`;
    return this.#add(client, { key, call: undefined, outcome: value, closure: new Set([key]) }, false);
  }

  #add(client: number, task: Task, isCancelled: boolean): number {
    return this.#futures.push({ client, task, state: isCancelled ? "cancelled" : "alive" }) - 1;
  }

  /** The task that a name stands for: the first one, as long as anybody needs it. */
  #known(name: string | undefined): Task | undefined {
    if (name === undefined) return undefined;
    const isNeeded = this.#futures.some(({ task, state }) => state === "alive" && task.closure.has(name));
    return isNeeded ? this.#named.get(name) : undefined;
  }

  /** A client cancels Futures. */
  cancel(client: number, futures: readonly number[], force: boolean): void {
    const keys = new Set(futures.map((future) => this.#of(future).task.key));
    for (const future of this.#futures) {
      if (future.state !== "alive" || (future.client !== client && !force)) continue;
      if (!future.task.closure.isDisjointFrom(keys)) future.state = "cancelled";
    }
    this.#detach();
  }

  /** A Future is released. */
  release(future: number): void {
    this.#of(future).state = "released";
    this.#detach();
  }

  /**
   * A value is gone with its last Future. Results that were made of it stay, but nothing ties them to their
   * inputs, so it is left open what becomes of them.
   */
  #detach(): void {
    const values = new Set<string>();
    for (const { task, state } of this.#futures) {
      if (task.call === undefined && state === "alive") values.add(task.key);
    }
    for (const future of this.#futures) {
      if (future.state !== "alive") continue;
      for (const key of future.task.closure) if (isValue(key) && !values.has(key)) future.state = "detached";
    }
  }

  /** Futures that were not released, and of which it is known how they end. */
  held(): number[] {
    return [...this.#futures.keys()].filter((future) => {
      const { state } = this.#of(future);
      return state === "alive" || state === "cancelled";
    });
  }

  /** Whether its task needs a scattered value. */
  acceptsScatteredValues(future: number): boolean {
    return this.#of(future).task.closure.values().some(isValue);
  }

  /** Whether a Future was neither released nor cancelled. */
  isAlive(future: number): boolean {
    return this.#of(future).state === "alive";
  }

  /** Whether the program chose the name of its task, or of one that it needs. */
  isNamed(future: number): boolean {
    for (const key of this.#of(future).task.closure) if (!key.includes("(")) return true;
    return false;
  }

  /** Whether its task, and all that it needs, can be submitted again as it was, and is not too much. */
  canRepeat(future: number): boolean {
    const { closure } = this.#of(future).task;
    return closure.size <= LARGEST_REPEATED && !this.acceptsScatteredValues(future) && !this.isNamed(future);
  }

  /** The client that has it. */
  clientOf(future: number): number {
    return this.#of(future).client;
  }

  /** What was submitted. */
  callOf(future: number): Call {
    const { call } = this.#of(future).task;
    if (call === undefined) throw new TypeError(`Future ${future} is of a value`);
    return call;
  }

  /** How it ends. */
  outcomeOf(future: number): Outcome {
    const { state, task } = this.#of(future);
    return state === "cancelled" ? "cancelled" : task.outcome;
  }

  /** How all {@linkcode Oracle.held} Futures end. */
  outcomes(): Map<number, Outcome> {
    return new Map(this.held().map((future) => [future, this.outcomeOf(future)]));
  }

  #of(future: number): Future {
    const found = this.#futures[future];
    if (found === undefined) throw new RangeError(`The program has no Future ${future}`);
    return found;
  }
}

function isValue(key: string): boolean {
  return key.startsWith("value(");
}

function define(
  fn: FunctionName,
  args: readonly Argument[],
  inputs: readonly (number | Future)[],
  name: string | undefined,
): Task {
  const key = name ?? `${fn}(${inputs.map((one) => typeof one === "number" ? one : one.task.key).join()})`;
  const closure = new Set([key]);
  const values: number[] = [];
  for (const input of inputs) {
    if (typeof input === "number") {
      values.push(input);
      continue;
    }
    for (const inner of input.task.closure) closure.add(inner);
    if (typeof input.task.outcome === "number") values.push(input.task.outcome);
  }
  const isFailed = fn === "fail" || values.length < inputs.length;
  return { key, call: { fn, args }, outcome: isFailed ? "error" : FUNCTIONS[fn](...values), closure };
}
