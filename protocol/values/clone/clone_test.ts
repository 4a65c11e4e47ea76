import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { runInNewContext } from "node:vm";
import { cloneBody, rootArray, slot } from "../../../tests/support/protocol/clone_body.ts";
import { SerializationError } from "../../msgpack/serialized.ts";
import { encodeClone } from "./encode.ts";
import { decodeClone } from "./decode.ts";

function roundTrip(value: unknown): unknown {
  const { body, buffers } = encodeClone(value, "value");
  return decodeClone(body, buffers);
}

function refusal(value: unknown): string {
  return assertThrows(() => encodeClone(value, "value"), SerializationError).message;
}

Deno.test("encodeClone names an unserializable value by its type and name", () => {
  function work(): void {}
  assert(refusal({ work }).includes('"value.work": a function "work" is not serializable'));
  assert(refusal([() => 1]).includes('"value[0]": a function is not serializable'));
  assert(refusal(Symbol("s")).includes('"value": a symbol is not serializable'));
});

Deno.test("encodeClone reports paths through every kind of container", () => {
  const nothing = Symbol("nothing");
  const places: readonly (readonly [unknown, string])[] = [
    [[nothing], "value[0]"],
    [{ a: { $b_1: nothing } }, "value.a.$b_1"],
    [{ "1": nothing }, "value[1]"],
    [{ "-1": nothing }, 'value["-1"]'],
    [{ "01": nothing }, 'value["01"]'],
    [{ "1.5": nothing }, 'value["1.5"]'],
    [{ "4294967295": nothing }, 'value["4294967295"]'],
    [{ "": nothing }, 'value[""]'],
    [{ "a-b": nothing }, 'value["a-b"]'],
    [{ "1a": nothing }, 'value["1a"]'],
    [Object.assign([1], { more: nothing }), "value.more"],
    [new Map<unknown, unknown>([[1, 1], [nothing, 2]]), "value.keys[1]"],
    [new Map<unknown, unknown>([[1, 1], [2, nothing]]), "value.values[1]"],
    [new Map<unknown, unknown>([["k", nothing]]), 'value.get("k")'],
    [new Set<unknown>([1, nothing]), "value.values[1]"],
    [new Error("e", { cause: nothing }), "value.cause"],
    [new AggregateError([nothing]), "value.errors[0]"],
  ];
  for (const [value, place] of places) {
    assert(refusal(value).includes(`"${place}"`), `${place}: ${refusal(value)}`);
  }
});

Deno.test("encodeClone writes a long array densely, and one of many holes by its entries", () => {
  const bytesOf = (value: unknown): number => encodeClone(value, "value").body.length;
  const dense = new Array<unknown>(1000).fill(1);
  assert(bytesOf([1n, ...dense]) < 1100);
  const half = dense.map((one, i) => i % 2 === 0 ? one : undefined);
  assert(bytesOf([1n, ...half]) < 1600);
  const edge: unknown[] = [1n];
  edge.length = 65; // 64 holes
  const beyond: unknown[] = [1n];
  beyond.length = 66;
  assert(bytesOf(edge) > 64 && bytesOf(beyond) < 40, `${bytesOf(edge)}, ${bytesOf(beyond)}`);
  const many: unknown[] = dense.map(() => 1n);
  many.length = 2000; // as many holes as entries
  const more = [...many];
  more.length = 2001;
  delete more[0];
  for (const value of [edge, beyond, many, more]) {
    const back = roundTrip(value) as unknown[];
    assertEquals([back.length, Object.keys(back)], [value.length, Object.keys(value)]);
    assertEquals(back, value);
  }
});

Deno.test("decodeClone restores the named properties of dense and sparse arrays", () => {
  const dense = Object.assign([1n, 2], { first: "a", "-1": "b", "01": "c" });
  const sparse = Object.assign([1n], { first: "a" });
  sparse.length = 1000;
  for (const value of [dense, sparse]) {
    const back = roundTrip(value) as unknown[];
    assertEquals(Object.entries(back), Object.entries(value));
    assertEquals(back.length, value.length);
  }
});

Deno.test("encodeClone accepts builtins of another realm, but not classes that fake their tag", () => {
  const foreign = (source: string): unknown => roundTrip([runInNewContext(source)]);
  assertEquals(foreign("new Map([[1, new Set([2])]])"), [new Map([[1, new Set([2])]])]);
  assertEquals(foreign("new Date(5)"), [new Date(5)]);
  assertEquals(foreign("new Uint8Array([1, 2]).buffer"), [Uint8Array.of(1, 2).buffer]);
  assertEquals(foreign("new Uint16Array([1, 2])"), [Uint16Array.of(1, 2)]);
  assertEquals(foreign("({ a: [1n] })"), [{ a: [1n] }]);
  assertEquals(foreign("/a/g"), [/a/g]);
  const [boxed] = foreign("Object(7n)") as [object];
  assertEquals([typeof boxed, boxed.valueOf()], ["object", 7n]);
  const [error] = foreign("new RangeError('far')") as [Error];
  assert(error instanceof RangeError);
  assertEquals(error.message, "far");
  for (const tag of ["Map", "Set", "ArrayBuffer", "BigInt"]) {
    class Fake {
      get [Symbol.toStringTag](): string {
        return tag;
      }
    }
    assert(refusal(new Fake()).includes('an instance of "Fake" would lose its class'), tag);
  }
});

Deno.test("encodeClone accepts whatever is an error, such as a DOMException, and objects without a prototype", () => {
  const back = roundTrip(new DOMException("stopped", "AbortError")) as Error;
  assert(back instanceof Error);
  assertEquals(back.name, "AbortError");
  assertEquals(roundTrip(Object.assign(Object.create(null), { d: new Date(1) })), { d: new Date(1) });
});

Deno.test("decodeClone gives errors back as builtins have them", () => {
  for (const Class of [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError, Error]) {
    const back = roundTrip(new Class("m")) as Error;
    assertStrictEquals(Object.getPrototypeOf(back), Class.prototype);
    assertEquals([back.name, Object.hasOwn(back, "name"), Object.keys(back)], [Class.name, false, []]);
  }
  const named = Object.assign(new TypeError("m"), { name: "OwnError", extra: 1 });
  const back = roundTrip(named) as Error;
  assertEquals([back.name, back.message, back.stack], ["OwnError", "m", named.stack ?? ""]);
  assertEquals(Object.entries(back), [["extra", 1]]);
  assertEquals(Object.getOwnPropertyDescriptor(back, "message"), {
    value: "m",
    writable: true,
    enumerable: false,
    configurable: true,
  });
  const none = roundTrip(new Error("m")) as Error;
  assertEquals([Object.hasOwn(none, "cause"), Object.hasOwn(none, "errors")], [false, false]);
});

Deno.test("encodeClone sends small buffers inside the body, and large ones beside it", () => {
  const framesOf = (bytes: number): number[] =>
    encodeClone([new Uint8Array(bytes), 1n], "value").buffers.map(({ byteLength }) => byteLength);
  assertEquals([framesOf(1023), framesOf(1024)], [[], [1024]]);
  const buffer = new ArrayBuffer(10_000);
  const { buffers } = encodeClone([new Uint8Array(buffer, 5003, 2000), 1n], "value");
  assertEquals(buffers.map(({ byteOffset, byteLength }) => [byteOffset, byteLength]), [[5000, 2003]]);
  assertStrictEquals(buffers[0]?.buffer, buffer);
});

Deno.test("decodeClone refuses damaged values, and says what is wrong with them", () => {
  const tableWith = (offset: number) => [[new Uint8Array(8)], [offset]];
  const error = slot("Error", "Error", ...slot("Undefined"));
  const damaged: readonly (readonly [values: readonly unknown[], words: string, table?: unknown])[] = [
    [[1], "a list was expected, but another type was found", 5],
    [[1], "a list was expected, but another type was found", [[]]],
    [[1], "refers to frame 5", [[5], []]],
    [[[]], "an array, map or binary value appears without a type tag"],
    [[null, 99], "refers to type tag 99"],
    [[null, -4], "an index or length is not a non-negative integer"],
    [[null, 0.5], "an index or length is not a non-negative integer"],
    [[null, "0"], "an index or length is not a non-negative integer"],
    [slot("Nothing"), "a required value is missing"],
    [slot("SameObject", 0), "refers to object 0"],
    [slot("SameString", 0), "refers to string 0"],
    [slot("BigInt", 5), "a string was expected"],
    [slot("BigInt", "5x"), "a bigint has invalid digits"],
    [slot("Utf16", "text"), "the data of a UTF-16 string is not binary"],
    [slot("Boxed", ...slot("Boxed", 1)), "is not allowed at this position"],
    [slot("Boxed", []), "an array, map or binary value appears without a type tag"],
    [slot("Array", 1000), "the declared length of an array is too large"],
    [rootArray(Array(9).fill(slot("Array", 9))), "the declared length of an array is too large"],
    [slot("Array", 0, 1, "length", 5), 'an array has an extra property named "length"'],
    [slot("Numbers", [1, "2"]), "a list of numbers was expected, but another type was found"],
    [slot("Sparse", 2 ** 32), "the declared length of an array is too large"],
    [slot("Sparse", -1), "an index or length is not a non-negative integer"],
    [slot("Sparse", 5, 1, "length", 9), 'an array has an extra property named "length"'],
    [slot("Object", 0), "refers to shape 0"],
    [slot("Object", [5], 1), "an object has an invalid list of field names"],
    [slot("Map", 1, ...slot("Nothing")), "a required value is missing"],
    [slot("Date", "now"), "the time of a Date is not a number"],
    [slot("RegExp", "(", "", 0), "a RegExp is not valid in this runtime"],
    [slot("RegExp", "a", "gg", 0), "a RegExp is not valid in this runtime"],
    [[...error, 1, "name", "x"], "an error has a field with an invalid name"],
    [[...error, 1, 5, "x"], "an error has a field with an invalid name"],
    [slot("Buffer", 0), "refers to buffer 0"],
    [slot("View", "Map", 0, 8), '"Map" is not a known class', tableWith(0)],
    [slot("View", "Uint8Array", 1, 8), "refers to buffer 1", tableWith(0)],
    [slot("View", "Uint8Array", 0, 0), "an index or length is not a non-negative integer", tableWith(-1)],
    [slot("View", "Uint8Array", 0, 9), "a typed array or DataView does not fit in its buffer", tableWith(0)],
    [slot("View", "Uint8Array", 0, 0), "a typed array or DataView does not fit in its buffer", tableWith(9)],
    [
      slot("View", "Float64Array", 0, 0),
      "a typed array or DataView does not fit in its buffer",
      tableWith(1),
    ],
  ];
  for (const [values, words, table] of damaged) {
    const error = assertThrows(() => decodeClone(cloneBody(values, table), []), SerializationError, words);
    assert(error.message.startsWith('Cannot read a value of the family "javascript": '), error.message);
  }
});

Deno.test("decodeClone accepts the longest array", () => {
  assertEquals((decodeClone(cloneBody(slot("Sparse", 2 ** 32 - 1, 0)), []) as unknown[]).length, 2 ** 32 - 1);
});

Deno.test("encodeClone writes the field names of rows once, also for alternating shapes", () => {
  const rows = Array.from({ length: 100 }, (_, id) => id % 2 ? { id, born: new Date(0) } : { id, gone: 1n });
  assertEquals(new TextDecoder().decode(encodeClone(rows, "value").body).match(/born|gone/g)?.length, 2);
  assertEquals(roundTrip(rows), rows);
});

Deno.test("encodeClone keeps objects that get no shape: too many shapes, too many names, odd names", () => {
  const names = Array.from({ length: 1100 }, (_, i) => `name ${i}`);
  const kinds = () => [
    { ["x".repeat(65)]: 1, ["__proto__"]: 2, 7: 3 },
    { "\ud800": 1 },
    Object.fromEntries(names.map((name) => [name, 1])),
    ...names.flatMap((name) => [{ id: 1, [name]: 2 }, { [name]: 3 }]),
  ];
  const value = [kinds(), kinds()];
  assertEquals(JSON.stringify(roundTrip(value)), JSON.stringify(value));
});

Deno.test("encodeClone tolerates a getter that encodes, or that changes an array whose length is written", () => {
  const list = ["a"];
  const first = {
    get inner() {
      list.push("b");
      return roundTrip([1n]);
    },
  };
  assertEquals(roundTrip([first, list]), [{ inner: [1n] }, ["a"]]);
});

Deno.test("encodeClone keeps the classes of errors of the platform", () => {
  const errors = [
    new DOMException("stop", "AbortError"),
    new Deno.errors.NotFound("gone"),
    new RangeError("far"),
  ];
  const [aborted, missing, far] = roundTrip(errors) as Error[];
  assert(aborted instanceof DOMException && missing instanceof Deno.errors.NotFound);
  assertEquals([aborted.name, aborted.message, aborted.code], ["AbortError", "stop", 20]);
  assertEquals([missing.message, far instanceof RangeError], ["gone", true]);
  const own = Object.assign(new Error("x"), { name: "AbortError" });
  assertEquals((roundTrip([own]) as Error[])[0] instanceof DOMException, false);
});

Deno.test("encodeClone writes the stack of an error once", () => {
  const error = Object.assign(new Error("m"), { stack: "where it was thrown" });
  const written = new TextDecoder().decode(encodeClone(error, "value").body);
  assertEquals(written.match(/stack|where it was thrown/g), ["stack", "where it was thrown"]);
});

Deno.test("encodeClone keeps an array with as many properties as holes, and names that objects inherit", () => {
  const array = Object.assign(new Array<number>(2).fill(1, 1), { name: "a" });
  assertEquals(Object.entries(roundTrip(array) as object), [["1", 1], ["name", "a"]]);
  const entries = [["__proto__", { a: 1 }], ["toString", 2], ["b", undefined]] as const;
  assertEquals<unknown>(Object.entries(roundTrip(Object.fromEntries(entries)) as object), entries);
});

function withHidden<T extends Error>(error: T, fields: Record<string, unknown>): T {
  for (const [name, value] of Object.entries(fields)) Object.defineProperty(error, name, { value });
  return error;
}

Deno.test("encodeClone keeps the fields of an error that are not enumerable, wherever the error is", () => {
  const issues = [{ path: ["id"] }];
  const error = Object.assign(withHidden(new TypeError("m"), { issues, at: new URL("https://a.test/") }), {
    a: 1,
  });
  withHidden(error, { self: error });
  const outer = new SuppressedError(error, new Error("outer", { cause: error }));
  const [back, shared] = roundTrip([outer, issues]) as [SuppressedError, unknown];
  assertStrictEquals(back.error, back.suppressed.cause);
  assertStrictEquals(back.error.self, back.error);
  assertStrictEquals(back.error.issues, shared);
  assertEquals([shared, back.error.at.href, Object.keys(back.error)], [issues, "https://a.test/", ["a"]]);
});

Deno.test("encodeClone copies or omits a field of an error that is neither enumerable nor serializable", () => {
  const data = { id: 1 };
  const point = new class Point {
    x = 1;
  }();
  const machinery = { data, run() {} };
  const error = withHidden(new Error("m"), { machinery, again: [machinery], point, data, symbol: Symbol() });
  Object.defineProperty(error, "broken", { get: () => assert(false) });
  const back = roundTrip(error) as Record<string, unknown>;
  assertEquals(Object.getOwnPropertyNames(back).sort(), ["data", "message", "point", "stack"]);
  assertEquals([back["data"], back["point"]], [data, { x: 1 }]);
});

Deno.test("encodeClone walks an object twice at most, however many errors have it in a hidden field", () => {
  let reads = 0;
  const document = {
    get text(): number {
      return ++reads;
    },
  };
  roundTrip(Array.from({ length: 50 }, () => withHidden(new Error("m"), { input: { document } })));
  assertEquals(reads, 2);
});
