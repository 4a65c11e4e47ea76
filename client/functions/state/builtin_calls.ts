/** What the language's own functions and methods do with the objects that they get. */

import {
  type Arguments,
  Cell,
  compare,
  contentsOf,
  deepContentsOf,
  entriesOf,
  keep,
  note,
  PRIMITIVE,
  read,
  type Step,
  type Value,
  write,
} from "./abstract_heap.ts";

/** A step that can create objects. */
export interface Maker extends Step {
  /** Returns the object of this type that the step creates. `label` tells several of one type apart. */
  readonly create: (type: string, label?: string) => Value;
}

/** A call in the program's source. */
export interface Call extends Maker, Arguments {
  /** The name of the method; empty for a plain call, and for a computed name. */
  readonly method: string;
  /** Calls the functions in a cell, and returns their results. */
  readonly invoke: (callee: Cell, self: Cell, args: Arguments) => Cell;
}

/** The key under which a `Map` has its keys. */
const KEYS = " keys";

/** What a value of the type `Array` may be. */
const LIST_TYPES = [Array, Uint8Array, Set, Iterator, String];

/** Methods that call a function for each entry before they return. */
export const ITERATES: RegExp =
  /^(?:map|flatMap|filter|forEach|reduce(?:Right)?|find(?:Last)?(?:Index)?|some|every|sort|toSorted)$/;
/** Methods that change their object. */
export const MUTATES: RegExp =
  /^(?:push|pop|shift|unshift|splice|sort|reverse|fill|copyWithin|add|append|delete|clear|next|resize|transfer|getOrInsert\w*|set\w*|write\w*)$/;
const RETURNS_SELF = /^(?:sort|reverse|fill|copyWithin|add|set|subarray|valueOf)$/;
const RETURNS_ENTRY = /^(?:get|at|pop|shift|find(?:Last)?|getOrInsert\w*|deref)$/;
const RETURNS_PRIMITIVE =
  /^(?:has\w*|includes|(?:lastI|i|findI|findLastI)ndex(?:Of)?|join|some|every|test|push|unshift|delete|clear|forEach|is[A-Z]\w*|[gs]et[A-Z]\w*|to\w*String|toJSON|format|compare|decode)$/;
/** Methods that look at one entry. */
const LOOKS_UP = /^(?:get|has|set|add|delete|clear|getOrInsert\w*)$/;
const COMPARES = /^(?:get|has|includes|(?:lastI|i)ndexOf)$/;

/** Returns what a loop over a value, or a spread, gives. */
export function iterate(values: Cell, step: Maker): Cell {
  return values.map((value) => {
    if (value.type.endsWith("Map")) return pairsOf(keysOf(value, step), valuesOf(value, step), step);
    const entries = entriesOf(value, step);
    if (value.type !== "object") return entries;
    // Its `Symbol.iterator` is among the methods with computed names.
    const methods = Cell.of(value, value.base.prototypes).map((one) =>
      one === PRIMITIVE ? one : one.field("")
    );
    const iterators = methods.map((fn) => fn.base.call?.(step, Cell.of(value), { cells: [] }));
    return Cell.of(entries, iterators.map((iterator) => entriesOf(iterator, step)));
  });
}

function keysOf(map: Value, step: Step): Cell {
  note(map, step, "list");
  return contentsOf(map, map.field(KEYS), step.runner);
}

/** Returns the values of a `Map`, or the entries of anything else. */
function valuesOf(value: Value, step: Step): Cell {
  if (!value.type.endsWith("Map")) return read(value, "", step);
  note(value, step, "read");
  return Cell.of(PRIMITIVE, contentsOf(value, value.field(""), step.runner));
}

function pairsOf(keys: Cell, values: Cell, step: Maker): Value {
  const pair = step.create("Array", "pair");
  pair.field("0").add(keys);
  pair.field("1").add(values);
  return pair;
}

/** Returns a new array with these entries. */
export function arrayOf(entries: Cell | Value, step: Maker, label = ""): Value {
  const array = step.create("Array", label);
  array.field("").add(entries);
  keep(array.field(""), step);
  return array;
}

/** Returns the argument at an index. */
export function argumentOf({ cells, rest }: Arguments, index: number): Cell {
  return cells[index] ?? rest ?? Cell.of(PRIMITIVE);
}

/** Returns the arguments from an index on. */
export function argumentsOf({ cells, rest }: Arguments, from = 0): Cell {
  return Cell.of(...cells.slice(from), rest);
}

/** Calls the program's functions among some values, and returns their results. */
function callBack(call: Call, values: Cell, args: Arguments): Cell {
  return values.map((fn) => fn.base.call?.(call, Cell.of(PRIMITIVE), args));
}

/** Calls a method that any value may have: that of a promise, or of a function. Undefined for other names. */
export function callCommonMethod(self: Cell, call: Call): Cell | undefined {
  const [first, later] = [argumentOf(call, 0), { cells: call.cells.slice(1), rest: call.rest }];
  // A built-in method is no value here, so its name shows what `[].push.apply(list, more)` does.
  const [, borrowed = ""] = /\.(\w+)\.(?:call|apply|bind)$/.exec(call.file.textOf(calleeOf(call))) ?? [];
  if (MUTATES.test(borrowed)) first.each((one) => one.isBuiltIn && write(one, "", argumentsOf(later), call));
  switch (call.method) {
    case "then":
    case "catch":
    case "finally": { // a promise is not told from its value
      const results = callBack(call, argumentsOf(call), {
        cells: [call.method === "then" ? self : new Cell()],
      });
      return call.method === "then" ? results : Cell.of(results, self);
    }
    case "call":
      return call.invoke(functionsIn(self), first, later);
    case "apply":
      return call.invoke(functionsIn(self), first, { cells: [], rest: iterate(argumentOf(call, 1), call) });
    case "bind": {
      const bound = call.create("function");
      bound.field(" bound").add(self).add(argumentsOf(call));
      bound.call ??= (step, _, args) => {
        const all = { cells: [], rest: Cell.of(argumentsOf(later), argumentsOf(args)) };
        return self.map((fn) => fn.base.call?.(step, first, all) ?? fn);
      };
      return Cell.of(bound);
    }
    default:
      return undefined;
  }
}

/** Returns what a call calls. */
export function calleeOf({ node }: Pick<Step, "node">): Step["node"] {
  return "callee" in node ? node.callee : node;
}

function functionsIn(values: Cell): Cell {
  return values.map((value) => value.type === "function" || value.type === "external" ? value : undefined);
}

/** Calls a method of a primitive, or of an instance of a built-in class. */
export function callMethod(self: Value, call: Call): Cell | Value {
  const { method } = call;
  const given = argumentsOf(call);
  if (self === PRIMITIVE) {
    callBack(call, given, { cells: [], rest: Cell.of(PRIMITIVE) });
    return /^(?:split|match|matchAll)$/.test(method) ? unknownData(call) : PRIMITIVE;
  }
  // Where several kinds of objects meet, a built-in one also seems to get the calls of the others.
  if (
    self.type === "Array" && !LIST_TYPES.some(({ prototype }) => method in prototype) && !MUTATES.test(method)
  ) return PRIMITIVE;
  const isMap = self.type.endsWith("Map");
  const entries = valuesOf(self, call);
  if (!LOOKS_UP.test(method)) note(self, call, "list");
  if (COMPARES.test(method) && (isMap || method !== "get")) compare(isMap ? self.field(KEYS) : entries, call);

  // The first argument of a reducer is its earlier result.
  const results = Cell.of(method.startsWith("reduce") ? call.cells[1] ?? entries : undefined);
  const keys = isMap ? contentsOf(self, self.field(KEYS), call.runner) : Cell.of(PRIMITIVE);
  if (ITERATES.test(method) || method === "getOrInsertComputed") {
    const second = /sort/i.test(method) ? entries : keys;
    const cells = method.startsWith("reduce") ? [results, entries, keys] : [entries, second, Cell.of(self)];
    results.add(callBack(call, argumentOf(call, 0), { cells }));
  }
  if (MUTATES.test(method) || self.type === "Generator") {
    if (isMap) self.field(KEYS).add(argumentOf(call, 0));
    const added = method === "sort" || method === "delete" ? undefined : argumentsOf(call, isMap ? 1 : 0);
    // Entries may move to other indexes.
    write(self, "", Cell.of(added, isMap ? results : self.base.all), call);
  }
  if (/^(?:encodeInto|copy)$/.test(method)) given.each((target) => note(target, call, "write"));
  if (RETURNS_SELF.test(method)) return self;
  if (RETURNS_ENTRY.test(method)) return Cell.of(entries, method.includes("Insert") ? results : undefined);
  if (RETURNS_PRIMITIVE.test(method)) return PRIMITIVE;
  if (method.startsWith("reduce")) return results;
  if (method === "keys") return arrayOf(keys, call);
  if (method === "entries") return arrayOf(pairsOf(keys, entries, call), call);
  const kept = /^(?:flatM|m)ap$/.test(method)
    ? results
    : ITERATES.test(method)
    ? entries
    : Cell.of(entries, given);
  const isFlat = /^(?:flat|flatMap|concat|union)$/.test(method);
  return arrayOf(
    isFlat ? Cell.of(kept, iterate(kept.map((one) => one.isBuiltIn ? one : undefined), call)) : kept,
    call,
  );
}

/** Returns new data of any shape, such as parsed JSON. */
export function unknownData(step: Maker): Value {
  const data = step.create("Array", "data");
  data.field("").add(data);
  return data;
}

/** Calls a global function or class, such as `Object.keys`; undefined for one that has no model here. */
export function callGlobal(name: string, call: Call): Cell | Value | undefined {
  const [first, second] = [argumentOf(call, 0), argumentOf(call, 1)];
  const propertiesOf = (values: Cell) => values.map((value) => entriesOf(value, call));
  const collect = (type: string, keys: Cell, values: Cell) => {
    const made = call.create(type);
    if (type.endsWith("Map")) made.field(KEYS).add(keys);
    write(made, "", values, call);
    keep(keys, call);
    return made;
  };
  if (
    /^(?:Object|Reflect)\.(?:assign|definePropert|deleteProperty|set)|^Atomics\.|getRandomValues$/.test(name)
  ) {
    const stored = name === "Object.assign"
      ? propertiesOf(argumentsOf(call, 1))
      : deepContentsOf(argumentsOf(call, 1), call);
    first.each((target) => write(target, "", stored, call));
    return first;
  }
  if (/^(?:(?:\w+\d+|Uint8Clamped)Array|DataView)$/.test(name)) { // a view shares the memory of a buffer
    propertiesOf(first);
    return first.map((source) => source.type === "ArrayBuffer" ? source : call.create(name));
  }
  if (/\dArray\.(?:of|from[A-Z]\w*)$|\bBuffer\.(?:alloc|from|concat)/.test(name)) {
    propertiesOf(first);
    return call.create("Uint8Array");
  }
  switch (name) {
    case "Object.freeze":
    case "Object.seal":
    case "Object.preventExtensions":
    case "Promise.resolve":
    case "Proxy": {
      const traps = name === "Proxy" ? propertiesOf(second) : new Cell();
      return Cell.of(first, callBack(call, traps, { cells: [first], rest: Cell.of(PRIMITIVE) }));
    }
    case "Object.create": {
      const made = call.create("object");
      made.prototypes.add(first);
      made.field("").add(deepContentsOf(second, call));
      return made;
    }
    case "Object.getPrototypeOf":
      return first.map((value) => value === PRIMITIVE ? value : value.base.prototypes);
    case "Object.hasOwn":
    case "Array.isArray":
      return PRIMITIVE;
    case "Object.keys":
      propertiesOf(first);
      return arrayOf(PRIMITIVE, call);
    case "Object.values":
      return arrayOf(propertiesOf(first), call);
    case "Object.entries":
      return arrayOf(pairsOf(Cell.of(PRIMITIVE), propertiesOf(first), call), call);
    case "Reflect.get":
      return first.map((value) => read(value, "", call));
    case "Reflect.apply":
      return call.invoke(first, second, { cells: [], rest: iterate(argumentOf(call, 2), call) });
    case "Object.fromEntries":
    case "Map":
    case "WeakMap": {
      const pairs = iterate(first, call);
      const [keys, values] = [
        pairs.map((one) => read(one, "0", call)),
        pairs.map((one) => read(one, "1", call)),
      ];
      return collect(name.endsWith("Map") ? name : "object", keys, values);
    }
    case "Object.groupBy":
    case "Map.groupBy": {
      const entries = iterate(first, call);
      const keys = callBack(call, second, { cells: [entries] });
      return collect(name === "Map.groupBy" ? "Map" : "object", keys, Cell.of(arrayOf(entries, call)));
    }
    case "Set":
    case "WeakSet":
      return collect(name, new Cell(), iterate(first, call));
    case "Array":
    case "Array.of":
    case "WeakRef":
      return arrayOf(argumentsOf(call), call);
    case "Promise.race":
    case "Promise.any":
      return iterate(first, call);
    case "Promise.try":
      return call.invoke(first, Cell.of(PRIMITIVE), { cells: call.cells.slice(1), rest: call.rest });
    case "Promise": {
      const resolve = call.create("function");
      resolve.call ??= (_, __, args) => resolve.field("").add(argumentOf(args, 0));
      callBack(call, first, { cells: [Cell.of(resolve)] });
      return Cell.of(resolve.field(""), PRIMITIVE);
    }
  }
  if (!/^(?:\w*Array|Iterator)\.from|^Promise\.all/.test(name)) return undefined;
  const entries = iterate(first, call);
  return arrayOf(call.cells.length > 1 ? callBack(call, second, { cells: [entries] }) : entries, call);
}
