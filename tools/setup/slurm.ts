/**
 * Unpacks Slurm from the system's packages into the user's cache. Installing them would add users and start
 * services.
 */

import { existsSync } from "node:fs";
import { cacheFolder } from "./cache_folder.ts";
import { printLine, run } from "../common/run.ts";

const PACKAGES = ["munge", "slurmctld", "slurmd", "slurm-client"];

/** Downloads the packages and their missing dependencies, and unpacks them into the folder `$0`. */
const UNPACK = `
  work=$(mktemp -d "$0.XXXXXX") && trap 'rm -rf "$work"' EXIT && cd "$work"
  mkdir partial
  apt-get install --yes --download-only --reinstall --no-install-recommends -o Dir::Cache::archives="$work" "$@"
  for package in *.deb; do dpkg-deb --extract "$package" root; done
  # An installation would make these links.
  for program in root/usr/sbin/*-wlm; do [ ! -e "$program" ] || ln -sf "\${program##*/}" "\${program%-wlm}"; done
  mv root "$0"`;

/** Returns the folder with Slurm's files. If they can't be downloaded, prints why and returns undefined. */
export async function unpackedSlurm(): Promise<string | undefined> {
  const parent = `${cacheFolder()}/dask-distributed`;
  const folder = `${parent}/slurm`;
  if (existsSync(folder)) return folder;
  await Deno.mkdir(parent, { recursive: true });
  const unpack = () => run(["sh", "-ec", UNPACK, folder, ...PACKAGES], { quiet: true, silenceLimit: 5 });
  if ((await unpack()).code === 0) return folder;
  await run(["apt-get", "update"], { quiet: true, silenceLimit: 5 }).catch(() => {}); // `unpack` reports the cause
  const { code, output } = await unpack();
  if (code === 0) return folder;
  printLine(`Slurm could not be downloaded:\n${output}`);
  return undefined;
}
