import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { commitSeed, sampleOf } from "./commit_sample.ts";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";

Deno.test("sampleOf covers each item once over consecutive seeds", () => {
  const items = [0, 1, 2, 3, 4, 5, 6];
  assertEquals([9, 10, 11].map((seed) => sampleOf(items, 3, seed)), [[0, 3, 6], [2, 5], [1, 4]]);
});

Deno.test("commitSeed is within the range of the simulator's --seed", async () => {
  const seed = await commitSeed();
  assert(Number.isInteger(seed) && seed >= 0 && seed < 2 ** 28, `${seed}`);
});

Deno.test("gateSample takes a sample only if TEST_SAMPLE is a number", async () => {
  // In another process, because the variable would affect the tests that run beside this one.
  const program = `import { gateSample } from "${import.meta.resolve("./commit_sample.ts")}";
    Deno.env.delete("TEST_SAMPLE");
    for (const seed of ["5", "abc", ""]) {
      console.log(gateSample([0, 1, 2, 3], 2).join());
      Deno.env.set("TEST_SAMPLE", seed);
    }`;
  const { stdout, stderr } = await runToEnd({ command: programCommand(program, "--allow-env") });
  assertEquals(stdout, "0,1,2,3\n1,3\n");
  assertStringIncludes(stderr, 'TEST_SAMPLE must be a whole number, but is "abc"');
});
