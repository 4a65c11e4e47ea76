import { assertEquals } from "@std/assert";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { SeriesLimits } from "./series_limits.ts";

const [A, B] = ["a", "b"] as [Key, Key];

Deno.test("SeriesLimits continues only directly after a result, and within its time and byte budgets", () => {
  const series = new SeriesLimits();
  const goesOn = (returned: Key | undefined, nbytes: number, ms: number) => {
    series.admit(undefined, 100);
    if (returned !== undefined) series.noteResult(returned, nbytes);
    return series.admit(A, 100 + ms);
  };
  assertEquals(goesOn(A, 2 ** 20, 1), false);
  assertEquals(goesOn(A, 1, 2), false);
  assertEquals(goesOn(B, 1, 1), false);
  assertEquals(goesOn(A, 1, 1), true);
  assertEquals(goesOn(undefined, 0, 1), false); // it failed, or has seceded and still runs
});
