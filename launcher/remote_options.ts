/** The options that say how Deno runs this package on other machines. */

import { listOf, text, type Validator } from "../internal/options/validators.ts";
import { needsPackageFiles, PACKAGE } from "../runtime/modules/package_files.ts";

const URL_TEXT: Validator = {
  wanted: "a URL",
  accepts: (value) => typeof value === "string" && URL.canParse(value),
};

/** Validator for a word of a command line. */
export const WORD: Validator = text(1, 1000);

/** Validators for these options. */
export const REMOTE_OPTIONS: Readonly<Record<"remoteDeno" | "remoteFlags" | "remotePackage", Validator>> = {
  remoteDeno: WORD,
  remoteFlags: listOf("flags", WORD, 0, 100),
  remotePackage: URL_TEXT,
};

/**
 * Returns the URL of this package on the other machines, ending with a slash.
 *
 * @param cluster Subject of the error message, such as `"An SSHCluster"`.
 * @throws {DistributedError} With code `"BUNDLED"`, if the package is bundled and no URL is given.
 */
export function packageUrlOf(cluster: string, remotePackage: string | undefined): string {
  if (remotePackage !== undefined) return remotePackage.endsWith("/") ? remotePackage : `${remotePackage}/`;
  needsPackageFiles(`${cluster} without remotePackage`);
  return PACKAGE.href;
}
