/** Tells whether tasks have added a global, or have replaced a part of the platform such as `fetch`. */

import process from "node:process";
import { GLOBALS } from "../guards/builtins.ts";

const { get, getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;

/** The classes whose methods are compared too. Reading all of Deno's would load their code in each thread. */
const CLASSES = "AbortController AbortSignal Blob EventTarget FormData Headers Request Response " +
  "SubtleCrypto URL URLSearchParams WebSocket";

/** Begins the names of the globals that this package adds when it first needs them. */
const OWN = "@dask/distributed";

/** One object of the platform, as it was. */
interface Recorded {
  readonly owner: object;
  readonly count: number;
  readonly properties: readonly (readonly [PropertyKey, PropertyDescriptor | undefined])[];
}

/** The properties of the platform before the first task. */
export class PlatformSnapshot {
  #objects: readonly Recorded[] = [];

  /** Records the properties. */
  record(): void {
    const withPrototypes = (names: string) =>
      names.split(" ").flatMap((name) => [get(globalThis, name), get(globalThis, name)?.prototype])
        .filter((one): one is object => one !== undefined);
    const instances = [crypto, performance].flatMap((one) => [one, getPrototypeOf(one) as object]);
    const whole = [...withPrototypes(CLASSES), ...instances, console, Deno, Deno.env, globalThis];
    const isSetUp = (key: PropertyKey) =>
      key === "env" || key === "argv" || typeof getOwnPropertyDescriptor(process, key)?.value === "function";
    this.#objects = [
      // A task that replaces a built-in of the language loses its thread, so only additions matter.
      ...withPrototypes(GLOBALS).map((owner) => recordOf(owner, [])),
      recordOf(process, keysOf(process).filter(isSetUp)),
      ...whole.map((owner) => recordOf(owner, keysOf(owner).filter((key) => typeof key === "string"))),
    ];
  }

  /** Whether nothing was added, replaced or deleted since {@linkcode record}. Takes about 0.1 ms. */
  isIntact(): boolean {
    return this.#objects.every(({ owner, count, properties }) =>
      keysOf(owner).length === count && properties.every(([key, before]) => {
        const found = getOwnPropertyDescriptor(owner, key);
        return Object.is(found?.value, before?.value) && found?.get === before?.get;
      })
    );
  }
}

function recordOf(owner: object, compared: readonly PropertyKey[]): Recorded {
  const properties = compared.map((key) => [key, getOwnPropertyDescriptor(owner, key)] as const);
  return { owner, count: keysOf(owner).length, properties };
}

function keysOf(owner: object): PropertyKey[] {
  const keys = ownKeys(owner);
  return owner === globalThis
    ? keys.filter((key) => typeof key === "string" || key.description?.startsWith(OWN) !== true)
    : keys;
}
