/** Installs Python's `distributed`, or other packages, into a virtual environment in the user's cache. */

import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "../common/package.ts";
import { printLine, run } from "../common/run.ts";
import { cacheFolder } from "./cache_folder.ts";

const folder = new URL("tests/interop/", root);

/**
 * Environment variables that make Python start faster. Benchmarks must not use them, because they measure
 * Dask with its defaults.
 */
export const QUICK_PYTHON = {
  PYTHONPATH: fileURLToPath(new URL("start", folder)),
  OPENBLAS_NUM_THREADS: "1", // extra threads busy-wait when NumPy or SciPy is imported
} as const;

/**
 * Python script that byte-compiles the installed packages on all cores, except their tests. pip takes three
 * times as long.
 */
const COMPILE = `import compileall, re, sysconfig
compileall.compile_dir(sysconfig.get_path("purelib"), quiet=2, workers=0, rx=re.compile(r"[/\\\\]tests?[/\\\\]"))`;

/** Returns the `python` of an environment with the packages of a file in `tests/interop/`. */
export function pythonWithDask(file = "requirements.txt"): Promise<string> {
  return pythonEnvironment(new URL(file, folder), "distributed");
}

/**
 * Returns the `python` of an environment with the packages of a requirements file; creates it if it lacks the
 * package `name`. The `.lock` file of the same name pins their versions.
 */
export async function pythonEnvironment(requirements: URL, name: string): Promise<string> {
  const pinned = new URL(requirements.href.replace(/\.txt$/, ".lock"));
  const base = Deno.env.get("DASK_PYTHON_BASE") ?? "python3";
  const version = await run([base, "--version"], { quiet: true });
  if (version.code !== 0) throw new Error(`"${base}" can't be run, and the tests need Python 3.14`);
  const id = await digest(requirements, await Deno.readTextFile(pinned) + version.output);
  const home = `${cacheFolder()}/dask-distributed/${basename(dirname(requirements.pathname))}-${id}`;
  const python = Deno.build.os === "windows" ? `${home}/Scripts/python.exe` : `${home}/bin/python`;
  // Another process may be creating the same environment, and `venv --clear` would delete its files.
  await Deno.mkdir(dirname(home), { recursive: true });
  using lock = await Deno.open(`${home}.lock`, { create: true, write: true });
  await lock.lock(true);
  // Not an import, at which some packages send telemetry.
  const check = `from importlib.metadata import version; version("${name}")`;
  const ready = await run([python, "-c", check], { quiet: true }).catch(() => undefined);
  if (ready?.code === 0) return python;
  printLine(`making ${home}`);
  await must([base, "-m", "venv", "--clear", home]);
  const install = ["install", "--quiet", "--no-compile", "--requirement", fileURLToPath(requirements)];
  await must([python, "-m", "pip", ...install, "--constraint", fileURLToPath(pinned)]);
  await must([python, "-c", COMPILE]);
  return python;
}

async function digest(file: URL, more: string): Promise<string> {
  const bytes = new TextEncoder().encode(await Deno.readTextFile(file) + more);
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex().slice(0, 12);
}

async function must(command: readonly [string, ...string[]]): Promise<void> {
  const { code } = await run(command);
  if (code !== 0) throw new Error(`"${command.join(" ")}" ended with ${code}`);
}
