/**
 * Packages of Debian and its relatives, for tests and benchmarks that need a program.
 *
 * @module
 */

import { run, say } from "./run.ts";

/** Installs a package. Where that is not possible it says so, and nothing else happens. */
export async function installPackage(name: string): Promise<void> {
  const install = ["apt-get", "install", "--yes", "--no-install-recommends", name] as const;
  const env = { DEBIAN_FRONTEND: "noninteractive" };
  for (const command of [install, ["apt-get", "update"], install] as const) {
    say(`no ${name}; trying ${command.join(" ")}`);
    const { code } = await run([...command], { quiet: true, env, limit: 5 }).catch(() => ({ code: 1 }));
    if (code === 0 && command === install) return;
  }
  say(`${name} could not be installed`);
}
