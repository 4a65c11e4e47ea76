/** What `tests/slurm/` can't get from its one cluster, with scripts in place of Slurm's commands. */

import { assertEquals } from "@std/assert";
import { Folder } from "../../tests/support/files/files.ts";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";

/** Runs a cluster with one job, and returns the calls of each command: its variables, and its arguments. */
async function callsOf(options: object, env: Record<string, string>): Promise<Record<string, string[]>> {
  using folder = new Folder();
  const scripts = {
    sbatch: 'cat > /dev/null; [[ $* == *--clusters=* ]] && echo "100;far" || echo 100',
    squeue: 'echo "100|PENDING|1:00:00|Priority"',
    scancel: "",
  };
  for (const [name, script] of Object.entries(scripts)) {
    const note = `echo $(compgen -e | grep -E '^(SBATCH|SQUEUE|SCANCEL|SLURM)_') "|" "$@" >> "$0.calls"`;
    Deno.chmodSync(folder.file(name, `#!/bin/bash\n${note}\n${script}\n`), 0o755);
  }
  const request = { cores: 1, walltime: "1h", schedulerOptions: { host: "127.0.0.1" }, ...options };
  const program = `import { SlurmCluster } from "${import.meta.resolve("../../mod.ts")}";
    import { existsSync } from "node:fs";
    import { pollUntil } from "${import.meta.resolve("../../tests/support/poll.ts")}";
    await using cluster = await SlurmCluster.start(${JSON.stringify(request)});
    cluster.scale(1).catch(() => {});
    await pollUntil(() => existsSync("${folder.path}/squeue.calls"));`;
  const { code, stderr } = await runToEnd({
    command: programCommand(program, "-NRS", "--allow-run"),
    env: { ...env, PATH: `${folder.path}:${Deno.env.get("PATH")}` },
  });
  assertEquals(code, 0, stderr);
  const calls = (name: string) => Deno.readTextFileSync(`${folder.path}/${name}.calls`).trim().split("\n");
  return Object.fromEntries(Object.keys(scripts).map((name) => [name, calls(name)]));
}

Deno.test("Slurm's commands get no variable that redirects them, also without --allow-env", async () => {
  const removed =
    "SBATCH_CLUSTERS SLURM_CLUSTERS SBATCH_ARRAY_INX SBATCH_WAIT SBATCH_ERROR SLURM_EXIT_ERROR " +
    "SLURM_MEM_PER_NODE SLURM_MEM_PER_CPU SLURM_CPUS_PER_TASK SQUEUE_PARTITION SCANCEL_INTERACTIVE SCANCEL_NEW";
  const names = `${removed} SBATCH_ACCOUNT SLURM_CONF`.split(" ");
  const calls = await callsOf({}, Object.fromEntries(names.map((name) => [name, "x"])));
  for (const call of Object.values(calls).flat()) {
    assertEquals(call.split(" | ")[0], "SBATCH_ACCOUNT SLURM_CONF");
  }
  assertEquals(calls["scancel"], ["SBATCH_ACCOUNT SLURM_CONF | 100"]);
});

Deno.test("Slurm's commands address the cluster that sbatch has chosen", async () => {
  const { squeue = [], scancel } = await callsOf({ directives: ["--clusters=near,far"] }, {});
  assertEquals(squeue.filter((call) => !call.includes(" --clusters=far")), []);
  assertEquals(scancel, ["| --clusters=far 100"]);
});
