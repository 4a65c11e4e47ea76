/** The versions of this package and of the JavaScript runtime. */

import process from "node:process";
import denoJson from "../deno.json" with { type: "json" };

/** Version of this package. */
export const VERSION: string = denoJson.version;

/** The minor release of this package, such as `"0.4"`. */
export const MINOR_RELEASE: string = VERSION.split(".", 2).join(".");

/**
 * Whether a version of this package belongs to {@linkcode MINOR_RELEASE}, and so has the same wire format.
 */
export function isSameMinorRelease(version: unknown): boolean {
  return typeof version === "string" && version.startsWith(`${MINOR_RELEASE}.`);
}

/** This package's name in version reports. */
const NAME = "@dask/distributed";

/** The keys of `process.versions` that are reported, if present. */
const RUNTIMES = ["deno", "bun", "node", "v8"];

/** Returns host and package versions in the format of `distributed/versions.py`. */
export function ownVersions(): {
  readonly host: Readonly<Record<string, string>>;
  readonly packages: Readonly<Record<string, string>>;
} {
  const versions: Readonly<Record<string, string | undefined>> = process.versions;
  const packages: Record<string, string> = { [NAME]: VERSION };
  for (const name of RUNTIMES) {
    const version = versions[name];
    if (version !== undefined) packages[name] = version;
  }
  return { host: { OS: process.platform, machine: process.arch }, packages };
}
