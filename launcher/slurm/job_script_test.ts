import { assertEquals } from "@std/assert";
import { directivesOf } from "./job_script.ts";
import { jobRequestOf, type SlurmClusterOptions } from "./options.ts";

async function directives(options: Partial<SlurmClusterOptions>): Promise<string[]> {
  const request = { cores: 2, walltime: "1h", memory: "1GiB", queue: "q", account: "a", ...options };
  return directivesOf(await jobRequestOf(request));
}

Deno.test("directivesOf leaves out or replaces any of its own directives", async () => {
  const all = await directives({});
  assertEquals(all.length, 10);
  for (const own of all) {
    const [name = ""] = own.split("=");
    const others = all.filter((other) => other !== own);
    assertEquals(await directives({ omitDirectives: [name] }), others);
    const given = own === name ? "--requeue" : `${name}=0`;
    assertEquals(await directives({ directives: [given] }), [...others, given]);
  }
});

Deno.test("directivesOf replaces --mem by the directives that Slurm refuses beside it", async () => {
  for (const given of ["--mem-per-cpu=1G", "--mem-per-gpu=1G"]) {
    assertEquals((await directives({ directives: [given] })).filter((one) => one.startsWith("--mem")), [
      given,
    ]);
  }
});
