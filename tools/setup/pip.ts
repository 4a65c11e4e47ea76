/** Installs a program from PyPI into the user's cache, at an exact version. */

import { cacheFolder } from "./cache_folder.ts";
import { run } from "../common/run.ts";

/**
 * Returns the path of the native program `name` of the package `name`; installs the package if necessary.
 *
 * @throws {Error} If pip fails.
 */
export async function pipProgram(name: string, version: string): Promise<string> {
  const folder = `${cacheFolder()}/dask-distributed/${name}-${version}`;
  const program = `${folder}/bin/${name}`;
  const installed = await run([program, "--version"], { quiet: true }).catch(() => undefined);
  if (installed?.code === 0) return program;
  const install = ["install", "--upgrade", "--only-binary=:all:", "--target", folder, `${name}==${version}`];
  const { code, output } = await run(["python3", "-m", "pip", ...install], { quiet: true, limit: 5 });
  if (code !== 0) throw new Error(`pip cannot install ${name} ${version}:\n${output}`);
  return program;
}
