/**
 * Runs the tests of `SlurmCluster` on a real Slurm in namespaces. They count as skipped without root, or if
 * Slurm's packages can't be downloaded.
 *
 * Run with `deno task test slurm`; further arguments are passed to `deno test`.
 */

import { HAS_NAMESPACES } from "../../tests/support/hosts/hosts.ts";
import { root } from "../common/package.ts";
import { printLine, run } from "../common/run.ts";
import { none, skipLine } from "../common/summary.ts";
import { unpackedSlurm } from "../setup/slurm.ts";
import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";

await exitWithCounts(async () => {
  const slurm = HAS_NAMESPACES ? await unpackedSlurm() : undefined;
  if (slurm === undefined) {
    printLine(skipLine("Slurm tests", "they need root on Debian or Ubuntu"));
    return { ...none, skipped: 1 };
  }
  // The namespaces have no route to a registry. Jobs run without the lock file, and so need more metadata.
  await run([Deno.execPath(), "cache", "tests/slurm/slurm_cluster.ts"], { cwd: root });
  await run([Deno.execPath(), "cache", "--no-lock", "mod.ts"], { cwd: root });
  return await runSuiteModules("slurm", Deno.args, {}, ["bash", "tests/support/slurm/with_slurm.sh", slurm]);
});
