/**
 * Decodes Python's pickles, protocol 2 to 5, without running code: imports become names, and calls become
 * descriptions of the call.
 *
 * | Python | here |
 * |---|---|
 * | None, bool, int, float, str | null, boolean, number (bigint beyond 2^53), number, string |
 * | bytes, bytearray, out-of-band buffer | `Uint8Array` |
 * | list, tuple | array, {@linkcode PyTuple} |
 * | dict, set, frozenset | `Map`, `Set` |
 * | class or function | {@linkcode PyGlobal} |
 * | anything else | {@linkcode PyObject} |
 */

import { readShortAscii } from "../msgpack/utf8.ts";
import { decodePythonString } from "./strings.ts";
import { SerializationError } from "../msgpack/serialized.ts";

/** A tuple. */
export class PyTuple {
  /** The items of the tuple. */
  readonly items: readonly unknown[];

  /** Wraps items. */
  constructor(items: readonly unknown[]) {
    this.items = items;
  }
}

/** A member of a Python module. */
export class PyGlobal {
  /** Module, such as `builtins`. */
  readonly module: string;
  /** Name within the module, such as `ValueError`. */
  readonly name: string;

  constructor(module: string, name: string) {
    this.module = module;
    this.name = name;
  }

  /** `module.name`. */
  get path(): string {
    return `${this.module}.${this.name}`;
  }
}

/** A Python object, described by the call that would create it. */
export class PyObject {
  /** The called object, usually a {@linkcode PyGlobal}. */
  readonly callable: unknown;
  /** The arguments of the call. */
  readonly args: readonly unknown[];
  /** Argument of `__setstate__`; undefined if there is none. */
  state: unknown = undefined;
  /** Items that would be appended or added; undefined if there are none, as in most objects. */
  items: unknown[] | undefined = undefined;
  /** Entries that would be set, as on a dict; undefined if there are none. */
  entries: Map<unknown, unknown> | undefined = undefined;

  /** Describes a call. */
  constructor(callable: unknown, args: readonly unknown[], state?: unknown) {
    this.callable = callable;
    this.args = args;
    this.state = state;
  }
}

/**
 * A stand-in for pickle's persistent IDs. A {@linkcode PyObject} with this callable and an ID as its argument
 * refers to an object outside the pickle, such as a result that is sent separately.
 */
export const PERSISTENT: PyGlobal = new PyGlobal("pickle", "persistent_id");

const SET_STATE = new PyGlobal("object", "__setstate__");

const LONG_BYTES_MAX = 4096;
/**
 * Integers of up to this many bytes, such as timestamps in milliseconds, are read exactly without a bigint.
 */
const SAFE_LONG_BYTES = 6;
/**
 * Maximum characters of the name of a Python module or member. The limit exists because a small pickle can
 * refer to one long name many times.
 */
const NAME_MAX = 1000;

/** Maps a dict key or set member to the value to store; undefined omits it. It may throw. */
export type KeyFilter = (key: unknown) => unknown;

/**
 * Decodes a pickle and its out-of-band buffers. Binary values share memory with them.
 *
 * @param keep Filters keys in untrusted pickles, where numbers and long strings can be chosen to have
 * colliding hashes. Default: all keys are kept.
 * @throws {SerializationError} If the pickle is damaged, or older than protocol 2.
 */
export function decodePickle(
  bytes: Uint8Array,
  buffers: readonly Uint8Array[] = [],
  keep: KeyFilter = (key) => key,
): unknown {
  return new PickleReader(bytes, buffers, keep).read();
}

/**
 * Decodes a pickle without buffers, and without the contents of its dicts and sets. Also returns all that
 * Python would import for it, whether or not that is a part of the value.
 *
 * @throws {SerializationError} As {@linkcode decodePickle} does.
 */
export function decodePickleWithNames(bytes: Uint8Array): { value: unknown; names: readonly PyGlobal[] } {
  const reader = new PickleReader(bytes, [], () => undefined);
  const names = reader.names = [];
  return { value: reader.read(), names };
}

class PickleReader {
  /** If set, collects the imports. Setting a state counts as one, because it can change a function. */
  names: PyGlobal[] | undefined = undefined;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #buffers: readonly Uint8Array[];
  readonly #keep: KeyFilter;
  /** Number of keyword arguments copied into objects so far. */
  #keywords = 0;
  #at = 0;
  #buffer = 0;
  #stack: unknown[] = [];
  #marks: number[] = [];
  /** The memo entries that were stored at consecutive indexes, as Python's pickler does. */
  readonly #memo: unknown[] = [];
  /**
   * The memo entries at non-consecutive indexes. They are kept in a map, because a peer could use gaps in an
   * array to make V8 rebuild the array repeatedly.
   */
  readonly #scattered = new Map<number, unknown>();

  constructor(bytes: Uint8Array, buffers: readonly Uint8Array[], keep: KeyFilter) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#buffers = buffers;
    this.#keep = keep;
  }

  read(): unknown {
    for (;;) {
      const opcode = this.#view.getUint8(this.#take(1));
      if (opcode === 0x2e) return this.#pop(); // STOP
      if (!this.#constant(opcode) && !this.#structure(opcode) && !this.#object(opcode)) {
        throw damaged(`unknown opcode 0x${opcode.toString(16)} at ${this.#at - 1}`);
      }
    }
  }

  /** Opcodes that push a simple value, or push nothing. */
  #constant(opcode: number): boolean {
    switch (opcode) {
      case 0x80: // PROTO
        this.#take(1);
        return true;
      case 0x95: // FRAME
        this.#take(8);
        return true;
      case 0x4e: // NONE
        return this.#push(null);
      case 0x88: // NEWTRUE
        return this.#push(true);
      case 0x89: // NEWFALSE
        return this.#push(false);
      case 0x4b: // BININT1
        return this.#push(this.#uint8());
      case 0x4d: // BININT2
        return this.#push(this.#view.getUint16(this.#take(2), true));
      case 0x4a: // BININT
        return this.#push(this.#view.getInt32(this.#take(4), true));
      case 0x8a: // LONG1
        return this.#push(this.#long(this.#uint8()));
      case 0x8b: // LONG4
        return this.#push(this.#long(this.#uint32()));
      case 0x47: // BINFLOAT
        return this.#push(this.#view.getFloat64(this.#take(8)));
      case 0x8c: // SHORT_BINUNICODE
        return this.#push(this.#text(this.#uint8()));
      case 0x58: // BINUNICODE
        return this.#push(this.#text(this.#uint32()));
      case 0x8d: // BINUNICODE8
        return this.#push(this.#text(this.#uint64()));
      case 0x43: // SHORT_BINBYTES
        return this.#push(this.#binary(this.#uint8()));
      case 0x42: // BINBYTES
        return this.#push(this.#binary(this.#uint32()));
      case 0x8e: // BINBYTES8
      case 0x96: // BYTEARRAY8
        return this.#push(this.#binary(this.#uint64()));
      case 0x97: // NEXT_BUFFER
        return this.#push(this.#buffers[this.#buffer++] ?? fail("an out-of-band buffer is missing"));
      case 0x98: // READONLY_BUFFER
        return true;
    }
    return false;
  }

  /** Opcodes of the stack, the memo and containers. */
  #structure(opcode: number): boolean {
    switch (opcode) {
      case 0x28: // MARK
        this.#marks.push(this.#stack.length);
        return true;
      case 0x30: // POP
        this.#noteSetter(this.#pop());
        return true;
      case 0x31: // POP_MARK
        this.#toMark();
        return true;
      case 0x32: // DUP
        return this.#push(this.#top());
      case 0x94: // MEMOIZE
        return this.#put(this.#memo.length + this.#scattered.size);
      case 0x71: // BINPUT
        return this.#put(this.#uint8());
      case 0x72: // LONG_BINPUT
        return this.#put(this.#uint32());
      case 0x68: // BINGET
        return this.#get(this.#uint8());
      case 0x6a: // LONG_BINGET
        return this.#get(this.#uint32());
      case 0x29: // EMPTY_TUPLE
        return this.#push(new PyTuple([]));
      case 0x85: // TUPLE1 to TUPLE3
      case 0x86:
      case 0x87:
        return this.#push(new PyTuple(this.#popMany(opcode - 0x84)));
      case 0x74: // TUPLE
        return this.#push(new PyTuple(this.#toMark()));
      case 0x5d: // EMPTY_LIST
        return this.#push([]);
      case 0x6c: // LIST
        return this.#push(this.#toMark());
      case 0x7d: // EMPTY_DICT
        return this.#push(new Map<unknown, unknown>());
      case 0x64: { // DICT
        const items = this.#toMark();
        return this.#push(new Map<unknown, unknown>()) && this.#set(items);
      }
      case 0x8f: // EMPTY_SET
        return this.#push(new Set<unknown>());
      case 0x91: { // FROZENSET
        const items = this.#toMark();
        return this.#push(new Set<unknown>()) && this.#add(items);
      }
      case 0x61: // APPEND
        return this.#add(this.#popMany(1));
      case 0x65: // APPENDS
      case 0x90: // ADDITEMS
        return this.#add(this.#toMark());
      case 0x73: // SETITEM
        return this.#set(this.#popMany(2));
      case 0x75: // SETITEMS
        return this.#set(this.#toMark());
    }
    return false;
  }

  /** Opcodes that would import or call. */
  #object(opcode: number): boolean {
    switch (opcode) {
      case 0x63: { // GLOBAL
        const module = textOf(this.#line());
        return this.#import(new PyGlobal(module, textOf(this.#line())));
      }
      case 0x93: { // STACK_GLOBAL
        const [module, name] = this.#popMany(2);
        return this.#import(new PyGlobal(textOf(module), textOf(name)));
      }
      case 0x52: // REDUCE
      case 0x81: { // NEWOBJ
        const [callable, args] = this.#popMany(2);
        return this.#push(new PyObject(callable, itemsOf(args)));
      }
      case 0x92: { // NEWOBJ_EX
        const [callable, args, keywords] = this.#popMany(3);
        const object = new PyObject(callable, itemsOf(args));
        if (keywords instanceof Map) {
          if ((this.#keywords += keywords.size) > this.#bytes.length) {
            fail("repeated references expand beyond the size limit");
          }
          for (const [key, value] of keywords) (object.entries ??= new Map()).set(key, value);
        }
        return this.#push(object);
      }
      case 0x62: { // BUILD
        const state = this.#pop();
        const object = this.#top();
        if (object instanceof PyObject) object.state = state;
        this.names?.push(SET_STATE);
        return true;
      }
      case 0x51: // BINPERSID
        return this.#push(new PyObject(PERSISTENT, [this.#pop()]));
    }
    return false;
  }

  /**
   * Handles a popped call that was made only for its side effect. Some objects get their state from a
   * separate function instead of `__setstate__` (the `state_setter` of `__reduce__`).
   */
  #noteSetter(popped: unknown): void {
    const object = this.#stack[this.#stack.length - 1];
    if (!(popped instanceof PyObject && object instanceof PyObject)) return;
    if (popped.args.length === 2 && popped.args[0] === object) object.state = popped.args[1];
  }

  #import(name: PyGlobal): true {
    this.names?.push(name);
    return this.#push(name);
  }

  #push(value: unknown): true {
    this.#stack.push(value);
    return true;
  }

  #pop(): unknown {
    this.#checkDepth(1);
    return this.#stack.pop();
  }

  #popMany(count: number): unknown[] {
    this.#checkDepth(count);
    return this.#stack.splice(this.#stack.length - count);
  }

  #top(): unknown {
    this.#checkDepth(1);
    return this.#stack[this.#stack.length - 1];
  }

  #checkDepth(count: number): void {
    if (this.#stack.length - (this.#marks[this.#marks.length - 1] ?? 0) < count) fail("its stack is empty");
  }

  #toMark(): unknown[] {
    return this.#stack.splice(
      this.#marks.pop() ?? fail("an opcode needs a MARK on the stack, but there is none"),
    );
  }

  #put(index: number): true {
    // Reject memo indexes that are implausibly large, since Python counts from 0. A peer could choose such
    // indexes to cause hash collisions.
    if (index > Math.max(this.#bytes.length, 0xffff)) fail(`the memo index ${index} is too large`);
    const isNext = index === this.#memo.length && this.#scattered.size === 0;
    if (isNext || index < this.#memo.length) this.#memo[index] = this.#top();
    else this.#scattered.set(index, this.#top());
    return true;
  }

  #get(index: number): true {
    if (index < this.#memo.length) return this.#push(this.#memo[index]);
    if (!this.#scattered.has(index)) fail(`its memo has no entry ${index}`);
    return this.#push(this.#scattered.get(index));
  }

  #add(items: readonly unknown[]): true {
    const container = this.#top();
    if (container instanceof Set) {
      for (const item of items) {
        const member = this.#keep(item);
        if (member !== undefined) container.add(member);
      }
    } else {
      const list = container instanceof PyObject ? container.items ??= [] : container;
      if (!Array.isArray(list)) fail("an item is appended to a non-list");
      for (const item of items) list.push(item);
    }
    return true;
  }

  #set(items: readonly unknown[]): true {
    const container = this.#top();
    const entries = container instanceof PyObject ? container.entries ??= new Map() : container;
    if (!(entries instanceof Map)) fail("an entry is set on a non-dict");
    for (let i = 0; i + 1 < items.length; i += 2) {
      const key = this.#keep(items[i]);
      if (key !== undefined) entries.set(key, items[i + 1]);
    }
    return true;
  }

  #take(count: number): number {
    const at = this.#at;
    if (count > this.#bytes.length - at) fail("it ends too early");
    this.#at = at + count;
    return at;
  }

  #uint8(): number {
    return this.#view.getUint8(this.#take(1));
  }

  #uint32(): number {
    return this.#view.getUint32(this.#take(4), true);
  }

  #uint64(): number {
    const at = this.#take(8);
    return this.#view.getUint32(at + 4, true) * 0x100000000 + this.#view.getUint32(at, true);
  }

  #binary(count: number): Uint8Array {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  #text(count: number): string {
    const at = this.#take(count);
    const known = readShortAscii(this.#bytes, at, count);
    return known ?? decodePythonString(this.#bytes.subarray(at, at + count));
  }

  #line(): string {
    const end = this.#bytes.indexOf(0x0a, this.#at);
    if (end < 0) fail("the name of a module or member has no closing newline");
    const text = this.#text(end - this.#at);
    this.#at = end + 1;
    return text;
  }

  #long(count: number): number | bigint {
    if (count > LONG_BYTES_MAX) fail(`an integer has ${count} bytes, but the limit is ${LONG_BYTES_MAX}`);
    if (count === 0) return 0;
    if (count <= SAFE_LONG_BYTES) {
      const at = this.#take(count);
      let number = this.#view.getInt8(at + count - 1);
      for (let i = count - 2; i >= 0; i--) number = number * 0x100 + this.#view.getUint8(at + i);
      return number;
    }
    const value = BigInt.asIntN(8 * count, BigInt(`0x${this.#binary(count).toReversed().toHex()}`));
    const number = Number(value);
    return Number.isSafeInteger(number) ? number : value;
  }
}

function itemsOf(args: unknown): readonly unknown[] {
  return args instanceof PyTuple ? args.items : [args];
}

function textOf(name: unknown): string {
  if (typeof name !== "string") fail("the name of a module or member is not a string");
  return name.length > NAME_MAX
    ? fail(`the name of a module or member has ${name.length} characters, but the limit is ${NAME_MAX}`)
    : name;
}

function fail(reason: string): never {
  throw damaged(reason);
}

function damaged(reason: string): SerializationError {
  return new SerializationError(`Cannot read a pickle: ${reason}`);
}
