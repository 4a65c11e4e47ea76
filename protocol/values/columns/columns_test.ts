/** Values in the columnar format round-trip; all others are left to plain data and clones. */

import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { deepStrictEqual } from "node:assert";
import { printedWithNatives } from "../../../tests/support/protocol/natives.ts";
import { decodeColumns } from "./decode.ts";
import { encodeColumns } from "./encode.ts";
import { BLOCK_ITEMS, ColumnsMark, isColumns, ItemKind, KINDS } from "./format.ts";
import { encodeMsgpack, MsgpackError } from "../../msgpack/msgpack.ts";
import { joinBytes } from "../../framing/payload_shards.ts";
import { MISSES_FIRST } from "../../msgpack/record_shapes.ts";
import { SerializationError, Serialized } from "../../msgpack/serialized.ts";
import { payloadForPython } from "../python_payloads.ts";
import {
  deserializeArguments,
  deserializeValue,
  serializeArguments,
  serializeValue,
  serializeWithoutColumns,
} from "../serialize.ts";

const many = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
const line = (i: number) => `${i}`.padEnd(24);
const rows = (count = 256) => many(count, (i) => ({ id: i, name: `row ${i}`, score: i / 7 }));

function goesByColumns(value: unknown): boolean {
  const { header, frames: [body] } = serializeValue(value);
  return header["serializer"] === "javascript" && body !== undefined && isColumns(body);
}

/** Also compares prototypes, holes, `-0`, and the order of names. */
function assertSame(actual: unknown, expected: unknown): void {
  deepStrictEqual(actual, expected);
  assertEquals(JSON.stringify(actual), JSON.stringify(expected));
}

function assertArrives(value: unknown): void {
  assert(goesByColumns(value));
  const payload = serializeValue(value);
  assertSame(deserializeValue(payload), value);
}

const leaf = fc.oneof(
  fc.double(),
  fc.integer(),
  fc.nat(300),
  fc.maxSafeInteger(),
  fc.string({ unit: "grapheme" }),
  fc.constantFrom(null, undefined, true, false, -0, "", "a", "\ufeff", "\ufffd", "long".repeat(3000)),
  fc.date({ noInvalidDate: true }),
);
const name = fc.constantFrom("a", "b", "größe", "", "__proto__", "constructor", "__Set__", "01");
const { tree } = fc.letrec<{ tree: unknown }>((tie) => ({
  tree: fc.oneof(
    { maxDepth: 3 },
    leaf,
    fc.array(tie("tree"), { maxLength: 4 }),
    fc.array(fc.tuple(name, tie("tree")), { maxLength: 3 }).map(Object.fromEntries),
  ),
}));

Deno.test("encodeColumns writes trees so that decodeColumns returns the same", async () => {
  const count = fc.constantFrom(0, 1, 63, 64, 200, MISSES_FIRST + 1);
  await fc.assert(fc.property(fc.array(tree, { minLength: 1, maxLength: 5 }), count, (samples, count) => {
    const list = many(count, (i) => structuredClone(samples[i % samples.length]));
    const body = encodeColumns({ list });
    fc.pre(body !== undefined);
    assertSame(decodeColumns(body), { list });
  }));
});

Deno.test("encodeColumns keeps each field exact, and writes the same bytes with and without a cached shape", async () => {
  let table = 0;
  await fc.assert(fc.property(fc.array(fc.tuple(leaf, leaf), { minLength: 1, maxLength: 3 }), (pairs) => {
    const first = `first${table++}`; // a shape that is not cached yet
    const make = () =>
      many(80, (i) => {
        const [one, other] = structuredClone(pairs[i % pairs.length] ?? []);
        return { [first]: one, other, id: i };
      });
    const body = encodeColumns(make());
    fc.pre(body !== undefined);
    for (let round = 0; round < 8; round++) {
      assertSame(decodeColumns(body), make());
      deepStrictEqual(encodeColumns(make()), body); // keys are hashes of these
    }
  }));
});

Deno.test("serializeValue keeps numbers at the limits of each typed array, with and without a cached shape", () => {
  const edges = [0, 255, 256, -1, -0, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), -(2 ** 31) - 1, 0.5, NaN, 2 ** 53];
  for (const edge of edges) {
    assertArrives(many(300, (i) => ({ edge: i === 69 ? edge : 1 })));
    assertArrives(
      many(2000, (i) => ({ edge: i === 69 ? edge : 1, none: i === 5 ? undefined : edge, id: i })),
    );
  }
  const [date] = deserializeValue(serializeValue(many(300, () => new Date(NaN)))) as Date[];
  assertEquals(date?.getTime(), NaN);
});

Deno.test("serializeValue keeps arrays across block boundaries, and strings across run boundaries", () => {
  for (const count of [BLOCK_ITEMS - 1, BLOCK_ITEMS, BLOCK_ITEMS + 1, 3 * BLOCK_ITEMS]) {
    assertArrives({ rows: rows(count), floats: many(count, (i) => i / 3) });
    assertArrives(many(count, (i) => i % 1000 < 3 ? "" : "é😀x".repeat(i % 40)));
  }
  assertArrives([...many(256, line), "", "a".repeat(8192), "", "b".repeat(8193), "c", ""]);
  const halves = [...many(256, line), "\ud83d", "\ude00"]; // together they are well-formed
  assertArrives(halves);
});

Deno.test("serializeValue uses columns for long lists of records, dates and lines, wherever they are", () => {
  const tables: unknown[] = [
    rows(256),
    { deep: [{ rows: rows() }] },
    many(256, line),
    many(256, (i) => new Date(i)),
  ];
  tables.push({ at: new Date(0), none: undefined, rows: rows() });
  assertEquals(tables.map(goesByColumns), tables.map(() => true));
  const others = [
    rows(255),
    ...[Number, String, Array.of<number>, () => "".padEnd(1024)].map((make) => many<unknown>(256, make)),
  ];
  assertEquals(
    others.map((value) => serializeValue(value).header["serializer"]),
    others.map(() => "msgpack"),
  );
  assertSame(deserializeArguments(serializeArguments([1, rows()])), [1, rows()]);
});

Deno.test("The columnar format halves the size of a table, and repeated strings take a few bytes each", () => {
  const cities = many(5000, (i) => ({ id: i, city: `the city of ${i % 100}`, isCapital: i % 9 === 0 }));
  const { nbytes } = serializeValue(cities);
  assert(nbytes < 9 * cities.length, `${nbytes} bytes`);
  assert(2 * nbytes < serializeWithoutColumns(cities).nbytes);
});

Deno.test("serializeValue uses other formats for values that columns would change", () => {
  const odd: unknown[] = [
    new Map([[1, 2]]),
    new Float64Array(2),
    1n,
    "\ud800",
    Object.create(null),
    { "2020": 1 },
    { ["n".repeat(65)]: 1 },
    [1, , 3],
    Object.assign([1, , 3], { hidden: 1 }),
    Object.assign(many(100, String), { extra: 1 }),
    Object.assign(many(100, String), { length: 101 }),
    many(20, String).reduce<unknown>((inner) => ({ inner }), 1),
  ];
  for (const one of odd) {
    const value = [...rows(), { id: one }];
    assertEquals(goesByColumns(value), false, Deno.inspect(one));
    deepStrictEqual(deserializeValue(serializeValue(value)), value);
  }
});

Deno.test("serializeValue keeps an object that occurs twice in a table, or in itself, as one", () => {
  for (const shared of [{}, [], new Date(0)]) {
    const arrived = deserializeValue(serializeValue([...rows(), { a: shared }, shared])) as { a?: unknown }[];
    assertStrictEquals<unknown>(arrived.at(-2)?.a, arrived.at(-1));
  }
  const loop: unknown[] = rows();
  loop.push(loop);
  const arrived = deserializeValue(serializeValue(loop)) as unknown[];
  assertStrictEquals(arrived.at(-1), arrived);
});

Deno.test("serializeValue refuses in a table what it refuses elsewhere, with the path", () => {
  const refused = [
    () => 1,
    new (class Row {})(),
    { [Symbol("s")]: 1 },
    Object.assign(new Date(), { zone: 1 }),
  ];
  for (const id of refused) {
    assertThrows(() => serializeValue([...rows(), { id }]), SerializationError, '"value[256].id');
  }
});

Deno.test("serializeValue leaves data plain whose records are irregular, and writes a repeated string once", () => {
  const counts = many(300, (i) => ({ [`word${i}`]: 1 }));
  const trees = many(
    256,
    (i) => Object.fromEntries(many(100, (j) => [`branch${j}of${i % 32}`, { [`leaf${i >> 5}`]: j }])),
  );
  for (const value of [counts, trees]) assertEquals(serializeValue(value).header["serializer"], "msgpack");
  const text = "text".repeat(100_000);
  assert(serializeValue(many(256, (id) => ({ id, text }))).nbytes < 2 * text.length);
});

Deno.test("encodeColumns is not disturbed by a getter that encodes, or changes its list", () => {
  const nested = [...rows(), {
    get id() {
      return encodeColumns(rows())?.length;
    },
  }];
  assertSame(decodeColumns(encodeColumns(nested) as Uint8Array), structuredClone(nested));
  const shrinking: unknown[] = rows(2 * BLOCK_ITEMS);
  shrinking[0] = {
    get id() {
      return shrinking.pop() && 0;
    },
  };
  assertEquals(encodeColumns(shrinking), undefined);
});

Deno.test("payloadForPython gives the same for a table with and without columns", () => {
  for (const value of [rows(), many(256, line), many(256, (i) => ({ at: new Date(i) }))]) {
    assert(goesByColumns(value));
    assertEquals(payloadForPython(serializeValue(value)), payloadForPython(serializeWithoutColumns(value)));
  }
});

function bodyOf(...values: readonly unknown[]): Serialized {
  const body = joinBytes([ColumnsMark.Plain, ...values].map((value) => encodeMsgpack(value)));
  return new Serialized({ serializer: "javascript" }, [body]);
}

const kinds = (...all: number[]) => Uint8Array.from(all);
const [RECORD, TEXT, NUMBERS, LIST] = (["Record", "Text", "NumberList", "List"] as const)
  .map((kind) => kinds(ItemKind[kind]));

Deno.test("decodeColumns refuses what is damaged, or announces more than it has", () => {
  const cases: readonly (readonly [values: readonly unknown[], reason: string])[] = [
    [[[1, 2]], "a column of numbers has the wrong type or length"],
    [[["1"]], "a column of numbers has the wrong type or length"],
    [[kinds(0, 0)], "a column has the wrong number of items"],
    [[kinds(KINDS)], "the unknown type tag"],
    [[NUMBERS, [1, "2"]], "a column of numbers has the wrong type or length"],
    [[LIST, [-1]], "the length of a string or array is not a 32-bit unsigned integer"],
    [[LIST, [2 ** 32 - 1], kinds(0)], "a column has the wrong number of items"],
    [[LIST, [0.5], []], "the length of a string or array is not a 32-bit unsigned integer"],
    [many(1000, () => [LIST, [1]]).flat(), "nested too deeply"],
    [[RECORD, ["1000"], [1]], "the records of a column have invalid field names"],
    [[RECORD, "a", [1]], "the records of a column have invalid field names"],
    [[RECORD, ["a"], 2, kinds(0, 0)], "a column of numbers has the wrong type or length"],
    [[RECORD, ["a"], 4, kinds(0, 0)], "a column of numbers has the wrong type or length"],
    [[TEXT, null, 1], "a column of strings has no list of their lengths"],
    [[TEXT, null, ["1"], "a"], "the length of a string or array is not a 32-bit unsigned integer"],
    [[TEXT, null, [1], 1], "the text of a column of strings is not a string"],
    [[TEXT, null, [2], "a"], "a string extends past the end of the text that contains it"],
    [[TEXT, null, [1], "ab"], "longer than the declared lengths"],
    [[TEXT, null, [1, 1], "ab"], "a column of strings has the wrong length or invalid dictionary indexes"],
    [[TEXT, ["length"], [1], "a"], "a column of strings has the wrong length or invalid dictionary indexes"],
    [[TEXT, [1], [1], "a"], "a column refers to a string that is not in its dictionary"],
    [[TEXT, [0], [65], "a".repeat(65)], "a string in the dictionary of a column is too long"],
  ];
  for (const [values, reason] of cases) {
    assertThrows(() => deserializeValue(bodyOf(...values)), SerializationError, reason);
  }
});

Deno.test("decodeColumns throws only its own errors, whichever byte is changed", async () => {
  const body = encodeColumns([...rows(64), { at: new Date(0), tags: ["a", 1, null] }, many(64, () => "a")]);
  assert(body !== undefined);
  await fc.assert(
    fc.property(fc.nat(body.length - 1), fc.nat(255), (at, byte) => {
      try {
        decodeColumns(body.with(at, byte));
      } catch (error) {
        if (!(error instanceof SerializationError || error instanceof MsgpackError)) throw error;
      }
    }),
    { numRuns: 3000 },
  );
});

Deno.test("serializeValue wastes no encoding on a table before a typed array, or a large matrix before a table", () => {
  let reads = 0;
  const counted = () => ({
    get id() {
      return ++reads;
    },
  });
  serializeValue({ rows: [...rows(), counted()], model: { weights: new Float64Array(3) } });
  assertEquals(reads, 1);
  const value = { matrix: many(100, () => many(50, (i) => i + 0.5)), labels: many(256, line) };
  assertEquals(serializeValue(value).header["serializer"], "msgpack");
});

Deno.test("payloadForPython lets Python decode a large plain table, and this package can read that payload too", () => {
  const payload = serializeValue(rows(5000));
  const forPython = payloadForPython(payload);
  assert(forPython.nbytes < payload.nbytes + 4096);
  assertSame(deserializeValue(forPython), rows(5000));
  for (const odd of [new Date(0), undefined]) {
    const value = [...rows(5000), odd];
    assertEquals(payloadForPython(serializeValue(value)), payloadForPython(serializeWithoutColumns(value)));
  }
});

Deno.test("decodeColumns gives lists of numbers and strings the forms that take V8 the least memory", async () => {
  const program = `
    import { serialize } from "node:v8";
    import { deserializeValue, serializeValue } from "${import.meta.resolve("../serialize.ts")}";
    const areFloats = new Function("list", "return %HasDoubleElements(list)");
    const isNarrow = (text) => serialize(text).length < 2 * text.length; // it copies the text as V8 keeps it
    const series = (i) => Array.from({ length: 16 }, (_, j) => i % 100 === j ? null : j + 0.5);
    const line = (i) => (i % 9 === 0 ? "a line → " : "a line ").repeat(3) + i;
    const rows = Array.from({ length: 20_000 }, (_, i) => ({ series: series(i), line: line(i) }));
    let arrived;
    for (let round = 0; round < 3; round++) arrived = deserializeValue(serializeValue(rows));
    console.log(arrived.every(({ series }) => series.includes(null) || areFloats(series)));
    console.log(arrived.every(({ line }) => line.includes("→") || isNarrow(line)));`;
  assertEquals(await printedWithNatives(program), "true\ntrue\n");
});
