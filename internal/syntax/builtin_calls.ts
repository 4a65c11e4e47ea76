/**
 * What built-in functions return, and what they put into their object. The result of one that is not named
 * here is unknown, and so is all that it gives to a callback.
 *
 * @module
 */

import type { SyntaxNode } from "./node.ts";
import { ANY, type Heap, NONE, type Origins, UNKNOWN } from "./heap_model.ts";

/** Returns the words of a text. */
export const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

/** Classes whose objects have only numbers in them. */
export const NUMERIC: ReadonlySet<string> = setOf(`
  Date BigInt64Array BigUint64Array Float16Array Float32Array Float64Array Int8Array Int16Array Int32Array
  Uint8Array Uint8ClampedArray Uint16Array Uint32Array`);

/** Built-in methods that change a typed array, besides those of {@linkcode SETTER}. */
const TYPED_CHANGERS = setOf("copyWithin fill reverse sort");
/** Those that change other objects. */
export const OTHER_CHANGERS: ReadonlySet<string> = setOf(
  "add clear delete getOrInsert getOrInsertComputed pop push shift splice unshift",
);
const SETTER = /^set([A-Z]|$)/;

/** Whether a built-in method of this name may change its object. */
export function isChanger(name: string): boolean {
  return TYPED_CHANGERS.has(name) || OTHER_CHANGERS.has(name) || SETTER.test(name);
}

/** A call of a built-in function. Each argument is asked for at most once. */
export interface Call {
  /** The objects of the calling function. */
  readonly heap: Heap;
  /** The call. */
  readonly node: SyntaxNode;
  /** Number of arguments; undefined if some are spread. */
  readonly count: number | undefined;
  /** Returns an argument. */
  value(index: number): Origins;
  /** Returns all arguments together. */
  values(): Origins;
  /** Calls an argument with `given`, and with unknown values after them. Returns its result. */
  callback(index: number, ...given: Origins[]): Origins;
}

type Method = (call: Call, self: Origins, items: Origins) => Origins;

const list = ({ heap, node }: Call, items: Origins) => heap.make(node, "list", items);
const entries = (call: Call, values: Origins) => list(call, call.heap.pairs(call.node, values));

/** Returns a table from rows of several names and what they have in common. */
function tableOf<T>(rows: Readonly<Record<string, T>>): ReadonlyMap<string, T> {
  return new Map(
    Object.entries(rows).flatMap(([names, row]) => [...setOf(names)].map((name) => [name, row])),
  );
}

/** What changers put into their object. The keys of a `Map` are always unknown. */
const PUT = tableOf<(call: Call) => Origins>({
  "add push splice unshift": (call) => call.values(),
  "fill": (call) => call.value(0),
  "getOrInsert set": (call) => call.value(1),
  "getOrInsertComputed": (call) => call.callback(1),
});

const METHODS = tableOf<Method>({
  "add copyWithin fill reverse set sort subarray": (_, self) => self,
  "at find findLast get getOrInsert getOrInsertComputed pop shift": (_, __, items) => items,
  "filter slice toArray toReversed toSorted values": (call, _, items) => list(call, items),
  "concat flat flatMap split toSpliced": (call) => list(call, UNKNOWN),
  "entries": (call, _, items) => entries(call, items),
  "forEach map": (call, _, items) => list(call, call.callback(0, items)),
  "reduce reduceRight": (call, _, items) => {
    const { heap, node, count } = call;
    const sums = heap.make(node, "list", count === 2 ? call.value(1) : UNKNOWN); // all that it passes on
    heap.store(sums, ANY, call.callback(0, heap.load(sums), items));
    return heap.load(sums);
  },
});

/** Returns the result of a built-in method. */
export function callMethod(name: string, self: Origins, call: Call): Origins {
  const { heap } = call;
  // A change may move elements to any place.
  if (isChanger(name)) heap.store(self, ANY, heap.load(self) | (PUT.get(name)?.(call) ?? NONE));
  return METHODS.get(name)?.(call, self, heap.load(self)) ?? UNKNOWN;
}

const itemsOf = (call: Call) => call.heap.iterate(call.value(0));
const valuesOfPairs = (call: Call) => call.heap.load(itemsOf(call), "1");
const groups = (call: Call) => call.heap.make(call.node, "list", itemsOf(call), "group");

const GLOBALS = tableOf<(call: Call) => Origins>({
  [Array.from(NUMERIC, (name) => `${name} ${name}.from ${name}.of`).join(" ")]: (call) => list(call, NONE),
  "Array Array.of": (call) => list(call, call.values()),
  "Array.from": (call) => list(call, call.count === 1 ? itemsOf(call) : call.callback(1, itemsOf(call))),
  "Map": (call) => call.heap.make(call.node, "map", valuesOfPairs(call)),
  "Map.groupBy": (call) => call.heap.make(call.node, "map", groups(call)),
  "Set": (call) => list(call, itemsOf(call)),
  "Object.create": (call) =>
    call.count === 1 && call.value(0) === NONE ? call.heap.make(call.node, "record", NONE) : UNKNOWN,
  "Object.entries": (call) => entries(call, call.heap.load(call.value(0))),
  "Object.fromEntries": (call) => call.heap.make(call.node, "record", valuesOfPairs(call)),
  "Object.groupBy": (call) => call.heap.make(call.node, "record", groups(call)),
  "Object.keys": (call) => list(call, NONE),
  "Object.values": (call) => list(call, call.heap.load(call.value(0))),
  "JSON.parse": (call) => call.count === 1 ? list(call, list(call, NONE)) : UNKNOWN, // new at any depth
});

/** Returns the result of a global function, such as `Map` or `Object.keys`, with or without `new`. */
export function callGlobal(name: string, call: Call): Origins {
  return GLOBALS.get(name)?.(call) ?? UNKNOWN;
}
