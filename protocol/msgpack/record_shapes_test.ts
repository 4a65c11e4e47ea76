import { assert, assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { printedWithNatives } from "../../tests/support/protocol/natives.ts";
import { encodeMsgpack } from "./msgpack.ts";
import { decodeMsgpack } from "./decode.ts";
import { MsgpackError } from "./error.ts";
import { encodePlain } from "./plain_encode.ts";
import { MISSES_FIRST, RecordShapeCache, shapeCacheFor } from "./record_shapes.ts";
import { encodeClone } from "../values/clone/encode.ts";
import { decodeClone } from "../values/clone/decode.ts";
import { deserializeValue, SerializationError, serializeValue } from "../values/serialize.ts";

const SEED = 20270101;

/** Returns the number of records after which these names get a cached shape; Infinity if they never do. */
function teach(names: readonly string[], shapes = shapeCacheFor(names.length), most = 70_000): number {
  for (let count = 0; count < most; count++) if (shapes?.named(names) !== undefined) return count;
  return Infinity;
}

/** Long enough for a value to be decoded by shape. */
const PADDING = "p".repeat(300);

Deno.test("Records with a cached shape, or nearly that shape, have the same bytes and values as without it", async () => {
  const names = [
    "a",
    "id",
    "_id",
    "four",
    "größe",
    "",
    "__name__",
    "n".repeat(31),
    "€".repeat(64),
    '"];x//\n',
  ];
  const known = [names.slice(0, 3), names.slice(3, 7), names.toReversed()];
  for (const some of known) assert(teach(some) < Infinity);
  const other = fc.constantFrom("b", "ie", "_ie", "fou", "fours", "7", "__proto__", "n".repeat(32));
  const keys = fc.tuple(fc.constantFrom(...known), fc.nat(20), other)
    .map(([some, at, name]) => at < some.length ? some.with(at, name) : some);
  const leaf = fc.oneof(
    fc.double(),
    fc.maxSafeInteger(),
    fc.nat(),
    fc.string(),
    fc.constantFrom(null, true, -0),
  );
  const recordOf = (value: fc.Arbitrary<unknown>) =>
    fc.tuple(keys, fc.array(value, { minLength: 10, maxLength: 10 }))
      .map(([some, values]) => Object.fromEntries(some.map((name, i) => [name, values[i]])));
  const rows = fc.array(recordOf(fc.oneof(leaf, leaf, recordOf(leaf))));
  await fc.assert(
    fc.property(rows, (given) => {
      const value = [PADDING, given];
      const bytes = encodeMsgpack(value); // messages don't use shapes
      assertEquals(encodePlain(value), bytes);
      assertEquals(encodeMsgpack(decodeMsgpack(bytes)), bytes);
      const [cloned] = deserializeValue(serializeValue([value, undefined])) as unknown[];
      assertEquals(encodeMsgpack(cloned), bytes);
    }),
    { seed: SEED },
  );
});

Deno.test("Records with a cached shape are rejected like others if they are truncated or unserializable", () => {
  teach(["x", "y", "last"]);
  const bytes = encodeMsgpack([PADDING, { x: 1.5, y: "y", last: 1 }]);
  for (let end = PADDING.length; end < bytes.length; end++) {
    assertThrows(() => decodeMsgpack(bytes.subarray(0, end)), MsgpackError);
  }
  const row = (last: unknown) => [{ x: 1, y: 2, last }];
  assertEquals(deserializeValue(serializeValue(row(undefined))), row(undefined));
  for (
    const wrong of [() => 1, Object.create(Date.prototype), Object.assign(new Date(), { [Symbol()]: 1 })]
  ) {
    assertThrows(() => serializeValue(row(wrong)), SerializationError, "value[0].last");
  }
  const map = new Map<unknown, number>([["x", 1], ["y", 2], [3, 3]]);
  assertEquals(decodeMsgpack(encodeMsgpack([map, PADDING])), [map, PADDING]);
});

Deno.test("decodeMsgpack learns the shape of many rows", () => {
  decodeMsgpack(encodeMsgpack(Array.from({ length: 70_000 }, () => ({ r: 1, o: 2, w: 3 }))));
  assertEquals(teach(["r", "o", "w"]), 0);
});

Deno.test("RecordShapeCache caches no shape with special names", () => {
  for (const name of ["a", "7", "__proto__", "toString", "__Set__", "\ud800", "n".repeat(65)]) {
    assertEquals(teach(["a", "b", name], new RecordShapeCache(), 2 * MISSES_FIRST), Infinity, name);
  }
});

Deno.test("RecordShapeCache keeps few shapes, and learns more slowly if they evict each other", () => {
  const shapes = new RecordShapeCache();
  const counts = Array.from({ length: 13 }, (_, i) => teach(["a", "b", `c${i % 5}`], shapes));
  assertEquals(counts.map((count) => Math.round(count / MISSES_FIRST)), [
    1,
    1,
    1,
    1,
    1,
    2,
    4,
    8,
    16,
    32,
    64,
    64,
    64,
  ]);
});

Deno.test("Rows are serialized even if code generation from strings is disabled", async () => {
  const program = `import * as values from ${JSON.stringify(import.meta.resolve("../values/serialize.ts"))};
    const rows = Array.from({ length: 3000 }, (_, a) => ({ a, b: 1, c: 2 }));
    console.log(JSON.stringify(values.deserializeValue(values.serializeValue(rows)).at(-1)));`;
  const args = ["eval", "--v8-flags=--disallow-code-generation-from-strings", program];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  assertEquals(new TextDecoder().decode(stdout), '{"a":2999,"b":1,"c":2}\n');
});

Deno.test("RecordShapeCache leaves the floats of narrow rows in the form that V8 updates in place", async () => {
  const program = `
    import { deserializeValue, serializeValue } from "${import.meta.resolve("../values/serialize.ts")}";
    const made = Array.from({ length: 20_000 }, (_, i) => ({ x: i + 0.5, y: 0.5, z: 0.5, m: 0.5 }));
    const rows = deserializeValue(serializeValue(made));
    const move = (rows) => rows.forEach((row) => void (row.x += row.y));
    for (let i = 0; i < 100; i++) move(rows); // until it is optimized
    const before = Deno.memoryUsage().heapUsed;
    for (let i = 0; i < 10; i++) move(rows); // V8 counts its heap in large steps
    console.log(Math.abs(Deno.memoryUsage().heapUsed - before) < rows.length);`;
  assertEquals(await printedWithNatives(program), "true\n");
});

Deno.test("decodeClone reads the floats of a row to its end and no further, and refuses them if cut short", () => {
  const row = { first: 0.5, odd: NaN, whole: 1, zero: -0, last: Infinity };
  teach(Object.keys(row));
  const value = [row, new Set([1.5]), { ...row }]; // the member follows the first row directly
  const { body } = encodeClone(value, "");
  assertEquals(decodeClone(body, []), value);
  for (let cut = 1; cut < 20; cut++) {
    assertThrows(() => decodeClone(body.subarray(0, -cut), []), MsgpackError);
  }
});
