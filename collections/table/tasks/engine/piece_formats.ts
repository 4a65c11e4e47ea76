/** The file formats of pieces: Parquet, and DuckDB's own for the one type that Parquet can't keep. */

import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { assert } from "../../../../internal/assert.ts";
import type { Schema } from "../common/contract.ts";
import { literal, RESERVED, typeHas } from "../common/sql_text.ts";
import { storeQuery } from "./rows.ts";
import type { Session } from "./session.ts";

/** The column with the number of a row's piece. It is not stored. */
export const PIECE = `${RESERVED}piece`;

/** Writes files in the folder of a session. */
export interface PieceFormat {
  /** The SQL function that reads a list of them. */
  readonly reader: string;
  /** Writes the rows of a query in their order, and returns the path. */
  write(session: Session, query: string): Promise<string>;
  /** Writes a file for each value in the query's column {@linkcode PIECE}, and returns their paths. */
  divide(session: Session, query: string): Promise<Map<number, string>>;
}

/**
 * A piece is read once and whole, so it gets only the encodings that cost less than they save. Version 2
 * packs integers into bits, which is cheaper than leaving their zero bytes to ZSTD.
 */
const PARQUET_OPTIONS = "format parquet, parquet_version v2, compression zstd, compression_level 1, " +
  "write_bloom_filter false, dictionary_size_limit 1000, row_group_size_bytes '8MiB'";

const PARQUET: PieceFormat = {
  reader: "read_parquet",
  async write(session, query) {
    const path = session.newPath();
    await session.rows(`copy (${query}) to ${literal(path)} (${PARQUET_OPTIONS})`);
    return path;
  },
  async divide(session, query) {
    const folder = session.newPath();
    mkdirSync(folder);
    await session.rows(`copy (${query}) to ${literal(folder)} (${PARQUET_OPTIONS}, partition_by (${PIECE}))`);
    return new Map(
      readdirSync(folder).map((name) => {
        const [file = "", other] = readdirSync(join(folder, name));
        assert(other === undefined, "DuckDB has written a piece as several files");
        return [Number(name.slice(`${PIECE}=`.length)), join(folder, name, file)];
      }),
    );
  },
};

/** A file has at least a block for each column, so the blocks are the smallest that DuckDB allows. */
const DATABASE_OPTIONS = "storage_version 'latest', recovery_mode 'no_wal_writes', block_size 16384";

const DATABASE: PieceFormat = {
  reader: "read_duckdb",
  async write(session, query) {
    const [path, name] = [session.newPath(), session.newName()];
    await session.script([`attach ${literal(path)} as ${name} (${DATABASE_OPTIONS})`]);
    try {
      await session.rows(`create table ${name}.rows as ${query}`);
      return path;
    } finally {
      // Also after an error: a pass may try again, and then leave its DuckDB to the next task.
      await session.script([`detach ${name}`]);
    }
  },
  async divide(session, query) {
    const table = await storeQuery(session, query);
    const paths = new Map<number, string>();
    for (const [piece] of await session.rows(`select distinct ${PIECE} from ${table}`)) {
      const rows = `select * exclude (${PIECE}) from ${table} where ${PIECE} = ${piece}`;
      paths.set(Number(piece), await this.write(session, rows));
    }
    return paths;
  },
};

/**
 * Returns the format for some columns. Parquet's variants lack several types, widen integers and sort the
 * keys of objects, and neither SQL nor the binding can take a `VARIANT` apart without a loss.
 */
export function formatFor(schema: Schema): PieceFormat {
  return schema.some(({ type }) => typeHas(type, /\bVARIANT\b/)) ? DATABASE : PARQUET;
}
