/**
 * Encodes all values that structured clone supports: the family `javascript`. Decoding restores them exactly,
 * including identity, cycles, holes, `undefined`, `-0` and bigints. Methods and instances of classes are
 * refused.
 *
 * A value is a list of nodes, one per object, that refer to each other by index, so there is no recursion.
 * Body: `[slot of the root, [node, …]]` in MessagePack. A slot is a primitive, or an array:
 *
 * | slot | stands for |
 * |---|---|
 * | `[]` | `undefined` |
 * | `[i]` | node `i` |
 * | `[-1]` | a hole |
 * | `[-2, text]` | a bigint; in hexadecimal, such as `-0xff`, if it is long |
 * | `[-3, bin]` | a string that is not well-formed, in UTF-16 |
 *
 * @module
 */

import { nameOn } from "../internal/named_views.ts";
import { classNameOf } from "../internal/short_names.ts";
import { isIndex } from "./msgpack_containers.ts";
import { encodeMsgpack } from "./msgpack_encode.ts";
import { isPlainPrototype } from "./plain_data.ts";
import { SerializationError, shownPath } from "./serialized.ts";
import { adviceFor } from "./unsendable.ts";

/** Kinds of nodes, the first entry of each. */
export const CloneKind = {
  Array: 0,
  Object: 1,
  Map: 2,
  Set: 3,
  Date: 4,
  RegExp: 5,
  Error: 6,
  Buffer: 7,
  View: 8,
  Boxed: 9,
  Sparse: 10,
  /** An object without a prototype. */
  Bare: 11,
} as const;

/** Smaller buffers are part of the body. */
const INLINE_BYTES = 1024;
/** Alignment that is sufficient for all kinds of views. */
const ALIGNMENT = 8;
/** An array with more holes than this, and with more holes than entries, is written as a list of entries. */
const HOLES_MAX = 64;
/** Fields of an error that are encoded. */
export const ERROR_FIELDS: readonly string[] = ["message", "stack", "cause", "errors"];

let cleaned = (stack: string): string => stack;

/** Sets what this thread makes of the stacks of errors that it sends as values. Default: nothing. */
export function cleanStacksBy(clean: (stack: string) => string): void {
  cleaned = clean;
}

/** A longer bigint is written in hexadecimal: to read it takes the time of its length, not of its square. */
export const DECIMALS_MAX = 1000;
const SHORT_BIGINT = 10n ** BigInt(DECIMALS_MAX - 1);

function bigintText(value: bigint): string {
  if (-SHORT_BIGINT < value && value < SHORT_BIGINT) return String(value);
  return value < 0n ? `-0x${(-value).toString(16)}` : `0x${value.toString(16)}`;
}

const TRANSFERRED = "its memory was transferred to another thread or object";

/** An encoded value. */
export interface ClonedValue {
  /** The nodes. */
  readonly body: Uint8Array;
  /** Large buffers, not copied. */
  readonly buffers: readonly Uint8Array[];
}

type Slot = unknown;
type Node = unknown[];

/**
 * Encodes `value`; `path` names it in errors.
 *
 * @throws {SerializationError} If it contains a value that structured clone does not support.
 */
export function encodeClone(value: unknown, path: string): ClonedValue {
  const writer = new CloneWriter(path);
  return writer.write(value);
}

interface UsedBuffer {
  readonly node: Node;
  readonly buffer: ArrayBufferLike;
  start: number;
  end: number;
}

class CloneWriter {
  readonly #root: string;
  readonly #ids = new Map<object, number>();
  readonly #objects: object[] = [];
  readonly #nodes: Node[] = [];
  /** First place of each object: its parent, and the step from there. */
  readonly #parents: number[] = [];
  readonly #steps: string[] = [];
  readonly #buffers = new Map<number, UsedBuffer>();
  /** Buffers that occur only through views. */
  readonly #partial = new Set<number>();

  constructor(root: string) {
    this.#root = root;
  }

  write(value: unknown): ClonedValue {
    const root = this.#slot(value, -1, "");
    for (let id = 0; id < this.#objects.length; id++) this.#fill(id);
    const frames: Uint8Array[] = [];
    for (const { node, buffer, start, end } of this.#buffers.values()) {
      const used = new Uint8Array(buffer, start, end - start);
      if (used.byteLength < INLINE_BYTES) node.push(start, used);
      else node.push(start, frames.push(used) - 1);
    }
    return { body: encodeMsgpack([root, this.#nodes]), buffers: frames };
  }

  #slot(value: unknown, parent: number, step: string): Slot {
    switch (typeof value) {
      case "string":
        return textSlot(value);
      case "number":
      case "boolean":
        return value;
      case "undefined":
        return [];
      case "bigint":
        return [-2, bigintText(value)];
      case "object":
        return value === null ? null : [this.#idOf(value, parent, step)];
      default: {
        const name = typeof value === "function" && value.name !== "" ? ` "${value.name}"` : "";
        throw this.#refused(`a ${typeof value}${name} is no data`, parent, step);
      }
    }
  }

  #idOf(object: object, parent: number, step: string): number {
    const known = this.#ids.get(object);
    if (known !== undefined) {
      if (this.#partial.has(known)) {
        this.#partial.delete(known);
        this.#use(object as ArrayBuffer, known, 0, (object as ArrayBuffer).byteLength);
      }
      return known;
    }
    const id = this.#objects.length;
    this.#ids.set(object, id);
    this.#objects.push(object);
    this.#nodes.push([]);
    this.#parents.push(parent);
    this.#steps.push(step);
    return id;
  }

  #fill(id: number): void {
    const object = this.#objects[id] as object;
    const node = this.#nodes[id] as Node;
    const prototype = Object.getPrototypeOf(object) as object | null;
    if (Array.isArray(object)) {
      if (!Array.isArray(prototype)) throw this.#classLost(object, id);
      return this.#array(object, node, id);
    }
    if (isPlainPrototype(prototype)) {
      this.#checkSymbols(object, id);
      const kind = prototype === null ? CloneKind.Bare : CloneKind.Object;
      node.push(kind, this.#properties(object, Object.keys(object), id));
      return;
    }
    if (ArrayBuffer.isView(object)) return this.#view(object, node, id);
    const tag = tagOf(object);
    if (tag === "Error") return this.#error(object as Error, node, id);
    if (!isPlainPrototype(Object.getPrototypeOf(prototype))) throw this.#classLost(object, id);
    this.#builtin(object, tag, node, id);
    if (tag !== "ArrayBuffer") this.#checkSymbols(object, id); // Node marks those of its Buffers
    const characters = tag === "String" ? String(object).length : 0; // they come first, each by its index
    const name = Object.keys(object)[characters];
    if (name !== undefined) throw this.#refused(withoutProperties(tag), id, stepTo(name));
  }

  #checkSymbols(object: object, id: number): void {
    const symbol = Object.getOwnPropertySymbols(object).find((name) => isEnumerable(object, name));
    if (symbol === undefined) return;
    throw this.#refused("names that are symbols can't be sent", id, `[${String(symbol)}]`);
  }

  /** Fills the node of an object of a builtin class, whose own properties are not part of it. */
  #builtin(object: object, tag: string, node: Node, id: number): void {
    switch (tag) {
      case "Map":
        return this.#map(object as ReadonlyMap<unknown, unknown>, node, id);
      case "Set":
        return this.#set(object as ReadonlySet<unknown>, node, id);
      case "Date":
        node.push(CloneKind.Date, (object as Date).getTime());
        return;
      case "RegExp":
        node.push(
          CloneKind.RegExp,
          textSlot((object as RegExp).source),
          (object as RegExp).flags,
          (object as RegExp).lastIndex,
        );
        return;
      case "ArrayBuffer":
        if (!this.#partial.has(id)) this.#wholeBuffer(object as ArrayBuffer, id);
        return;
      case "Boolean":
      case "Number":
      case "String":
      case "BigInt":
        node.push(CloneKind.Boxed, this.#slot(object.valueOf(), id, ""));
        return;
      default:
        throw this.#classLost(object, id);
    }
  }

  #wholeBuffer(buffer: ArrayBuffer, id: number): void {
    if (buffer.detached) throw this.#refusedAt(TRANSFERRED, id);
    if (buffer.resizable) {
      throw this.#refusedAt("it would lose that it can be resized; send a copy, made by slice()", id);
    }
    this.#use(buffer, id, 0, buffer.byteLength);
  }

  #classLost(object: object, id: number): SerializationError {
    if (object instanceof Promise) return this.#refusedAt("a promise has to be awaited first", id);
    const advice = adviceFor(object);
    if (advice !== undefined) return this.#refusedAt(advice, id);
    const name = classNameOf(object);
    const what = name === "Object"
      ? "it would lose its prototype"
      : `an instance of "${name}" would lose its class`;
    return this.#refusedAt(what, id);
  }

  #array(array: readonly unknown[], node: Node, id: number): void {
    const keys = Object.keys(array);
    let indices = 0;
    while (indices < keys.length && isIndex(keys[indices] as string)) indices++;
    if (array.length - indices > Math.max(HOLES_MAX, indices)) {
      node.push(CloneKind.Sparse, array.length, this.#properties(array, keys, id));
      return;
    }
    const slots: Slot[] = [];
    for (let i = 0; i < array.length; i++) {
      const isHole = indices < array.length && !(i in array);
      slots.push(isHole ? [-1] : this.#slot(array[i], id, `[${i}]`));
    }
    node.push(CloneKind.Array, slots);
    if (keys.length > indices) node.push(this.#properties(array, keys.slice(indices), id));
  }

  #properties(object: object, keys: readonly string[], id: number): Slot[] {
    const slots: Slot[] = [];
    for (const key of keys) {
      slots.push(
        textSlot(key),
        this.#slot((object as Readonly<Record<string, unknown>>)[key], id, stepTo(key)),
      );
    }
    return slots;
  }

  #map(map: ReadonlyMap<unknown, unknown>, node: Node, id: number): void {
    const slots: Slot[] = [];
    let i = 0;
    for (const [key, value] of map) {
      slots.push(this.#slot(key, id, `.keys[${i}]`));
      slots.push(
        this.#slot(value, id, typeof key === "string" ? `.get(${JSON.stringify(key)})` : `.values[${i}]`),
      );
      i++;
    }
    node.push(CloneKind.Map, slots);
  }

  #set(set: ReadonlySet<unknown>, node: Node, id: number): void {
    const slots: Slot[] = [];
    for (const item of set) slots.push(this.#slot(item, id, `.values[${slots.length}]`));
    node.push(CloneKind.Set, slots);
  }

  #error(error: Error, node: Node, id: number): void {
    const stack = Object.hasOwn(error, "stack") ? error.stack as unknown : undefined;
    const hasText = typeof stack === "string";
    const family = familyOf(error);
    const fields = ERROR_FIELDS.filter((field) =>
      Object.hasOwn(error, field) && !(hasText && field === "stack")
    );
    if (family === "DOMException") fields.push("message"); // it is a getter there
    const others = Object.keys(error).filter((field) => field !== "name" && !ERROR_FIELDS.includes(field));
    const properties = this.#properties(error, [...fields, ...others], id);
    if (hasText) properties.push("stack", textSlot(cleaned(stack)));
    node.push(CloneKind.Error, textSlot(String(error.name)), properties);
    if (family !== undefined) node.push(textSlot(family));
  }

  #view(view: ArrayBufferView, node: Node, id: number): void {
    const { buffer, byteOffset, byteLength } = view;
    if (tagOf(buffer) !== "ArrayBuffer") throw this.#refusedAt("shared memory can't be sent", id);
    if ((buffer as ArrayBuffer).detached) throw this.#refusedAt(TRANSFERRED, id);
    if (!isBuiltinView(view) && !isNodeBuffer(view)) throw this.#classLost(view, id);
    const name = nameOn(view);
    if (name !== undefined) {
      const step = typeof name === "symbol" ? `[${String(name)}]` : stepTo(String(name));
      throw this.#refused(withoutProperties(viewName(view)), id, step);
    }
    // If a buffer itself is not part of the value, only the bytes that views show are sent.
    let bufferId = this.#ids.get(buffer);
    if (bufferId === undefined) {
      bufferId = this.#idOf(buffer, id, ".buffer");
      this.#partial.add(bufferId);
    }
    this.#use(buffer, bufferId, byteOffset - byteOffset % ALIGNMENT, byteOffset + byteLength);
    const length = view instanceof DataView ? byteLength : (view as Uint8Array).length;
    node.push(CloneKind.View, isNodeBuffer(view) ? "Buffer" : viewName(view), [bufferId], byteOffset, length);
  }

  #use(buffer: ArrayBufferLike, id: number, start: number, end: number): void {
    const used = this.#buffers.get(id);
    if (used === undefined) {
      const node = this.#nodes[id] as Node;
      node.push(CloneKind.Buffer);
      this.#buffers.set(id, { node, buffer, start, end });
    } else {
      used.start = Math.min(used.start, start);
      used.end = Math.max(used.end, end);
    }
  }

  #refusedAt(reason: string, id: number): SerializationError {
    return this.#refused(reason, this.#parents[id] ?? -1, this.#steps[id] ?? "");
  }

  #refused(reason: string, parent: number, step: string): SerializationError {
    let path = step;
    for (let id = parent; id >= 0; id = this.#parents[id] ?? -1) path = (this.#steps[id] ?? "") + path;
    path = this.#root + path;
    return new SerializationError(
      `Cannot serialize "${shownPath(path)}": ${reason}; send plain data, or what structured clone takes`,
      path,
    );
  }
}

function textSlot(text: string): Slot {
  return text.isWellFormed() ? text : [-3, utf16(text)];
}

/** Returns the last step of a path: `.name`, `[3]` or `["a name"]`. */
export function stepTo(key: string): string {
  if (isIndex(key)) return `[${key}]`;
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/** Returns the class of a builtin, also of another realm. `Symbol.toStringTag` of a class can't fake it. */
function tagOf(object: object): string {
  const tag = Object.prototype.toString.call(object).slice(8, -1);
  if (tag === "Map" || tag === "Set" || tag === "ArrayBuffer" || tag === "BigInt") {
    return object instanceof BUILTIN[tag] || isOfAnotherRealm(object, tag) ? tag : "";
  }
  return tag === "Error" || object instanceof Error ? "Error" : tag;
}

const BUILTIN = { Map, Set, ArrayBuffer, BigInt };

function isOfAnotherRealm(object: object, tag: keyof typeof BUILTIN): boolean {
  const prototype: unknown = BUILTIN[tag].prototype;
  try {
    if (tag === "BigInt") BigInt.prototype.valueOf.call(object);
    else Reflect.get(prototype as object, tag === "ArrayBuffer" ? "byteLength" : "size", object);
    return true;
  } catch {
    return false;
  }
}

/** Returns the name of a view's builtin class, such as `Float64Array`. */
export function viewName(view: ArrayBufferView): string {
  return view instanceof DataView ? "DataView" : String(Reflect.get(view, Symbol.toStringTag));
}

/** Whether a view is of a builtin class, not of a subclass. */
export function isBuiltinView(view: ArrayBufferView): boolean {
  const above = Object.getPrototypeOf(Object.getPrototypeOf(view)) as object;
  return isPlainPrototype(view instanceof DataView ? above : Object.getPrototypeOf(above));
}

/** Whether a view is a `Buffer`, the class for bytes of Node's modules. */
function isNodeBuffer(view: ArrayBufferView): boolean {
  const { Buffer } = globalThis as { readonly Buffer?: { isBuffer(value: unknown): boolean } };
  return Buffer?.isBuffer(view) === true;
}

function isEnumerable(object: object, name: PropertyKey): boolean {
  return Object.prototype.propertyIsEnumerable.call(object, name);
}

function utf16(text: string): Uint8Array {
  const bytes = new Uint8Array(2 * text.length);
  const view = new DataView(bytes.buffer);
  for (let i = 0; i < text.length; i++) view.setUint16(2 * i, text.charCodeAt(i), true);
  return bytes;
}

/** Classes of errors that Deno has; other runtimes have none of them. */
export const DENO_ERRORS: Readonly<Record<string, new (message?: string) => Error>> =
  (globalThis as { readonly Deno?: { readonly errors: object } }).Deno?.errors as typeof DENO_ERRORS ?? {};

/** Where the class of an error is, if it is one of the platform's; see `makeError` in the decoder. */
function familyOf(error: Error): "DOMException" | "Deno.errors" | undefined {
  if (error instanceof DOMException) return "DOMException";
  const { constructor, name } = error;
  return Object.hasOwn(DENO_ERRORS, name) && DENO_ERRORS[name] === constructor ? "Deno.errors" : undefined;
}

function withoutProperties(className: string): string {
  return `${/^[AEIO]/.test(className) ? "an" : "a"} ${className} can't be sent with properties`;
}
