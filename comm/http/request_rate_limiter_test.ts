import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { RequestRateLimiter } from "./request_rate_limiter.ts";

Deno.test("RequestRateLimiter delays a flood of requests, but not a browser's burst", async () => {
  let now = 0;
  const waits: number[] = [];
  const sleep = (ms: number) => {
    waits.push(ms);
    return Promise.resolve();
  };
  const rateLimiter = new RequestRateLimiter({ ...systemClock, now: () => now, sleep });
  const { signal } = new AbortController();
  for (let i = 0; i < 50; i++) await rateLimiter.acquire(signal);
  assertEquals(waits, []);
  for (let i = 0; i < 3; i++) await rateLimiter.acquire(signal);
  assertEquals(waits, [5, 10, 15]);
  await rateLimiter.acquire(signal, 40);
  assertEquals(waits.pop(), 215);
  now += 1000;
  await rateLimiter.acquire(signal);
  assertEquals(waits.length, 3);
});
