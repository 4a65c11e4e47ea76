import { assertEquals } from "@std/assert";
import { VerificationCache } from "./verification_cache.ts";

/** Returns a function that tells whether its inputs were checked. */
function checker(checks: VerificationCache, verdict: boolean): (...inputs: number[][]) => boolean {
  return (...inputs) => {
    let wasChecked = false;
    const check = () => (wasChecked = true, verdict);
    assertEquals(checks.passes(inputs.map((bytes) => Uint8Array.from(bytes)), check), verdict);
    return wasChecked;
  };
}

Deno.test("VerificationCache skips the check only for identical inputs", () => {
  const isChecked = checker(new VerificationCache(), true);
  assertEquals([isChecked([1, 2], [3]), isChecked([1, 2], [3])], [true, false]);
  assertEquals([isChecked([1], [2, 3]), isChecked([3], [1, 2]), isChecked([1, 2], [4])], [true, true, true]);
});

Deno.test("VerificationCache keeps no failure, and forgets the oldest success", () => {
  const checks = new VerificationCache(2);
  const [fails, passes] = [checker(checks, false), checker(checks, true)];
  assertEquals([fails([0]), fails([0])], [true, true]);
  assertEquals([1, 2, 3, 2, 1].map((byte) => passes([byte])), [true, true, true, false, true]);
});
