import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { encodePickle } from "../../pickle/encode.ts";
import { plainFromPython, pythonNameOf, valueForPython } from "./convert.ts";
import { SerializationError } from "../../msgpack/serialized.ts";

function call(path: string, ...args: unknown[]): PyObject {
  const at = path.lastIndexOf(".");
  return new PyObject(new PyGlobal(path.slice(0, at), path.slice(at + 1)), args);
}

Deno.test("plainFromPython reads the builtins that older protocols write as calls", () => {
  const bytes = Uint8Array.of(1, 2);
  const read: readonly (readonly [PyObject, unknown])[] = [
    [call("builtins.bytearray"), new Uint8Array(0)],
    [call("builtins.bytearray", bytes), bytes],
    [call("builtins.bytes", bytes), bytes],
    [call("__builtin__.bytearray", bytes), bytes],
    [call("_codecs.encode", "\u00e9a", "latin1"), Uint8Array.of(0xe9, 0x61)],
    [call("builtins.set", [1, new PyTuple([2])]), new Set<unknown>([1, [2]])],
    [call("builtins.frozenset", [1]), new Set([1])],
    [call("__builtin__.set", [1]), new Set([1])],
    [call("__builtin__.frozenset", [1]), new Set([1])],
  ];
  for (const [value, expected] of read) {
    assertEquals(plainFromPython(value), expected, pythonNameOf(value));
    assertEquals(plainFromPython([value]), [expected], pythonNameOf(value));
  }
});

Deno.test("plainFromPython refuses other calls, and those builtins with strange arguments, by name", () => {
  for (
    const value of [
      call("_codecs.encode", 5),
      call("builtins.set", 5),
      call("builtins.frozenset"),
      call("os.system", "true"),
      new PyGlobal("builtins", "int"),
    ]
  ) {
    const error = assertThrows(() => plainFromPython(value), SerializationError);
    assert(error.message.includes(`"${pythonNameOf(value)}"`), error.message);
  }
});

Deno.test("plainFromPython makes objects of dicts with string keys, __proto__ included, and Maps of others", () => {
  const record = plainFromPython(new Map<string, unknown>([["a", 1], ["__proto__", new PyTuple([2])]]));
  assertEquals(Object.entries(record as object), [["a", 1], ["__proto__", [2]]]);
  assertStrictEquals(Object.getPrototypeOf(record), Object.prototype);
  const descriptor = Object.getOwnPropertyDescriptor(record, "a");
  assertEquals(descriptor, { value: 1, writable: true, enumerable: true, configurable: true });
  const mixed = new Map<unknown, unknown>([["a", 1], [new PyTuple([1, 2]), new PyTuple([3])]]);
  assertEquals(plainFromPython(mixed), new Map<unknown, unknown>([["a", 1], [[1, 2], [3]]]));
});

Deno.test("plainFromPython preserves object identity and cycles", () => {
  const dict = new Map<unknown, unknown>([[1, "x"]]);
  dict.set(2, dict);
  const record = new Map<string, unknown>([["a", 1]]);
  record.set("self", record);
  const set = new Set([1]);
  const tuple = new PyTuple([1]);
  const plain = plainFromPython([dict, dict, record, record, set, set, tuple, tuple]) as unknown[];
  for (let i = 0; i < plain.length; i += 2) assertStrictEquals(plain[i], plain[i + 1], `${i}`);
  assertStrictEquals((plain[0] as Map<unknown, unknown>).get(2), plain[0]);
  assertStrictEquals((plain[2] as Record<string, unknown>)["self"], plain[2]);
});

Deno.test("plainFromPython gives bytes memory of their own", () => {
  const bytes = Uint8Array.of(1, 2, 3, 4).subarray(1, 3);
  const own = plainFromPython(bytes) as Uint8Array;
  assertEquals([own, own.buffer.byteLength], [bytes, 2]);
});

Deno.test("plainFromPython accepts values as deep as 500 levels", () => {
  const nested = (depth: number): unknown => {
    let value: unknown[] = [];
    for (let i = 0; i < depth; i++) value = [value];
    return value;
  };
  assertEquals(plainFromPython(nested(500)), nested(500));
  assertThrows(() => plainFromPython(nested(501)), SerializationError, "deeper than 500");
  let dict: unknown = 1;
  for (let i = 0; i < 502; i++) dict = new Map<unknown, unknown>([[i % 2 === 0 ? "k" : 1, dict]]);
  assertThrows(() => plainFromPython(dict), SerializationError, "deeper than 500");
  let set: unknown = 1;
  for (let i = 0; i < 502; i++) set = new Set([set]);
  assertThrows(() => plainFromPython(set), SerializationError, "deeper than 500");
  for (let i = 0; i < 502; i++) set = call("builtins.set", [i === 0 ? 1 : set]);
  assertThrows(() => plainFromPython(set), SerializationError, "deeper than 500");
  let bytes: unknown = new Uint8Array(1);
  for (let i = 0; i < 502; i++) bytes = call("builtins.bytes", bytes);
  assertThrows(() => plainFromPython(bytes), SerializationError, "deeper than 500");
});

Deno.test("pythonNameOf names classes, and what a call of one would return", () => {
  assertEquals(pythonNameOf(new PyGlobal("m.n", "C")), "m.n.C");
  assertEquals(pythonNameOf(call("m.C")), "m.C");
  assertEquals(pythonNameOf(5), "object");
});

Deno.test("valueForPython round-trips values that have a Python equivalent", () => {
  const large = new Uint8Array(5000).map((_, i) => i);
  const value = {
    nothing: null,
    numbers: [1, -0.5, 2 ** 40, 10n ** 20n],
    text: "\u00e9",
    bytes: large,
    map: new Map<unknown, unknown>([[1, new Set([["a", 1]])], ["b", true]]),
    ["__proto__"]: [],
  };
  assertEquals(plainFromPython(decodePickle(encodePickle(valueForPython(value, "value")))), value);
  const times = valueForPython([new Date(5), new Float32Array([1.5])], "value") as PyObject[];
  assertEquals(times.map(pythonNameOf), ["datetime.datetime.fromisoformat", "numpy.frombuffer"]);
  assertEquals(times.map(({ args }) => args[args.length - 1]), ["1970-01-01T00:00:00.005+00:00", "<f4"]);
});

Deno.test("valueForPython copies records and arrays, so that later changes are not sent", () => {
  const value = { row: { n: 1 }, list: [1] };
  const converted = valueForPython(value, "value");
  value.row.n = value.list[0] = 2;
  assertEquals(plainFromPython(decodePickle(encodePickle(converted))), { row: { n: 1 }, list: [1] });
});

Deno.test("valueForPython names the path of a value that has no Python equivalent", () => {
  const loop: unknown[] = [];
  loop.push(loop);
  const wrong: readonly (readonly [unknown, string])[] = [
    [[{ rows: [1, () => 1] }], "x[0].rows[1]"],
    [new Map([["a", new URL("http://h")]]), "x[0]"],
    [new Set([{}]), "x[0]"],
    [new Date(Number.NaN), "x"],
    [[new Date("+010000-01-01T00:00:00Z")], "x[0]"],
    [[new Date("0000-12-31T23:59:59Z")], "x[0]"],
    [new DataView(new ArrayBuffer(1)), "x"],
    [[new (class Bytes extends Uint8Array {})(1)], "x[0]"],
    [[Object.assign(new Float64Array(1), { unit: "m" })], "x[0]"],
    [{ a: Symbol("s") }, "x.a"],
    [{ rows: Object.assign([1], { total: 2 }) }, "x.rows"],
    [[new (class Rows extends Array {})()], "x[0]"],
    [[Object.assign(new Map(), { unit: "m" })], "x[0]"],
    [[{ [Symbol("s")]: 1 }], "x[0]"],
    [new Map([[new Map(), 1]]), "x[0]"],
    [new Set([["a", {}]]), "x[0][1]"],
    [
      { a: [new Set([[1]])], b: new Map([[1, 2], [3, { c: Symbol("s") }]] as [number, unknown][]) },
      "x.b[1].c",
    ],
  ];
  for (const [value, path] of wrong) {
    assertEquals(assertThrows(() => valueForPython(value, "x"), SerializationError).path, path);
  }
  assertThrows(() => valueForPython(Symbol("s"), "x"), SerializationError, `"x" to Python: it is a symbol;`);
  const { message } = assertThrows(() => valueForPython(loop, "x"), SerializationError, "contains itself");
  assert(message.length < 500, message);
});

Deno.test("plainFromPython reads numbers and arrays of numpy", () => {
  const dtype = (code: string, order: string) =>
    Object.assign(call("numpy.dtype", code, false, true), { state: new PyTuple([3, order, null]) });
  const eight = new Uint8Array(new Float64Array([1.5]).buffer);
  const seven = new Uint8Array(new BigInt64Array([7n]).buffer);
  assertEquals(plainFromPython(call("numpy._core.multiarray.scalar", dtype("f8", "<"), eight)), 1.5);
  assertEquals(plainFromPython(call("numpy.core.multiarray.scalar", dtype("i8", "<"), seven)), 7);
  assertEquals(
    plainFromPython(call("numpy._core.multiarray.scalar", dtype("b1", "|"), Uint8Array.of(1))),
    true,
  );
  const array = call("numpy._core.numeric._frombuffer", eight, dtype("f8", "<"), new PyTuple([1]), "C");
  assertEquals(plainFromPython(array), new Float64Array([1.5]));
  assertThrows(() => plainFromPython(call("numpy._core.multiarray.scalar", dtype("M8", "<"), eight)));
  const large = new Uint8Array(new BigUint64Array([2n ** 60n]).buffer);
  assertEquals(plainFromPython(call("numpy._core.multiarray.scalar", dtype("u8", "<"), large)), 2n ** 60n);
  const no = call("numpy.core.multiarray.scalar", dtype("b1", "|"), Uint8Array.of(0));
  assertEquals(plainFromPython(no), false);
});

Deno.test("plainFromPython refuses calls of numpy's that don't describe a number or an array, by name", () => {
  const type = (args: readonly unknown[], state?: unknown) =>
    new PyObject(new PyGlobal("numpy", "dtype"), args, state);
  const order = new PyTuple([3, "<", null]);
  const double = type(["f8"], order);
  const types = [5, type(["f8"]), type([5], order), type(["f8"], new PyTuple([3, null]))];
  const bytes = new Uint8Array(8);
  const shape = new PyTuple([1]);
  const calls = [
    ...types.map((odd) => call("numpy.core.multiarray.scalar", odd, bytes)),
    call("numpy.core.multiarray.scalar", double, "text"),
    ...types.map((odd) => call("numpy.core.numeric._frombuffer", bytes, odd, shape)),
    call("numpy.core.numeric._frombuffer", "text", double, shape),
    call("numpy.core.numeric._frombuffer", bytes, double, [1]),
    call("numpy.core.numeric._frombuffer", bytes, double, new PyTuple([1, 1])),
    call("numpy.core.numeric.other", bytes, double, shape),
  ];
  for (const odd of calls) {
    assertThrows(() => plainFromPython(odd), SerializationError, `Python's class "${pythonNameOf(odd)}"`);
  }
});

Deno.test("an object that occurs many times is pickled once for Python, and stays one object", () => {
  const pickled = (value: unknown) => encodePickle(valueForPython(value, "value"));
  const numbers = Array.from({ length: 1000 }, (_, i) => i);
  const parts = [numbers, { numbers }, new Set(numbers), new Uint8Array(5000), new Float64Array(1000)];
  for (const part of parts) {
    const rows = Array.from({ length: 100 }, (_, i) => ({ i, part }));
    const pickle = pickled(rows);
    assert(pickle.length < pickled(part).length + 30 * rows.length, `${pickle.length} bytes`);
    const read = plainFromPython(decodePickle(pickle), pickle.length) as typeof rows;
    assertEquals(read, rows);
    assertStrictEquals(read[0]?.part, read[99]?.part);
  }
  let doubled: unknown = 1;
  for (let i = 0; i < 60; i++) doubled = [doubled, doubled];
  assert(pickled(doubled).length < 1000);
});

Deno.test("an array is a list for Python, and a tuple where the same one is a key", () => {
  const pair = [1, 2];
  const read = decodePickle(encodePickle(valueForPython([pair, new Set([pair]), pair], "value")));
  const [list, set, again] = read as [unknown, PyObject, unknown];
  assertEquals([list, set.args, again], [pair, [[new PyTuple(pair)]], pair]);
});

Deno.test("The bytes from which Python copies an array are not memoized", () => {
  const pickle = encodePickle(valueForPython(Int8Array.of(1, 2, 3, 0x7f), "value"));
  assertEquals(pickle[pickle.indexOf(0x7f) + 1], 0x74); // TUPLE, and no MEMOIZE
});

Deno.test("plainFromPython reads arrays of numpy in protocol 4, which Dask's own scheduler asks for", () => {
  const dtype = new PyObject(new PyGlobal("numpy", "dtype"), ["i2"], new PyTuple([3, "<", null]));
  const array = (name: string, shape: readonly number[], data: unknown) =>
    new PyObject(
      new PyGlobal("numpy._core.multiarray", "_reconstruct"),
      [new PyGlobal("numpy", name), new PyTuple([0]), Uint8Array.of(0x62)],
      new PyTuple([1, new PyTuple(shape), dtype, false, data]),
    );
  const bytes = Uint8Array.of(1, 0, 2, 0);
  assertEquals(plainFromPython(array("ndarray", [2], bytes)), Int16Array.of(1, 2));
  assertEquals(plainFromPython(array("ndarray", [0], new Uint8Array())), new Int16Array());
  const others = [
    array("recarray", [2], bytes),
    array("ndarray", [2, 1], bytes),
    array("ndarray", [3], bytes),
    array("ndarray", [2], [1, 2]),
  ];
  for (const other of others) assertThrows(() => plainFromPython(other), SerializationError);
});

Deno.test("valueForPython refuses Map keys and Set members that Python would merge", () => {
  const equal = [
    [1, true],
    [0, false],
    [2 ** 60, 2n ** 60n],
    [null, undefined],
    [[1, ["a"]], [true, ["a"]]],
    [new Date(5), new Date(5)],
    [Uint8Array.of(1), Uint8Array.of(1)],
  ];
  for (const [a, b] of equal) {
    for (const value of [new Set(["x", a, b]), new Map<unknown, number>([["x", 0], [a, 1], [b, 2]])]) {
      const error = assertThrows(() => valueForPython(value, "v"), SerializationError, "equal in Python");
      assertEquals(error.path, "v[2]");
    }
  }
  const distinct = [1, "1", 1.5, false, null, "null", [1], [[1]], ["1"], [], new Date(1), Uint8Array.of(1)];
  const dict = valueForPython(new Map(distinct.map((key, i) => [key, i])), "v") as Map<unknown, unknown>;
  assertEquals(dict.size, distinct.length);
});

Deno.test("valueForPython passes a Buffer as its own bytes", () => {
  assertEquals(encodePickle(valueForPython(Buffer.from("ab"), "v")), encodePickle(Uint8Array.of(97, 98)));
});
