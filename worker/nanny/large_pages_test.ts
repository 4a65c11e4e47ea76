// Whether the variables of a nanny get each process large pages (`docs/decisions/0162-large-pages.md`).

import { assertEquals, assertStringIncludes } from "@std/assert";
import { builtIn } from "../../runtime/config/defaults.ts";
import { runToEnd } from "../../tests/support/processes.ts";

/** Half of the processes went without. So the test misses that once in 4,000 runs. */
const PROCESSES = 12;

/** Prints whether `malloc` has asked the system for large pages. The system may have none to give. */
const PROGRAM = `globalThis.kept = new Uint8Array(2 ** 26);
console.log(/^VmFlags:.* hg/m.test(Deno.readTextFileSync("/proc/self/smaps")))`;

const TUNABLES = String(builtIn("distributed.nanny.pre-spawn-environ.GLIBC_TUNABLES"));

/** The fault of glibc is known on these machines. */
const isAffected = Deno.build.os === "linux" && Deno.readTextFileSync("/proc/cpuinfo").includes(" avx512vl");

async function asksForLargePages(deno: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command: [deno, "eval", "--no-config", PROGRAM], env });
  assertEquals(code, 0, stderr);
  return stdout.trim();
}

Deno.test(
  "GLIBC_TUNABLES of a nanny gets each process large pages if one can have them, also if Deno has a long path",
  {
    ignore: !isAffected,
  },
  async () => {
    const folder = await Deno.makeTempDir();
    try {
      const deno = `${folder}/${"a-long-name-".repeat(5)}deno`;
      await Deno.symlink(Deno.execPath(), deno);
      // Binding at once avoids the fault, too. So this tells what the system and its glibc allow.
      const possible = await asksForLargePages(deno, {
        GLIBC_TUNABLES: "glibc.malloc.hugetlb=1",
        LD_BIND_NOW: "1",
      });
      for (let i = 0; i < PROCESSES; i++) {
        assertEquals(await asksForLargePages(deno, { GLIBC_TUNABLES: TUNABLES }), possible);
      }
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);

Deno.test("GLIBC_TUNABLES of a nanny is what the guide and the examples of deployments set", async () => {
  for (
    const file of ["guides/tuning.md", "deploy/container/Containerfile", "deploy/systemd/dask-worker.service"]
  ) {
    const text = await Deno.readTextFile(new URL(`../../docs/${file}`, import.meta.url));
    assertStringIncludes(text, `GLIBC_TUNABLES=${TUNABLES}\n`, file);
  }
});
