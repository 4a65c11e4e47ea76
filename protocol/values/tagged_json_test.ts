import { assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { TAGGED } from "../../tests/support/journal/golden_values.ts";
import { type BytesCodec, fromTagged, toTagged } from "./tagged_json.ts";

const HEX: BytesCodec = {
  write: (bytes) => bytes.toHex(),
  read: (text) => Uint8Array.fromHex(text as string),
};

function throughJson(value: unknown): unknown {
  return fromTagged(JSON.parse(JSON.stringify(toTagged(value, HEX))), HEX);
}

Deno.test("toTagged writes each tag in the form that stored files have", () => {
  assertEquals(toTagged(TAGGED, HEX), {
    number: [{ $number: "NaN" }, { $number: "-Infinity" }, { $number: "-0" }],
    bigint: { $bigint: "9223372036854775808" },
    undefined: [{ $undefined: 0 }],
    bytes: { $bytes: "0102" },
    serialized: { $serialized: [{ serializer: "pickle" }, ["03", ""]] },
    pickled: { $pickled: [{ "pickled-obj": { $bytes: "04" } }, ["05"]] },
    float: { $float: 2 },
    enum: { $enum: ["distributed.core", "Status", "running"] },
    map: { $map: [[1, "one"]] },
    set: { $set: ["a"] },
    object: [{ $object: [["$bytes", 1]] }],
  });
  assertEquals(throughJson(TAGGED), TAGGED);
  assertEquals(Object.is(throughJson(-0), -0), true);
});

Deno.test("fromTagged reverses toTagged, also for names that look like tags", async () => {
  const name = fc.constantFrom("a", "", "$", "$bytes", "$object", "__proto__", "\ud800");
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(fc.double(), fc.bigInt(), name, fc.boolean(), fc.constant(null), fc.uint8Array()),
      fc.array(tie("value"), { maxLength: 3 }),
      fc.array(fc.tuple(name, tie("value")), { maxLength: 3 }).map((fields) => Object.fromEntries(fields)),
      fc.array(fc.tuple(name, tie("value")), { maxLength: 3 }).map((fields) => new Map(fields)),
    ),
  }));
  await fc.assert(fc.property(value, (given) => assertEquals(throughJson(given), given)), { numRuns: 300 });
});

Deno.test("fromTagged refuses an unknown tag", () => {
  assertThrows(() => fromTagged([{ $date: 0 }], HEX), SyntaxError, 'Unknown type tag "$date"');
});
