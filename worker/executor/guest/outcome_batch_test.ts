import { assertEquals } from "@std/assert";
import { OutcomeBatch } from "./outcome_batch.ts";

Deno.test("OutcomeBatch describes an error once for its payload and both texts", () => {
  let reads = 0;
  const error = Object.defineProperty(new Error("x"), "cause", { get: () => void reads++ });
  new OutcomeBatch((frame) => frame).failure(0, 0, 0, error);
  assertEquals(reads, 1);
});
