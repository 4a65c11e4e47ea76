import { assert, assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "./decode.ts";
import { joinBytes } from "../framing/payload_shards.ts";
import { encodePickle, pickleBytesTuple } from "./encode.ts";
import { plainFromPython } from "../values/python/convert.ts";
import { SerializationError } from "../msgpack/serialized.ts";

const seed = 20260804;

Deno.test("plainFromPython restores what encodePickle wrote", async () => {
  const value = fc.letrec((tie) => ({
    any: fc.oneof(
      { maxDepth: 3 },
      fc.constant(null),
      fc.boolean(),
      fc.integer(),
      fc.maxSafeInteger(),
      fc.bigInt({ min: 2n ** 53n, max: 2n ** 300n }),
      fc.bigInt({ min: -(2n ** 300n), max: -(2n ** 53n) }),
      fc.double(),
      fc.string({ unit: "grapheme", maxLength: 300 }),
      fc.uint8Array({ maxLength: 300 }),
      fc.array(tie("any")),
      fc.dictionary(fc.string(), tie("any"), { noNullPrototype: true }),
    ),
  })).any;
  await fc.assert(
    fc.property(value, (any) => assertEquals(plainFromPython(decodePickle(encodePickle(any))), any)),
    { seed, numRuns: 300 },
  );
});

Deno.test("decodePickle throws only SerializationError, whatever the bytes", async () => {
  const bytes = fc.array(
    fc.constantFrom(
      ...Uint8Array.from(
        [
          0x28,
          0x29,
          0x2e,
          0x4b,
          0x52,
          0x5d,
          0x61,
          0x62,
          0x65,
          0x68,
          0x73,
          0x74,
          0x75,
          0x7d,
          0x81,
          0x85,
          0x8a,
          0x8c,
        ],
      ),
      0x8f,
      0x90,
      0x91,
      0x92,
      0x93,
      0x94,
      0x95,
      0x96,
      0x97,
      0,
      1,
      2,
    ),
    { maxLength: 30 },
  );
  await fc.assert(
    fc.property(bytes, (list) => {
      try {
        plainFromPython(decodePickle(Uint8Array.from(list)));
      } catch (error) {
        assert(error instanceof SerializationError, `${list}: ${error}`);
      }
    }),
    { seed, numRuns: 5000 },
  );
});

Deno.test("decodePickle rejects lengths that exceed the input, and huge integers", () => {
  for (const opcode of [0x58, 0x42, 0x8b]) {
    assertThrows(
      () => decodePickle(Uint8Array.of(opcode, 255, 255, 255, 255)),
      SerializationError,
      "Cannot read",
    );
  }
  assertThrows(
    () => decodePickle(Uint8Array.of(0x8e, 0, 0, 0, 0, 0, 0, 0, 255)),
    SerializationError,
    "too early",
  );
});

Deno.test("plainFromPython rejects a list nested a thousand levels deep", () => {
  // ]  (EMPTY_LIST)  then  0x85 (TUPLE1) many times
  const nested = Uint8Array.from([0x5d, ...new Array<number>(1000).fill(0x85), 0x2e]);
  assert(decodePickle(nested) instanceof PyTuple);
  assertThrows(() => plainFromPython(decodePickle(nested)), SerializationError, "deeper");
});

Deno.test("plainFromPython keeps a list that holds itself", () => {
  const list = plainFromPython(decodePickle(Uint8Array.of(0x5d, 0x94, 0x68, 0, 0x61, 0x2e))) as unknown[];
  assert(list[0] === list);
});

Deno.test("plainFromPython names the class that it can't read", () => {
  const frame = new PyObject(decodePickle(encodePickle("x")), []);
  assertThrows(() => plainFromPython(frame), SerializationError, "Python's class");
  // ccollections\nCounter\n)R.
  const counter = Uint8Array.from("ccollections\nCounter\n)R.", (c) => c.charCodeAt(0));
  assertThrows(() => plainFromPython(decodePickle(counter)), SerializationError, '"collections.Counter"');
});

Deno.test("encodePickle rejects unsupported types", () => {
  assertThrows(() => encodePickle(() => 1), SerializationError, "a function");
  const cycle: unknown[] = [];
  cycle.push(cycle);
  assertThrows(() => encodePickle(cycle), SerializationError, "deeper");
  assertThrows(() => encodePickle(2n ** 3000n), SerializationError, "more than 255 bytes");
});

/** Returns the bytes of a pickle from numbers and ASCII texts. */
function pickle(...parts: readonly (number | string)[]): Uint8Array {
  return Uint8Array.from(
    parts.flatMap((part) => typeof part === "number" ? [part] : [...part].map((char) => char.charCodeAt(0))),
  );
}

Deno.test("decodePickle reads every opcode of protocols 2 to 5 that builtins and exceptions are written with", () => {
  const STOP = 0x2e;
  const [MARK, ONE, TWO] = ["(", [0x4b, 1], [0x4b, 2]] as const;
  const wide = (count: number): number[] => [count, 0, 0, 0, 0, 0, 0, 0];
  const cases: readonly (readonly [name: string, parts: readonly (number | string)[], value: unknown])[] = [
    ["PROTO, FRAME, NONE", [0x80, 5, 0x95, ...wide(2), "N"], null],
    ["NEWTRUE", [0x88], true],
    ["NEWFALSE", [0x89], false],
    ["BININT1", [0x4b, 255], 255],
    ["BININT2", [0x4d, 1, 2], 513],
    ["BININT", [0x4a, 254, 255, 255, 255], -2],
    ["LONG1", [0x8a, 2, 0, 128], -32768],
    ["LONG1 of no bytes", [0x8a, 0], 0],
    ["LONG4", [0x8b, 2, 0, 0, 0, 255, 0], 255],
    ["BINFLOAT", [0x47, 0x3f, 0xf8, 0, 0, 0, 0, 0, 0], 1.5],
    ["SHORT_BINUNICODE", [0x8c, 2, 0xc3, 0xa9], "\u00e9"],
    ["BINUNICODE", [0x58, 1, 0, 0, 0, "a"], "a"],
    ["BINUNICODE8", [0x8d, ...wide(1), "a"], "a"],
    ["SHORT_BINBYTES", [0x43, 1, 7], Uint8Array.of(7)],
    ["BINBYTES", [0x42, 1, 0, 0, 0, 7], Uint8Array.of(7)],
    ["BINBYTES8", [0x8e, ...wide(1), 7], Uint8Array.of(7)],
    ["BYTEARRAY8", [0x96, ...wide(1), 7], Uint8Array.of(7)],
    ["NEXT_BUFFER, READONLY_BUFFER", [0x97, 0x98], Uint8Array.of(8, 9)],
    ["POP", [...ONE, ...TWO, "0"], 1],
    ["POP_MARK", [...ONE, MARK, ...TWO, ...TWO, "1"], 1],
    ["DUP", [...ONE, "2", 0x86], new PyTuple([1, 1])],
    ["MEMOIZE, BINGET", [...ONE, 0x94, ...TWO, 0x94, "h", 0, "h", 1, 0x87], new PyTuple([2, 1, 2])],
    ["BINPUT, BINGET", [...ONE, "q", 7, "h", 7, 0x86], new PyTuple([1, 1])],
    ["LONG_BINPUT, LONG_BINGET", [...ONE, "r", 0, 1, 0, 0, "j", 0, 1, 0, 0, 0x86], new PyTuple([1, 1])],
    ["EMPTY_TUPLE", [")"], new PyTuple([])],
    ["TUPLE1", [...ONE, 0x85], new PyTuple([1])],
    ["TUPLE3", [...ONE, ...TWO, ...ONE, 0x87], new PyTuple([1, 2, 1])],
    ["TUPLE", [MARK, ...ONE, ...TWO, "t"], new PyTuple([1, 2])],
    ["EMPTY_LIST, APPEND, APPENDS", ["]", ...ONE, "a", MARK, ...TWO, ...ONE, "e"], [1, 2, 1]],
    ["LIST", [MARK, ...ONE, ...TWO, "l"], [1, 2]],
    [
      "EMPTY_DICT, SETITEM, SETITEMS",
      ["}", ...ONE, ...TWO, "s", MARK, ...TWO, ...ONE, "u"],
      new Map([[1, 2], [2, 1]]),
    ],
    ["DICT", [MARK, ...ONE, ...TWO, "d"], new Map([[1, 2]])],
    ["EMPTY_SET, ADDITEMS", [0x8f, MARK, ...ONE, ...TWO, 0x90], new Set([1, 2])],
    ["FROZENSET", [MARK, ...ONE, 0x91], new Set([1])],
    ["GLOBAL", ["cm.n\nC\n"], new PyGlobal("m.n", "C")],
    ["STACK_GLOBAL", [0x8c, 1, "m", 0x8c, 1, "C", 0x93], new PyGlobal("m", "C")],
    ["REDUCE", ["cm\nC\n", ...ONE, 0x85, "R"], new PyObject(new PyGlobal("m", "C"), [1])],
    ["NEWOBJ", ["cm\nC\n", ...ONE, 0x85, 0x81], new PyObject(new PyGlobal("m", "C"), [1])],
    ["BUILD", ["cm\nC\n", ")R", ...ONE, "b"], new PyObject(new PyGlobal("m", "C"), [], 1)],
    ["BUILD of what is no call", ["]", ...ONE, "b"], []],
    ["BINPERSID", [...ONE, "Q"], new PyObject(new PyGlobal("pickle", "persistent_id"), [1])],
  ];
  for (const [name, parts, value] of cases) {
    assertEquals(decodePickle(pickle(...parts, STOP), [Uint8Array.of(8, 9)]), value, name);
  }
});

Deno.test("decodePickle records the items, entries and state of an object", () => {
  const call = "cm\nC\n)R";
  const filled = decodePickle(pickle(call, "K", 1, "a", "(K", 2, "e", "K", 3, "K", 4, "s.")) as PyObject;
  assertEquals([filled.items, filled.entries], [[1, 2], new Map([[3, 4]])]);
  const keywords = decodePickle(pickle("cm\nC\n", "K", 1, 0x85, "}K", 2, "K", 3, "s", 0x92, ".")) as PyObject;
  assertEquals([keywords.args, keywords.entries], [[1], new Map([[2, 3]])]);
  const none = decodePickle(pickle("cm\nC\n", ")N", 0x92, ".")) as PyObject;
  assertEquals([none.args, none.items, none.entries], [[], undefined, undefined]);
  assertEquals(decodePickle(pickle("cm\nC\n", "K", 5, "R.")), new PyObject(new PyGlobal("m", "C"), [5]));
});

Deno.test("decodePickle finds memo entries in whatever order they were stored", () => {
  const put = (
    value: number,
    place?: number,
  ) => ["K", value, ...place === undefined ? [0x94] : ["q", place], "0"];
  const puts = [put(10), put(11, 2), put(12, 1), put(13), put(14, 0), put(15, 2), put(16)];
  const gets = [0, 1, 2, 3, 4].flatMap((place) => ["h", place]);
  assertEquals(decodePickle(pickle(...puts.flat(), "(", ...gets, "l.")), [14, 12, 15, 13, 16]);
  assertThrows(() => decodePickle(pickle(...put(1, 1), "h", 0, ".")), SerializationError, "has no entry");
});

Deno.test("decodePickle accepts out-of-band buffers in their order", () => {
  const buffers = [Uint8Array.of(1), Uint8Array.of(2)];
  assertEquals(decodePickle(pickle(0x97, 0x97, 0x86, "."), buffers), new PyTuple(buffers));
});

Deno.test("pickleBytesTuple writes a tuple of bytes, of any length", () => {
  for (
    const items of [
      [],
      [Uint8Array.of(1, 2)],
      [new Uint8Array(0), new Uint8Array(300).fill(7), Uint8Array.of(3)],
    ]
  ) {
    assertEquals(decodePickle(joinBytes(pickleBytesTuple(items))), new PyTuple(items));
  }
});

Deno.test("decodePickle refuses damaged pickles, and says what is wrong with them", () => {
  const damaged: readonly (readonly [parts: readonly (number | string)[], words: string])[] = [
    [["."], "its stack is empty"],
    [["K", 1, 0x86, "."], "its stack is empty"],
    [["2."], "its stack is empty"],
    [["K", 1, "(."], "its stack is empty"],
    [["t."], "an opcode needs a MARK on the stack, but there is none"],
    [["h", 0, "."], "its memo has no entry 0"],
    [["K", 1, "K", 2, "a."], "an item is appended to a non-list"],
    [["]K", 1, "K", 2, "s."], "an entry is set on a non-dict"],
    [["cm.n"], "the name of a module or member has no closing newline"],
    [[0x97, "."], "an out-of-band buffer is missing"],
    [["\xff"], "unknown opcode 0xff at 0"],
    [["N", "\xff"], "unknown opcode 0xff at 1"],
    [["K", 1], "it ends too early"],
    [[0x8b, 1, 0x10, 0, 0], "an integer has 4097 bytes"],
    [[0x8b, 0, 0x10, 0, 0], "it ends too early"],
    [[0x8e, 1, 0, 0, 0, 1, 0, 0, 0, 7, "."], "it ends too early"],
  ];
  for (const [parts, words] of damaged) {
    assertThrows(() => decodePickle(pickle(...parts)), SerializationError, words);
  }
});

Deno.test("encodePickle writes numbers as Python does", () => {
  const written: readonly (readonly [value: number | bigint, hex: string])[] = [
    [0, "4b00"],
    [255, "4bff"],
    [256, "4a00010000"],
    [-1, "4affffffff"],
    [2 ** 31 - 1, "4affffff7f"],
    [-(2 ** 31), "4a00000080"],
    [2 ** 31, "8a050000008000"],
    [-0, "478000000000000000"],
    [0.5, "473fe0000000000000"],
    [2 ** 53, "474340000000000000"],
    [127n, "8a017f"],
    [128n, "8a028000"],
    [-128n, "8a0180"],
    [-129n, "8a027fff"],
  ];
  for (const [value, hex] of written) {
    assertEquals(encodePickle(value).toHex(), `8004${hex}2e`, String(value));
  }
  const widest = 2n ** (8n * 255n - 1n);
  assertEquals(decodePickle(encodePickle(-widest)), -widest);
  assertThrows(() => encodePickle(widest), SerializationError, "more than 255 bytes");
});

Deno.test("encodePickle writes strings of any length, tuples, calls with state, and no more than 100 levels", () => {
  for (const length of [255, 256]) {
    assertEquals(decodePickle(encodePickle("x".repeat(length))), "x".repeat(length));
  }
  assertEquals(encodePickle("x".repeat(255))[2], 0x8c);
  assertEquals(encodePickle("x".repeat(256))[2], 0x58);
  for (
    const value of [
      null,
      true,
      false,
      new PyTuple([1, "a"]),
      new PyGlobal("m", "C"),
      new PyObject(new PyGlobal("m", "C"), [1], new Map([["a", 1]])),
      new PyObject(new PyGlobal("m", "C"), [1]),
      new PyObject(new PyGlobal("pickle", "persistent_id"), ["x"]),
      [new Uint8Array(1023).fill(1), new Uint8Array(1024).fill(2), "x".repeat(1024), 5],
      new Map<unknown, unknown>([[1, [2]]]),
    ]
  ) assertEquals(decodePickle(encodePickle(value)), value);
  assertEquals(decodePickle(encodePickle(undefined)), null);
  assertEquals(decodePickle(encodePickle({ a: undefined })), new Map([["a", null]]));
  const nested = (depth: number): unknown => {
    let value: unknown = 1;
    for (let i = 0; i < depth; i++) value = [value];
    return value;
  };
  assertEquals(decodePickle(encodePickle(nested(100))), nested(100));
  assertThrows(() => encodePickle(nested(101)), SerializationError, "deeper than 100");
});

Deno.test("encodePickle writes more small parts than an array can have elements", () => {
  const texts = new Array<string>(150_000).fill("x".repeat(1000));
  const pickle = encodePickle(texts);
  assertEquals([pickle.length, pickle.at(-4)], [7 + 1005 * texts.length, 0x78]);
});

Deno.test("encodePickle writes each type of value correctly across block boundaries", () => {
  const texts = ["a", "\u00e9", "\u20ac".repeat(85), "\u20ac".repeat(86), "\ud800", "\u20ac".repeat(2 ** 14)];
  const bytes = [3, 2 ** 14, 2 ** 14 + 1].map((length) => new Uint8Array(length).fill(7));
  for (const value of [0.5, 200, -70_000, 2 ** 40, 2n ** 70n, ...texts, ...bytes]) {
    for (let count = 2 ** 16 - 16; count <= 2 ** 16; count++) {
      const read = decodePickle(encodePickle([...new Array(count).fill(null), value, 1])) as unknown[];
      assertEquals(read.slice(count), [value, 1]);
    }
  }
});

Deno.test("encodePickle shares no bytes with other pickles: earlier, failed, or made by a getter", () => {
  const first = encodePickle("first");
  assertThrows(() => encodePickle(["failed", new Uint8Array(100_000), () => 1]), SerializationError);
  const outer = encodePickle({
    get inner() {
      return encodePickle("first");
    },
  });
  assertEquals(decodePickle(outer), new Map([["inner", first]]));
  assertEquals([decodePickle(first), first.buffer.byteLength], ["first", first.length]);
});

Deno.test("encodePickle writes a large number as it writes the same bigint", () => {
  for (const limit of [2 ** 32, 2 ** 39, 2 ** 47, 2 ** 53 - 2]) {
    for (const value of [limit - 1, limit, -limit, -limit - 1]) {
      assertEquals(encodePickle(value), encodePickle(BigInt(value)), String(value));
    }
  }
});

Deno.test("integers around each number of bytes are read as they were written", () => {
  for (let bits = 7n; bits < 72n; bits += 8n) {
    for (const value of [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n]) {
      assertEquals(decodePickle(encodePickle(value)), bits < 53n ? Number(value) : value);
    }
  }
});

Deno.test("encodePickle counts the depth of an object wherever it occurs", () => {
  const nested = (depth: number, inner: unknown): unknown => depth === 0 ? inner : [nested(depth - 1, inner)];
  const part = nested(50, 1);
  const holder = [part];
  const value = (depth: number) => [nested(99, 1), part, holder, nested(depth, holder)];
  assertEquals(decodePickle(encodePickle(value(48))), value(48));
  assertThrows(() => encodePickle(value(49)), SerializationError, "nested deeper than 100");
});
