/**
 * Runs functions that were sent with the values of their outer variables (`docs/internals/wire.md`, "Function
 * bodies"). Each task gets its own copy of the values, unless it may share them as it would share an input. A
 * task that has changed a value that the client captured automatically fails, because its program would
 * expect to see the change.
 */

import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { sum } from "../../../../internal/sum.ts";
import { decodeClone } from "../../../../protocol/values/clone/decode.ts";
import { taskClasses } from "../../../../protocol/values/clone/value_types.ts";
import { REUSED_BYTES_MIN } from "../../channel/batch_format.ts";
import { THREAD } from "../actors/actor_host.ts";
import { type CallValues, takeCallValues } from "../../../../protocol/messages/functions/call_values.ts";
import { fingerprintOf, isSamePrint } from "./fingerprint.ts";
import { joinObjects, type Watched } from "./shared_objects.ts";
import { allChecks, type Imported, isClass } from "./import_function.ts";
import { FunctionLoadError } from "./function_load_error.ts";

type Fields = Readonly<Record<string, unknown>>;

/** A function among the values of a closure, or any value of a package. */
export interface Part extends Imported {
  /**
   * If present, `fn` creates the function: it declares the outer variables, and returns a {@linkcode Scope}.
   */
  readonly scope?: {
    readonly name: string;
    /** Whether the scope's function returns a class that lacks its parent and its static fields. */
    readonly isClass: boolean;
    /** The variables whose values a task must not change. */
    readonly watched: readonly string[];
  };
  /** Present if the function is a closure itself. */
  readonly closure?: Closure;
  /** Present if the function belongs to the registered classes, and those have outer variables. */
  readonly group?: Group;
  /** Present if the link is no function, but the object with this number among the values of `group`. */
  readonly object?: number;
}

/** A new instance of a function with outer variables, and the setter of these variables. */
type Scope = readonly [set: (variables: unknown) => void, fn: Imported["fn"]];

/** A function, or the kind of an input that the task gets with its arguments. */
type Link = Part | "future" | "actor";

/** Large captured values that a task asks for. */
export interface CapturedValues {
  /** Identifies the closure in this thread. It is negative, unlike the numbers of inputs. */
  readonly number: number;
  /** The variable with the most data. */
  readonly variable: string;
  /** Whether `readOnly` also covers these values. It does not cover those that were given to `closure`. */
  readonly isAutomatic: boolean;
  /** Returns a new copy. */
  readonly decode: () => unknown;
}

/** What `decode` has returned, now or for an earlier task, and whether the task is sure not to change it. */
type Granted = readonly [value: unknown, isTrusted: boolean];

let share = (_: CapturedValues): Granted | undefined => undefined;
let closuresLoaded = 0;

/** Sets the function that gives the running task its large captured values. Default: it gets a copy. */
export function shareCapturedBy(get: typeof share): void {
  share = get;
}

/**
 * Loads the functions of a closure.
 *
 * @param loadPart Loads a function from its body.
 * @throws {FunctionLoadError} If the body is damaged, or one of the functions can't be loaded.
 */
export async function loadClosure(
  fields: Fields,
  loadPart: (body: Uint8Array) => Promise<Part>,
): Promise<Part & { readonly closure: Closure }> {
  const { links: given, values, names } = fields;
  const isLink = (link: unknown) => link instanceof Uint8Array || link === "future" || link === "actor";
  const [body, ...buffers] = Array.isArray(values) ? values : [];
  if (!Array.isArray(given) || !given.every(isLink) || ![body, ...buffers].every(isBytes)) {
    throw new FunctionLoadError(`Cannot load a closure: its fields "links" and "values" are damaged`);
  }
  const links: Link[] = [];
  for (const link of given) {
    const registered = taskClasses()?.byName.get(Array.isArray(names) ? names[links.length] : "")?.Class;
    if (registered !== undefined) links.push({ fn: registered as Imported["fn"] });
    else links.push(isBytes(link) ? await loadPart(link) : link);
  }
  const closure = new Closure(links, body, buffers);
  const decode = () => new Instance(closure, []).fill();
  const isLarge = closure.inputs === 0 && sum([body, ...buffers], ({ length }) => length) >= REUSED_BYTES_MIN;
  const variable = String(fields["largest"]);
  const captured = { number: -++closuresLoaded, variable, isAutomatic: fields["automatic"] === true, decode };
  const fn = (...args: unknown[]) => { // hot: per task
    const [shared, isTrusted] = (isLarge ? share(captured) : undefined) ?? [];
    const own = takeCallValues(args);
    const instance = shared as Instance | undefined ??
      new Instance(closure, closure.inputs > 0 ? args.pop() as unknown[] : []).fill();
    const call = instance.callWith(args, own);
    const root = call.fn;
    const result = closure.isClass && isClass(root) ? new root(...args) : root(...args);
    THREAD.verifyCallsWith(instance);
    return isTrusted === true ? result : verified(result, call);
  };
  return { fn, closure, check: allChecks(links.filter((link) => typeof link !== "string")) };
}

/** Returns the result of a task, or a promise of it, once `values` are known to be unchanged. */
function verified(result: unknown, values: Pick<Call, "verify">): unknown { // hot: per task
  if (isPromiseLike(result)) return Promise.resolve(result).then((value) => verified(value, values));
  values.verify();
  return result;
}

function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array;
}

/** A loaded closure, of which each task makes an {@linkcode Instance}. */
export class Closure {
  readonly links: readonly Link[];
  readonly body: Uint8Array;
  readonly buffers: readonly Uint8Array[];
  /** Number of Futures and actors, including those of inner closures. */
  readonly inputs: number;
  /** Whether its function is a class. */
  readonly isClass: boolean;
  /** The fingerprint of each watched value before any task; undefined until the values are first decoded. */
  prints: readonly unknown[][] | undefined = undefined;

  constructor(links: readonly Link[], body: Uint8Array, buffers: readonly Uint8Array[]) {
    this.links = links;
    this.body = body;
    this.buffers = buffers;
    this.inputs = sum(links, (link) => typeof link === "string" ? 1 : link.closure?.inputs ?? 0);
    this.isClass = typeof links[0] === "object" && links[0].scope?.isClass === true;
  }
}

/** One call of a closure. */
interface Call {
  readonly fn: Imported["fn"];
  /** Throws a `TypeError` if a value has changed that the call must not change. */
  verify(): void;
}

/** The functions of a closure, with one copy of their values. */
class Instance {
  /** The decoded value: the closure's function. */
  root: unknown = undefined;
  /** The variables of each function. They are public so that their memory can be measured. */
  readonly variables = new Map<object, Fields>();
  readonly #closure: Closure;
  /** What each link stands for. */
  readonly #objects: object[];
  readonly #setters: (Scope[0] | undefined)[] = [];
  readonly #inner: Instance[] = [];
  #watched: Watched[] = [];
  /** The objects among the values, by number. */
  #decoded: readonly object[] = [];

  /** Creates the functions, without their values. Takes what it needs from the start of `inputs`. */
  constructor(closure: Closure, inputs: unknown[]) {
    this.#closure = closure;
    this.#objects = closure.links.map((link, index): object => {
      if (link === "future") return finishedFuture(inputs.shift());
      if (link === "actor") return inputs.shift() as object;
      if (link.closure !== undefined) {
        const inner = new Instance(link.closure, inputs).fill();
        this.#inner.push(inner);
        return inner.root as object;
      }
      link.group?.prepare();
      if (link.object !== undefined) return link.group?.objectAt(link.object) ?? missingLink(index);
      if (link.scope === undefined) return link.fn;
      const [set, made] = link.fn() as Scope;
      this.#setters[index] = set;
      const fn = link.scope.isClass ? made() as Imported["fn"] : made;
      return index === 0 && !link.scope.isClass ? fn : named(fn, link.scope.name);
    });
  }

  /** Returns what a link stands for. */
  at(index: number): object {
    return index in this.#objects ? this.#objects[index] as object : missingLink(index);
  }

  /** Returns an object among the values. */
  objectAt(number: number): object | undefined {
    return this.#decoded[number];
  }

  /** Decodes the values, and gives them to the functions. */
  fill(): this {
    const { links, body, buffers } = this.#closure;
    this.root = decodeClone(body, buffers.map((buffer) => buffer.slice()), {
      onObjects: (objects) => this.#decoded = objects,
      links: {
        at: (index) => this.at(index),
        capture: (fn, variables) => this.variables.set(fn, variables as Fields),
      },
    });
    this.#watched = [];
    links.forEach((link, index) => {
      if (typeof link === "string" || link.scope === undefined) return;
      const { name, isClass } = link.scope;
      const fn = this.at(index);
      const variables = this.variables.get(fn) ?? {};
      this.#setters[index]?.(withGlobals(variables));
      if (isClass) {
        completeClass(fn as Imported["fn"], variables);
        this.#watched.push({ what: `a static field of "${name}"`, read: () => ({ ...fn }) });
      }
      for (const one of watchedIn(variables, link.scope)) this.#watched.push(one);
    });
    this.#closure.prints ??= this.#watched.map(({ read }) => fingerprintOf(read(), this.#objects));
    return this;
  }

  /** Applies the values of one call to its arguments, and returns the call. */
  callWith(args: unknown[], own: CallValues | undefined): Call { // hot: per task
    let fn = this.root as Imported["fn"];
    if (own === undefined) return { fn, verify: () => this.verify() };
    const [, variables, places] = own;
    args.push(variables);
    const watched = places.length === 0 ? [] : joinObjects(args, places, this.#decoded);
    args.pop();
    if (variables !== null) {
      // Other tasks may be using this instance, so the call gets a function of its own.
      const { fn: make, scope } = this.#closure.links[0] as Required<Part>;
      const [set, made] = make() as Scope;
      set({ ...withGlobals(this.variables.get(fn) ?? {}), ...variables });
      for (const one of watchedIn(variables, scope)) watched.push(one);
      fn = made;
    }
    const prints = watched.map(({ read }) => fingerprintOf(read(), this.#objects));
    return { fn, verify: () => (this.verify(), this.#compare(watched, prints)) };
  }

  /** Throws a `TypeError` if a watched value has changed. */
  verify(): void { // hot: per task
    for (const inner of this.#inner) inner.verify();
    this.#compare(this.#watched, this.#closure.prints ?? []);
  }

  #compare(watched: readonly Watched[], prints: readonly unknown[][]): void { // hot: per task
    watched.forEach(({ what, read }, index) => {
      if (isSamePrint(fingerprintOf(read(), this.#objects), prints[index] ?? [])) return;
      throw new TypeError(
        `The task changed ${what}. It has only a copy, so the change would be lost: return the new data ` +
          "instead, or change a copy that the function makes",
      );
    });
  }
}

function watchedIn(variables: Fields, { name, watched }: NonNullable<Part["scope"]>): Watched[] {
  return watched.flatMap((variable) => {
    const value = variables[variable];
    if (typeof value !== "object" || value === null) return [];
    return { what: `the outer variable "${variable}" of "${name}"`, read: () => value };
  });
}

/**
 * Returns the variables as their function sees them. Those that the entry `this` lists are names of the
 * global object, and have only the globals that the program has added. The others are the thread's.
 */
function withGlobals(variables: Fields): Fields { // hot: per task
  const names = variables["this"];
  if (!Array.isArray(names)) return variables;
  const overlays = names.map((name: string) => {
    const ownerOf = (key: PropertyKey) =>
      Object.hasOwn(variables[name] as object, key) ? variables[name] as object : globalThis;
    const overlay = new Proxy(globalThis, {
      get: (_, key) => Reflect.get(ownerOf(key), key),
      set: (_, key, value) => Reflect.set(ownerOf(key), key, value),
      has: (_, key) => key in ownerOf(key),
      deleteProperty: (_, key) => Reflect.deleteProperty(ownerOf(key), key),
      getOwnPropertyDescriptor: (_, key) => Reflect.getOwnPropertyDescriptor(ownerOf(key), key),
    });
    return [name, overlay];
  });
  return { ...variables, ...Object.fromEntries(overlays) };
}

/** The registered classes that have outer variables. All tasks of a thread have the same classes. */
export class Group {
  readonly #instance: Instance;
  #isFilled = false;

  constructor(closure: Closure) {
    this.#instance = new Instance(closure, []);
  }

  /** Returns a class or function of the group. It can be used after {@linkcode prepare}. */
  at(index: number): Imported["fn"] {
    return this.#instance.at(index) as Imported["fn"];
  }

  /** Returns an object among the values of the group, after {@linkcode prepare}. */
  objectAt(number: number): object | undefined {
    return this.#instance.objectAt(number);
  }

  /** Decodes the values if necessary. They may have instances, so the task's classes must be in effect. */
  prepare(): void { // hot: per task
    if (!this.#isFilled) this.#instance.fill();
    this.#isFilled = true;
  }

  /**
   * Returns what `task` returns, if it changes no value. After a task that may have, they are decoded anew.
   */
  around(task: () => unknown): unknown { // hot: per task
    this.prepare();
    const failed = (error: unknown): never => {
      this.#isFilled = false;
      throw error;
    };
    try {
      const result = verified(task(), this.#instance);
      return result instanceof Promise ? result.catch(failed) : result;
    } catch (error) {
      return failed(error);
    }
  }
}

/** Gives a bare class its parent and its static fields. */
function completeClass(type: Imported["fn"], { extends: parent, static: fields }: Fields): void {
  if (typeof parent === "function") {
    Object.setPrototypeOf(type, parent);
    Object.setPrototypeOf(type.prototype, parent.prototype);
  }
  for (const key of Object.keys(type)) Reflect.deleteProperty(type, key);
  Object.defineProperties(type, Object.getOwnPropertyDescriptors(fields ?? {}));
}

/** Gives an anonymous function the name that it had from its variable. */
export function named<F extends Imported["fn"]>(fn: F, name: string): F {
  return fn.name === "" && name !== "lambda" ? Object.defineProperty(fn, "name", { value: name }) : fn;
}

function missingLink(index: number): never {
  throw new FunctionLoadError(`Cannot load a closure: it has no link ${index}`);
}

/**
 * Returns what a closure sees in place of a Future. The variable keeps its type, so the function reads the
 * result as it would in the client program. Any other use throws, where it could give a wrong value.
 */
function finishedFuture(value: unknown): object {
  const result = () => Promise.resolve(value);
  const refuse = (): never => {
    throw new TypeError("A Future in a closure supports only result(): write `await future.result()`");
  };
  return new Proxy(new (class Future {})(), {
    get: (_, name) => name === "result" ? result : name === "then" ? undefined : refuse(),
    has: refuse,
    ownKeys: refuse,
  });
}
