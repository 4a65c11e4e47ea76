import { assertEquals } from "@std/assert";
import { ERRORS_MAX, isRetryPolicy } from "./retry_policy.ts";

Deno.test("isRetryPolicy accepts numbers within their limits, and nothing that merely coerces to one", () => {
  const policy = { delay: 0, factor: 1, max_delay: 60, jitter: 1 };
  const errors = Array<string>(ERRORS_MAX).fill("TypeError");
  assertEquals([policy, { ...policy, errors }].map(isRetryPolicy), [true, true]);
  const wrong = [
    { delay: "1" },
    { delay: null },
    { delay: -1 },
    { max_delay: Infinity },
    { factor: 0.5 },
    { jitter: 1.5 },
    { jitter: NaN },
    { errors: [1] },
    { errors: [...errors, "RangeError"] },
  ];
  assertEquals(wrong.filter((fields) => isRetryPolicy({ ...policy, ...fields })), []);
  assertEquals(isRetryPolicy(null), false);
});
