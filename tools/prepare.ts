/**
 * Installs what the tests of `.ci/run` need besides Deno, so that no test is skipped: Python with Dask, and
 * programs from the system's package manager. These programs cannot be pinned, because the distribution's
 * archive keeps only its current versions. `promtool` goes into `dask-distributed/bin` in the user's cache.
 *
 * @module
 */

import { SSHD } from "../tests/support/ssh_server.ts";
import { findChromium } from "./chromium.ts";
import { extractProgram, installPackage } from "./debian.ts";
import { cacheFolder, pythonWithDask } from "./interop.ts";
import { printLine, run } from "./run.ts";
import { closingLine, none } from "./summary.ts";

function works(...command: [string, ...string[]]): Promise<boolean> {
  return run(command, { quiet: true }).then(({ code }) => code === 0, () => false);
}

/**
 * Installs sshd, ip, Chromium and promtool. Does not throw: a test that lacks its program is skipped, and
 * `.ci/run` then fails and names the test.
 */
async function systemPrograms(): Promise<void> {
  if (SSHD === undefined) await installPackage("openssh-server");
  if (!await works("ip", "-V")) await installPackage("iproute2");
  await findChromium();
  const bin = `${cacheFolder()}/dask-distributed/bin`;
  if (await works("promtool", "--version") || await works(`${bin}/promtool`, "--version")) return;
  // Older releases ship promtool only in the server's package, whose installation would start a service.
  await extractProgram("promtool", ["promtool", "prometheus"], bin);
}

await Promise.all([systemPrograms(), pythonWithDask(), pythonWithDask("requirements-oldest.txt")]);
printLine(closingLine({ ...none, passed: 1 }));
