/**
 * Detects when a task modifies JavaScript built-ins, such as `Array.prototype.map`, and restores them.
 *
 * This package's code shares its realm and built-ins with the tasks. A modified built-in could make it lose
 * results or hang, and could break the next task.
 *
 * Capturing the built-ins in this package's code would protect only that code, not the next task. Revisit
 * this if `ShadowRealm` can load modules.
 */

const { defineProperty, deleteProperty, getOwnPropertyDescriptor, isExtensible, ownKeys } = Reflect;
const { getPrototypeOf, setPrototypeOf } = Reflect;

/** The globals that this package's code uses. They are checked along with their prototypes. */
export const GLOBALS: string =
  "Object Function Array String Number Boolean Symbol BigInt Math JSON Reflect Atomics Promise Proxy Map Set " +
  "WeakMap WeakSet WeakRef FinalizationRegistry Date RegExp Error AggregateError EvalError RangeError " +
  "ReferenceError SyntaxError TypeError URIError ArrayBuffer SharedArrayBuffer DataView Int8Array Uint8Array " +
  "Uint8ClampedArray Int16Array Uint16Array Int32Array Uint32Array Float16Array Float32Array Float64Array " +
  "BigInt64Array BigUint64Array Iterator TextDecoder TextEncoder parseInt parseFloat isNaN isFinite encodeURIComponent " +
  "decodeURIComponent encodeURI decodeURI eval";

/**
 * Properties that are restored without replacing the thread. Many libraries set them on import, and still
 * work after they are restored. If the thread were replaced, the new thread would import the library again,
 * and would have to be replaced too, once for every task.
 */
const COSMETIC: readonly string[] = [
  "Error.stackTraceLimit",
  "Error.prepareStackTrace",
  "Function.prototype.toString",
];

/** A built-in object, with its original prototype. */
interface Owner {
  readonly owner: object;
  readonly name: string;
  readonly prototype: object | null;
}

/** Original state of a built-in property. */
interface Slot {
  readonly owner: object;
  readonly key: PropertyKey;
  readonly before: PropertyDescriptor;
  readonly name: string;
}

/**
 * A prototype that is checked for added properties. Additions to `Object.prototype` appear on every object,
 * including this package's messages. Additions to `Uint8Array.prototype` and its siblings can shadow the
 * methods common to all typed arrays.
 */
interface Watched {
  readonly owner: object;
  readonly name: string;
  readonly keys: readonly PropertyKey[];
  /** Number of own keys at the last check, and the last key. New keys are appended at the end. */
  count: number;
  last: PropertyKey | undefined;
}

/** Changes that a task made. */
export interface Change {
  /** Name of the first modified built-in, such as `"Array.prototype.map"`. */
  readonly name: string;
  /**
   * Whether all built-ins were restored. A frozen object stays frozen, which does not harm this package's
   * code.
   */
  readonly isRepaired: boolean;
}

const ITERATOR: typeof Symbol.iterator = Symbol.iterator;
const arrayPrototype = Array.prototype;
const arrayValues = arrayPrototype[ITERATOR];
const arrayIteratorPrototype = getPrototypeOf([].values()) as Iterator<unknown>;
const arrayIteratorNext = arrayIteratorPrototype.next;

/**
 * Whether array iteration is unmodified. Unlike {@linkcode Builtins.isIntact}, this is cheap enough to check
 * after every task. That is necessary, because the next task's arguments and every message that the runtime
 * sends pass through array iteration.
 */
export function isArrayIterationIntact(): boolean { // hot: per task
  try {
    return arrayPrototype[ITERATOR] === arrayValues && arrayIteratorPrototype.next === arrayIteratorNext;
  } catch { // a getter installed by a task threw
    return false;
  }
}

/** A snapshot of the built-ins. */
export class Builtins {
  #owners!: readonly Owner[];
  #slots!: readonly Slot[];
  /** `Object.prototype` is first, then the prototypes of typed arrays. */
  #watched!: readonly Watched[];
  #isIntact!: () => boolean;

  constructor() {
    this.record();
  }

  /** Takes the snapshot again, after this package has replaced built-ins itself. */
  record(): void {
    this.#owners = findOwners();
    this.#slots = this.#owners.flatMap(slotsOf);
    this.#watched = watchedOf(this.#owners);
    this.#isIntact = makeCheck(this.#owners, this.#slots, this.#watched);
  }

  /**
   * Whether the built-ins match the snapshot. Takes 20 to 40 µs, or four times as long right after a task.
   */
  isIntact(): boolean {
    return this.#isIntact();
  }

  /**
   * Restores changed built-ins. Returns `undefined` if there are none. This method and the functions that it
   * calls must use nothing that a task can change: no methods of built-ins, and no iteration (`for…of`,
   * spread, or destructuring of arrays).
   */
  repair(): Change | undefined {
    if (this.#isIntact()) return undefined;
    // Restore prototypes first: with a replaced prototype, any array access could run the task's code.
    const inherited = restorePrototypes(this.#owners);
    if (!inherited.isRepaired) return inherited;
    // Restore `Object.prototype` second, because property descriptors inherit anything that was added to it.
    let { name, isRepaired } = strip(this.#watched[0] as Watched);
    if (!isRepaired) return { name, isRepaired };
    name ||= inherited.name;
    for (let i = 0; 0 in []; i++) {
      name ||= "Array.prototype[0]";
      if (i > 0 || !deleteProperty(Array.prototype, 0)) return { name, isRepaired: false };
    }
    for (let i = 0; i < this.#slots.length; i++) {
      const slot = this.#slots[i] as Slot;
      if (isAsBefore(slot)) continue;
      const isBack = defineProperty(slot.owner, slot.key, slot.before);
      if (isBack && isIn(COSMETIC, slot.name)) continue;
      name ||= slot.name;
      isRepaired &&= isBack;
    }
    for (let i = 1; i < this.#watched.length; i++) {
      const stripped = strip(this.#watched[i] as Watched);
      name ||= stripped.name;
      isRepaired &&= stripped.isRepaired;
    }
    for (let i = 0; i < this.#owners.length && name === ""; i++) {
      const { owner, name: ownerName } = this.#owners[i] as Owner;
      if (!isExtensible(owner)) name = ownerName;
    }
    return name === "" ? undefined : { name, isRepaired };
  }
}

/** Restores the prototypes of built-ins. Returns the first changed one, and whether all were restored. */
function restorePrototypes(owners: readonly Owner[]): Change {
  let first = "";
  let isRepaired = true;
  for (let i = 0; i < owners.length; i++) {
    const { owner, name, prototype } = owners[i] as Owner;
    if (getPrototypeOf(owner) === prototype) continue;
    first ||= `the prototype of ${name}`;
    isRepaired = setPrototypeOf(owner, prototype) && isRepaired;
  }
  return { name: first, isRepaired };
}

/** Takes a snapshot of the keys of each {@linkcode Watched} prototype. */
function watchedOf(owners: readonly Owner[]): Watched[] {
  const typedArray = getPrototypeOf(Uint8Array.prototype);
  return owners.filter(({ owner, prototype }) => owner === Object.prototype || prototype === typedArray)
    .map(({ owner, name }) => {
      const keys = ownKeys(owner);
      return { owner, name, keys, count: keys.length, last: keys[keys.length - 1] };
    });
}

/** Deletes harmful added properties. Returns the name of the first one, and whether all were deleted. */
function strip(watched: Watched): Change {
  const { owner, name, keys } = watched;
  const found = ownKeys(owner);
  let first = "";
  let isRepaired = true;
  for (let i = 0; i < found.length; i++) {
    const key = found[i] as PropertyKey;
    if (isIn(keys, key) || !isHarmful(owner, key)) continue;
    first ||= `${name}.${typeof key === "symbol" ? "[a symbol]" : key}`;
    isRepaired = deleteProperty(owner, key) && isRepaired;
  }
  const left = ownKeys(owner);
  watched.count = left.length;
  watched.last = left[left.length - 1];
  return { name: first, isRepaired };
}

/** Whether an added property is on `Object.prototype`, or shadows an inherited one other than `toString`. */
function isHarmful(owner: object, key: PropertyKey): boolean {
  const above = getPrototypeOf(owner);
  return above === null || (getOwnPropertyDescriptor(above, key) !== undefined && key !== "toString");
}

function isIn(keys: readonly PropertyKey[], key: PropertyKey): boolean {
  for (let i = 0; i < keys.length; i++) if (keys[i] === key) return true;
  return false;
}

function findOwners(): Owner[] {
  const found = new Map<object, string>([[globalThis, "globalThis"]]);
  const add = (name: string, owner: unknown) => {
    const isObject = (typeof owner === "object" && owner !== null) || typeof owner === "function";
    if (isObject && !found.has(owner)) found.set(owner, name);
  };
  for (const name of GLOBALS.split(" ")) {
    const value = (globalThis as unknown as Record<string, { prototype?: unknown } | undefined>)[name];
    add(name, value);
    add(`${name}.prototype`, value?.prototype);
  }
  add("TypedArray", getPrototypeOf(Uint8Array));
  add("TypedArray.prototype", getPrototypeOf(Uint8Array.prototype));
  for (const [name, one] of Object.entries({ Array: [], Map: new Map(), Set: new Set(), String: "" })) {
    add(`${name} Iterator.prototype`, getPrototypeOf(one[Symbol.iterator]()));
  }
  return Array.from(found, ([owner, name]) => ({ owner, name, prototype: getPrototypeOf(owner) }));
}

function slotsOf({ owner, name }: Owner): Slot[] {
  const keys = owner === globalThis
    ? GLOBALS.split(" ")
    : [...ownKeys(owner), ...EXTRA_KEYS.get(owner) ?? []];
  return keys.flatMap((key) => {
    const before = getOwnPropertyDescriptor(owner, key) ?? ABSENT;
    const isFixed = before.configurable === false && before.writable !== true;
    return isFixed ? [] : [{ owner, key, before, name: nameOf(name, key) }];
  });
}

/** Returns a property's name as source code writes it, such as `Array.prototype[Symbol.iterator]`. */
function nameOf(owner: string, key: PropertyKey): string {
  return typeof key === "symbol" ? `${owner}[${key.description}]` : `${owner}.${key}`;
}

/**
 * Descriptor that stands for an absent property. Restoring it sets the property to undefined, which is
 * harmless.
 */
const ABSENT: PropertyDescriptor = {
  value: undefined,
  writable: true,
  enumerable: false,
  configurable: true,
};
/**
 * Normally absent properties that are checked too, because V8 looks them up: to format stack traces, to
 * detect thenables, in `JSON.stringify`, in `concat`, and when a loop exits early.
 */
const EXTRA_KEYS: ReadonlyMap<object, readonly PropertyKey[]> = new Map<object, readonly PropertyKey[]>([
  [Error, ["prepareStackTrace"]],
  [Array.prototype, ["then", "toJSON", Symbol.isConcatSpreadable]],
  [Iterator.prototype, ["return"]],
]);

function isAsBefore({ owner, key, before }: Slot): boolean {
  const now = getOwnPropertyDescriptor(owner, key) ?? ABSENT;
  return now.value === before.value && now.get === before.get && now.set === before.set;
}

/**
 * Generates a function that checks all built-ins, with one inline property access each: a loop over them is
 * ten times slower. An access throws only if a task has installed a getter, which also counts as a change.
 */
function makeCheck(
  owners: readonly Owner[],
  slots: readonly Slot[],
  watched: readonly Watched[],
): () => boolean {
  const objects = owners.map(({ owner }) => owner);
  const slotChecks = slots.map(({ owner, key, before }, i) => {
    const name = typeof key === "symbol" ? `k${i}` : JSON.stringify(key);
    const place = `o${objects.indexOf(owner)}`;
    const plain = `${place}[${name}] === v${i}`;
    if (before === ABSENT) return `lookup(${place}, ${name}) === undefined && ${plain}`;
    return before.get === undefined ? plain : `lookup(${place}, ${name}) === v${i}`;
  });
  const checks = [
    ...owners.map((_, i) => `getPrototypeOf(o${i}) === prototypes[${i}]`), // prototypes first, as in `repair`
    ...watched.map((_, i) => `isSame(w${i}, ownKeys(w${i}.owner))`),
    ...slotChecks,
    ...owners.map((_, i) => `isExtensible(o${i})`),
    "!(0 in none)",
  ];
  const names = slots.map((_, i) => `v${i}`).join();
  const keys = slots.flatMap(({ key }, i) => typeof key === "symbol" ? [`k${i}`] : []).join();
  const make = new Function(
    ...["owners", "prototypes", "watched", "values", "keys"],
    ...["lookup", "ownKeys", "getPrototypeOf", "isExtensible", "none"],
    `"use strict";
    const [${owners.map((_, i) => `o${i}`).join()}] = owners;
    const [${watched.map((_, i) => `w${i}`).join()}] = watched;
    const isSame = ({ count, last }, keys) => keys.length === count && keys[count - 1] === last;
    const [${names}] = values;
    const [${keys}] = keys;
    return () => {
      try {
        return ${checks.join(" && ")};
      } catch {
        return false;
      }
    };`,
  );
  const { __lookupGetter__ } = Object.prototype as unknown as Record<string, () => unknown>;
  return make(
    objects,
    owners.map(({ prototype }) => prototype),
    watched,
    slots.map(({ before }) => before.get ?? before.value),
    slots.flatMap(({ key }) => typeof key === "symbol" ? [key] : []),
    Function.prototype.call.bind(__lookupGetter__ as () => unknown),
    ownKeys,
    getPrototypeOf,
    isExtensible,
    [],
  );
}
