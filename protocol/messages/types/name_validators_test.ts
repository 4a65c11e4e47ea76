import { assertEquals, assertMatch } from "@std/assert";
import type { Validator } from "../../../internal/options/validators.ts";
import {
  ANY_PLACES,
  KEY,
  keyKind,
  NAME,
  OWN_ANNOTATIONS,
  PLACE,
  PLACES,
  REASON,
  SCHEDULER,
  WORKER_COUNT,
} from "./name_validators.ts";

Deno.test("KEY accepts only strings that are valid keys", () => {
  assertEquals(KEY.accepts("x-1"), true);
  for (const value of ["", "\u0001x", "\nx", 1, null, "x".repeat(10_001)]) {
    assertEquals(KEY.accepts(value), false, String(value).slice(0, 9));
  }
  assertEquals(KEY.accepts("x\ny"), true);
  assertEquals([keyKind(3).accepts("abc"), keyKind(3).accepts("abcd")], [true, false]);
  assertEquals(/ that does not start with a control character$/.test(KEY.wanted), true);
});

const long = (length: number): string => "x".repeat(length);
const places = (count: number): string[] => new Array<string>(count).fill("w");

/** Records inside records, as many as `depth`. */
function nested(depth: number): object {
  return depth === 1 ? {} : { a: nested(depth - 1) };
}

/** Values that each validator accepts, and values that it rejects. */
const KINDS: readonly (readonly [kind: Validator, valid: readonly unknown[], wrong: readonly unknown[]])[] = [
  [NAME, ["x", long(200)], ["", long(201), 1]],
  [REASON, ["", long(10_000)], [long(10_001), null]],
  [PLACE, ["tls://h:1", long(1000)], ["", long(1001), null]],
  [PLACES, [["w"], places(10_000)], [[], ["w", 1], [""], "w", places(10_001)]],
  [ANY_PLACES, [[], ["w"], places(10_000)], [["w", 1], [""], "w", places(10_001)]],
  [
    OWN_ANNOTATIONS,
    [{}, { a: [1, null, { b: true }], c: "x" }, { a: long(9992) }, nested(20)],
    [
      null,
      [],
      new Map(),
      ...["priority", "workers", "allow_other_workers", "retries", "resources", "timeout"].map((name) => ({
        [name]: 1,
      })),
      { a: NaN },
      { a: [1, undefined] },
      { a: new Date(0) },
      { a: "\ud800" },
      { a: long(9993) },
      nested(21),
    ],
  ],
  [WORKER_COUNT, [0, 2 ** 32], [-1, 1.5, "1", 2 ** 32 + 1]],
];

Deno.test("Name validators enforce their limits, and describe what they accept", () => {
  for (const [{ accepts, wanted }, valid, wrong] of KINDS) {
    assertEquals([valid.every(accepts), wrong.some(accepts)], [true, false], wanted);
  }
  const each = "each a string of 1 to 1000 characters";
  assertEquals(
    OWN_ANNOTATIONS.wanted.startsWith("an object that JSON can hold, of at most 10000 char"),
    true,
  );
  assertEquals(PLACES.wanted, `a list of 1 to 10000 addresses, names or hosts, ${each}`);
  assertEquals(ANY_PLACES.wanted, `a list of 0 to 10000 addresses or names, ${each}`);
});

Deno.test("OWN_ANNOTATIONS explains why it rejects an object", () => {
  const values = [{ retries: 1 }, { a: "x".repeat(10_000) }, { a: NaN }, 5];
  assertEquals(values.map((value) => OWN_ANNOTATIONS.fault?.(value)), [
    'an object with the reserved name "retries"',
    "an object whose JSON has 10008 characters",
    "an object that is nested too deeply, has a value that JSON can't represent, " +
    "has a string that starts with U+0001, or has a name like __Set__",
    undefined,
  ]);
});

Deno.test("SCHEDULER shows what an address looks like", () => {
  assertMatch(SCHEDULER.wanted, /such as "tls:\/\/[\d.]+:8786"/);
});
