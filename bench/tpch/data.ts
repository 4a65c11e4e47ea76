/** Generates the tables of TPC-H once for each scale, in the user's cache. */

import { existsSync, globSync } from "node:fs";
import { openReference } from "../../tests/support/table/reference.ts";
import { TPCH_TABLES, writeTpch } from "../../tests/support/table/tpch_data.ts";
import { printLine } from "../../tools/common/run.ts";
import { cacheFolder } from "../../tools/setup/cache_folder.ts";

/** The tables of one scale. Each is a folder of Parquet files. */
export interface Data {
  readonly scale: number;
  /** The folder of the tables as they were generated. */
  readonly exact: string;
  /** The folder of the peers' copy, with floats for decimals and timestamps for dates. */
  readonly floats: string;
}

/** Files of each table, for each unit of the scale. */
const FILES = 8;

/**
 * The peers make a partition of each file and pay for each, so their copy has no small files. Smaller scales
 * have as many files as scale 1, so that a warm-up runs the same plans.
 */
const ROWS_PER_FILE = 800_000;

/** Returns the tables of a scale; generates them if necessary. They take about 0.7 GB at scale 1. */
export async function dataOf(scale: number): Promise<Data> {
  const folder = `${cacheFolder()}/dask-distributed/bench-tpch-${scale}`;
  if (!existsSync(folder)) {
    printLine(`making ${folder}`);
    const partial = `${folder}.partial`;
    // An interrupted run is continued: both writers skip the files that are complete.
    await writeTpch(`${partial}/exact`, scale, FILES * Math.ceil(scale));
    for (const name of TPCH_TABLES) {
      await writeFloats(
        `${partial}/exact/${name}`,
        `${partial}/floats/${name}`,
        ROWS_PER_FILE * Math.min(1, scale),
      );
    }
    await Deno.rename(partial, folder);
  }
  return { scale, exact: `${folder}/exact`, floats: `${folder}/floats` };
}

/** Reads all files, so that the first system does not wait for the disk. */
export async function preload({ exact, floats }: Data): Promise<void> {
  for (const path of globSync([`${exact}/*/*`, `${floats}/*/*`])) await Deno.readFile(path);
}

async function writeFloats(from: string, to: string, rowsPerFile: number): Promise<void> {
  using duckdb = await openReference(2);
  const items = (await duckdb.rows(`describe '${from}/*.parquet'`)).map(({ column_name, column_type }) => {
    const type = String(column_type).replace(/^DECIMAL.*/, "DOUBLE").replace("DATE", "TIMESTAMP");
    return `${column_name}::${type} as ${column_name}`;
  });
  const rows = Number((await duckdb.rows(`select count(*) as rows from '${from}/*.parquet'`))[0]?.["rows"]);
  const files = globSync(`${from}/*`).sort(new Intl.Collator("en", { numeric: true }).compare);
  const count = Math.ceil(rows / rowsPerFile);
  await Deno.mkdir(to, { recursive: true });
  for (const [part, some] of Map.groupBy(files, (_, i) => Math.floor(i * count / files.length))) {
    if (existsSync(`${to}/${part}.parquet`)) continue;
    const source = `read_parquet([${some.map((path) => `'${path}'`)}])`;
    await duckdb.rows(`copy (select ${items} from ${source}) to '${to}/next' (format parquet)`);
    await Deno.rename(`${to}/next`, `${to}/${part}.parquet`);
  }
}
