/**
 * The functions of a Table's tasks. A worker imports this module from its own copy of the package
 * (`docs/internals/wire.md`, "Function bodies"). DuckDB is loaded before all else, so that a worker which
 * can't run Tables gives that as the reason.
 */

import type { Analysis, Pass, PassInput, PassSettings, Query } from "./common/contract.ts";
import { loadDuckDb } from "./engine/duckdb.ts";

/** Checks the query that `method` is to run. */
export async function checkQuery(method: string, query: Query): Promise<Analysis> {
  await loadDuckDb();
  return await (await import("./analysis/analyse.ts")).checkQuery(method, query);
}

/** Runs a pass over one partition. */
export async function runPass(pass: Pass, input: PassInput, settings: PassSettings): Promise<unknown> {
  await loadDuckDb();
  return await (await import("./pass.ts")).runPass(pass, input, settings);
}
