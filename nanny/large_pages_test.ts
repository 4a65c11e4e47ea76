// Whether the variables of a nanny get each process large pages (`docs/decisions/0162-large-pages.md`).

import { assertEquals } from "@std/assert";
import { builtIn } from "../config/defaults.ts";
import { runToEnd } from "../testing/processes.ts";

/** Half of the processes went without. So the test misses that once in 2,000 runs. */
const PROCESSES = 12;

/** Prints whether `malloc` has asked the system for large pages. The system may have none to give. */
const PROGRAM = `globalThis.kept = new Uint8Array(2 ** 26);
console.log(/^VmFlags:.* hg/m.test(Deno.readTextFileSync("/proc/self/smaps")))`;

/** The fault of glibc is known on these machines. */
const isAffected = Deno.build.os === "linux" && Deno.readTextFileSync("/proc/cpuinfo").includes(" avx512vl");

Deno.test("GLIBC_TUNABLES of a nanny gives all processes the same pages, also if Deno has a long path", {
  ignore: !isAffected,
}, async () => {
  const folder = await Deno.makeTempDir();
  try {
    const deno = `${folder}/${"a-long-name-".repeat(5)}deno`;
    await Deno.symlink(Deno.execPath(), deno);
    const env = { GLIBC_TUNABLES: String(builtIn("distributed.nanny.pre-spawn-environ.GLIBC_TUNABLES")) };
    const answers = new Set<string>();
    for (let i = 0; i < PROCESSES; i++) {
      const { code, stdout, stderr } = await runToEnd({
        command: [deno, "eval", "--no-config", PROGRAM],
        env,
      });
      assertEquals(code, 0, stderr);
      answers.add(stdout.trim());
    }
    assertEquals(answers.size, 1, "Some processes have large pages, and some don't");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
