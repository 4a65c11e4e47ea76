/** Finds Chromium, or installs it with the system's package manager. */

import { installPackage } from "./debian.ts";
import { printLine, run } from "../common/run.ts";

/** Environment variable with the path of the browser to use. */
const CHROMIUM = "DASK_CHROMIUM";

/** Debian's Chromium without a user interface. The tests take about half the CPU time with it. */
const PACKAGE = "chromium-headless-shell";

/** The usual paths of the browser on Linux. */
const PROGRAMS = [PACKAGE, "chromium", "chromium-browser", "google-chrome"].map((name) => `/usr/bin/${name}`);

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
  await installPackage(PACKAGE);
  const installed = await find();
  if (installed === undefined) {
    printLine(`The browser tests need Chromium: install it, or set ${CHROMIUM} to its path`);
  }
  return installed;
}
