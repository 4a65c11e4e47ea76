import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { Random } from "../../internal/random.ts";
import {
  decodeLimits,
  decodeMessage,
  decodeMessageInSlices,
  encodeMessage,
  MsgpackError,
} from "../framing/message.ts";
import { MessageTooLarge, UNLIMITED } from "../framing/message_limits.ts";
import { TABLE_LENGTH_MAX, TABLE_REFERENCE, TABLE_STRING } from "./string_table.ts";
import { Serialized } from "./serialized.ts";
import { COMPACT_FORM_VALUES, type CompactForm, CompactForms } from "./compact_forms.ts";

const short: CompactForm<{ readonly items: unknown }> = {
  op: "short",
  size: 1,
  fits: () => true,
  write: ({ items }, to) => to.value(items),
  read: (from) => ({ op: "short", items: from.next() }),
};
const forms = new CompactForms([short], { graphs: ["graph"] });
const LIMITS = decodeLimits({ forms });
const KEY = `add-${"0123456789abcdef".repeat(2)}`;

const graph = (...items: unknown[]) => ({ op: "graph", items });
const framesOf = (...batch: unknown[]) => encodeMessage(batch, { forms });
const bytesOf = (...batch: unknown[]) => framesOf(...batch)[0]?.length ?? NaN;

function assertArrives(...batch: unknown[]): void {
  const frames = framesOf(...batch);
  assertEquals(decodeMessage(frames, LIMITS), batch);
  const slices = decodeMessageInSlices(frames, LIMITS);
  let slice = slices.next();
  while (slice.done !== true) slice = slices.next();
  assertEquals(slice.value, batch);
}

Deno.test("A batch that uses the string table round-trips, whatever lies between the strings", () => {
  // Strings with the same ending share a hash slot.
  const texts = [30, 31, 63, 64].flatMap((length) =>
    ["a", "b", "é"].flatMap((one) => [one + "x".repeat(length), "x".repeat(length) + one])
  );
  const item = fc.oneof(
    { arbitrary: fc.constantFrom(...texts), weight: 10 },
    fc.constantFrom(...texts).map((text) => ({ [text]: text })),
    fc.constantFrom(...texts).map((serializer) => new Serialized({ serializer, "num-sub-frames": 0 }, [])),
    fc.constant(new Array(COMPACT_FORM_VALUES).fill(0)), // forces a compact form to be rewritten as a map
  );
  const message = fc.tuple(fc.constantFrom("graph", "short", "other"), fc.array(item))
    .map(([op, items]) => ({ op, items }));
  fc.assert(fc.property(fc.array(message), (batch) => assertArrives(...batch)), { numRuns: 200 });
});

Deno.test("A repeated key takes five bytes, also in a later message, and nearly always among many", () => {
  assertEquals(bytesOf(graph(KEY, KEY), KEY) - bytesOf(graph(KEY)), 10);
  const random = new Random(1);
  const keys = Array.from({ length: 20_000 }, () => KEY + random.below(2 ** 30).toString(16));
  const each = (bytesOf(graph(keys), keys) - bytesOf(graph(keys))) / keys.length;
  assert(each < 12, `${each} bytes`);
  assertArrives(graph(keys), keys);
});

Deno.test("The string table never outlives its batch, even after an encoding or decoding error", () => {
  assertThrows(() => framesOf(graph(KEY, Symbol())), MsgpackError);
  assertEquals(decodeMessage(encodeMessage([graph(KEY, KEY)])), [graph(KEY, KEY)]); // as for Python
  assertArrives(graph(KEY));
  assertThrows(() => decodeMessage([Uint8Array.of(0x92, TABLE_STRING, 1, 0x61)], LIMITS), MsgpackError);
  const first = [Uint8Array.of(TABLE_REFERENCE, 0, 0, 0, 0)];
  assertThrows(() => decodeMessage(first, LIMITS), MsgpackError, "the string table has no entry 0");
});

Deno.test("String-table entries are rejected if they were not negotiated, are long, or are not ASCII", () => {
  assertThrows(() => decodeMessage(framesOf(graph(KEY))), MsgpackError, "extension type");
  const length = TABLE_LENGTH_MAX + 1;
  const long = Uint8Array.of(TABLE_STRING, length, ...new Uint8Array(length).fill(0x61));
  assertThrows(() => decodeMessage([long], LIMITS), MsgpackError, "at most 64 bytes");
  assertThrows(
    () => decodeMessage([Uint8Array.of(TABLE_STRING, 2, 0xc3, 0xa9)], LIMITS),
    MsgpackError,
    "ASCII",
  );
});

Deno.test("Repeated strings count with their whole length towards the limits of both ends", () => {
  const batch = [graph(...new Array(101).fill(KEY))];
  const bytes = 100 * KEY.length;
  assertThrows(() => encodeMessage(batch, { forms, limits: { ...UNLIMITED, bytes } }), MessageTooLarge);
  const read = (repeatedBytes: number) => decodeMessage(framesOf(...batch), { ...LIMITS, repeatedBytes });
  assertThrows(() => read(bytes - 1), MsgpackError, "string table expand to more than");
  assertEquals(read(bytes), batch);
});

Deno.test("A batch with a string table and any one corrupt byte decodes, or throws MsgpackError", () => {
  const [body = new Uint8Array()] = framesOf(graph(KEY, KEY), { op: "short", items: [KEY] });
  for (let at = 0; at < body.length; at++) {
    for (let byte = 0; byte < 256; byte++) {
      try {
        decodeMessage([body.with(at, byte)], LIMITS);
      } catch (error) {
        if (!(error instanceof MsgpackError)) throw error;
      }
    }
  }
});
