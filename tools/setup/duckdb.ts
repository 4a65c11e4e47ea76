/** Installs DuckDB's Python package, for the tests and benchmarks of Bags. */

import { cacheFolder } from "./cache_folder.ts";
import { run } from "../common/run.ts";

/** The pinned version of DuckDB. */
export const DUCKDB = "2.0.1";

/** Installs DuckDB for `python` into the user's cache, and returns the folder for `PYTHONPATH`. */
export async function installDuckDb(python: string): Promise<string> {
  // Each version of Python needs its own build.
  const tag = await run([python, "-c", "import sys; print(sys.implementation.cache_tag)"], { quiet: true });
  const folder = `${cacheFolder()}/dask-distributed/duckdb-${DUCKDB}-${tag.output.trim()}`;
  if (await Deno.stat(`${folder}/duckdb`).catch(() => undefined)) return folder;
  const install = ["install", "--only-binary=:all:", "--target", folder, `duckdb==${DUCKDB}`];
  const { code, output } = await run([python, "-m", "pip", ...install], { quiet: true });
  if (code !== 0) throw new Error(`pip cannot install DuckDB:\n${output}`);
  return folder;
}
