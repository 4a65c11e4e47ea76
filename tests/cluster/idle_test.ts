// V8 throws optimized code away when the last object of a class is collected (`internal/specimens.ts`).

import { assert } from "@std/assert";
import { runToEnd } from "../../testing/processes.ts";
import { say } from "../../tools/run.ts";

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
  const lost: string[] = stdout.match(/(?<=<SharedFunctionInfo )[^>]*(?=>.*weak objects)/g) ?? [];
  say(`Of ${optimized} functions these were lost: ${lost.join(", ")}`);
  assert(optimized > 200 && lost.includes("readUnkept"), "V8 traces in other words, or optimizes less");
  assert(lost.length < optimized / 12); // without specimens it is a fifth
});
