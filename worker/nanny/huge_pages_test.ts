// Tests that the nanny's environment variables enable transparent huge pages in every worker process.

import { assertEquals, assertStringIncludes } from "@std/assert";
import { builtIn } from "../../runtime/config/defaults.ts";
import { runToEnd } from "../../tests/support/processes.ts";

/** The glibc bug affects half of all processes, so this many runs miss it once in 4,000 times. */
const PROCESSES = 12;

/** Prints whether `malloc` requested huge pages. The system may have none to give. */
const PROGRAM = `globalThis.kept = new Uint8Array(2 ** 26);
console.log(/^VmFlags:.* hg/m.test(Deno.readTextFileSync("/proc/self/smaps")))`;

const TUNABLES = String(builtIn("distributed.nanny.pre-spawn-environ.GLIBC_TUNABLES"));

/** The glibc bug is known to occur on these platforms. */
const isAffected = Deno.build.os === "linux" && Deno.readTextFileSync("/proc/cpuinfo").includes(" avx512vl");

async function asksForLargePages(deno: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command: [deno, "eval", "--no-config", PROGRAM], env });
  assertEquals(code, 0, stderr);
  return stdout.trim();
}

Deno.test(
  "The nanny's GLIBC_TUNABLES enables huge pages in every process, even if Deno has a long path",
  {
    ignore: !isAffected,
  },
  async () => {
    const folder = await Deno.makeTempDir();
    try {
      const deno = `${folder}/${"a-long-name-".repeat(5)}deno`;
      await Deno.symlink(Deno.execPath(), deno);
      // Eager symbol binding also avoids the bug, so this shows whether the system and its glibc support huge
      // pages.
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

Deno.test("The nanny's GLIBC_TUNABLES matches the manual and the deployment examples", async () => {
  for (
    const file of [
      "reference/tuning.md",
      "deploy/container/Containerfile",
      "deploy/systemd/dask-worker.service",
    ]
  ) {
    const text = await Deno.readTextFile(new URL(`../../docs/${file}`, import.meta.url));
    assertStringIncludes(text, `GLIBC_TUNABLES=${TUNABLES}\n`, file);
  }
});
