/**
 * Encodes all values that structured clone supports: the family `javascript`. Decoding restores them exactly,
 * including identity, cycles, holes, `undefined`, `-0` and bigints. Instances of classes are refused, unless
 * `value_types.ts` knows them. The format is that of `format.ts`.
 */

import { messageOf } from "../../../internal/errors.ts";
import { isNumberList } from "../../../internal/v8/float_arrays.ts";
import { nameOn } from "../../../internal/v8/non_index_properties.ts";
import { classNameOf } from "../../../internal/short_names.ts";
import { CloneBuffers } from "./buffers.ts";
import {
  type ActorAddress,
  CloneKind,
  DECIMALS_MAX,
  DENO_ERRORS,
  type EncodeOptions,
  ERROR_FIELDS,
  NESTING_MAX,
} from "./format.ts";
import { isStoredView } from "./shared_result_views.ts";
import { LONG_STRING_LENGTH, LongStrings } from "../../msgpack/long_strings.ts";
import { Encoder } from "../../msgpack/encode.ts";
import {
  areSameNames,
  hasHiddenNames,
  hiddenNames,
  isBareArray,
  isBareDate,
  isIndex,
  isPlainPrototype,
  isShape,
} from "../../msgpack/plain_data.ts";
import { type RecordShape, shapeCacheFor } from "../../msgpack/record_shapes.ts";
import { SerializationError, shownPath, Written } from "../../msgpack/serialized.ts";
import { joinSlices, type SlicedFrame } from "../../msgpack/sliced_payload.ts";
import { SLICE_BYTES, slicedBody } from "./sliced_body.ts";
import { adviceFor, POOL } from "./error_hints.ts";
import { adoptedClass, classWithPrototype, type Codec, platformType, type ValueType } from "./value_types.ts";
import { isPool, spansPool } from "../../../internal/buffer_pool.ts";

/** An array with more holes than this, and with more holes than entries, is written as a list of entries. */
const HOLES_MAX = 64;
/**
 * Maximum number of shapes (shared lists of field names) in one value, and maximum number of shapes that
 * start with the same field name. Objects beyond these limits are written with their field names.
 */
const SHAPES_MAX = 1024;
const SIMILAR_SHAPES_MAX = 16;

let cleaned = (stack: string): string => stack;

/** Sets a function that rewrites the stacks of errors that this thread sends as values. Default: none. */
export function cleanStacksBy(clean: (stack: string) => string): void {
  cleaned = clean;
}

const SHORT_BIGINT = 10n ** BigInt(DECIMALS_MAX - 1);

function bigintText(value: bigint): string {
  if (-SHORT_BIGINT < value && value < SHORT_BIGINT) return String(value);
  return value < 0n ? `-0x${(-value).toString(16)}` : `0x${value.toString(16)}`;
}

const TRANSFERRED = "its memory was transferred to another thread or object";

/** An encoded value. */
export interface ClonedValue<Body = Uint8Array> {
  /** The encoded value, except for its large buffers. */
  readonly body: Body;
  /** Large buffers, not copied. */
  readonly buffers: readonly Uint8Array[];
}

/**
 * One step of the path from an object to a part of it: a property name, or a position in an array, `Map` or
 * `Set`. It is formatted only for an error, because formatting takes longer than encoding the part.
 */
type Step = PropertyKey | undefined;

/** A list of field names that several objects of a value share. */
interface Shape {
  readonly number: number;
  readonly names: readonly string[];
  recordShape: RecordShape | undefined;
}

/** How an array's contents will be written. It is determined when the array is first encountered. */
interface ArrayParts {
  /** Number of elements that are written in index order, without their names. */
  readonly length: number;
  readonly hasHoles: boolean;
  /** Names of the entries that are written as properties. */
  readonly names: readonly string[];
}

/** How an object's contents will be written. For a link, that is the variables that it captures. */
type Layout = CloneKind | ArrayParts | { readonly captures: object | undefined };

const NO_NAMES: readonly string[] = [];

/** Reusable encoders that are not in use. A getter or a codec can start another encode. */
const spares: Encoder[] = [new Encoder(false)];
/** Number of codecs whose data is being encoded. */
let nesting = 0;
/** Whether a value is being encoded only to learn whether that is possible. */
let isProbing = false;

/**
 * Encodes `value`; `path` names it in errors.
 *
 * @throws {SerializationError} If it contains a value that structured clone does not support.
 */
export function encodeClone(value: unknown, path: string, options: EncodeOptions = {}): ClonedValue {
  const { body, buffers } = encodeCloneInSlices(value, path, options);
  return {
    body: body instanceof Uint8Array ? body : joinSlices(body, (bytes) => new Uint8Array(bytes)),
    buffers,
  };
}

/** Like {@linkcode encodeClone}, but a body with many bytes of small buffers is not yet joined. */
export function encodeCloneInSlices(
  value: unknown,
  path: string,
  options: EncodeOptions = {},
): ClonedValue<Uint8Array | SlicedFrame> {
  const out = spares.pop() ?? new Encoder(false);
  const cloned = new CloneWriter(out, path, options).write(value);
  spares.push(out);
  return cloned;
}

class CloneWriter {
  readonly #out: Encoder;
  readonly #root: string;
  readonly #options: EncodeOptions;
  readonly #ids: Map<object, number>;
  readonly #objects: object[] = [];
  /** How the contents of each object are written. */
  readonly #layouts: Layout[] = [];
  /** Where each object first occurred: its parent, and the step from there. Used for paths in errors. */
  readonly #parents: number[] = [];
  readonly #steps: Step[] = [];
  /** The known shapes, by their first field name. */
  readonly #shapes = new Map<string | undefined, Shape[]>();
  #shapeCount = 0;
  #buffers: CloneBuffers | undefined = undefined;
  #blankPools: Map<ArrayBufferLike, Uint8Array> | undefined = undefined;
  #strings: LongStrings | undefined = undefined;
  /** The objects that {@linkcode #canWrite} has accepted, so that it walks none twice. */
  #writable: Map<object, number> | undefined = undefined;

  /** @param ids The objects that count as written. */
  constructor(out: Encoder, root: string, options: EncodeOptions, ids = new Map<object, number>()) {
    this.#ids = ids;
    this.#out = out;
    this.#root = root;
    this.#options = options;
  }

  write(value: unknown): ClonedValue<Uint8Array | SlicedFrame> {
    const out = this.#out;
    out.begin();
    out.value(null); // placeholder for the buffer table
    this.#slot(value, -1, undefined);
    for (let id = 0; id < this.#objects.length; id++) this.#contents(id);
    this.#options.onObjects?.(this.#objects);
    const body = out.end();
    if (this.#buffers === undefined) return { body, buffers: [] };
    const { table, tableBytes, frames } = this.#buffers.finish();
    if (tableBytes > SLICE_BYTES) return { body: slicedBody(table, body.subarray(1)), buffers: frames };
    out.begin(undefined, tableBytes + body.length);
    out.value(table);
    out.value(new Written(body.subarray(1), 0));
    return { body: out.end(), buffers: frames };
  }

  /**
   * Writes the type tag `kind` and its `detail`, for a value that MessagePack can't express. Returns `kind`.
   */
  #begin(kind: CloneKind, detail?: unknown): CloneKind { // hot: per object
    this.#out.value(null);
    this.#out.value(kind);
    if (detail !== undefined) this.#out.value(detail);
    return kind;
  }

  #slot(value: unknown, parent: number, step: Step): void { // hot: per value
    if (typeof value === "number" || typeof value === "boolean") this.#out.value(value);
    else if (typeof value === "string") {
      const same = value.length < LONG_STRING_LENGTH
        ? undefined
        : (this.#strings ??= new LongStrings()).note(value);
      if (same === undefined) this.#text(value);
      else this.#begin(CloneKind.SameString, same);
    } else if (value === null) this.#begin(CloneKind.Null);
    else if (typeof value === "object") this.#object(value, parent, step);
    else if (value === undefined) this.#begin(CloneKind.Undefined);
    else if (typeof value === "bigint") this.#begin(CloneKind.BigInt, bigintText(value));
    else if (typeof value === "function" && this.#options.linkOf !== undefined) {
      this.#object(value, parent, step);
    } else {
      const name = typeof value === "function" && value.name !== "" ? ` "${value.name}"` : "";
      throw this.#refused(`a ${typeof value}${name} is not serializable`, parent, step);
    }
  }

  /** Like `#slot`, but always writes a long string in full, never as a reference to an earlier occurrence. */
  #literalSlot(value: unknown, parent: number, step: Step): void {
    if (typeof value === "string") this.#text(value);
    else this.#slot(value, parent, step);
  }

  #text(text: string): void {
    if (text.isWellFormed()) this.#out.value(text);
    else this.#begin(CloneKind.Utf16, utf16(text));
  }

  #object(object: object, parent: number, step: Step): void { // hot: per object
    const known = this.#ids.get(object);
    if (known !== undefined) {
      this.#begin(CloneKind.SameObject, known);
      return;
    }
    const id = this.#objects.length;
    this.#ids.set(object, id);
    this.#objects.push(object);
    this.#parents.push(parent);
    this.#steps.push(step);
    this.#layouts.push(this.#newObject(object, id));
  }

  /**
   * Validates an object, and writes its type tag and the data needed to create it. Its contents follow later.
   */
  #newObject(object: object, id: number): Layout { // hot: per object
    const link = this.#options.linkOf?.(object);
    if (link !== undefined) {
      if ("why" in link) {
        throw this.#refused(link.why, this.#parents[id] ?? -1, this.#steps[id], link.whatToDo);
      }
      this.#begin(CloneKind.Link, link.index);
      return { captures: link.captures };
    }
    const prototype = Object.getPrototypeOf(object) as object | null;
    const isCommon = prototype === Object.prototype || prototype === Array.prototype || prototype === null;
    const registered = isCommon || this.#options.isBasic === true ? undefined : classWithPrototype(prototype);
    if (registered !== undefined) return this.#newInstance(object, registered, id);
    if (Array.isArray(object)) {
      if (!Array.isArray(prototype)) throw this.#classLost(object, id);
      return this.#newArray(object);
    }
    if (prototype === Date.prototype && isBareDate(object)) return this.#newBuiltin(object, "Date", id);
    if (isPlainPrototype(prototype)) {
      this.#checkSymbols(object, id);
      if (hasHiddenNames(object, Object.keys(object))) {
        return this.#begin(CloneKind.Hidden, prototype === null);
      }
      return this.#begin(prototype === null ? CloneKind.Bare : CloneKind.Object);
    }
    if (ArrayBuffer.isView(object)) return this.#newView(object, id);
    const address = this.#options.addressOf?.(object);
    if (address !== undefined) return this.#newActor(address);
    const tag = tagOf(object);
    if (tag === "Error") return this.#newError(object as Error, id);
    const type = this.#options.isBasic === true ? undefined : platformType(tag);
    if (type?.codec !== undefined && type.Class.prototype === prototype) {
      const [name] = Object.keys(object);
      if (name !== undefined) throw this.#refused(withoutProperties(tag), id, name);
      return this.#newEncoded(CloneKind.Platform, object, tag, type.codec, id);
    }
    const mayAdopt = tag === "Object" && this.#options.isBasic !== true && !isProbing && !needsCodec(object);
    const adopted = mayAdopt ? adoptedClass(prototype as object) : undefined;
    if (adopted !== undefined) return this.#newInstance(object, adopted, id);
    if (!isPlainPrototype(Object.getPrototypeOf(prototype))) throw this.#classLost(object, id);
    const kind = this.#newBuiltin(object, tag, id);
    if (tag !== "ArrayBuffer") this.#checkSymbols(object, id); // Node puts symbols on its Buffers' memory
    // Skip the first keys of a boxed string, which are the indexes of its characters.
    const characters = tag === "String" ? String(object).length : 0;
    const name = Object.keys(object)[characters];
    if (name !== undefined) throw this.#refused(withoutProperties(tag), id, name);
    return kind;
  }

  #newInstance(object: object, { name, codec }: ValueType, id: number): CloneKind {
    if (codec !== undefined) return this.#newEncoded(CloneKind.Encoded, object, name, codec, id);
    const lost = Reflect.ownKeys(object).find((key) => !isOrdinaryProperty(object, key));
    if (lost !== undefined) {
      throw this.#refused("it is an accessor, a symbol or not enumerable", id, lost, codecAdvice(object));
    }
    this.#begin(CloneKind.Instance);
    this.#text(name);
    return CloneKind.Instance;
  }

  /** Writes an object as the data that its codec returns. That data is a value of its own. */
  #newEncoded(kind: CloneKind, object: object, name: string, codec: Codec, id: number): CloneKind {
    if (nesting === NESTING_MAX) {
      throw this.#refusedAt(`"${name}" contains itself, or is nested deeper than ${NESTING_MAX} levels`, id);
    }
    this.#begin(kind);
    this.#text(name);
    nesting++;
    try {
      const data = codec.encode(object as never);
      if (typeof data === "string" && data.isWellFormed()) this.#out.value(data);
      else {
        const { body, buffers } = encodeClone(data, `encode(${name})`);
        this.#out.value([body, ...buffers]);
      }
    } catch (cause) {
      if (cause instanceof SerializationError) throw cause;
      throw this.#refusedAt(`encoding the ${name} failed: ${messageOf(cause)}`, id);
    } finally {
      nesting--;
    }
    return kind;
  }

  #newArray(array: readonly unknown[]): CloneKind | ArrayParts {
    const { length } = array;
    if (isBareArray(array)) { // fast path: listing the keys of a long array is slow
      if (isNumberList(array)) return this.#begin(CloneKind.Numbers, array);
      // Check for holes too. `isBareArray` only counts keys, so it misses a named property if a hole evens
      // out the count.
      if (!hasHole(array)) {
        this.#begin(CloneKind.Array, length);
        return { length, hasHoles: false, names: NO_NAMES };
      }
    }
    const keys = Object.keys(array);
    let indices = 0;
    while (indices < keys.length && isIndex(keys[indices] as string)) indices++;
    if (length - indices > Math.max(HOLES_MAX, indices)) {
      this.#begin(CloneKind.Sparse, length);
      return { length: 0, hasHoles: false, names: keys };
    }
    this.#begin(CloneKind.Array, length);
    return { length, hasHoles: indices < length, names: keys.slice(indices) };
  }

  /**
   * Writes the type tag and data of a builtin object, such as a `Date`. Its own properties are not written.
   */
  #newBuiltin(object: object, tag: string, id: number): CloneKind {
    switch (tag) {
      case "Date":
        return this.#begin(CloneKind.Date, Number((object as Date).getTime()));
      case "Map":
        return this.#begin(CloneKind.Map);
      case "Set":
        return this.#begin(CloneKind.Set);
      case "RegExp":
        return this.#newRegExp(object as RegExp, id);
      case "ArrayBuffer":
        return this.#newBuffer(object as ArrayBuffer, id);
      case "Boolean":
      case "Number":
      case "String":
      case "BigInt": {
        const primitive: unknown = object.valueOf();
        if (typeof primitive === "object") throw this.#classLost(object, id);
        this.#begin(CloneKind.Boxed);
        this.#literalSlot(primitive, id, undefined);
        return CloneKind.Boxed;
      }
      default:
        throw this.#classLost(object, id);
    }
  }

  #newRegExp({ source, flags, lastIndex }: RegExp, id: number): CloneKind {
    if (!Number.isSafeInteger(lastIndex) || lastIndex < 0) {
      throw this.#refused("it is not a valid index", id, "lastIndex");
    }
    this.#begin(CloneKind.RegExp);
    this.#text(source);
    this.#out.value(flags);
    this.#out.value(lastIndex);
    return CloneKind.RegExp;
  }

  #newActor({ key, worker }: ActorAddress): CloneKind {
    this.#begin(CloneKind.Actor);
    this.#text(key);
    this.#text(worker);
    return CloneKind.Actor;
  }

  #newError(error: Error, id: number): CloneKind {
    // Hidden fields never make a value fail, so a probe skips them.
    const kind = !isProbing && hiddenNames(error).some(isCustomField)
      ? CloneKind.HiddenError
      : CloneKind.Error;
    this.#begin(kind);
    this.#text(String(error.name));
    this.#literalSlot(familyOf(error), id, undefined);
    return kind;
  }

  #newBuffer(buffer: ArrayBuffer, id: number): CloneKind {
    if (buffer.detached) throw this.#refusedAt(TRANSFERRED, id);
    if (isPool(buffer)) throw this.#refusedPool(id);
    if (buffer.resizable) {
      throw this.#refusedAt(
        "a resizable ArrayBuffer would arrive with a fixed length; send a copy made by slice()",
        id,
      );
    }
    return this.#begin(CloneKind.Buffer, (this.#buffers ??= new CloneBuffers()).addWhole(buffer));
  }

  #newView(view: ArrayBufferView, id: number): CloneKind {
    if (!isStoredView(view)) this.#checkView(view, id);
    const name = nameOn(view);
    if (name !== undefined) throw this.#refused(withoutProperties(viewName(view)), id, name);
    if (spansPool(view)) throw this.#refusedPool(id);
    const { buffer, byteLength } = view;
    const sent = isPool(buffer) ? this.#outOfPool(view) : view;
    this.#buffers ??= new CloneBuffers();
    this.#begin(CloneKind.View, isNodeBuffer(view) ? "Buffer" : viewName(view));
    this.#out.value(this.#buffers.addView(sent.buffer, sent.byteOffset, byteLength));
    this.#out.value(view instanceof DataView ? byteLength : (view as Uint8Array).length);
    return CloneKind.View;
  }

  /** Copies a view of a pool, whose other bytes belong to unrelated code. */
  #outOfPool(view: ArrayBufferView): Uint8Array {
    const { buffer, byteOffset, byteLength } = view;
    const bytes = new Uint8Array(buffer, byteOffset, byteLength);
    if (isNodeBuffer(view)) return bytes.slice(); // its offset varies from run to run
    // Other views keep their places in a blank pool, so that they still share memory.
    const blanks = this.#blankPools ??= new Map();
    if (!blanks.has(buffer)) blanks.set(buffer, new Uint8Array(buffer.byteLength));
    const sent = (blanks.get(buffer) as Uint8Array).subarray(byteOffset, byteOffset + byteLength);
    sent.set(bytes);
    return sent;
  }

  #contents(id: number): void { // hot: per object
    const object = this.#objects[id] as object;
    const kind = this.#layouts[id];
    if (typeof kind === "object") {
      if ("captures" in kind) return this.#slot(kind.captures, id, undefined);
      this.#elements(object as readonly unknown[], kind, id);
      // Write the named properties here, and not in `#elements`, where V8 would deoptimize the call after the
      // long loop.
      this.#properties(object, kind.names, id);
    } else if (kind === CloneKind.Object || kind === CloneKind.Bare) this.#fields(object, id);
    else if (kind === CloneKind.Map) this.#entries(object as ReadonlyMap<unknown, unknown>, id);
    else if (kind === CloneKind.Set) this.#members(object as ReadonlySet<unknown>, id);
    else if (kind === CloneKind.Error) this.#errorFields(object as Error, id);
    else if (kind === CloneKind.HiddenError) {
      this.#errorFields(object as Error, id);
      this.#hiddenErrorFields(object as Error, id);
    } else if (kind === CloneKind.Instance) this.#properties(object, Object.keys(object), id);
    else if (kind === CloneKind.Hidden) {
      this.#properties(object, Object.keys(object), id);
      this.#properties(object, hiddenNames(object), id);
    }
  }

  #elements(array: readonly unknown[], { length, hasHoles }: ArrayParts, id: number): void {
    for (let i = 0; i < length; i++) {
      if (hasHoles && !(i in array)) this.#begin(CloneKind.Nothing);
      else this.#slot(array[i], id, i);
    }
  }

  #fields(object: object, id: number): void { // hot: per object
    const names = Object.keys(object);
    const shape = this.#writeShape(names);
    if (shape === undefined) return this.#properties(object, names, id);
    shape.recordShape ??= shapeCacheFor(names.length)?.named(names);
    if (shape.recordShape !== undefined) return this.#fieldsOfShape(object, shape.recordShape, id);
    for (let i = 0; i < names.length; i++) {
      const name = names[i] as string;
      this.#slot((object as Readonly<Record<string, unknown>>)[name], id, name);
    }
  }

  #fieldsOfShape(object: object, { names, read }: RecordShape, id: number): void { // hot: per object
    const values = read(object);
    for (let i = 0; i < names.length; i++) {
      if (typeof values[i] === "number") i = this.#out.numbers(values, i);
      if (i < names.length) this.#slot(values[i], id, names[i]);
    }
  }

  /**
   * Writes an object's shape (its list of field names): as a number if it was written before, otherwise in
   * full. Writes nil if the object can't have a shape.
   */
  #writeShape(names: readonly string[]): Shape | undefined { // hot: per object
    const similar = this.#shapes.get(names[0]) ?? [];
    for (const shape of similar) {
      if (!areSameNames(shape.names, names)) continue;
      this.#out.value(shape.number);
      return shape;
    }
    const isNew = similar.length < SIMILAR_SHAPES_MAX && this.#shapeCount < SHAPES_MAX && isShape(names);
    this.#out.value(isNew ? names : null);
    if (!isNew) return undefined;
    const shape = { number: this.#shapeCount++, names, recordShape: undefined };
    this.#shapes.set(names[0], [shape, ...similar]);
    return shape;
  }

  #properties(object: object, names: readonly string[], id: number): void {
    this.#out.value(names.length);
    for (const name of names) {
      this.#text(name);
      this.#slot((object as Readonly<Record<string, unknown>>)[name], id, name);
    }
  }

  #entries(map: ReadonlyMap<unknown, unknown>, id: number): void {
    let step = 0;
    for (const [key, value] of map) {
      this.#literalSlot(key, id, step++);
      this.#slot(value, id, step++);
    }
    this.#begin(CloneKind.Nothing);
  }

  #members(set: ReadonlySet<unknown>, id: number): void {
    let step = 0;
    for (const member of set) this.#literalSlot(member, id, step++);
    this.#begin(CloneKind.Nothing);
  }

  #errorFields(error: Error, id: number): void {
    const fields = ERROR_FIELDS.filter((field) => Object.hasOwn(error, field));
    if (error instanceof DOMException) fields.push("message"); // an inherited getter in `DOMException`
    const others = Object.keys(error).filter(isCustomField);
    this.#out.value(fields.length + others.length);
    for (const name of [...fields, ...others]) {
      const value: unknown = Reflect.get(error, name);
      this.#text(name);
      this.#slot(name === "stack" && typeof value === "string" ? cleaned(value) : value, id, name);
    }
  }

  #hiddenErrorFields(error: Error, id: number): void {
    const hidden = this.#hiddenFields(error);
    this.#out.value(hidden.length);
    for (const [name, value] of hidden) {
      this.#text(name);
      this.#slot(value, id, name);
    }
  }

  /**
   * Returns the custom fields of an error that are not enumerable. Libraries keep both data and machinery
   * there. So, as for a thrown error, instances of unknown classes become plain objects, and a field that
   * still can't be sent is left out.
   */
  #hiddenFields(error: Error): (readonly [name: string, value: unknown])[] {
    return hiddenNames(error).filter(isCustomField).flatMap((name) => {
      try {
        const value: unknown = Reflect.get(error, name);
        if (this.#canWrite(value)) return [[name, value]];
        const plain = structuredClone(value);
        return this.#canWrite(plain) ? [[name, plain]] : [];
      } catch {
        return []; // a getter has thrown, or the value has a function
      }
    });
  }

  /** Whether a value is serializable without links and actors. */
  #canWrite(value: unknown): boolean {
    const out = spares.pop() ?? new Encoder(false);
    const writable = this.#writable ??= new Map();
    const probe = new CloneWriter(out, "", { isBasic: this.#options.isBasic === true }, writable);
    isProbing = true;
    try {
      probe.write(value);
      return true;
    } catch {
      for (const object of probe.#objects) writable.delete(object);
      return false;
    } finally {
      isProbing = false;
      spares.push(out);
    }
  }

  #checkSymbols(object: object, id: number): void {
    const symbol = Object.getOwnPropertySymbols(object).find((name) => isEnumerable(object, name));
    if (symbol === undefined) return;
    throw this.#refused("names that are symbols can't be sent", id, symbol);
  }

  #classLost(object: object, id: number): SerializationError {
    if (object instanceof Promise) return this.#refusedAt("a promise has to be awaited first", id);
    const advice = adviceFor(object);
    if (advice !== undefined) return this.#refusedAt(advice, id);
    const name = classNameOf(object);
    if (name === "Object") return this.#refusedAt("it would lose its prototype", id);
    return this.#refused(
      `an instance of "${name}" would lose its class${copyAdvice(object)}`,
      this.#parents[id] ?? -1,
      this.#steps[id],
      nativeAdvice(object) ??
        (needsCodec(object)
          ? codecAdvice(object)
          : `send plain data, or call registerClass(${name}) in the program before it submits the task`),
    );
  }

  #checkView(view: ArrayBufferView, id: number): void {
    if (tagOf(view.buffer) !== "ArrayBuffer") throw this.#refusedAt("shared memory can't be sent", id);
    if ((view.buffer as ArrayBuffer).detached) throw this.#refusedAt(TRANSFERRED, id);
    if (!isBuiltinView(view) && !isNodeBuffer(view)) throw this.#classLost(view, id);
  }

  #refusedPool(id: number): SerializationError {
    return this.#refused(`it ${POOL.why}`, this.#parents[id] ?? -1, this.#steps[id], POOL.whatToDo);
  }

  #refusedAt(reason: string, id: number): SerializationError {
    return this.#refused(reason, this.#parents[id] ?? -1, this.#steps[id]);
  }

  #refused(reason: string, parent: number, step: Step, advice?: string): SerializationError {
    let path = "";
    for (let id = parent, next = step; id >= 0; next = this.#steps[id], id = this.#parents[id] ?? -1) {
      const object = this.#objects[id] as object;
      path = stepText(object, next) + path;
      if (this.#layouts[id] === CloneKind.Instance) advice ??= codecAdvice(object);
      if (this.#layouts[id] === CloneKind.Hidden && !isEnumerable(object, next ?? "")) {
        advice ??= "send { ...object }, which lacks the properties that are not enumerable";
      }
    }
    advice ??= "send plain data, or what structured clone supports";
    path = this.#root + path;
    return new SerializationError(
      `Cannot serialize "${shownPath(path)}": ${reason}; ${advice}`,
      path,
    );
  }
}

/** Returns advice for an instance of a built-in class, which `registerClass` refuses; else undefined. */
function nativeAdvice(instance: object): string | undefined {
  const Class: unknown = Object.getPrototypeOf(instance)?.constructor;
  if (typeof Class !== "function" || !Function.prototype.toString.call(Class).endsWith("[native code] }")) {
    return undefined;
  }
  return /^WebAssembly\.(?:Module|Instance)$/.test(tagOf(instance))
    ? "send the module's bytes, and call WebAssembly.compile or WebAssembly.instantiate in the task"
    : "send plain data, and create the instance from it where it is used";
}

/** Whether an instance has own properties that can't be sent, as those of decimal.js have `constructor`. */
function needsCodec(instance: object): boolean {
  if (Array.isArray(instance) || ArrayBuffer.isView(instance)) return false; // their keys are their elements
  return Reflect.ownKeys(instance).some((key) =>
    !isOrdinaryProperty(instance, key) || typeof Reflect.get(instance, key) === "function"
  );
}

/** Suggests how to register the class of an instance whose own properties can't be sent. */
function codecAdvice(instance: object): string {
  const name = classNameOf(instance);
  return "send plain data, or give two functions that convert the instance to plain data and back: call " +
    `registerClass(${name}, { encode: (value) => …, decode: (data, ${name}) => new ${name}(…) }) ` +
    "in the program before it submits the task";
}

/** Suggests how to copy a subclass of `Array`, `Map` or `Set`, which libraries such as D3 return. */
function copyAdvice(object: object): string {
  const copy = Array.isArray(object)
    ? "[...x]"
    : object instanceof Map
    ? "new Map(x)"
    : object instanceof Set && "new Set(x)";
  return copy === false ? "" : ` (${copy} makes a copy without it)`;
}

function hasHole(array: readonly unknown[]): boolean {
  if (!array.includes(undefined)) return false;
  for (let i = 0; i < array.length; i++) if (!(i in array)) return true;
  return false;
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
  if (tag === "Blob" && object instanceof File) return "File"; // on Bun, both classes have one prototype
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

/** Whether a view is a Node `Buffer`. */
export function isNodeBuffer(view: ArrayBufferView): boolean {
  const { Buffer } = globalThis as { readonly Buffer?: { isBuffer(value: unknown): boolean } };
  return Buffer?.isBuffer(view) === true;
}

/** Whether a property is what an assignment creates, apart from being frozen. */
function isOrdinaryProperty(object: object, key: PropertyKey): boolean {
  const descriptor = Object.getOwnPropertyDescriptor(object, key);
  return typeof key === "string" && descriptor?.enumerable === true && "value" in descriptor;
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

function isCustomField(name: string): boolean {
  return name !== "name" && !ERROR_FIELDS.includes(name);
}

/** Returns the namespace of an error's class if the platform defines it; see `makeError` in the decoder. */
function familyOf(error: Error): "DOMException" | "Deno.errors" | undefined {
  if (error instanceof DOMException) return "DOMException";
  const { constructor, name } = error;
  return Object.hasOwn(DENO_ERRORS, name) && DENO_ERRORS[name] === constructor ? "Deno.errors" : undefined;
}

function withoutProperties(className: string): string {
  return `${/^[AEIO]/.test(className) ? "an" : "a"} ${className} can't be sent with properties`;
}
