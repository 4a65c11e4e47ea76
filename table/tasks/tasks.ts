/**
 * The functions of a Table's tasks. A worker imports this module from its own copy of the package
 * (`docs/wire.md`, "Function bodies"). DuckDB is loaded before all else, so that a worker which can't run
 * Tables gives that as the reason.
 */

import { Parts } from "../../collection/tasks/parts.ts";
import type { Analysis, Pass, PassInput, Piece, Query, Size } from "./common/contract.ts";
import { loadDuckDb } from "./engine/duckdb.ts";

/** Checks the query that `method` is to run. */
export async function checkQuery(method: string, query: Query): Promise<Analysis> {
  await loadDuckDb();
  return await (await import("./analysis/analyse.ts")).checkQuery(method, query);
}

/** Runs a pass over one partition. */
export async function runPass(pass: Pass, input: PassInput): Promise<unknown> {
  await loadDuckDb();
  return await (await import("./pass.ts")).runPass(pass, input);
}

/** Returns the size of a piece, so that the client need not fetch it. */
export function sizeOf(_: undefined, { parts }: Piece): Size {
  const { rows, bytes } = parts[0] as Size;
  return { rows, bytes };
}

/** Returns one part of a piece. */
export function takePiece(_: undefined, { piece, index }: { piece: Piece; index: number }): Piece {
  return new Parts(piece.parts.slice(index, index + 1), piece.note);
}
