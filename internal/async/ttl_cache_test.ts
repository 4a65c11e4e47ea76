import { assertEquals, assertRejects } from "@std/assert";
import { systemClock } from "./clock.ts";
import { ttlCached } from "./ttl_cache.ts";

Deno.test("ttlCached shares one result among concurrent callers, and retries after an error", async () => {
  let [now, made] = [0, 0];
  const ask = ttlCached({ ...systemClock, now: () => now }, 1000, () => {
    return ++made === 3 ? Promise.reject(new Error("broken")) : Promise.resolve(made);
  });
  assertEquals(await Promise.all([ask(), ask()]), [1, 1]);
  now = 999;
  assertEquals(await ask(), 1);
  now = 1000;
  assertEquals(await ask(), 2);
  now = 2000;
  await assertRejects(ask, Error, "broken");
  assertEquals(await ask(), 4);
});
