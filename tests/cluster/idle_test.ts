// V8 throws optimized code away when the last object of a class is collected (`internal/specimens.ts`).

import { assert } from "@std/assert";
import { runToEnd } from "../../testing/processes.ts";

const FLAGS = [
  "--expose-gc",
  "--trace-opt",
  "--trace-deopt",
  "--no-concurrent-recompilation", // so that a busy machine optimizes as much
  "--retain-maps-for-n-gc=0", // as in the collection of an idle process
];

Deno.test("Roles without tasks keep most of their optimized code when garbage is collected", async () => {
  const program = new URL("../../testing/fixtures/idle_cluster.ts", import.meta.url).href;
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--allow-all", `--v8-flags=${FLAGS.join()}`, program],
  });
  assert(code === 0, stderr);
  const optimized = new Set(stdout.match(/(?<=completed (?:compiling|optimizing) .*\(sfi = )\w+/g)).size;
  const lost = stdout.match(/(?<=<SharedFunctionInfo ?)[^>]*(?=>.*weak objects)/g) ?? [];
  assert(optimized > 200, `Only ${optimized} functions were optimized`);
  // About 25 of 700 are lost; without specimens 150.
  assert(lost.length < optimized / 12, `Of ${optimized} functions these were lost: ${lost.join(", ")}`);
});
