import { assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../internal/assert.ts";
import { type Recommendable, Recommendations } from "./recommendations.ts";

function taskNamed(name: string): Recommendable<number> & { readonly name: string } {
  return { name, recommended: 0 };
}

Deno.test("Recommendations pops in LIFO order, and a replaced recommendation keeps its position", () => {
  const recommendations = new Recommendations<number, ReturnType<typeof taskNamed>>();
  const [x, y] = [taskNamed("x"), taskNamed("y")];
  recommendations.add(x, 1);
  recommendations.add(y, 2);
  recommendations.add(x, 3);
  assertEquals(recommendations.pop()?.name, "y");
  assertEquals(recommendations.take(y), 2);
  assertEquals(recommendations.pop()?.name, "x");
  assertEquals(recommendations.take(x), 3);
  assertEquals(recommendations.take(x), 0);
  assertEquals(recommendations.pop(), undefined);
});

Deno.test("Recommendations skips withdrawn recommendations", () => {
  const recommendations = new Recommendations<number, ReturnType<typeof taskNamed>>();
  const [x, y] = [taskNamed("x"), taskNamed("y")];
  recommendations.add(x, 1);
  recommendations.add(y, 1);
  recommendations.take(y);
  assertEquals(recommendations.pop()?.name, "x");
});

Deno.test("Recommendations rejects NO_STATE", () => {
  assertThrows(
    () => new Recommendations().add(taskNamed("x"), 0),
    AssertionError,
    "must have a target state",
  );
});
