import { assertEquals, assertMatch } from "@std/assert";
import { Parts } from "../../tests/support/simulation/setting.ts";
import { firstFailure } from "./seeds.ts";

const series = { what: "", options: { steps: 5 }, tested: 5, last: 7 };

Deno.test("firstFailure returns nothing if all seeds pass", async () => {
  assertEquals(await firstFailure(series, [6, 7]), undefined);
});

Deno.test("firstFailure names the seed that fails", async () => {
  const parts = Object.assign(new Parts(), { toWorker: () => [] });
  assertMatch(await firstFailure({ ...series, options: { parts } }, [6, 7]) ?? "", /^Seed [67] fails/);
});
