/** Installs Debian or Ubuntu packages, for tests and benchmarks that need an external program. */

import { printLine, run } from "../common/run.ts";

/** Installs a package with `apt-get`. If that fails, it prints a message and does not throw. */
export async function installPackage(name: string): Promise<void> {
  const install = ["apt-get", "install", "--yes", "--no-install-recommends", name] as const;
  const env = { DEBIAN_FRONTEND: "noninteractive" };
  for (const command of [install, ["apt-get", "update"], install] as const) {
    printLine(`no ${name}; trying ${command.join(" ")}`);
    const { code } = await run([...command], { quiet: true, env, silenceLimit: 5 }).catch(() => ({
      code: 1,
    }));
    if (code === 0 && command === install) return;
  }
  printLine(`${name} could not be installed`);
}

/**
 * Copies `/usr/bin/PROGRAM` into `folder` from the first of `packages` that can be downloaded, without
 * installing the package. If there is none, it prints a message and does nothing else.
 */
export async function extractProgram(
  program: string,
  packages: readonly string[],
  folder: string,
): Promise<void> {
  const script = `cd "$1" && apt-get download "$2" && dpkg-deb --extract "$2"_*.deb . &&
    mkdir -p "$4" && cp "usr/bin/$3" "$4/"`;
  const work = await Deno.makeTempDir({ prefix: "dask-package-" });
  try {
    for (const needsUpdate of [false, true]) {
      if (needsUpdate) await run(["apt-get", "update"], { quiet: true, silenceLimit: 5 }).catch(() => {});
      for (const name of packages) {
        const command = ["bash", "-c", script, "extract", work, name, program, folder] as const;
        if ((await run(command, { quiet: true, silenceLimit: 5 })).code === 0) return;
      }
    }
    printLine(`${program} could not be downloaded`);
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}
