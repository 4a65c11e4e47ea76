import { assertEquals } from "@std/assert";
import { Folder } from "../../tests/support/files/files.ts";
import { runToEnd } from "../../tests/support/processes.ts";
import { directivesOf, jobScript } from "./job_script.ts";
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

Deno.test("jobScript makes the job's logs private before its prologue runs, and keeps the umask", async () => {
  using folder = new Folder();
  const prologue = ["ls -l out err | cut -c 1-10", "umask"];
  const request = await jobRequestOf({ cores: 1, walltime: "1h", prologue, remoteDeno: "true" });
  folder.file("script", jobScript(request, "# task"));
  const command = ["bash", "-c", "umask 002; bash script >out 2>err"] as const;
  assertEquals((await runToEnd({ command, cwd: folder.path })).code, 0);
  assertEquals(Deno.readTextFileSync(`${folder.path}/out`), "-rw-------\n-rw-------\n0002\n");
});
