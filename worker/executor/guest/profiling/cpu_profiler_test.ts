import { assertEquals } from "@std/assert";
import { programCommand, runToEnd } from "../../../../tests/support/processes.ts";

Deno.test("CpuProfiler gives evaluated functions their URL also once V8 has inlined them", async () => {
  // In another process, because the profiler discards all optimized code.
  const program = `import { CpuProfiler } from "${import.meta.resolve("./cpu_profiler.ts")}";
    const run = (0, eval)(\`{
      const inner = (x) => { let s = 0; for (let i = 0; i < 50; i++) s += Math.sqrt(i + x); return s; };
      (n) => { let s = 0; for (let i = 0; i < n; i++) s += inner(i); return s; };
    }\\n//# sourceURL=task:sum/0\`);
    const profiler = new CpuProfiler(200);
    // Long calls keep \`run\` from being inlined here before a busy machine has taken any sample of it.
    do run(100_000);
    while (!profiler.take().nodes.some(({ callFrame }) => callFrame.functionName === "inner"));
    const urls = new Set();
    for (let round = 0; round < 4; round++) {
      for (let i = 0; i < 2000; i++) run(300);
      for (const { callFrame } of profiler.take().nodes) {
        if (callFrame.functionName === "inner") urls.add(callFrame.url);
      }
    }
    profiler.stop();
    console.log(JSON.stringify([...urls]));`;
  const { stdout, stderr } = await runToEnd({ command: programCommand(program, "--allow-sys") });
  assertEquals(stdout, '["task:sum/0"]\n', stderr);
});
