/** Finds Chromium, or installs it with the system's package manager. */

import { installPackage } from "./debian.ts";
import { printLine, run } from "../common/run.ts";

/** Environment variable with the path of the browser to use. */
export const CHROMIUM = "DASK_CHROMIUM";

/** The usual paths of the browser on Linux. */
const PROGRAMS = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

async function find(): Promise<string | undefined> {
  const named = Deno.env.get(CHROMIUM);
  for (const program of named === undefined ? PROGRAMS : [named]) {
    const { code } = await run([program, "--version"], { quiet: true }).catch(() => ({ code: 1 }));
    if (code === 0) return program;
  }
  return undefined;
}

/**
 * Returns the path of Chromium. If it is missing and cannot be installed, prints a hint and returns
 * undefined.
 */
export async function findChromium(): Promise<string | undefined> {
  const found = await find();
  if (found !== undefined) return found;
  await installPackage("chromium");
  const installed = await find();
  if (installed === undefined) {
    printLine(`The browser tests need Chromium: install it, or set ${CHROMIUM} to its path`);
  }
  return installed;
}
