import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { processGovernor } from "./memory_governor.ts";

Deno.test("MemoryGovernor resumes after results are freed, even if nothing else triggers a garbage collection", async () => {
  const used = () => Deno.memoryUsage().rss;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let results: Uint8Array[] = [];
  let looks = 0;
  using _guard = processGovernor.add({
    clock: systemClock,
    limit: used() + 150e6,
    thresholds: { target: Infinity, spill: Infinity, pause: 1, terminate: Infinity },
    intervalMs: 10,
    results: () => ({ nbytes: 0, mayLeave: false }),
    isBusy: () => {
      if (++looks > 20_000) reject(new Error("It is still paused"));
      return true;
    },
    askThreads: () => {},
    evict: undefined,
    onPause: (isPaused) => {
      results = [];
      if (!isPaused) resolve();
    },
  });
  const fill = () => { // a separate function, so that no local variable retains the results
    // `malloc` retains smaller blocks, and may still have some from earlier tests.
    results = Array.from({ length: 4 }, () => new Uint8Array(75e6).fill(1));
  };
  fill();
  await promise;
  assertEquals(results, []);
});
