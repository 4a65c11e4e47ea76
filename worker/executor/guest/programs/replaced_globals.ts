/**
 * Keeps the globals that a program has replaced, such as `fetch`, from the other programs in its thread.
 *
 * Nothing happens while one program has the thread. When another's task starts, each replaced property
 * becomes an accessor that has a value for each program. Putting the original back would not do, because an
 * asynchronous task of the first program may still continue. Added globals stay shared, like the modules
 * that often add them.
 *
 * @module
 */

import process from "node:process";
import type { ProgramId } from "../../../../protocol/messages/types/programs.ts";
import { GLOBALS } from "../guards/restore_builtins.ts";

const { defineProperty, getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;

/** One property of the platform. */
class Property {
  readonly key: string;
  readonly #owner: object;
  readonly #original: PropertyDescriptor;
  /** What the owner has while no task has redefined the property; undefined if it is inherited. */
  #expected: PropertyDescriptor | undefined;
  /** Each program's replacement. */
  readonly #replacements = new Map<ProgramId, PropertyDescriptor>();
  #isAccessor = false;

  constructor(owner: object, key: string, original: PropertyDescriptor) {
    this.#owner = owner;
    this.key = key;
    this.#original = original;
    this.#expected = getOwnPropertyDescriptor(owner, key);
  }

  /** See {@linkcode ReplacedGlobals.putAside}. Returns false if the property can't be changed any more. */
  putAside(program: ProgramId, isRunning: boolean, caller: () => ProgramId): boolean {
    const [found, expected] = [getOwnPropertyDescriptor(this.#owner, this.key), this.#expected];
    const isSame = Object.is(found?.value, expected?.value) && found?.get === expected?.get;
    if (isSame && (!isRunning || this.#isAccessor)) return true;
    if (!isSame) this.#replacements.set(program, found ?? { value: undefined });
    if (!this.#isAccessor) this.#expected = this.#accessor(caller);
    this.#isAccessor = true;
    return defineProperty(this.#owner, this.key, this.#expected as PropertyDescriptor);
  }

  #accessor(caller: () => ProgramId): PropertyDescriptor {
    const [owner, key, original, replacements] = [this.#owner, this.key, this.#original, this.#replacements];
    return {
      configurable: true,
      enumerable: this.#expected?.enumerable ?? false,
      get() {
        const { get, value } = replacements.get(caller()) ?? original;
        return get === undefined ? value : get.call(owner);
      },
      set(this: object, value: unknown) {
        if (this === owner) replacements.set(caller(), { value });
        else defineProperty(this, key, { value, writable: true, enumerable: true, configurable: true });
      },
    };
  }
}

/** The properties of the platform that tasks may replace. */
export class ReplacedGlobals {
  #properties: readonly Property[] = [];
  readonly #caller: () => ProgramId;

  /** @param caller Returns the program of the calling code. */
  constructor(caller: () => ProgramId) {
    this.#caller = caller;
  }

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
    ];
  }

  /**
   * Puts aside what `program` has replaced, before a task of another program starts. Returns the name of a
   * property for which that is impossible, if there is one.
   *
   * @param isRunning Whether tasks are still in progress. All properties then become accessors, so that a
   * later assignment by such a task counts for its own program.
   */
  putAside(program: ProgramId, isRunning: boolean): string | undefined {
    return this.#properties.find((property) => !property.putAside(program, isRunning, this.#caller))?.key;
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
