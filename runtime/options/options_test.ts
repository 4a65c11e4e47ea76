import { assertEquals, assertThrows } from "@std/assert";
import {
  BOOLEAN,
  either,
  FINITE,
  listOf,
  oneOf,
  SIGNAL,
  text,
  TIMEOUT,
  whole,
} from "../../internal/options/validators.ts";
import { described } from "../../internal/options/described.ts";
import { checkArgument, checkOptions, listFrom, type Validators } from "./options.ts";

interface Options {
  readonly timeout?: number | string;
  readonly signal?: AbortSignal;
  readonly when?: "first-completed" | "all-completed";
}

const KINDS: Validators<Options> = {
  timeout: TIMEOUT,
  signal: SIGNAL,
  when: oneOf("first-completed", "all-completed"),
};

function check(options: unknown): void {
  checkOptions("start", options as Options, KINDS);
}

Deno.test("described shows numbers literally, including non-finite ones", () => {
  const values = [NaN, -0, Infinity, 1e21, 5n, true, null, undefined, "x"];
  assertEquals(values.map(described), [
    "NaN",
    "-0",
    "Infinity",
    "1e+21",
    "5n",
    "true",
    "null",
    "undefined",
    '"x"',
  ]);
});

Deno.test("checkOptions accepts known options, even if undefined, and suggests a name for unknown ones", () => {
  for (const fine of [undefined, {}, { timeout: 1 }, { timeout: undefined }, Object.create(null)]) {
    check(fine);
  }
  assertThrows(
    () => check({ timeuot: 1 }),
    TypeError,
    `start has no option "timeuot"; did you mean "timeout"?`,
  );
  assertThrows(
    () => check({ toString: 1 }),
    TypeError,
    `no option "toString" (known: timeout, signal, when)`,
  );
});

Deno.test("checkOptions rejects options that are not a plain object", () => {
  const wrong: readonly (readonly [unknown, string])[] = [
    [0.3, "not 0.3"],
    ["10s", 'not "10s"'],
    [null, "not null"],
    [[1], "not a list of 1"],
    [Object.create({ timeout: 1 }), "not an instance of Object"],
    [() => 1, "not a function"],
  ];
  for (const [options, text] of wrong) {
    assertThrows(
      () => check(options),
      TypeError,
      `start takes options as an object such as { timeout: "10s" }, ${text}`,
    );
  }
  assertThrows(() => check(new AbortController().signal), TypeError, "such as { signal }, not an instance");
});

Deno.test("checkOptions throws TypeError for a wrong type, and RangeError for a value out of range", () => {
  assertThrows(
    () => check({ timeout: -1 }),
    RangeError,
    `"timeout" of start must be a number of milliseconds >= 0`,
  );
  assertThrows(() => check({ timeout: NaN }), TypeError, "not NaN");
  assertThrows(() => check({ timeout: "soon" }), TypeError, 'not "soon"');
  assertThrows(() => check({ timeout: null }), TypeError, "not null");
  assertThrows(() => check({ signal: "SIGINT" }), TypeError, "an AbortSignal");
  const when = `"first-completed" or "all-completed", not "FIRST_COMPLETED"; did you mean "first-completed"?`;
  assertThrows(() => check({ when: "FIRST_COMPLETED" }), TypeError, when);
});

Deno.test("checkArgument describes long or malformed strings without quoting them", () => {
  const name = text(1, 100);
  checkArgument("f", "name", "\u{1f600}", name);
  const wrong = (value: unknown) => () => checkArgument("f", "name", value, name);
  assertThrows(
    wrong("a".repeat(101)),
    TypeError,
    "a string of 1 to 100 characters, not a string of 101 characters",
  );
  assertThrows(wrong("\ud83d"), TypeError, "not a string with a lone surrogate");
  assertThrows(wrong(Promise.resolve("a")), TypeError, "awaited first");
});

Deno.test("Validators accept exactly the values that they describe", () => {
  const count = whole(1, 5);
  const names = listOf("names", text(1, 3), 1, 2);
  const cases:
    readonly (readonly [{ accepts(value: unknown): boolean }, readonly unknown[], readonly unknown[]])[] = [
      [count, [1, 5], [0, 6, 1.5, "1", NaN, Infinity, 1n]],
      [FINITE, [-1, 0.5], [NaN, Infinity, "1"]],
      [names, [["a"], ["abc", "b"]], [[], ["abcd"], [1], "a", ["a", "b", "c"], new Set(["a"]), [,]]],
      [either(BOOLEAN, count), [true, 3], [null, 0, "true"]],
      [TIMEOUT, [0, Infinity, "30s", "5"], ["", "5 parsecs", -1, "-1s", {}]],
    ];
  for (const [kind, right, wrong] of cases) {
    assertEquals(
      [right.filter((value) => !kind.accepts(value)), wrong.filter((value) => kind.accepts(value))],
      [[], []],
    );
  }
});

Deno.test("listFrom accepts iterables, but not strings", () => {
  assertEquals(listFrom("f", "names", new Set([1, 2])), [1, 2]);
  assertThrows(() => listFrom("f", "names", "ab"), TypeError, 'f takes names, not "ab"');
  assertThrows(() => listFrom("f", "names", 5 as never), TypeError, "f takes names, not 5");
});
