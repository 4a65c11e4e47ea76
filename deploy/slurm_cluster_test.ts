/** What `SlurmCluster` refuses before it runs a command. `tests/slurm/` has the tests with Slurm. */

import { assertRejects, assertStringIncludes } from "@std/assert";
import { SlurmCluster } from "../mod.ts";
import { Folder } from "../tests/support/files/files.ts";
import { programCommand, runToEnd } from "../tests/support/processes.ts";

Deno.test("SlurmCluster.start refuses a request that is incomplete, ambiguous or would break the script", async () => {
  const cases: [object, string][] = [
    [{ cores: undefined }, 'needs "cores" and "walltime"'],
    [{ walltime: undefined }, 'needs "cores" and "walltime"'],
    ...[60, "30s", "10:00", "600000", "1:2:3:4", Infinity].map((walltime): [object, string] => [
      { walltime },
      '"walltime" of SlurmCluster.start must be at least a minute',
    ]),
    ...[64, "64", "auto", "much"].map((memory): [object, string] => [{ memory }, "at least 256 MiB"]),
    [{ queue: "batch\necho" }, "without control characters"],
    [{ directives: ["--comment=a\necho"] }, "a long option of sbatch"],
    [{ directives: ["-C fast"] }, '"--gres=gpu:1"'],
    [{ directives: ["--wait"] }, "could not keep track"],
    [{ omitDirectives: ["cpus"] }, '"--cpus-per-task"'],
    [{ directives: ["--array=1-9"] }, "each job runs one worker"],
    [{ directives: ["--wra=true"] }, "an abbreviation of --wrap"],
    [{ directives: ["--arr=1-9"] }, "an abbreviation of --array"],
    [{ directives: ["--out=log"] }, "an abbreviation of --output"],
    [{ directives: ["--err=log"] }, "an abbreviation of --error"],
    [{ logDirectory: "no/such/folder" }, "must be an existing folder"],
    [{ workerOptions: { lifetime: "1h" } }, 'no option "lifetime"'],
    [{ security: {} }, 'no option "security"'],
  ];
  for (const [options, text] of cases) {
    await assertRejects(() => SlurmCluster.start({ cores: 1, walltime: "1h", ...options }), Error, text);
  }
});

Deno.test("SlurmCluster.start names the missing permission, or the missing command", async () => {
  const program = `import { SlurmCluster } from "${import.meta.resolve("../mod.ts")}";
    await SlurmCluster.start({ cores: 1, walltime: "1h" }).catch((error) => console.log(error.code, error.message));`;
  using folder = new Folder();
  Deno.symlinkSync("/bin/bash", `${folder.path}/bash`);
  const run = async (flag: string) =>
    (await runToEnd({ command: programCommand(program, flag), env: { PATH: folder.path } })).stdout;
  assertStringIncludes(
    await run("-R"),
    'PERMISSION Cannot start "bash": add --allow-run\n',
  );
  assertStringIncludes(await run("-A"), "SLURM Cannot run sbatch; is this a login node of Slurm?");
});
