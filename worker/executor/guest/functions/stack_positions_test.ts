import { assert, assertEquals } from "@std/assert";
import { functionBody } from "../../../../client/functions/function_source.ts";
import { PREFIX } from "../../../../protocol/messages/functions/task_frames.ts";
import { loadFunction } from "./load_function.ts";
import { cleanStack } from "./stack_positions.ts";
import { announceChecks, CHECKS } from "../guards/cancellation_checks.ts";

type AnyFunction = (...args: never[]) => unknown;

/** Functions that throw behind loops and inner functions, in their first line and in others. */
const SOURCES: readonly string[] = [
  "() => { throw new Error() }",
  "() => { for (;;) throw new Error() }",
  "() => { for (;;) { for (;;) { throw new Error() } } }",
  "() => { const f = () => { throw new Error() }; [1].map((x) => (x, 1)); return f() }",
  "() => {\n  for (const x of [1]) [x].map((y) => y);\n  for (;;) for (;;) throw new Error();\n}",
  "() => {\n  const f = (x) => x.y.z; return f(1)\n}",
];

/** Where the function throws: line and column of the outermost frame in it. */
function placeOf(fn: AnyFunction): readonly string[] {
  try {
    fn();
  } catch (error) {
    return Array.from(
      cleanStack((error as Error).stack ?? "").matchAll(/task:.*?(\d+:\d+)/g),
      ([, place = ""]) => place,
    );
  }
  return [];
}

Deno.test("cleanStack restores the original positions, whatever was inserted into the source", async (t) => {
  announceChecks({ flag: new Int32Array(1), error: () => new Error(), look: () => {} });
  for (const source of SOURCES) {
    await t.step(source, () => {
      const { body } = functionBody((0, eval)(`(${source}\n)`) as AnyFunction);
      const places = placeOf(loadFunction(body, CHECKS));
      assert(places.length > 0);
      const plain = (0, eval)(`${PREFIX}${source}\n))()\n//# sourceURL=task:plain/0123456789abcdef`);
      assertEquals(places, placeOf(plain as AnyFunction));
      assertEquals(placeOf(loadFunction(body)), places, "without checks");
    });
  }
});

Deno.test("cleanStack reads a message in one pass, also one that lists names such as task:7", () => {
  // Scanning from each name to the end of the list would take hours.
  const stack = `Error: ${JSON.stringify(Array.from({ length: 500_000 }, (_, i) => `task:${i}`))}`;
  assert(cleanStack(stack) === stack);
});
