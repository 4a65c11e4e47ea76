import { assertEquals, assertRejects } from "@std/assert";
import { systemClock } from "./clock.ts";
import { exponentialBackoff, retry } from "./retry.ts";

const fail = (failures: number) => Promise.reject(new Error(`failure ${failures + 1}`));

Deno.test("retry waits between attempts, and returns the first result", async () => {
  const delays: number[] = [];
  const clock = { sleep: (ms: number) => Promise.resolve(void delays.push(ms)) };
  const attempt = (failures: number) => failures < 4 ? fail(failures) : Promise.resolve("done");
  const options = { clock, shouldRetry: () => true, delayMs: exponentialBackoff(10, 50) };
  assertEquals([await retry(attempt, options), delays], ["done", [10, 20, 40, 50]]);
});

Deno.test("retry throws the error at which shouldRetry gives up, and sets no timer for a delay of 0", async () => {
  const clock = { sleep: () => Promise.reject(new Error("slept")) };
  const retried = retry(fail, { clock, shouldRetry: (_, failures) => failures < 3, delayMs: 0 });
  await assertRejects(() => retried, Error, "failure 3");
});

Deno.test("retry ends with the reason of its signal", async () => {
  const signal = AbortSignal.abort(new Error("enough"));
  const retried = retry(fail, { clock: systemClock, signal, shouldRetry: () => true, delayMs: 60_000 });
  await assertRejects(() => retried, Error, "enough");
});
