/**
 * The objects of a program, as far as its source shows them. One abstract value stands for all objects that
 * one expression creates for one runner, and a cell holds all values that an expression or a property may
 * have. Cells only grow, so the order of statements does not matter, and the analysis ends.
 */

import type { AnyNode } from "acorn";
import type { External, Site } from "../program/module_outline.ts";

/** Maximum work of one pass, in values that are passed on. This takes a second or two. */
const STEPS_MAX = 10_000_000;
/** The work of creating a cell, in the same unit. */
const CELL_STEPS = 20;
/** Maximum number of values that a cell searches without a `Set`. Most cells have one value, or none. */
const FEW = 8;

/** The cells that have values which a subscriber has not got yet. */
let pending: Cell[] = [];
let steps = 0;

/** Runs `start`, and passes values on until no cell grows. Returns false if that takes too long. */
export function settle(start: () => void): boolean {
  steps = 0;
  try {
    start();
    for (let batch = pending; batch.length > 0; batch = pending) {
      pending = [];
      for (const cell of batch) cell.passOn();
      if (steps > STEPS_MAX) return false;
    }
    return true;
  } finally {
    pending = [];
  }
}

/** What gets the values of a cell, and how many it has got. */
interface Subscriber {
  readonly target: Cell | ((value: Value) => void);
  count: number;
}

/** A growing set of values. */
export class Cell {
  readonly values: Value[] = [];
  readonly #subscribers: Subscriber[] = [];
  #members: Set<Value> | undefined = undefined;
  /** The cells whose values it gets. */
  #sources: Set<Cell> | undefined = undefined;
  #isPending = false;

  constructor() {
    steps += CELL_STEPS;
  }

  /** Returns a new cell with these values, and with those of these cells. */
  static of(...parts: readonly (Value | Cell | undefined)[]): Cell {
    const cell = new Cell();
    for (const part of parts) {
      if (part instanceof Cell) part.#subscribe(cell);
      else if (part !== undefined) cell.#take(part);
    }
    return cell;
  }

  /** Adds a value, or all present and future values of a cell. */
  add(value: Value | Cell): this {
    if (!(value instanceof Cell)) this.#take(value);
    else if (!this.#sources?.has(value)) {
      (this.#sources ??= new Set()).add(value);
      value.#subscribe(this);
    }
    return this;
  }

  /** Has {@linkcode settle} call `listener` with each present and future value. */
  each(listener: (value: Value) => void): void {
    this.#subscribe(listener);
  }

  /** Returns a cell with all that `convert` gives for the values of this one. */
  map(convert: (value: Value) => Value | Cell | undefined): Cell {
    const cell = new Cell();
    this.each((value) => {
      const result = convert(value);
      if (result !== undefined) cell.add(result);
    });
    return cell;
  }

  /** Gives each subscriber the values that it lacks. */
  passOn(): void {
    const { values } = this;
    this.#isPending = false;
    for (const subscriber of this.#subscribers) {
      const { target } = subscriber;
      for (steps++; subscriber.count < values.length && steps <= STEPS_MAX; steps++) {
        const value = values[subscriber.count++] as Value;
        if (typeof target === "function") target(value);
        else target.#take(value);
      }
    }
  }

  #take(value: Value): void {
    if (this.#members?.has(value) ?? this.values.includes(value)) return;
    if (this.values.push(value) > FEW) (this.#members ??= new Set(this.values)).add(value);
    this.#schedule();
  }

  #subscribe(target: Subscriber["target"]): void {
    this.#subscribers.push({ target, count: 0 });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isPending || this.values.length === 0 || this.#subscribers.length === 0) return;
    this.#isPending = true;
    pending.push(this);
  }
}

/** What a runner may do, apart from using the program's objects. */
export type Deed =
  | "effect" // it changes the world, such as a file
  | "may have effect" // it uses the result of a call such as `db.insert(…)`, which only an initializer may repeat
  | "calls package" // for a result; the package may have an effect nevertheless
  | "varying" // it reads what differs between runs, such as the clock
  | "reads environment"
  | "writes globals"
  | "fixes state"; // it sends a function, or runs a block from which declarations are rebuilt

/**
 * Who runs some code: a statement, the callbacks that it gives to other code, or the tasks. Each function is
 * analysed once for each runner that calls it.
 */
export class Runner {
  readonly kind: "statement" | "callbacks" | "tasks";
  readonly statement: Site | undefined;
  /** The runner that this one stands for: itself, unless it is a `twin`. */
  readonly main: Runner;
  /** The runners of the statements in the blocks that it runs. */
  readonly #inner = new Set<Runner>();
  readonly #deeds = new Map<Deed, Site>();
  #twin: Runner | undefined;
  #callbacks: Runner | undefined = undefined;

  constructor(kind: Runner["kind"], statement?: Site, main?: Runner) {
    [this.kind, this.statement, this.main, this.#twin] = [kind, statement, main ?? this, main];
  }

  /** The same runner, for which the objects of this one are old. It runs the closures that a cache holds. */
  get twin(): Runner {
    return this.#twin ??= new Runner(this.kind, this.statement, this);
  }

  /** The runner of the functions that this one gives to other code. */
  get callbacks(): Runner {
    if (this.kind !== "statement") return this;
    return this.main.#callbacks ??= new Runner("callbacks", this.statement);
  }

  /** Notes that `inner` runs whenever this runner does. */
  include(inner: Runner): void {
    this.main.#inner.add(inner);
  }

  /** Notes that it does something. */
  does(deed: Deed, site: Site): void {
    if (!this.main.#deeds.has(deed)) this.main.#deeds.set(deed, site);
  }

  /** Returns where it first does something, itself or in a block that it runs. */
  find(deed: Deed): Site | undefined {
    const all = new Set([this.main]);
    for (const runner of all) {
      if (runner.#deeds.has(deed)) return runner.#deeds.get(deed);
      for (const inner of runner.#inner) all.add(inner);
    }
    return undefined;
  }
}

/** A piece of code, and who runs it. */
export interface Step extends Site {
  readonly runner: Runner;
}

/** A use of an object that another runner has created, or that was read back from a cache. */
export interface Access extends Step {
  /** The name of the property; empty for a variable's value, for entries, and for a computed name. */
  readonly key: string;
  /** `list` also stands for counting. `escape` gives the object to a file that is not analysed. */
  readonly kind: "read" | "list" | "write" | "escape";
  /** For an escape: the URL of that file. */
  readonly to?: string;
}

/** The arguments of a call. */
export interface Arguments {
  readonly cells: readonly Cell[];
  /** What any further argument may be. */
  readonly rest?: Cell | undefined;
  /** Their source, if the program makes the call itself. */
  readonly nodes?: readonly AnyNode[];
}

/** An object, a function, a variable, or any primitive. */
export class Value {
  /**
   * `primitive`, `variable`, `object`, `function`, `get`, `set`, `external`, or the name of a built-in class.
   */
  readonly type: string;
  /** Who has created it; undefined for what exists without the program. */
  readonly runner: Runner | undefined;
  /** The value that has the fields below: this one, unless it is `cached`. */
  readonly base: Value;
  /**
   * For an external value: the module that it comes from. The path is that of its maker, if `runner` is set.
   */
  source: External | undefined = undefined;
  /** What gets its accesses instead: the package of an export, or the typed array of a buffer. */
  home: Value | undefined = undefined;
  /** For an external value: returns one of its properties. */
  property: ((key: string) => Value | Cell) | undefined = undefined;
  /** For a function: calls it, and returns its result. */
  call: ((step: Step, self: Cell, args: Arguments) => Cell) | undefined = undefined;
  /** For a function: the variables around it that it uses. */
  readonly captured: Set<Value> = new Set();
  readonly accesses: Access[] = [];
  /** Where a task compares it with another object. */
  compared: Site | undefined = undefined;
  /** Where an argument of a task is tested for being its instance. */
  tested: Site | undefined = undefined;
  /** Who stores or sends it, and where. */
  readonly keepers: Map<Runner, Site> = new Map();
  /** The values of all its properties. */
  readonly all: Cell = new Cell();
  readonly prototypes: Cell = new Cell();
  /** What each runner gets by reading each property. */
  readonly readings: Map<Runner, Map<string, Cell>> = new Map();
  readonly #fields = new Map<string, Cell>();
  #chain: Cell | undefined = undefined;
  #cached: Value | undefined = undefined;
  #buffer: Value | undefined = undefined;

  constructor(type: string, runner?: Runner, base?: Value) {
    [this.type, this.runner, this.base] = [type, runner, base ?? this];
  }

  /** The same object, as read back from a cache. A write to it is then a change, and no initialization. */
  get cached(): Value {
    return this.base.#cached ??= new Value(this.type, this.runner, this.base);
  }

  /** Itself, with its prototypes. */
  get chain(): Cell {
    if (this === PRIMITIVE) return Cell.of(this);
    if (this.#chain !== undefined) return this.#chain;
    const chain = this.#chain = Cell.of(this);
    chain.each((one) => one !== PRIMITIVE && chain.add(one.base.prototypes));
    return chain;
  }

  /** For a typed array: its memory. A write to that is one to the array. */
  get buffer(): Value {
    this.#buffer ??= new Value("ArrayBuffer", this.base === this ? this.runner : undefined);
    this.#buffer.home = this.base.home ?? this.base;
    return this.type === "ArrayBuffer" ? this : this.#buffer;
  }

  /** Returns the values of a property. The empty name stands for entries, and for computed names. */
  field(key: string): Cell {
    let cell = this.base.#fields.get(key);
    if (cell === undefined) {
      this.base.#fields.set(key, cell = new Cell());
      this.base.all.add(cell);
    }
    return cell;
  }

  /** Whether it may be older than the present run of `runner`. */
  isOldFor(runner: Runner): boolean {
    return this.base !== this || this.runner !== runner;
  }

  /** Whether it is an instance of a built-in class, such as an array. */
  get isBuiltIn(): boolean {
    return /^[A-Z]/.test(this.type);
  }
}

/** All primitives. Nothing is stored in it. */
export const PRIMITIVE: Value = new Value("primitive");

/** Notes a use of an object, if the object may be older than the use. */
export function note(value: Value, step: Step, kind: Access["kind"], key = "", to?: string): void {
  const isNeeded = kind === "write" || value.type !== "external";
  if (value === PRIMITIVE || !isNeeded || !value.isOldFor(step.runner)) return;
  const { file, node, runner } = step;
  (value.base.home ?? value.base).accesses.push({ file, node, runner, kind, key, ...to && { to } });
}

/** Returns the values in a cell of `owner`, as `runner` gets them. */
export function contentsOf(owner: Value, cell: Cell, runner: Runner): Cell {
  return owner.isOldFor(runner) ? cell.map((value) => value.runner === runner ? value.cached : value) : cell;
}

/** Returns a property of an object, without what a built-in class provides. */
export function read(value: Value, key: string, step: Step): Cell {
  const isCount = value.isBuiltIn && (key === "length" || key === "size");
  note(value, step, isCount ? "list" : "read", key);
  if (value === PRIMITIVE || isCount) return Cell.of(PRIMITIVE);
  if (!value.readings.has(step.runner)) value.readings.set(step.runner, new Map());
  const readings = value.readings.get(step.runner) as Map<string, Cell>;
  if (!readings.has(key)) readings.set(key, lookUp(value, key, step));
  return readings.get(key) as Cell;
}

function lookUp(value: Value, key: string, step: Step): Cell {
  const found = value.chain.map((one) => {
    if (one === PRIMITIVE || (key === "" && one !== value && one.type !== "external")) return undefined;
    const stored = key === "" ? one.base.all : Cell.of(one.field(key), one.field(""));
    return Cell.of(contentsOf(one === value ? value : one, stored, step.runner), one.base.property?.(key));
  });
  const result = found.map((one) =>
    one.type === "get"
      ? one.base.call?.(step, Cell.of(value), { cells: [] })
      : one.type === "set"
      ? undefined
      : one
  );
  // Unknown properties, such as the length of a string, are primitives.
  return result.add(value.isBuiltIn && key === "buffer" ? value.buffer : PRIMITIVE);
}

/** Assigns to a property of an object, or to a variable. */
export function write(value: Value, key: string, stored: Cell, step: Step): void {
  if (value === PRIMITIVE || key === "lastIndex") return;
  note(value, step, "write", key);
  keep(stored, step);
  value.field(key).add(stored);
  if (key === "") return;
  value.chain.each((one) =>
    one !== PRIMITIVE && one.field(key).each((setter) => {
      if (setter.type === "set") setter.base.call?.(step, Cell.of(value), { cells: [stored] });
    })
  );
}

/** Notes that some code stores or sends values. */
export function keep(values: Cell, step: Step): void {
  if (step.runner.kind === "tasks") return;
  values.each((value) => value !== PRIMITIVE && value.base.keepers.set(step.runner.main, step));
}

/** Notes that some code compares values by identity. */
export function compare(values: Cell, step: Step): void {
  if (step.runner.kind !== "tasks") return;
  values.each((value) => value !== PRIMITIVE && (value.base.compared ??= step));
}

/** Returns all properties or entries of an object. */
export function entriesOf(value: Value, step: Step): Cell {
  note(value, step, value.type === "Generator" ? "write" : "list");
  return read(value, "", step);
}

/** Returns some values with all that their properties and entries lead to. */
export function deepContentsOf(values: Cell, step: Step): Cell {
  const deep = Cell.of(values);
  deep.each((value) => {
    if (value === PRIMITIVE || value.type === "external" || value.base.call !== undefined) return;
    note(value, step, "list");
    deep.add(contentsOf(value, value.base.all, step.runner));
  });
  return deep;
}
