/**
 * Installs what the tests of `.ci/run` need besides Deno, so that no test is skipped: Python with Dask, and
 * programs from the system's package manager. These programs cannot be pinned, because the distribution's
 * archive keeps only its current versions. `promtool` goes into `dask-distributed/bin` in the user's cache,
 * and Slurm and a pinned `rclone` beside it.
 */

import { dirname } from "node:path";
import { RCLONE, RCLONE_VERSION } from "../../tests/support/servers/s3_server.ts";
import { SSHD } from "../../tests/support/servers/ssh_server.ts";
import { findChromium } from "./chromium.ts";
import { extractProgram, installPackage } from "./debian.ts";
import { pythonWithDask } from "./python.ts";
import { unpackedSlurm } from "./slurm.ts";
import { cacheFolder } from "./cache_folder.ts";
import { printLine, run } from "../common/run.ts";
import { closingLine, none } from "../common/summary.ts";

function works(...command: [string, ...string[]]): Promise<boolean> {
  return run(command, { quiet: true }).then(({ code }) => code === 0, () => false);
}

/**
 * Installs sshd, ip, nft, Chromium, Slurm and promtool. Does not throw: a test that lacks its program is
 * skipped, and `.ci/run` then fails and names the test.
 */
async function systemPrograms(): Promise<void> {
  if (SSHD === undefined) await installPackage("openssh-server");
  if (!await works("ip", "-V")) await installPackage("iproute2");
  if (!await works("nft", "--version")) await installPackage("nftables");
  await findChromium();
  await unpackedSlurm();
  const bin = `${cacheFolder()}/dask-distributed/bin`;
  if (await works("promtool", "--version") || await works(`${bin}/promtool`, "--version")) return;
  // Older releases ship promtool only in the server's package, whose installation would start a service.
  await extractProgram("promtool", ["promtool", "prometheus"], bin);
}

/** Installs the S3 server of the tests from conda-forge. Without `micromamba`, those tests are skipped. */
async function s3Server(): Promise<void> {
  if (await works(RCLONE, "version")) return;
  const folder = dirname(dirname(RCLONE));
  const channel = ["--override-channels", "--channel", "conda-forge"];
  if (
    await works("micromamba", "create", "--yes", "--prefix", folder, ...channel, `rclone=${RCLONE_VERSION}`)
  ) return;
  printLine("rclone could not be installed; is micromamba on the PATH?");
}

await Promise.all([
  systemPrograms(),
  s3Server(),
  pythonWithDask(),
  pythonWithDask("requirements-oldest.txt"),
]);
printLine(closingLine({ ...none, passed: 1 }));
