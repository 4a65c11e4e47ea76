import { assertEquals, assertMatch } from "@std/assert";
import { Parts } from "../../tests/support/simulation/setting.ts";
import { runRest } from "./seeds.ts";

const series = { what: "", options: { steps: 5 }, tested: 5, last: 7 };

Deno.test("runRest counts a series as passed only if all of its seeds ran", async () => {
  assertEquals(await runRest(series, () => true), ["passed", "seeds 6 to 7"]);
  let left = 1;
  assertEquals(await runRest(series, () => left-- > 0), ["skipped", "no time for the seeds 7 to 7"]);
});

Deno.test("runRest names the seed that fails", async () => {
  const parts = Object.assign(new Parts(), { toWorker: () => [] });
  const [result, why] = await runRest({ ...series, options: { parts } }, () => true);
  assertEquals(result, "failed");
  assertMatch(why, /^Seed \d fails/);
});
