/**
 * Keeps the globals that a program has replaced, such as `fetch`, from the other programs in its thread.
 *
 * Little happens while one program has the thread. When another's task starts, each replaced property
 * becomes an accessor that has a value for each program. Putting the original back would not do, because an
 * asynchronous task of the first program may still continue. Added globals stay shared, like the modules
 * that often add them.
 *
 * The accessors are also in place while a task imports a module, to see what the module replaces.
 */

import process from "node:process";
import { GLOBALS } from "../guards/builtins.ts";
import { type Effect, type ImportWatcher, noteEffect } from "./import_effects.ts";
import { callingProgram, type Program } from "./program.ts";

const { defineProperty, deleteProperty, getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;

/**
 * The classes whose methods are kept apart too. Reading all of Deno's would load their code in each thread.
 */
const CLASSES = "AbortController AbortSignal Blob EventTarget FormData Headers Request Response " +
  "SubtleCrypto URL URLSearchParams WebSocket";

/** One property of the platform. */
class Property {
  readonly key: string;
  readonly #owner: object;
  readonly #original: PropertyDescriptor;
  /** What the owner had at first; undefined if the property is inherited. */
  readonly #own: PropertyDescriptor | undefined;
  /** Has a value for each program. */
  readonly #accessor: PropertyDescriptor;
  #isAccessor = false;

  constructor(owner: object, key: string, original: PropertyDescriptor) {
    this.#owner = owner;
    this.key = key;
    this.#original = original;
    this.#own = getOwnPropertyDescriptor(owner, key);
    const replace = (value: unknown) => noteEffect(this.#replace(callingProgram(), dataOf(value)));
    this.#accessor = {
      configurable: true,
      enumerable: this.#own?.enumerable ?? false,
      get: () => {
        const { get, value } = callingProgram().replacements.get(this) ?? this.#original;
        return get === undefined ? value : get.call(owner);
      },
      set(this: object, value: unknown) {
        if (this === owner) replace(value);
        else defineProperty(this, key, { ...dataOf(value), enumerable: true });
      },
    };
  }

  /**
   * See {@linkcode ReplacedGlobals.putAside}. Returns false if the property can't be changed any more.
   *
   * @param module The module that has made the change, if any.
   */
  putAside(program: Program, isRunning: boolean, module?: string): boolean {
    const found = getOwnPropertyDescriptor(this.#owner, this.key);
    const expected = this.#isAccessor ? this.#accessor : this.#own;
    const isSame = Object.is(found?.value, expected?.value) && found?.get === expected?.get;
    if (isSame && (!isRunning || this.#isAccessor)) return true;
    if (!isSame && found?.get !== this.#accessor.get) { // a mock may have put the accessor back
      const effect = this.#replace(program, found ?? dataOf(undefined));
      if (module !== undefined) noteEffect(effect, module);
    }
    this.#isAccessor = true;
    return defineProperty(this.#owner, this.key, this.#accessor);
  }

  /** Undoes {@linkcode putAside}, in a thread that only `program` has used. */
  putBack(program: Program): void {
    if (!this.#isAccessor || !this.putAside(program, true)) return;
    const replacement = program.replacements.get(this);
    program.replacements.delete(this);
    this.#isAccessor = false;
    const wanted = replacement ?? this.#own;
    if (wanted === undefined) deleteProperty(this.#owner, this.key);
    else defineProperty(this.#owner, this.key, wanted);
  }

  /** Replaces the property for `program`. Returns a function that does the same for another. */
  #replace(program: Program, replacement: PropertyDescriptor): Effect {
    const effect: Effect = ({ replacements }) => void replacements.set(this, replacement);
    effect(program);
    return effect;
  }
}

function dataOf(value: unknown): PropertyDescriptor {
  return { value, writable: true, configurable: true };
}

/** The properties of the platform that tasks may replace. */
export class ReplacedGlobals implements ImportWatcher {
  #properties: readonly Property[] = [];
  /** Whether a second program has had a task, after one that could replace globals. */
  #isShared = false;
  /** The program that has last begun an import, while tasks are in progress. */
  #importer: Program | undefined;

  /** Records the original properties. Call it before the first task runs. */
  record(): void {
    const builtins = new Set(GLOBALS.split(" ")); // a task that replaces one of these loses its thread
    const isMethod = (key: string, { value }: PropertyDescriptor) =>
      typeof value === "function" && key !== "constructor";
    this.#properties = [
      ...propertiesOf(globalThis, (key) => !builtins.has(key) && key !== "globalThis"),
      ...[console, Deno, Deno.env].flatMap((owner) => propertiesOf(owner, () => true)),
      ...propertiesOf(process, (key, found) => isMethod(key, found) || key === "env" || key === "argv"),
      ...[crypto, performance].flatMap((owner) => propertiesOf(owner, isMethod, getPrototypeOf(owner) ?? {})),
      ...CLASSES.split(" ").map((name) => Reflect.get(globalThis, name) as { prototype: object })
        .flatMap((Class) => [Class, Class.prototype]).flatMap((owner) => propertiesOf(owner, isMethod)),
    ];
  }

  /**
   * Puts aside what `program` has replaced, before a task of another program starts. Returns the name of a
   * property for which that is impossible, if there is one.
   *
   * @param isRunning Whether tasks are still in progress. All properties then become accessors, so that a
   * later assignment by such a task counts for its own program.
   */
  putAside(program: Program, isRunning: boolean): string | undefined {
    this.#isShared = true;
    return this.#properties.find((property) => !property.putAside(program, isRunning))?.key;
  }

  get isWatching(): boolean {
    return this.#importer !== undefined;
  }

  /** Makes the properties accessors, so that an assignment by a module is noticed when it happens. */
  watch(isNested: boolean): void {
    const program = callingProgram();
    if (isNested && this.#importer === program) return;
    this.#importer = program;
    for (const property of this.#watched) property.putAside(program, true);
  }

  /** Credits `module` with what was redefined or deleted since {@linkcode watch}. No accessor sees that. */
  settle(module: string): void {
    if (this.#importer !== callingProgram()) return;
    for (const property of this.#watched) property.putAside(this.#importer, true, module);
  }

  /** Call it when no task is in progress. A program that has the thread to itself gets plain properties. */
  stopWatching(): void {
    const program = this.#importer;
    this.#importer = undefined;
    if (program === undefined || this.#isShared) return;
    for (const property of this.#properties) property.putBack(program);
  }

  /** An event handler such as `onerror` works only if its own setter is called. */
  get #watched(): readonly Property[] {
    return this.#properties.filter(({ key }) => !key.startsWith("on"));
  }
}

/** Returns the replaceable properties that `owner` has, or inherits from `holder`. */
function propertiesOf(
  owner: object,
  isWanted: (key: string, found: PropertyDescriptor) => boolean,
  holder: object = owner,
): Property[] {
  return ownKeys(holder).filter((key) => typeof key === "string").flatMap((key) => {
    const found = getOwnPropertyDescriptor(holder, key);
    const isReplaceable = found?.configurable === true && found.writable !== false;
    return isReplaceable && isWanted(key, found) ? [new Property(owner, key, found)] : [];
  });
}
