import { assertEquals } from "@std/assert";
import { isStopPoints, StopPoint } from "./cancellation_points.ts";

Deno.test("isStopPoints accepts ascending offsets up to the end of the source, each with a kind", () => {
  const isValid = (value: unknown) => isStopPoints(value, 10);
  const { inBlock, beforeExpression, afterExpression } = StopPoint;
  const valid = [[], [0, inBlock], [4, beforeExpression, 4, inBlock, 10, afterExpression]];
  assertEquals(valid.filter(isValid), valid);
  const wrong = [null, [1], [11, 0], [-1, 0], [1.5, 0], [5, 0, 4, 0], [1, 5], [1, -1], [1, "0"]];
  assertEquals(wrong.filter(isValid), []);
});
