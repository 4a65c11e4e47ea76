/**
 * Random programs that submit, cancel, release and submit again, with the expected outcome of each Future.
 * They are plain data: `machines.ts` runs them on the state machines, `clients.ts` on a real cluster.
 */

import { Random } from "../../../internal/random.ts";
import { Oracle, type Outcome } from "./oracle.ts";

/** Functions that tasks call; {@linkcode Oracle} knows what they return. */
export type FunctionName = "inc" | "dbl" | "add" | "fail";

/** An argument: a number, or a Future by its number. */
export type Argument = number | { readonly future: number };

/** Something that a program does. Futures are numbered in the order in which they are made. */
export type Step =
  | {
    readonly do: "submit";
    readonly client: number;
    readonly fn: FunctionName;
    readonly args: readonly Argument[];
    /** Name of the task; absent for one that is made of function and arguments. */
    readonly key?: string;
  }
  | { readonly do: "scatter"; readonly client: number; readonly value: number }
  | { readonly do: "release"; readonly future: number }
  | {
    readonly do: "cancel";
    readonly client: number;
    readonly futures: readonly number[];
    readonly force: boolean;
    /** Whether the program waits until it is done. */
    readonly isAwaited: boolean;
  }
  | { readonly do: "retry"; readonly future: number }
  /** Waits for the end of a task. */
  | { readonly do: "wait"; readonly future: number; readonly outcome: Outcome }
  /** Lets other parts of the program run. */
  | { readonly do: "turn" }
  /** Waits until the scheduler has handled all that the clients said, and they have read what it answered. */
  | { readonly do: "sync" }
  /** A worker is lost, and another one joins. */
  | { readonly do: "lose-worker" };

/** A program, and how its Futures must have ended when it is over. */
export interface Program {
  /** Seed that makes it. */
  readonly seed: number;
  /** Number of clients. */
  readonly clients: number;
  /** What it does. */
  readonly steps: readonly Step[];
  /** Outcomes by the number of the Future; those that were released are left out. */
  readonly outcomes: ReadonlyMap<number, Outcome>;
}

/** Makes the program of a seed. The same seed makes the same program. */
export function makeProgram(seed: number): Program {
  return new Generator(seed).make();
}

/** The program as text, for messages about failures. */
export function describeProgram({ seed, clients, steps, outcomes }: Program): string {
  let count = 0;
  const lines = steps.map((step) => {
    const makes = step.do === "submit" || step.do === "scatter" ? `f${count++} = ` : "";
    return `  ${makes}${JSON.stringify(step)}`;
  });
  const ends = Array.from(outcomes, ([future, outcome]) => `f${future} ${outcome}`).join(", ");
  return `Program ${seed} of ${clients} clients:\n${lines.join("\n")}\nmust end with: ${ends}`;
}

class Generator {
  readonly #seed: number;
  readonly #random: Random;
  readonly #oracle: Oracle;
  readonly #clients: number;
  /** Whether workers are lost; then nothing is scattered, because it could not be made again. */
  readonly #losesWorkers: boolean;
  readonly #steps: Step[] = [];
  /** Whether clients may not know of each other's tasks. */
  #isSynced = true;

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = new Random(seed);
    this.#clients = this.#random.pick([1, 1, 1, 2, 3]);
    this.#losesWorkers = this.#random.chance(0.2);
    this.#oracle = new Oracle();
  }

  make(): Program {
    const length = 5 + this.#random.below(40);
    while (this.#steps.length < length) this.#act();
    return {
      seed: this.#seed,
      clients: this.#clients,
      steps: this.#steps,
      outcomes: this.#oracle.outcomes(),
    };
  }

  #act(): void {
    const random = this.#random;
    const client = random.below(this.#clients);
    const dice = random.next();
    if (dice < 0.4) this.#submit(client);
    else if (dice < 0.52) this.#submitAgain(client);
    else if (dice < 0.65) this.#cancel(client);
    else if (dice < 0.77) this.#release();
    else if (dice < 0.87) this.#wait();
    else if (dice < 0.93) this.#steps.push({ do: "turn" });
    else if (dice < 0.96) this.#retry();
    else if (this.#losesWorkers) this.#steps.push({ do: "lose-worker" });
    else this.#scatter(client);
  }

  #submit(client: number): void {
    const random = this.#random;
    const fn = random.chance(0.05) ? "fail" : random.pick(["inc", "dbl", "add"] as const);
    const count = fn === "add" ? 2 : 1;
    const inputs = Array.from({ length: count }, () => random.chance(0.6) ? this.#input(client) : undefined);
    const isShared = inputs.some((future) =>
      future !== undefined && this.#oracle.clientOf(future) !== client
    );
    if (isShared) this.#sync(); // so that the scheduler knows the other client's task
    const args = inputs.map((future): Argument => future === undefined ? random.below(3) : { future });
    const acceptsScatteredValues = inputs.some((future) =>
      future !== undefined && this.#oracle.acceptsScatteredValues(future)
    );
    const isNamed = !acceptsScatteredValues && random.chance(0.1);
    this.#add(client, fn, args, isNamed ? `c${client}-${random.below(2)}` : undefined);
    if (isShared) this.#sync(); // before the other client gives it up
  }

  /**
   * A Future for a task to take; now and then a cancelled one. Names mean another thing for other clients.
   */
  #input(client: number): number | undefined {
    const random = this.#random;
    const usable = this.#oracle.held().filter((future) => {
      if (this.#oracle.clientOf(future) === client) return this.#oracle.isAlive(future) || random.chance(0.1);
      return this.#oracle.isAlive(future) && !this.#oracle.isNamed(future);
    });
    return usable.length === 0 ? undefined : random.pick(usable);
  }

  #add(client: number, fn: FunctionName, args: readonly Argument[], key?: string): number {
    this.#steps.push({ do: "submit", client, fn, args, ...key !== undefined && { key } });
    this.#isSynced = false;
    return this.#oracle.submit(client, fn, args, key);
  }

  /** Submits a task that was submitted before, and all that it takes. */
  #submitAgain(client: number): void {
    const oracle = this.#oracle;
    const known = oracle.held().filter((future) => oracle.canRepeat(future));
    if (known.length === 0) return;
    const again = new Map<number, number>();
    const build = (future: number): number => {
      const made = again.get(future);
      if (made !== undefined) return made;
      const { fn, args } = oracle.callOf(future);
      const inputs = args.map((arg) => typeof arg === "number" ? arg : { future: build(arg.future) });
      const added = this.#add(client, fn, inputs);
      again.set(future, added);
      return added;
    };
    const last = build(this.#random.pick(known));
    for (const future of again.values()) {
      if (future !== last && this.#random.chance(0.7)) this.#drop(future);
    }
  }

  #cancel(client: number): void {
    const random = this.#random;
    const own = this.#oracle.held().filter((future) => this.#oracle.clientOf(future) === client);
    if (own.length === 0) return;
    const futures = [...new Set([random.pick(own), random.pick(own)].slice(random.below(2)))];
    const force = random.chance(0.2);
    if (force) this.#sync();
    const isAwaited = force || random.chance(0.7);
    this.#steps.push({ do: "cancel", client, futures, force, isAwaited });
    this.#oracle.cancel(client, futures, force);
    this.#isSynced = false;
    if (force) this.#sync();
  }

  #release(): void {
    const held = this.#oracle.held();
    if (held.length > 0) this.#drop(this.#random.pick(held));
  }

  #drop(future: number): void {
    this.#steps.push({ do: "release", future });
    this.#oracle.release(future);
    this.#isSynced = false;
  }

  #wait(): void {
    const held = this.#oracle.held();
    if (held.length === 0) return;
    const future = this.#random.pick(held);
    this.#steps.push({ do: "wait", future, outcome: this.#oracle.outcomeOf(future) });
  }

  /** A task whose input is a value that was given up could not run again. */
  #retry(): void {
    const oracle = this.#oracle;
    const failed = oracle.held().filter((future) => {
      return oracle.outcomeOf(future) === "error" && oracle.canRepeat(future);
    });
    if (failed.length > 0) this.#steps.push({ do: "retry", future: this.#random.pick(failed) });
  }

  #scatter(client: number): void {
    const value = this.#random.below(3);
    this.#sync();
    this.#steps.push({ do: "scatter", client, value });
    this.#oracle.scatter(client, value);
    this.#isSynced = false;
  }

  #sync(): void {
    if (this.#isSynced || this.#clients === 1) return;
    this.#steps.push({ do: "sync" });
    this.#isSynced = true;
  }
}
