/**
 * Decodes the output of `structured_clone.ts`. It creates only builtin objects and errors of this package,
 * and runs nothing that the bytes name.
 *
 * @module
 */

import { codeOf, ownErrorClass } from "../internal/errors.ts";
import { lend } from "./lent_arrays.ts";
import { define, expectElements, isIndex } from "./msgpack_containers.ts";
import { decodeMsgpack } from "./msgpack_decode.ts";
import { ownBytes, sharedBytes } from "./payload.ts";
import { SerializationError } from "./serialized.ts";
import { CloneKind, DECIMALS_MAX, DENO_ERRORS, ERROR_FIELDS } from "./structured_clone.ts";

/** Maximum length of a sparse array. */
const LENGTH_MAX = 2 ** 32 - 1;
/** Characters that are made in one call. */
const UNITS_AT_ONCE = 4096;

type ErrorClass = new (message?: string) => Error;

const ERRORS: Readonly<Record<string, ErrorClass>> = {
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
};

/** A class of views of a buffer. */
export type ViewClass = new (buffer: ArrayBufferLike, byteOffset: number, length: number) => ArrayBufferView;

const VIEW_NAMES: readonly string[] = [
  "Int8Array",
  "Uint8Array",
  "Uint8ClampedArray",
  "Int16Array",
  "Uint16Array",
  "Int32Array",
  "Uint32Array",
  "BigInt64Array",
  "BigUint64Array",
  "Float16Array",
  "Float32Array",
  "Float64Array",
  "DataView",
];

/** Returns the builtin class of views with this name, if there is one. */
export function viewClass(name: string): ViewClass | undefined {
  return VIEW_NAMES.includes(name) ? Reflect.get(globalThis, name) as ViewClass | undefined : undefined;
}

/** Returns a view of a class by name; undefined if there is no such class here. */
function makeView(
  name: string,
  ...place: readonly [buffer: ArrayBufferLike, byteOffset: number, length: number]
): ArrayBufferView | undefined {
  const { Buffer } = globalThis as { readonly Buffer?: { from(...place: unknown[]): Uint8Array } };
  if (name === "Buffer") return Buffer?.from(...place); // Node's class for bytes has no constructor
  const View = viewClass(name);
  return View && new View(...place);
}

/**
 * Decodes a value. It shares memory with a buffer that is the whole of its `ArrayBuffer`.
 *
 * @throws {SerializationError} If they are damaged.
 */
export function decodeClone(body: Uint8Array, buffers: readonly Uint8Array[]): unknown {
  const [root, nodes] = partsOf(body);
  return new CloneReader(nodes, buffers, ownBytes).read(root);
}

/**
 * As {@linkcode decodeClone}, but typed arrays in shared memory are lent. All is copied if the value has such
 * memory in another form, too: an `ArrayBuffer`, `Buffer` or `DataView` can't be lent.
 */
export function decodeLentClone(body: Uint8Array, buffers: readonly Uint8Array[]): unknown {
  const [root, nodes] = partsOf(body);
  const reader = new CloneReader(nodes, buffers, sharedBytes);
  const value = reader.read(root);
  return reader.exposesShared ? new CloneReader(nodes, buffers, ownBytes).read(root) : value;
}

function partsOf(body: Uint8Array): readonly [root: unknown, nodes: readonly unknown[]] {
  const parts = decodeMsgpack(body);
  if (!Array.isArray(parts) || parts.length !== 2 || !Array.isArray(parts[1])) {
    throw damaged("no list of nodes");
  }
  return [parts[0], parts[1]];
}

class CloneReader {
  /** Whether the value has shared memory other than in lent arrays. */
  exposesShared = false;
  /** Returns the bytes that the value gets for those of a frame. */
  readonly #take: (bytes: Uint8Array) => Uint8Array;
  /** Nodes of buffers that are shared memory. */
  #shared: Set<number> | undefined = undefined;
  readonly #nodes: readonly unknown[];
  readonly #buffers: readonly Uint8Array[];
  /** Buffers that belong to an object already. */
  readonly #taken = new Set<number>();
  readonly #objects: unknown[] = [];
  /** Offset of the first byte that was sent, for each buffer. */
  readonly #starts: number[] = [];

  constructor(
    nodes: readonly unknown[],
    buffers: readonly Uint8Array[],
    take: (bytes: Uint8Array) => Uint8Array,
  ) {
    this.#take = take;
    this.#nodes = nodes;
    this.#buffers = buffers;
  }

  read(root: unknown): unknown {
    const views: number[] = [];
    for (let id = 0; id < this.#nodes.length; id++) {
      this.#starts.push(0);
      const node = this.#nodeAt(id);
      if (node[0] === CloneKind.View) views.push(id);
      this.#objects.push(this.#make(node, id));
    }
    for (const id of views) this.#objects[id] = this.#view(this.#nodeAt(id));
    for (let id = 0; id < this.#nodes.length; id++) this.#fill(this.#nodeAt(id), this.#objects[id]);
    return this.#value(root);
  }

  #nodeAt(id: number): readonly unknown[] {
    return listOf(this.#nodes[id]);
  }

  /** Creates the object of a node, still empty. */
  #make(node: readonly unknown[], id: number): unknown {
    switch (node[0]) {
      case CloneKind.Array:
      case CloneKind.Sparse:
        return [];
      case CloneKind.Object:
        return {};
      case CloneKind.Bare:
        return Object.create(null) as unknown;
      case CloneKind.Map:
        return new Map<unknown, unknown>();
      case CloneKind.Set:
        return new Set<unknown>();
      case CloneKind.Date:
        return new Date(numberOf(node[1]));
      case CloneKind.RegExp:
        return this.#regExp(node);
      case CloneKind.Error:
        return makeError(
          textOf(this.#value(node[1])),
          node.length > 3 ? textOf(this.#value(node[3])) : undefined,
        );
      case CloneKind.Buffer:
        this.#starts[id] = indexOf(node[1]);
        return this.#buffer(node[2], id);
      case CloneKind.View:
        return undefined;
      case CloneKind.Boxed:
        return Object(this.#value(node[1])) as unknown;
      default:
        throw damaged(`no kind ${String(node[0])}`);
    }
  }

  #fill(node: readonly unknown[], object: unknown): void {
    switch (node[0]) {
      case CloneKind.Array:
        return this.#array(node, object as unknown[]);
      case CloneKind.Sparse: {
        const length = indexOf(node[1]);
        if (length > LENGTH_MAX) throw damaged("an array that is too long");
        expectElements(object as unknown[]); // a length alone must not take memory
        (object as unknown[]).length = length;
        return this.#properties(listOf(node[2]), object as object);
      }
      case CloneKind.Object:
      case CloneKind.Bare:
        return this.#properties(listOf(node[1]), object as object);
      case CloneKind.Map: {
        const slots = listOf(node[1]);
        for (let i = 0; i + 1 < slots.length; i += 2) {
          (object as Map<unknown, unknown>).set(this.#value(slots[i]), this.#value(slots[i + 1]));
        }
        return;
      }
      case CloneKind.Set:
        for (const slot of listOf(node[1])) (object as Set<unknown>).add(this.#value(slot));
        return;
      case CloneKind.Error:
        this.#error(listOf(node[2]), object as Error);
        return restoreClass(object as Error);
    }
  }

  #array(node: readonly unknown[], array: unknown[]): void {
    const slots = listOf(node[1]);
    array.length = slots.length;
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i];
      if (Array.isArray(slot) && slot[0] === -1) continue;
      array[i] = this.#value(slot);
    }
    if (node[2] === undefined) return;
    const properties = listOf(node[2]);
    if (properties.some((slot, i) => i % 2 === 0 && typeof slot === "string" && isIndex(slot))) {
      throw damaged("an element as a property");
    }
    this.#properties(properties, array);
  }

  #properties(slots: readonly unknown[], object: object): void {
    let hasElements = Array.isArray(object);
    for (let i = 0; i + 1 < slots.length; i += 2) {
      const key = this.#value(slots[i]);
      if (typeof key !== "string") throw damaged("a property whose name is no text");
      if (Array.isArray(object) && key === "length") throw damaged("a length as a property");
      if (!hasElements && isIndex(key)) {
        expectElements(object);
        hasElements = true;
      }
      const value = this.#value(slots[i + 1]);
      // An assignment is several times as fast, but would call an inherited setter, such as `__proto__`.
      if (key in object) define(object, key, value);
      else (object as Record<string, unknown>)[key] = value;
    }
  }

  #error(slots: readonly unknown[], error: Error): void {
    for (let i = 0; i + 1 < slots.length; i += 2) {
      const key = slots[i];
      if (typeof key !== "string" || key === "name") throw damaged("an error's field");
      const value = this.#value(slots[i + 1]);
      if (ERROR_FIELDS.includes(key)) hide(error, key, value);
      else define(error, key, value);
    }
  }

  #regExp(node: readonly unknown[]): RegExp {
    try {
      const regExp = new RegExp(textOf(this.#value(node[1])), textOf(node[2]));
      regExp.lastIndex = indexOf(node[3]);
      return regExp;
    } catch (cause) {
      throw damaged("a RegExp that there is not here", cause);
    }
  }

  #buffer(data: unknown, id: number): ArrayBufferLike {
    if (data instanceof Uint8Array) return ownBytes(data).buffer;
    const index = indexOf(data);
    const bytes = this.#buffers[index];
    if (bytes === undefined) throw damaged("a missing buffer");
    if (this.#taken.has(index)) throw damaged("a buffer that occurs twice"); // each may be a copy
    this.#taken.add(index);
    const { buffer } = this.#take(bytes);
    if (!(buffer instanceof ArrayBuffer)) (this.#shared ??= new Set()).add(id);
    return buffer;
  }

  #view(node: readonly unknown[]): unknown {
    const name = textOf(node[1]);
    const bufferId = indexOf(listOf(node[2])[0]);
    const buffer = this.#objects[bufferId] as ArrayBufferLike;
    const isShared = this.#shared?.has(bufferId) === true;
    if (!isShared && !(buffer instanceof ArrayBuffer)) throw damaged("a view of no buffer");
    let view: ArrayBufferView | undefined;
    try {
      view = makeView(name, buffer, indexOf(node[3]) - (this.#starts[bufferId] ?? 0), indexOf(node[4]));
    } catch (cause) {
      throw damaged("a view beyond its buffer", cause);
    }
    if (view === undefined) throw damaged(`no views are called "${name}" here`);
    if (!isShared) return view;
    if (name !== "Buffer" && name !== "DataView") return lend(view);
    this.exposesShared = true;
    return view;
  }

  #value(slot: unknown): unknown {
    if (!Array.isArray(slot)) return slot;
    if (slot.length === 0) return undefined;
    const id = indexOf(slot[0], -3);
    if (id === -2 && typeof slot[1] === "string") return bigintOf(slot[1]);
    if (id === -3 && slot[1] instanceof Uint8Array) return fromUtf16(slot[1]);
    if (id < 0 || id >= this.#objects.length) throw damaged(`no node ${id}`);
    if (this.#shared?.has(id) === true) this.exposesShared = true;
    return this.#objects[id];
  }
}

function bigintOf(text: string): bigint {
  const digits = text.startsWith("-") ? text.slice(1) : text;
  const isDecimal = digits.length <= DECIMALS_MAX && /^\d+$/.test(digits);
  if (!isDecimal && !/^0x[0-9a-f]+$/.test(digits)) throw damaged("a bigint that is none");
  const value = BigInt(digits);
  return digits === text ? value : -value;
}

/** @param family Says that it is of a class of the platform: `"DOMException"`, or one in `"Deno.errors"`. */
function makeError(name: string, family: string | undefined): Error {
  if (family === "DOMException") return new DOMException("", name);
  const classes = family === "Deno.errors" ? DENO_ERRORS : ERRORS;
  const Known = Object.hasOwn(classes, name) ? classes[name] : undefined;
  const error = Known === undefined
    ? name === "AggregateError" ? new AggregateError([]) : new Error()
    : new Known();
  if (error.name !== name) hide(error, "name", name);
  return error;
}

/** Gives an error of this package its class, which its name and its `code` tell. No constructor is called. */
function restoreClass(error: Error): void {
  const own = ownErrorClass(error.name, codeOf(error));
  if (own !== undefined) Object.setPrototypeOf(error, own.prototype);
}

/** Sets a property that is not enumerable, as on builtin errors. */
function hide(error: Error, key: string, value: unknown): void {
  Object.defineProperty(error, key, { value, writable: true, enumerable: false, configurable: true });
}

function fromUtf16(bytes: Uint8Array): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const parts: string[] = [];
  for (let at = 0; at + 1 < bytes.byteLength;) {
    const units: number[] = [];
    for (; at + 1 < bytes.byteLength && units.length < UNITS_AT_ONCE; at += 2) {
      units.push(view.getUint16(at, true));
    }
    parts.push(String.fromCharCode(...units));
  }
  return parts.join("");
}

/** Returns a value that must be text. Others are not converted: the text of nested arrays can be endless. */
function textOf(value: unknown): string {
  if (typeof value !== "string") throw damaged("a name that is no text");
  return value;
}

function listOf(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw damaged("a node that is no list");
  return value;
}

function numberOf(value: unknown): number {
  if (typeof value !== "number") throw damaged("a time that is no number");
  return value;
}

function indexOf(value: unknown, min = 0): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= min) return value;
  throw damaged("an index that is none");
}

function damaged(reason: string, cause?: unknown): SerializationError {
  return new SerializationError(
    `Cannot read a value of the family "javascript": ${reason}`,
    "",
    cause === undefined ? undefined : { cause },
  );
}
