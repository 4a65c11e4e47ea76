/** The data and the queries of TPC-H and TPC-DS, which are made on first use and kept in the user's cache. */

import { fileURLToPath } from "node:url";
import { run } from "../../../tools/common/run.ts";
import { cacheFolder } from "../../../tools/setup/cache_folder.ts";
import { pipInstall } from "../../../tools/setup/pip.ts";

/**
 * The last DuckDB whose extensions `tpch` and `tpcds` are on PyPI, and its binding on npm. It only generates
 * the files. It loads an extension only if DuckDB's makers have signed it.
 */
const GENERATOR = { version: "1.5.5", binding: "npm:@duckdb/node-api@1.5.5-r.5" };

/** Scale factors at which the data takes seconds to make, and most queries have rows. */
const SCALES = { tpch: 0.02, tpcds: 0.03 };

/** A benchmark's data and queries. */
export interface TpcBenchmark {
  /** It has a folder of Parquet files for each table. */
  readonly folder: string;
  /** The statements, by their number from 1. */
  readonly queries: ReadonlyMap<number, string>;
}

/** Returns a benchmark; generates it if necessary. */
export async function tpcBenchmark(name: keyof typeof SCALES, scale = SCALES[name]): Promise<TpcBenchmark> {
  const { version, binding } = GENERATOR;
  const cache = `${cacheFolder()}/dask-distributed`;
  const folder = `${cache}/${name}-${version}-scale-${scale}`;
  const isComplete = () => Deno.stat(folder).then(() => true, () => false);
  if (!await isComplete()) {
    await Deno.mkdir(cache, { recursive: true });
    const work = await Deno.makeTempDir({ dir: cache });
    try {
      await pipInstall(`duckdb-extension-${name}`, version, work);
      const extension = `${work}/duckdb_extension_${name}/extensions/v${version}/${name}.duckdb_extension`;
      // A process can load only one version of DuckDB's library.
      const script = fileURLToPath(import.meta.resolve("./tpc_generator.ts"));
      const args = [binding, extension, name, `${scale}`, `${work}/data`];
      const { code, output } = await run([Deno.execPath(), "run", "-A", "--no-lock", script, ...args], {
        quiet: true,
      });
      if (code !== 0) throw new Error(`Cannot generate ${name} at scale ${scale}:\n${output}`);
      await Deno.rename(`${work}/data`, folder).catch(async (error) => {
        if (!await isComplete()) throw error; // or else another process was faster
      });
    } finally {
      await Deno.remove(work, { recursive: true });
    }
  }
  return { folder, queries: new Map(JSON.parse(await Deno.readTextFile(`${folder}/queries.json`))) };
}
