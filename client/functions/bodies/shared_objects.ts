/**
 * Keeps the identity of an object that is both in an argument and in an outer variable. The two are
 * serialized apart, so a call lists the places of such objects, and its worker joins them. Where that is
 * impossible, as for the rows of a Bag, code that could see the difference is refused.
 */

import { isProxy } from "node:util/types";
import { mayCompareObjects } from "../../../analysis/functions/identity_uses.ts";
import { type ParsedFunction, parseFunction } from "../../../analysis/functions/parse_function.ts";
import { isFloatList } from "../../../internal/v8/float_arrays.ts";
import { entriesOf, type Place, type Step } from "../../../protocol/messages/functions/call_values.ts";
import { classWithPrototype } from "../../../protocol/values/clone/value_types.ts";
import { refuse } from "../common/function_refusals.ts";

/** What is known about the objects of one closure. */
export interface Known {
  /** Gets the objects that are sent as links. */
  readonly linked: Set<object>;
  /** Whether workers import an object, or have it from the registered classes. */
  isLink(object: object): boolean;
  /** Gets each object of which only some properties are sent, with their names. */
  readonly parts: Map<object, readonly string[]>;
  /** The objects that are sent whole even to a function that reads only some properties. */
  readonly whole: Set<object>;
  /** Gets the objects that were made for sending, and that the program does not have. */
  readonly made: Set<object>;
}

/** The objects that were serialized with a function. */
export class CapturedObjects {
  /** The functions among them, or their source; undefined for one that is not known. */
  readonly code: readonly (object | string | undefined)[];
  /** Whether the program has none of them, apart from functions. */
  readonly isEmpty: boolean;
  readonly #objects: readonly object[];
  readonly #known: Known;
  readonly #inputs: ReadonlySet<object>;
  #numbers: Map<object, number> | undefined = undefined;

  /**
   * @param objects The objects, by their numbers in the serialized values.
   * @param inputs The Futures and actors.
   */
  constructor(
    objects: readonly object[],
    code: CapturedObjects["code"],
    known: Known,
    inputs: readonly object[] = [],
  ) {
    this.#objects = objects;
    this.code = code;
    this.isEmpty = objects.every((object) => typeof object === "function" || known.made.has(object));
    this.#known = known;
    this.#inputs = new Set(inputs);
  }

  /** Returns those that are sent as copies. */
  copied(): object[] {
    const { made, linked } = this.#known;
    return this.#objects.filter((object) => !made.has(object) && !linked.has(object));
  }

  /** Returns these objects and some more. */
  with(more: readonly object[]): CapturedObjects {
    return new CapturedObjects([...this.#objects, ...more], this.code, this.#known);
  }

  /** Returns the number of an object. One that has a Future has none: as an argument, it has the result. */
  numberOf(object: object): number | undefined {
    this.#numbers ??= new Map(this.#objects.map((one, number) => [one, number]));
    const number = this.#numbers.get(object);
    if (number === undefined || this.#inputs.size === 0) return number;
    return this.#inputs.isDisjointFrom(objectsIn([object])) ? number : undefined;
  }

  /** Returns the places in `args` that have one of these objects. */
  placesIn(args: readonly unknown[]): Place[] { // hot: per task
    const places: Place[] = [];
    if ((this.isEmpty && this.#known.parts.size === 0) || !args.some(isObject)) return places;
    interface Found {
      readonly parent: Found | undefined;
      readonly step: Step;
      row?: number;
    }
    const rowOf = (last: Found): number => {
      const unlisted: Found[] = [];
      for (let at = last; at.row === undefined; at = at.parent as Found) unlisted.push(at);
      for (const at of unlisted.reverse()) {
        at.row = places.push([at.parent?.row as number, at.step, null]) - 1;
      }
      return last.row as number;
    };
    const found = new Map<object, Found>([[args, { parent: undefined, step: 0, row: -1 }]]);
    for (const [container, parent] of found) { // also visits the objects that are added meanwhile
      forEachPart(container, (part, step) => {
        if (!isObject(part) || found.has(part)) return;
        const number = this.numberOf(part);
        if (number !== undefined) return void places.push([rowOf(parent), step, number]);
        const keys = this.#known.parts.get(part);
        found.set(part, { parent, step, ...keys && { row: places.push([rowOf(parent), step, keys]) - 1 } });
      });
    }
    return places;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Visits what is serialized as a part of an object. */
function forEachPart(object: object, visit: (part: unknown, step: Step) => void): void { // hot: per object
  if (isProxy(object) || ArrayBuffer.isView(object) || (Array.isArray(object) && isFloatList(object))) return;
  if (classWithPrototype(Object.getPrototypeOf(object))?.codec !== undefined) return;
  const entries = entriesOf(object);
  if (entries !== undefined) return entries.forEach(visit);
  if (Array.isArray(object)) return object.forEach(visit);
  for (const key of Object.keys(object)) visit(Reflect.get(object, key), key);
}

/** Returns all objects in some values. */
export function objectsIn(values: readonly unknown[]): Set<object> {
  const objects = new Set(values.filter(isObject));
  for (const object of objects) forEachPart(object, (part) => isObject(part) && objects.add(part));
  return objects;
}

/** Two values that a task gets separate copies of. */
export interface Apart {
  /** The name of the task's function. */
  readonly name: string;
  /** What has the object, such as "a row and an outer variable". */
  readonly holders: string;
  /** The functions that get both, besides those of the captured objects. */
  readonly code?: CapturedObjects["code"];
}

/**
 * Checks that it makes no difference if `values` and `captured` arrive as separate copies.
 *
 * @throws {FunctionSourceError} If they share an object, and the code may compare objects.
 */
export function checkApart(values: readonly unknown[], captured: CapturedObjects, apart: Apart): void {
  if (captured.isEmpty || !values.some(isObject)) return; // hot: per task
  const objects = objectsIn(values);
  if (!objects.values().some((object) => captured.numberOf(object) !== undefined)) return;
  const isPrimitive = new Map<Step, boolean>();
  for (const object of objects) {
    if (Array.isArray(object)) continue;
    forEachPart(
      object,
      (part, step) => isPrimitive.set(step, !isObject(part) && isPrimitive.get(step) !== false),
    );
  }
  const mayCompare = [...captured.code, ...apart.code ?? []].some((fn) => {
    const node = fn === undefined
      ? undefined
      : syntaxOf(typeof fn === "string" ? fn : Function.prototype.toString.call(fn));
    return node === undefined || mayCompareObjects(node, (key) => isPrimitive.get(key) === true);
  });
  if (!mayCompare) return;
  throw refuse(
    apart.name,
    `${apart.holders} have the same object. A task gets two copies of it, so ===, includes() or a Map could ` +
      "give another result",
    "use a string or number in its place, or compare a property such as an id",
  );
}

/** Maximum number of entries in `syntax`. */
const SOURCES_MAX = 100;
const syntax = new Map<string, ParsedFunction["node"] | undefined>();

function syntaxOf(text: string): ParsedFunction["node"] | undefined {
  if (syntax.size >= SOURCES_MAX) syntax.clear();
  try {
    if (!syntax.has(text)) syntax.set(text, parseFunction(text)?.node);
  } catch { // a native function, or a method with private names
    syntax.set(text, undefined);
  }
  return syntax.get(text);
}
