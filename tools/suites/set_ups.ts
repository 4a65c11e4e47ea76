/** Installs what the tests of a suite need, into the user's cache. */

import { HAS_NAMESPACES } from "../../tests/support/hosts/hosts.ts";
import { installAll, VARIABLE } from "../../tests/support/runtimes/installed.ts";
import { root } from "../common/package.ts";
import { run } from "../common/run.ts";
import type { GroupOptions } from "../runner/run_group.ts";
import { CHROMIUM, findChromium } from "../setup/chromium.ts";
import { pythonWithDask, QUICK_PYTHON } from "../setup/python.ts";
import { unpackedSlurm } from "../setup/slurm.ts";

/** What the tests of a suite run with. It is disposed of after the last of them. */
export interface SuiteSetUp extends Pick<GroupOptions, "env" | "wrapper">, Partial<AsyncDisposable> {
  /** Why the suite can't run on this machine, and counts as skipped. */
  readonly missing?: string;
}

/** Finds or installs Chromium. */
export async function setUpBrowser(): Promise<SuiteSetUp> {
  const chromium = await findChromium();
  return chromium === undefined
    ? { missing: "Chromium is not installed" }
    : { env: { [CHROMIUM]: chromium } };
}

/** Installs the newest and the oldest supported `distributed` into virtual environments. */
export async function setUpInterop(): Promise<SuiteSetUp> {
  const python = await pythonWithDask();
  const oldest = await pythonWithDask("requirements-oldest.txt");
  return { env: { ...QUICK_PYTHON, DASK_PYTHON: python, DASK_PYTHON_OLDEST: oldest } };
}

/** Installs Node and Bun, and this package into an empty folder for each, the way users install it. */
export async function setUpRuntimes(): Promise<SuiteSetUp> {
  const installed = await installAll();
  return { ...installed, env: { [VARIABLE]: JSON.stringify(installed.all) } };
}

/** Unpacks Debian's packages of Slurm. The tests run inside its namespaces. */
export async function setUpSlurm(): Promise<SuiteSetUp> {
  const slurm = HAS_NAMESPACES ? await unpackedSlurm() : undefined;
  if (slurm === undefined) return { missing: "it needs root on Debian or Ubuntu" };
  // The namespaces have no route to a registry. Jobs run without the lock file, and so need more metadata.
  await run([Deno.execPath(), "cache", "--frozen", "tests/slurm/slurm_cluster.ts"], { cwd: root });
  await run([Deno.execPath(), "cache", "--no-lock", "mod.ts"], { cwd: root });
  return { wrapper: ["bash", "tests/support/slurm/with_slurm.sh", slurm] };
}
