/** Makes the tables of TPC-H with `tpchgen-cli`. */

import { run } from "../../../tools/common/run.ts";
import { pipProgram } from "../../../tools/setup/pip.ts";
import type { Reference } from "./reference.ts";

/** The names of the tables. */
export const TPCH_TABLES = [
  "customer",
  "lineitem",
  "nation",
  "orders",
  "part",
  "partsupp",
  "region",
  "supplier",
] as const;

/** Writes each table as a folder of Parquet files in `folder`. */
export async function writeTpch(folder: string, scale: number, parts: number): Promise<void> {
  const program = await pipProgram("tpchgen-cli", "4.0.0");
  const options = ["--scale-factor", `${scale}`, "--parts", `${parts}`, "--output-dir", folder];
  const { code, output } = await run([program, "parquet", ...options], { quiet: true });
  if (code !== 0) throw new Error(`tpchgen-cli has failed:\n${output}`);
}

/** Gives a database a view of each table in `folder`. */
export async function viewTpch(folder: string, reference: Reference): Promise<void> {
  for (const name of TPCH_TABLES) {
    await reference.rows(`create view ${name} as from '${folder}/${name}/*.parquet'`);
  }
}
