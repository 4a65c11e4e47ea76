import { assert, assertEquals } from "@std/assert";
import { commitSeed, sampleOf } from "./commit_sample.ts";

Deno.test("sampleOf covers each item once over consecutive seeds", () => {
  const items = [0, 1, 2, 3, 4, 5, 6];
  assertEquals([9, 10, 11].map((seed) => sampleOf(items, 3, seed)), [[0, 3, 6], [2, 5], [1, 4]]);
});

Deno.test("commitSeed is within the range of the simulator's --seed", async () => {
  const seed = await commitSeed();
  assert(Number.isInteger(seed) && seed >= 0 && seed < 2 ** 28, `${seed}`);
});
