/** A value that is sent either arrives unchanged, or is rejected with its path. */

import { assert, assertEquals, assertMatch, assertStrictEquals, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import vm from "node:vm";
import { decodeMessage, encodeMessage } from "../framing/message.ts";
import { SerializationError, type Serialized } from "../msgpack/serialized.ts";
import { deserializeValue, serializeValue } from "./serialize.ts";
import { sendable } from "./errors/serializable_fields.ts";
import { valueForPython } from "./python/convert.ts";

/** Sends a value through a message. */
function sent<T>(value: T): T {
  const message = decodeMessage(encodeMessage({ data: serializeValue(value) })) as {
    readonly data: Serialized;
  };
  return deserializeValue(message.data) as T;
}

Deno.test("arrays keep holes and named properties", () => {
  const match = /b(?<rest>.)/.exec("abc");
  assert(match !== null);
  const arrived = sent(match);
  assertEquals([...arrived], ["bc", "c"]);
  assertEquals([arrived.index, arrived.input, arrived.groups?.["rest"]], [1, "abc", "c"]);
  assertEquals(sent(Object.assign([1], { extra: 2 })), Object.assign([1], { extra: 2 }));
  assertEquals(sent([Object.assign([1n], { "\ud800": 2 })]), [Object.assign([1n], { "\ud800": 2 })]);
  assertEquals(sent({ rows: Object.assign([1, 2], { "-1": 2 }) }).rows, Object.assign([1, 2], { "-1": 2 }));
  const holes = sent([, 1, , undefined]);
  assertEquals([holes.length, 0 in holes, 2 in holes, 3 in holes], [4, false, false, true]);
  const sparse: number[] = [];
  sparse[4_000_000_000] = 1;
  const arrivedSparse = sent({ sparse }).sparse;
  assertEquals([arrivedSparse.length, arrivedSparse[4_000_000_000]], [4_000_000_001, 1]);
});

Deno.test("an object that occurs twice, or in itself, is one object at the other end", () => {
  const row = { n: 1 };
  const [first, second] = sent([row, row]);
  assertStrictEquals(first, second);
  const { a, b } = sent({ a: [row], b: new Map([["row", row]]) });
  assertStrictEquals<unknown>(a[0], b.get("row"));
  const loop: unknown[] = [1];
  loop.push(loop);
  const arrived = sent(loop);
  assertStrictEquals(arrived[1], arrived);
  assertStrictEquals(sent([[], []]).length, 2);
});

Deno.test("objects without a prototype stay without", () => {
  const groups = Object.groupBy([1, 2, 3], (x) => x % 2 === 0 ? "even" : "odd");
  assertStrictEquals(Object.getPrototypeOf(sent(groups)), null);
  assertEquals({ ...sent({ groups }).groups }, { odd: [1, 3], even: [2] });
  const odd = JSON.parse('{"__proto__": {"a": 1}, "constructor": 2}');
  assertEquals(Object.entries(sent(odd)), Object.entries(odd));
});

Deno.test("numbers, strings, dates and regular expressions round-trip exactly", () => {
  const text = "a\ud800";
  for (const value of [-0, NaN, 2 ** 53, -(2 ** 64), 5e-324, 2n ** 70n, text, new Date(NaN)]) {
    assert(Object.is(String(sent([value])[0]), String(value)) || sent([value])[0] === value);
  }
  assert(Object.is(sent([-0])[0], -0) && Object.is(sent(new Set([-0])).values().next().value, 0));
  const search = /a/gu;
  search.lastIndex = 3;
  assertEquals([sent(search).lastIndex, sent(/b/).lastIndex, sent({ [text]: 1 })[text]], [3, 0, 1]);
});

Deno.test("bytes keep their class, also Node's Buffer, and only their own memory is sent", () => {
  const buffer = sent(Buffer.from("abc"));
  assert(Buffer.isBuffer(buffer));
  assertEquals([buffer.toString("utf8"), sent({ buffer }).buffer.toString("hex")], ["abc", "616263"]);
  const part = new Uint16Array([1, 2, 3, 4]).subarray(1, 3);
  const [arrived] = sent([part]);
  assertEquals([[...arrived ?? []], arrived?.buffer.byteLength], [[2, 3], 6]);
  const growing = new ArrayBuffer(4, { maxByteLength: 8 });
  assertEquals([...sent([new Uint8Array(growing)])[0] ?? []], [0, 0, 0, 0]);
});

Deno.test("small Buffers are sent without their neighbours in the pool, and identically at any offset", () => {
  const pool = Buffer.from("abc.a secret....".repeat(3));
  const at = (start: number) => pool.subarray(start, start + 3);
  const arrived = sent([at(0), at(32)]);
  assertEquals(arrived.map((one) => Buffer.from(one.buffer).toString()), ["abc", "abc"]);
  assertEquals(serializeValue(at(0)).frames, serializeValue(at(16)).frames); // keys are hashes of these
});

Deno.test("views of a small Buffer still share their memory, and an error's field does not carry the pool", () => {
  const { buffer, byteOffset } = Buffer.from("abcdefgh");
  const { bytes, view } = sent({
    bytes: new Uint8Array(buffer, byteOffset, 8),
    view: new DataView(buffer, byteOffset, 8),
  });
  view.setUint8(0, 1);
  assertEquals([...bytes.subarray(0, 2)], [1, 98]);
  class Reply {
    constructor(readonly data: unknown) {}
  }
  for (const field of [buffer, new Reply(buffer), new Reply(new Uint8Array(buffer))]) {
    assertEquals(sendable(field)[1], Infinity);
  }
  assertEquals(sendable(new Reply(Buffer.from("abc")))[1] < 100, true);
});

Deno.test("the pool of small Buffers is refused, also for Python, but not other memory of its size", () => {
  const { buffer } = Buffer.from("abc");
  for (const View of [Uint8Array, Float64Array, DataView] as (new (buffer: ArrayBuffer) => object)[]) {
    assertThrows(() => serializeValue(new View(buffer)), Error, "pool that small Buffers share");
    assertThrows(() => valueForPython([new View(buffer)], "args"), Error, "pool that small Buffers share");
  }
  assertThrows(() => serializeValue({ data: buffer }), Error, '"value.data": it is the pool');
  assertThrows(() => serializeValue(Buffer.from(buffer)), Error, "new Uint8Array(buffer).buffer");
  assertEquals(sent(Buffer.alloc(buffer.byteLength).buffer).byteLength, buffer.byteLength);
});

Deno.test("small Buffers that are cut from a large one still share its memory, which is sent once", () => {
  const whole = Buffer.alloc(4 * Buffer.poolSize);
  const [all, first, second] = sent([whole, whole.subarray(0, 100), whole.subarray(1, 101)] as const);
  first[1] = 7;
  assertEquals([all[1], second[0]], [7, 7]);
});

Deno.test("errors keep their own fields", () => {
  const cause = new RangeError("deep");
  const error =
    sent([Object.assign(new TypeError("no", { cause }), { code: "ENO", detail: { at: [1] } })])[0];
  assert(error instanceof TypeError && error.cause instanceof RangeError);
  assertEquals([error.message, error.code, error.detail], ["no", "ENO", { at: [1] }]);
  assertEquals(Object.keys(error), ["code", "detail"]);
  const all = sent(new AggregateError([1, cause], "some"));
  assertEquals([all.errors[0], (all.errors[1] as Error).message], [1, "deep"]);
});

Deno.test("objects of another realm are treated like local ones", () => {
  const foreign = vm.runInNewContext("({ a: [1], m: new Map([[1, 2]]), d: new Date(5) })");
  const arrived = sent(foreign) as { a: number[]; m: Map<number, number>; d: Date };
  assertEquals(arrived, { a: [1], m: new Map([[1, 2]]), d: new Date(5) });
});

class List extends Array<number> {}
class Table extends Map<string, number> {}
class Bytes extends Uint8Array {}
class Point {
  x = 1;
}

const moved = new ArrayBuffer(8);
const view = new Uint8Array(moved);
structuredClone(moved, { transfer: [moved] });

const REFUSED: Readonly<Record<string, readonly [value: unknown, path: string, reason: RegExp]>> = {
  "an instance of a class": [{ p: new Point() }, "value.p", /"Point" would lose its class/],
  "a WebAssembly.Module": [
    [new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0))],
    "value[0]",
    /its class; send the module's bytes/,
  ],
  "a WeakRef": [[new WeakRef({})], "value[0]", /its class; send plain data, and create the instance/],
  "an array of a class": [[List.from([1])], "value[0]", /"List" would lose its class/],
  "a Map of a class": [{ t: new Table() }, "value.t", /"Table" would lose its class \(new Map/],
  "a typed array of a class": [[new Bytes(2)], "value[0]", /"Bytes" would lose its class/],
  "a typed array of a class, alone": [new Bytes(2), "value", /"Bytes" would lose its class/],
  "an object with a prototype": [{ o: Object.create({ a: 1 }) }, "value.o", /lose its prototype/],
  "a name that is a symbol": [{ a: [{ [Symbol("s")]: 1 }] }, "value.a[0][Symbol(s)]", /symbols/],
  "a Map with a property": [
    [Object.assign(new Map(), { x: 1 })],
    "value[0].x",
    /a Map can't be sent with properties/,
  ],
  "a typed array with a property": [
    { rows: Object.assign(new Float64Array(1e6), { unit: "m" }) },
    "value.rows.unit",
    /a Float64Array can't be sent with properties/,
  ],
  "a typed array with a property, alone": [
    Object.assign(new Uint8Array(3), { [Symbol("s")]: 1 }),
    "value[Symbol(s)]",
    /a Uint8Array can't be sent with properties/,
  ],
  "a String with a property": [
    [Object.assign(Object("ab"), { q: 1 })],
    "value[0].q",
    /a String can't be sent/,
  ],
  "a Set with a symbol": [[Object.assign(new Set(), { [Symbol("s")]: 1 })], "value[0][Symbol(s)]", /symbols/],
  "a Date with a property": [Object.assign(new Date(0), { zone: "x" }), "value.zone", /a Date can't be sent/],
  "a RegExp with an invalid lastIndex": [
    Object.assign(/a/, { lastIndex: -1 }),
    "value.lastIndex",
    /not a valid index/,
  ],
  "a function": [{ f: () => 1 }, "value.f", /is not serializable/],
  "a symbol": [[Symbol("s")], "value[0]", /is not serializable/],
  "a promise": [{ p: Promise.resolve(1) }, "value.p", /a promise has to be awaited first/],
  "shared memory": [[new Uint8Array(new SharedArrayBuffer(8))], "value[0]", /shared memory/],
  "shared memory itself": [[new SharedArrayBuffer(8)], "value[0]", /SharedArrayBuffer/],
  "memory that was transferred": [[moved], "value[0]", /transferred/],
  "a view of memory that was transferred": [view, "value", /transferred/],
  "memory that can be resized": [[new ArrayBuffer(4, { maxByteLength: 8 })], "value[0]", /resizable/],
  "a URLSearchParams": [[new URLSearchParams()], "value[0]", /"URLSearchParams"/],
  "a WeakMap": [new WeakMap(), "value", /"WeakMap"/],
  "an iterator": [[[1].values()], "value[0]", /would lose/],
  "what a getter throws": [[{ a: 1, f: { g: new Set([new Point()]) } }], "value[0].f.g.values[0]", /"Point"/],
};

for (const [name, [value, path, reason]] of Object.entries(REFUSED)) {
  Deno.test(`${name} is refused, with its path`, () => {
    const error = assertThrows(() => serializeValue(value), SerializationError);
    assertEquals(error.path, path);
    assertMatch(error.message, reason);
  });
}

Deno.test("getters are read once, as by a spread", () => {
  let reads = 0;
  const given = {
    get a() {
      return ++reads;
    },
  };
  assertEquals(sent(given), { a: 1 });
  assertEquals(sent(new Proxy({ a: 1 }, {})), { a: 1 });
  const frozen = sent(Object.freeze({ a: Object.freeze([1]) }));
  assertEquals([frozen, Object.isFrozen(frozen)], [{ a: [1] }, false]);
});

Deno.test("properties that are not enumerable arrive as such, also in the rows of a table", () => {
  const row = (id: number, value: unknown = [id]) => Object.defineProperty({ id }, "hidden", { value });
  for (const length of [1, 5000]) {
    const last = (sent(Array.from({ length }, (_, id) => row(id))) as object[]).at(-1) ?? {};
    assertEquals([Object.keys(last), Reflect.get(last, "hidden")], [["id"], [length - 1]]);
  }
  assertEquals(Object.getPrototypeOf(sent(Object.setPrototypeOf(row(1), null))), null);
  assertThrows(() => sent(row(1, () => 1)), Error, "{ ...object }");
});

Deno.test("nesting has no limit", () => {
  let deep: unknown = 1;
  for (let i = 0; i < 100_000; i++) deep = i % 2 === 0 ? [deep] : { deep };
  let arrived = sent(deep);
  let depth = 0;
  while (typeof arrived === "object" && arrived !== null) {
    arrived = Array.isArray(arrived) ? arrived[0] : (arrived as { deep: unknown }).deep;
    depth++;
  }
  assertEquals([arrived, depth], [1, 100_000]);
});
