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

import { nameOn } from "../internal/named_properties.ts";
import { classNameOf } from "../internal/short_names.ts";
import { BIG_FRAME_BYTES } from "./frames.ts";
import { isLent, memoryOf } from "./lent_arrays.ts";
import { isIndex } from "./msgpack_containers.ts";
import { encodeMsgpack } from "./msgpack_encode.ts";
import { isBareArray, isPlainPrototype } from "./plain_data.ts";
import { SerializationError, shownPath } from "./serialized.ts";
import { adviceFor } from "./unsendable.ts";
import { ALIGNMENT, withoutGaps } from "./view_gaps.ts";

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
/**
 * In a value with more buffers than this, only big ones are frames. Links and threads copy the others anyway,
 * each by itself, and a message has a limited number of frames.
 */
const FEW_BUFFERS = 16;
/** Bytes that are expected in the body for a node, without the data of a buffer. */
const NODE_BYTES = 32;
/** Gaps between views are left out if they have this many bytes more than the views. That takes a copy. */
const GAP_BYTES = 1024;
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
type Node = readonly unknown[];
/**
 * The way from an object to a part of it: a name, or the position of its slot. It becomes text only for an
 * error, as that takes longer than to encode the part.
 */
type Step = PropertyKey | undefined;

const UNDEFINED: Slot = [];
const HOLE: Slot = [-1];
/** Stands for the node of a buffer until all of its views are known. */
const LATER: Node = [];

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
  readonly buffer: ArrayBufferLike;
  start: number;
  end: number;
  /** Bytes of all its uses together. */
  shown: number;
}

class CloneWriter {
  readonly #root: string;
  readonly #ids = new Map<object, number>();
  readonly #objects: object[] = [];
  /** First place of each object: its parent, and the step from there. */
  readonly #parents: number[] = [];
  readonly #steps: Step[] = [];
  readonly #buffers = new Map<number, UsedBuffer>();
  /** Buffers that occur only through views. */
  readonly #partial = new Set<number>();

  constructor(root: string) {
    this.#root = root;
  }

  write(value: unknown): ClonedValue {
    const root = this.#slot(value, -1, undefined);
    const nodes: Node[] = [];
    while (nodes.length < this.#objects.length) nodes.push(this.#node(nodes.length));
    this.#closeGaps(nodes);
    const frames: Uint8Array[] = [];
    const frameBytesMin = this.#buffers.size > FEW_BUFFERS ? BIG_FRAME_BYTES : INLINE_BYTES;
    let bodyBytes = NODE_BYTES * nodes.length;
    for (const [id, { buffer, start, end }] of this.#buffers) {
      const used = new Uint8Array(buffer, start, end - start);
      const isInline = used.byteLength < frameBytesMin;
      if (isInline) bodyBytes += used.byteLength;
      nodes[id] = [CloneKind.Buffer, start, isInline ? used : frames.push(used) - 1];
    }
    return { body: encodeMsgpack([root, nodes], bodyBytes), buffers: frames };
  }

  /** Replaces buffers of which views show little by copies of that, and moves the views there. */
  #closeGaps(nodes: Node[]): void {
    const sparse = new Map<number, ArrayBufferView[]>();
    for (const [id, { start, end, shown }] of this.#buffers) {
      if (end - start - shown > shown + GAP_BYTES) sparse.set(id, []);
    }
    if (sparse.size === 0) return;
    for (const object of this.#objects) {
      if (ArrayBuffer.isView(object)) sparse.get(this.#bufferIdOf(nodes, object))?.push(object);
    }
    for (const [id, views] of sparse) {
      const { bytes, offsets } = withoutGaps(this.#objects[id] as ArrayBuffer, views);
      this.#buffers.set(id, { buffer: bytes.buffer, start: 0, end: bytes.length, shown: bytes.length });
      for (const [view, offset] of offsets) {
        const viewId = this.#ids.get(view) as number;
        nodes[viewId] = (nodes[viewId] as Node).with(3, offset);
      }
    }
  }

  /** A small `Buffer` is sent with another buffer than its own, so its node is asked. */
  #bufferIdOf(nodes: readonly Node[], view: ArrayBufferView): number {
    const [, , [id]] = nodes[this.#ids.get(view) as number] as readonly [unknown, unknown, readonly [number]];
    return id;
  }

  #slot(value: unknown, parent: number, step: Step): Slot {
    if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
    if (typeof value === "string") return textSlot(value);
    if (typeof value === "object") return [this.#idOf(value, parent, step)];
    if (value === undefined) return UNDEFINED;
    if (typeof value === "bigint") return [-2, bigintText(value)];
    const name = typeof value === "function" && value.name !== "" ? ` "${value.name}"` : "";
    throw this.#refused(`a ${typeof value}${name} is no data`, parent, step);
  }

  #idOf(object: object, parent: number, step: Step): number {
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
    this.#parents.push(parent);
    this.#steps.push(step);
    return id;
  }

  #node(id: number): Node { // hot: per object
    const object = this.#objects[id] as object;
    const prototype = Object.getPrototypeOf(object) as object | null;
    if (Array.isArray(object)) {
      if (!Array.isArray(prototype)) throw this.#classLost(object, id);
      return this.#array(object, id);
    }
    if (prototype === Date.prototype && isBareDate(object)) return [CloneKind.Date, object.getTime()];
    if (isPlainPrototype(prototype)) {
      this.#checkSymbols(object, id);
      const kind = prototype === null ? CloneKind.Bare : CloneKind.Object;
      return [kind, this.#properties(object, Object.keys(object), id)];
    }
    if (ArrayBuffer.isView(object)) return this.#view(object, id);
    const tag = tagOf(object);
    if (tag === "SharedArrayBuffer" && this.#partial.has(id)) return LATER; // of lent arrays
    if (tag === "Error") return this.#error(object as Error, id);
    if (!isPlainPrototype(Object.getPrototypeOf(prototype))) throw this.#classLost(object, id);
    const node = this.#builtin(object, tag, id);
    if (tag !== "ArrayBuffer") this.#checkSymbols(object, id); // Node marks those of its Buffers
    const characters = tag === "String" ? String(object).length : 0; // they come first, each by its index
    const name = Object.keys(object)[characters];
    if (name !== undefined) throw this.#refused(withoutProperties(tag), id, name);
    return node;
  }

  #checkSymbols(object: object, id: number): void {
    const symbol = Object.getOwnPropertySymbols(object).find((name) => isEnumerable(object, name));
    if (symbol === undefined) return;
    throw this.#refused("names that are symbols can't be sent", id, symbol);
  }

  /** Returns the node of an object of a builtin class, whose own properties are not part of it. */
  #builtin(object: object, tag: string, id: number): Node {
    switch (tag) {
      case "Map":
        return this.#map(object as ReadonlyMap<unknown, unknown>, id);
      case "Set":
        return this.#set(object as ReadonlySet<unknown>, id);
      case "Date":
        return [CloneKind.Date, (object as Date).getTime()];
      case "RegExp":
        return [
          CloneKind.RegExp,
          textSlot((object as RegExp).source),
          (object as RegExp).flags,
          (object as RegExp).lastIndex,
        ];
      case "ArrayBuffer":
        if (!this.#partial.has(id)) this.#wholeBuffer(object as ArrayBuffer, id);
        return LATER;
      case "Boolean":
      case "Number":
      case "String":
      case "BigInt":
        return [CloneKind.Boxed, this.#slot(object.valueOf(), id, undefined)];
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

  #array(array: readonly unknown[], id: number): Node {
    // To list the keys of a long array takes longer than all else. A hole could hide a property.
    if (isBareArray(array) && !array.includes(undefined)) {
      return [CloneKind.Array, this.#elements(array, id, false)];
    }
    const keys = Object.keys(array);
    let indices = 0;
    while (indices < keys.length && isIndex(keys[indices] as string)) indices++;
    if (array.length - indices > Math.max(HOLES_MAX, indices)) {
      return [CloneKind.Sparse, array.length, this.#properties(array, keys, id)];
    }
    const node = [CloneKind.Array, this.#elements(array, id, indices < array.length)];
    return keys.length > indices ? [...node, this.#properties(array, keys.slice(indices), id)] : node;
  }

  #elements(array: readonly unknown[], id: number, hasHoles: boolean): Slot[] {
    const slots = new Array<Slot>(array.length);
    for (let i = 0; i < slots.length; i++) {
      slots[i] = hasHoles && !(i in array) ? HOLE : this.#slot(array[i], id, i);
    }
    return slots;
  }

  #properties(object: object, keys: readonly string[], id: number): Slot[] {
    const slots = new Array<Slot>(2 * keys.length);
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as string;
      slots[2 * i] = textSlot(key);
      slots[2 * i + 1] = this.#slot((object as Readonly<Record<string, unknown>>)[key], id, key);
    }
    return slots;
  }

  #map(map: ReadonlyMap<unknown, unknown>, id: number): Node {
    const slots: Slot[] = [];
    for (const [key, value] of map) {
      slots.push(this.#slot(key, id, slots.length));
      slots.push(this.#slot(value, id, slots.length));
    }
    return [CloneKind.Map, slots];
  }

  #set(set: ReadonlySet<unknown>, id: number): Node {
    const slots: Slot[] = [];
    for (const item of set) slots.push(this.#slot(item, id, slots.length));
    return [CloneKind.Set, slots];
  }

  #error(error: Error, id: number): Node {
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
    const node = [CloneKind.Error, textSlot(String(error.name)), properties];
    return family === undefined ? node : [...node, textSlot(family)];
  }

  #checkView(view: ArrayBufferView, id: number): void {
    if (tagOf(view.buffer) !== "ArrayBuffer") throw this.#refusedAt("shared memory can't be sent", id);
    if ((view.buffer as ArrayBuffer).detached) throw this.#refusedAt(TRANSFERRED, id);
    if (!isBuiltinView(view) && !isNodeBuffer(view)) throw this.#classLost(view, id);
  }

  #view(view: ArrayBufferView, id: number): Node {
    const lentMemory = isLent(view) ? memoryOf(view) : undefined;
    if (lentMemory === undefined) this.#checkView(view, id);
    const name = nameOn(view);
    if (name !== undefined) throw this.#refused(withoutProperties(viewName(view)), id, name);
    const sent = mayBeInPool(view) ? new Uint8Array(view) : view;
    const { byteOffset, byteLength } = sent;
    const buffer = lentMemory ?? sent.buffer;
    // If a buffer itself is not part of the value, only the bytes that views show are sent.
    let bufferId = this.#ids.get(buffer);
    if (bufferId === undefined) {
      bufferId = this.#idOf(buffer, id, "buffer");
      this.#partial.add(bufferId);
    }
    this.#use(buffer, bufferId, byteOffset - byteOffset % ALIGNMENT, byteOffset + byteLength);
    const length = view instanceof DataView ? byteLength : (view as Uint8Array).length;
    return [CloneKind.View, isNodeBuffer(view) ? "Buffer" : viewName(view), [bufferId], byteOffset, length];
  }

  #use(buffer: ArrayBufferLike, id: number, start: number, end: number): void {
    const used = this.#buffers.get(id);
    if (used === undefined) {
      this.#buffers.set(id, { buffer, start, end, shown: end - start });
    } else {
      used.start = Math.min(used.start, start);
      used.end = Math.max(used.end, end);
      used.shown += end - start;
    }
  }

  #refusedAt(reason: string, id: number): SerializationError {
    return this.#refused(reason, this.#parents[id] ?? -1, this.#steps[id]);
  }

  #refused(reason: string, parent: number, step: Step): SerializationError {
    let path = "";
    for (let id = parent, next = step; id >= 0; next = this.#steps[id], id = this.#parents[id] ?? -1) {
      path = stepText(this.#objects[id] as object, next) + path;
    }
    path = this.#root + path;
    return new SerializationError(
      `Cannot serialize "${shownPath(path)}": ${reason}; send plain data, or what structured clone takes`,
      path,
    );
  }
}

/** A short way for the dates of many rows. */
function isBareDate(object: object): object is Date {
  return Reflect.ownKeys(object).length === 0 && Object.prototype.toString.call(object) === "[object Date]";
}

function textSlot(text: string): Slot {
  return text.isWellFormed() ? text : [-3, utf16(text)];
}

function stepText(parent: object, step: Step): string {
  if (step === undefined) return "";
  if (typeof step === "string") return stepTo(step);
  if (typeof step === "symbol" || Array.isArray(parent)) return `[${String(step)}]`;
  if (tagOf(parent) === "Set") return `.values[${step}]`;
  const entry = Math.floor(step / 2);
  if (step % 2 === 0) return `.keys[${entry}]`;
  const key = [...(parent as ReadonlyMap<unknown, unknown>).keys()][entry];
  return typeof key === "string" ? `.get(${JSON.stringify(key)})` : `.values[${entry}]`;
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

/**
 * Whether a view may be cut from the pool that small `Buffer`s share. What lies around it there belongs to
 * any part of the program, and its place differs from run to run.
 */
function mayBeInPool(view: ArrayBufferView): view is Uint8Array {
  if (!isNodeBuffer(view)) return false;
  const { poolSize } = Reflect.get(globalThis, "Buffer") as { readonly poolSize: number };
  const { byteLength } = view.buffer; // a pool may have some bytes more, to be aligned
  return view.byteLength < poolSize / 2 && byteLength >= poolSize && byteLength < 2 * poolSize;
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
