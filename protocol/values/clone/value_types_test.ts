import { assert, assertEquals, assertInstanceOf, assertStringIncludes, assertThrows } from "@std/assert";
import { SerializationError } from "../../msgpack/serialized.ts";
import { payloadForPython } from "../python_payloads.ts";
import { deserializeValue, serializeValue } from "../serialize.ts";
import { encodeAs } from "./value_types.ts";

const copyOf = <T>(value: T) => deserializeValue(serializeValue(value)) as T;

Deno.test("URLs and Temporal values arrive with all their fields", () => {
  const values = [
    new URL("https://user@example.com:81/a b?c=ü#d"),
    Temporal.Instant.fromEpochNanoseconds(-1n),
    Temporal.PlainDate.from("-000001-02-03").withCalendar("hebrew"),
    Temporal.PlainDateTime.from("2024-02-29T01:02:03.000000004"),
    Temporal.PlainMonthDay.from("02-29"),
    Temporal.PlainTime.from("23:59:59.999999999"),
    Temporal.PlainYearMonth.from("2024-12"),
    Temporal.ZonedDateTime.from("2024-10-27T02:30+01:00[Europe/Berlin][u-ca=japanese]"),
  ];
  copyOf(values).forEach((copy, i) => {
    assertEquals([copy.constructor, String(copy)], [values[i]?.constructor, String(values[i])]);
  });
  const { seconds, milliseconds } = copyOf(Temporal.Duration.from({ milliseconds: -1500 }));
  assertEquals([seconds, milliseconds], [0, -1500]);
  const [one, same] = copyOf([values[0], values[0]]);
  assert(one === same);
});

Deno.test("Formatters and text codecs arrive with their settings", () => {
  const given = {
    month: new Intl.DateTimeFormat("de", { month: "long", timeZone: "Asia/Tokyo" }),
    money: new Intl.NumberFormat("en-IN", { style: "currency", currency: "INR" }),
    order: new Intl.Collator("en", { numeric: true }),
    latin: new TextDecoder("latin1"),
    utf8: new TextEncoder(),
  };
  const use = (
    { month, money, order, latin, utf8 }: typeof given,
  ) => [month.format(-1), money.format(1e7), order.compare("10", "9"), latin.decode(utf8.encode("é"))];
  assertEquals(use(copyOf(given)), use(given));
});

Deno.test("A Blob and a File arrive with their contents", async () => {
  const bytes = Uint8Array.from({ length: 100_000 }, (_, i) => i);
  const { blob, file } = copyOf({
    blob: new Blob([bytes], { type: "image/png" }).slice(1, undefined, "a/b"),
    file: new File([], "empty.txt", { lastModified: 5 }),
  });
  assertEquals([await blob.bytes(), blob.type], [bytes.slice(1), "a/b"]);
  assertInstanceOf(file, File);
  assertEquals([file.size, file.name, file.lastModified], [0, "empty.txt", 5]);
});

Deno.test("A subclass of a platform's class, or an instance with properties, is refused", () => {
  assertThrows(() => serializeValue(new (class Link extends URL {})("a:b")), SerializationError, '"Link"');
  assertThrows(() => serializeValue(Object.assign(new URL("a:b"), { n: 1 })), SerializationError, "value.n");
});

Deno.test("An instance of a registered class is refused where it would lose state or has no class", () => {
  class Plain {}
  class Loop {}
  encodeAs({ name: "Plain", Class: Plain, codec: undefined });
  encodeAs({ name: "Loop", Class: Loop, codec: { encode: (loop) => [loop], decode: () => new Loop() } });
  const hidden = Object.defineProperty(new Plain(), "secret", { value: 1 });
  assertThrows(() => serializeValue(hidden), SerializationError, '"value.secret"');
  assertThrows(() => serializeValue(new Loop()), SerializationError, "contains itself");
  assertThrows(() => copyOf(new Plain()), SerializationError, "call registerClass(Plain)");
  for (const value of [new Plain(), new URL("a:b"), Temporal.Now.instant()]) {
    const { header, frames } = payloadForPython(serializeValue([value]));
    assertEquals(header["serializer"], "error");
    assertStringIncludes(new TextDecoder().decode(frames[0]), "Python");
  }
});

Deno.test("The error for an instance that holds a function asks for encode and decode, also before registration", () => {
  class Amount {
    readonly format = { round: Math.round };
  }
  class Big {
    constructor() {
      this.constructor = Big; // as decimal.js does
    }
  }
  assertThrows(() => serializeValue(new Big()), SerializationError, "registerClass(Big, { encode: ");
  for (const Class of [Big, Amount]) {
    encodeAs({ name: Class.name, Class, codec: undefined });
    const advice = `registerClass(${Class.name}, { encode: `;
    assertThrows(() => serializeValue([new Class()]), SerializationError, advice);
  }
});
