import { assertEquals } from "@std/assert";
import { ConcurrencyLimiter } from "./concurrency_limiter.ts";

/** Callers of a semaphore that record how their waits end. */
function callersOf(gate: ConcurrencyLimiter) {
  const seen: string[] = [];
  return {
    come(name: string, signal?: AbortSignal): void {
      Promise.resolve(gate.enter(signal)).then(() => seen.push(name), (why) => seen.push(`${name}: ${why}`));
    },
    async news(): Promise<string[]> {
      await Promise.resolve();
      return seen.splice(0);
    },
  };
}

Deno.test("ConcurrencyLimiter admits callers in order as permits are released or added", async () => {
  const gate = new ConcurrencyLimiter(2);
  const { come, news } = callersOf(gate);
  for (const name of "abcdef") come(name);
  assertEquals([await news(), gate.inside, gate.waiting], [["a", "b"], 2, 4]);
  gate.leave();
  come("g");
  assertEquals(await news(), ["c"]);
  gate.widen(1);
  assertEquals(await news(), []);
  gate.widen(5);
  assertEquals([await news(), gate.inside, gate.waiting], [["d", "e", "f"], 5, 1]);
});

Deno.test("ConcurrencyLimiter gives no permit to aborted or rejected callers", async () => {
  const gate = new ConcurrencyLimiter(1);
  const { come, news } = callersOf(gate);
  const controller = new AbortController();
  come("a", controller.signal);
  come("b", controller.signal);
  come("c");
  come("d", controller.signal);
  controller.abort("enough");
  come("e", controller.signal);
  assertEquals(await news(), ["a", "b: enough", "d: enough", "e: enough"]);
  gate.leave();
  come("f");
  come("g");
  gate.rejectWaiters("gone");
  come("h");
  assertEquals(await news(), ["c", "f: gone", "g: gone"]);
  gate.leave();
  assertEquals([await news(), gate.inside, gate.waiting], [["h"], 1, 0]);
});
