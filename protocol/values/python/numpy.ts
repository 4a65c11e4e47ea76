/**
 * Encodes typed arrays like Dask's one-dimensional numpy arrays (`distributed/protocol/numpy.py`), and
 * decodes Python's array-like values as typed arrays.
 */

import { ownBytes } from "../../framing/payload_shards.ts";
import { PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { SerializationError, type SerializedHeader } from "../../msgpack/serialized.ts";
import { viewClass } from "../clone/decode.ts";

/** Pickle of the class `numpy.ndarray`. */
const NDARRAY_CLASS = Uint8Array.from([
  ...[0x80, 5, 0x95, 0x15, 0, 0, 0, 0, 0, 0, 0],
  ...[0x8c, 5, 0x6e, 0x75, 0x6d, 0x70, 0x79, 0x94], // numpy
  ...[0x8c, 7, 0x6e, 0x64, 0x61, 0x72, 0x72, 0x61, 0x79, 0x94, 0x93, 0x94, 0x2e], // ndarray
]);

/** numpy's dtype and the bytes per element, by typed array class. */
const DTYPES: Readonly<Record<string, readonly [dtype: string, bytes: number]>> = {
  Int8Array: ["|i1", 1],
  Uint8Array: ["|u1", 1],
  Uint8ClampedArray: ["|u1", 1],
  Int16Array: ["<i2", 2],
  Uint16Array: ["<u2", 2],
  Int32Array: ["<i4", 4],
  Uint32Array: ["<u4", 4],
  BigInt64Array: ["<i8", 8],
  BigUint64Array: ["<u8", 8],
  Float16Array: ["<f2", 2],
  Float32Array: ["<f4", 4],
  Float64Array: ["<f8", 8],
};

/** Returns numpy's dtype for the typed array class `name`; undefined if numpy has none. */
export function dtypeOf(name: string): string | undefined {
  return Object.hasOwn(DTYPES, name) ? DTYPES[name]?.[0] : undefined;
}

/** Returns the header of a typed array of the class `name`; undefined if numpy has no such type. */
export function ndarrayHeader(name: string, byteLength: number): SerializedHeader | undefined {
  const known = Object.hasOwn(DTYPES, name) ? DTYPES[name] : undefined;
  if (known === undefined) return undefined;
  const [dtype, itemBytes] = known;
  const subHeader = {
    dtype: [0, dtype],
    shape: [byteLength / itemBytes],
    strides: [itemBytes],
    writeable: [true],
  };
  return {
    // `Uint8ClampedArray` has the same dtype as `Uint8Array`, so its class name is added to tell them apart.
    // Python ignores the extra field.
    "sub-header": name === "Uint8ClampedArray" ? { ...subHeader, javascript: name } : subHeader,
    "type": "numpy.ndarray",
    "type-serialized": NDARRAY_CLASS,
    "serializer": "dask",
    "num-sub-frames": 1,
  };
}

/**
 * Typed array classes by numpy dtype, and by the `struct` format codes that `memoryview` and `array.array`
 * use (with the sizes of 64-bit Linux).
 */
const CLASSES: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.entries(DTYPES).filter(([name]) => name !== "Uint8ClampedArray").map((
      [name, [dtype]],
    ) => [dtype, name]),
  ),
  ...{ b: "Int8Array", B: "Uint8Array", c: "Uint8Array", h: "Int16Array", H: "Uint16Array", i: "Int32Array" },
  ...{ I: "Uint32Array", l: "BigInt64Array", L: "BigUint64Array", q: "BigInt64Array", Q: "BigUint64Array" },
  ...{ e: "Float16Array", f: "Float32Array", d: "Float64Array" },
};

/**
 * Decodes a numpy array or other buffer that Dask's serializer `dask` wrote, as a typed array.
 *
 * @param own Returns the memory for the array. Default: `bytes` if they fill their buffer, else a copy.
 * @throws {SerializationError} If JavaScript has no equivalent of Python's type.
 */
export function typedArrayOf(
  type: string,
  subHeader: unknown,
  bytes: Uint8Array,
  own: (bytes: Uint8Array) => Uint8Array = ownBytes,
): ArrayBufferView {
  const fields = (typeof subHeader === "object" && subHeader !== null ? subHeader : {}) as Record<
    string,
    unknown
  >;
  const name = type === "numpy.ndarray" ? ndarrayClass(fields, bytes.byteLength) : bufferClass(type, fields);
  const View = name === undefined ? undefined : viewClass(name);
  if (View === undefined) throw unreadable(type, JSON.stringify(fields["dtype"] ?? fields["format"] ?? null));
  const itemBytes = DTYPES[name ?? ""]?.[1] ?? 1;
  if (bytes.byteLength % itemBytes !== 0) throw unreadable(type, `${bytes.byteLength} bytes`);
  return new View(own(bytes).buffer, 0, bytes.byteLength / itemBytes);
}

function ndarrayClass(fields: Record<string, unknown>, byteLength: number): string | undefined {
  const { dtype, shape, strides } = fields;
  if (!Array.isArray(dtype) || dtype[0] !== 0 || typeof dtype[1] !== "string") return undefined;
  const name = Object.hasOwn(CLASSES, dtype[1]) ? CLASSES[dtype[1]] : undefined;
  if (name === undefined) return undefined;
  const itemBytes = DTYPES[name]?.[1] ?? 1;
  if (!Array.isArray(shape) || shape.length !== 1) {
    throw unreadable(
      "numpy.ndarray",
      `shape ${JSON.stringify(shape ?? null)}: only one dimension is supported`,
    );
  }
  const isWhole = Array.isArray(strides) && (strides[0] === itemBytes || byteLength <= itemBytes);
  // An empty array can have `broadcast_to` without being repeated: numpy gives it a stride of 0, and Dask
  // marks every array with that stride as broadcast. So compare the shapes.
  const { broadcast_to: full = shape } = fields;
  const isRepeated = !Array.isArray(full) || full.length !== 1 || full[0] !== shape[0];
  if (isRepeated || !isWhole || shape[0] !== byteLength / itemBytes) {
    throw unreadable("numpy.ndarray", "an array that is not contiguous");
  }
  return fields["javascript"] === "Uint8ClampedArray" ? "Uint8ClampedArray" : name;
}

function bufferClass(type: string, fields: Record<string, unknown>): string | undefined {
  const code = type === "memoryview"
    ? fields["format"]
    : type === "array.array"
    ? fields["typecode"]
    : undefined;
  return typeof code === "string" && Object.hasOwn(CLASSES, code) ? CLASSES[code] : undefined;
}

function unreadable(type: string, detail: string): SerializationError {
  return new SerializationError(
    `Cannot read a value of Python's class "${type}" (${detail}): only bytes and one-dimensional numpy arrays of numbers ` +
      `are supported`,
  );
}

/**
 * Converts a pickled call that creates a numpy scalar or array; undefined for any other call.
 *
 * @throws {SerializationError} If JavaScript has no equivalent of the array.
 */
export function numpyValue(callable: string, { args, state }: PyObject): unknown {
  switch (callable) {
    case "numpy._core.multiarray.scalar":
    case "numpy.core.multiarray.scalar": {
      const [type, bytes] = args;
      const dtype = dtypeIn(type);
      if (dtype === undefined || !(bytes instanceof Uint8Array)) return undefined;
      if (dtype === "|b1") return bytes[0] === 1;
      const value = (arrayOf(dtype, 1, bytes) as unknown as readonly (number | bigint)[])[0];
      const isSafe = typeof value === "bigint" && Number.isSafeInteger(Number(value));
      return isSafe ? Number(value) : value;
    }
    case "numpy._core.numeric._frombuffer":
    case "numpy.core.numeric._frombuffer":
      return pickledArray(args[0], args[1], args[2]);
    // numpy uses `_reconstruct` in protocol 4, which Dask's scheduler requests, and for non-contiguous
    // arrays.
    case "numpy._core.multiarray._reconstruct":
    case "numpy.core.multiarray._reconstruct": {
      const isArray = args[0] instanceof PyGlobal && args[0].path === "numpy.ndarray";
      if (!isArray || !(state instanceof PyTuple)) return undefined;
      const [, shape, type, , bytes] = state.items;
      return pickledArray(bytes, type, shape);
    }
    case "numpy.frombuffer": { // as this package writes it
      const [buffer, dtype] = args;
      const isWritable = buffer instanceof PyObject && buffer.callable instanceof PyGlobal &&
        buffer.callable.path === "builtins.bytearray";
      const bytes = isWritable ? buffer.args[0] : buffer;
      if (!(bytes instanceof Uint8Array) || typeof dtype !== "string") return undefined;
      const itemBytes = Number(dtype.slice(2));
      const fields = { dtype: [0, dtype], shape: [bytes.byteLength / itemBytes], strides: [itemBytes] };
      return typedArrayOf("numpy.ndarray", fields, bytes);
    }
    default:
      return undefined;
  }
}

function pickledArray(bytes: unknown, type: unknown, shape: unknown): ArrayBufferView | undefined {
  const dtype = dtypeIn(type);
  if (dtype === undefined || !(bytes instanceof Uint8Array) || !(shape instanceof PyTuple)) return undefined;
  const [length] = shape.items;
  return shape.items.length === 1 && typeof length === "number" ? arrayOf(dtype, length, bytes) : undefined;
}

function arrayOf(dtype: string, length: number, bytes: Uint8Array): ArrayBufferView {
  const fields = { dtype: [0, dtype], shape: [length], strides: [bytes.byteLength / length] };
  return typedArrayOf("numpy.ndarray", fields, bytes);
}

/** Returns the name of a pickled `numpy.dtype`, such as `<f8`. */
function dtypeIn(type: unknown): string | undefined {
  if (!(type instanceof PyObject) || !(type.state instanceof PyTuple)) return undefined;
  const [code] = type.args;
  const [, order] = type.state.items;
  return typeof code === "string" && typeof order === "string" ? `${order}${code}` : undefined;
}
