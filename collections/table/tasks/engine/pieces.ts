/** Writes and reads pieces: the files in which the rows of a Table wait between tasks. */

import { statSync } from "node:fs";
import { sum } from "../../../../internal/sum.ts";
import { rowHash } from "../common/comparison.ts";
import type { Schema, Size } from "../common/contract.ts";
import { cast, emptyQuery, identifier, literal, named, select, VALUE_BYTES } from "../common/sql_text.ts";
import { formatFor, PIECE, type PieceFormat } from "./piece_formats.ts";
import type { Session } from "./session.ts";
import { AS_IT_IS, type Codec, codecOf } from "./stored_types.ts";

/** What a pass finds out about some of its rows. */
export interface Summary extends Size {
  /** Equal if the rows are, in any order, and whatever their approximate columns hold. */
  readonly checksum: number;
}

/** The summary of no rows. */
export const NO_ROWS: Summary = { rows: 0, bytes: 0, checksum: 0 };

/** Writes and reads the pieces that have certain columns. */
export class PieceFiles {
  readonly schema: Schema;
  readonly #session: Session;
  readonly #codecs: readonly Codec[];
  readonly #format: PieceFormat;

  private constructor(session: Session, schema: Schema, codecs: readonly Codec[]) {
    this.#session = session;
    this.schema = schema;
    this.#codecs = codecs;
    this.#format = formatFor(schema);
  }

  static async of(session: Session, schema: Schema): Promise<PieceFiles> {
    const types = await session.typesOf(schema.map(({ type }) => type));
    return new PieceFiles(session, schema, types.map((type) => codecOf(session.duckdb, type)));
  }

  /** Writes the rows of a query as one piece, in their order. Returns its path. */
  write(query: string): Promise<string> {
    return this.#format.write(this.#session, `${select(this.#stored())} from (${query})`);
  }

  /**
   * Divides the rows of a query into pieces, in which they have no order. Returns the paths of those that
   * have rows, by their numbers.
   *
   * @param position An expression for the number of a row's piece.
   */
  divide(query: string, position: string): Promise<Map<number, string>> {
    const items = [...this.#stored(), named(position, PIECE)];
    return this.#format.divide(this.#session, `${select(items)} from (${query})`);
  }

  /** Returns the query for the rows of some pieces, in their order. */
  read(paths: readonly string[]): string {
    return paths.length === 0 ? emptyQuery(this.schema) : this.#reading(paths, []);
  }

  /**
   * Returns the summary of each piece. It reads them, because the size of a file hides that of repeated
   * values.
   *
   * @param approximate The folded names of the columns that the checksums leave out.
   */
  async summarize(paths: readonly string[], approximate: readonly string[]): Promise<Summary[]> {
    if (paths.length === 0) return [];
    const rows = this.#reading(paths, [named("file_index", PIECE)]);
    const summaries = await summarize(this.#session, rows, this.schema, approximate, PIECE);
    return paths.map((path, i) => {
      const summary = summaries.get(i) ?? NO_ROWS;
      // The estimate misses what is nested deeply.
      return summary.rows === 0
        ? summary
        : { ...summary, bytes: Math.max(summary.bytes, statSync(path).size) };
    });
  }

  /** Columns are stored by position, because DuckDB's reader gives some names a meaning. */
  #stored(): string[] {
    return this.schema.map(({ name }, i) => `${this.#codecs[i]?.store(identifier(name))} as c${i}`);
  }

  #reading(paths: readonly string[], more: readonly string[]): string {
    const items = this.schema.map(({ name, type }, i) => {
      if (this.#codecs[i] === AS_IT_IS) return named(cast(`piece.c${i}`, type), name); // is parsed faster
      // A function of a constant null would have no type.
      const like = `case when piece.c${i} is null then null::${type} end`;
      return named((this.#codecs[i] as Codec).restore(`piece.c${i}`, like), name);
    });
    const files = paths.map((path) => literal(withoutGlob(path))).join(", ");
    return `${select([...items, ...more])}
      from ${this.#format.reader}([${files}], hive_partitioning = false) as piece`;
  }
}

/** The worker's local directory may have characters that DuckDB would take for a glob. */
function withoutGlob(path: string): string {
  return path.replace(/[*?[]/g, "[$&]");
}

/**
 * Returns the summary of the rows of a query for each value of `group`, an expression that gives an integer.
 *
 * @param approximate The folded names of the columns that the checksums leave out.
 */
export async function summarize(
  session: Session,
  query: string,
  schema: Schema,
  approximate: readonly string[],
  group = "0",
): Promise<Map<number, Summary>> {
  const lengths = schema.flatMap(({ name, type }) => lengthOf(identifier(name), type) ?? []);
  // The sums are added here, because each `+` would deepen the expression, and DuckDB limits that depth.
  const sums = [rowHash(schema, approximate), ...lengths].map((value) => `sum(${value})`);
  const rows = await session.rows(`${select([group, "count(*)", ...sums])} from (${query}) group by all`);
  return new Map(rows.map(([key, count, hashes, ...bytes]) => [Number(key), {
    rows: Number(count),
    bytes: Number(count) * schema.length * VALUE_BYTES + sum(bytes, Number),
    checksum: Number(BigInt.asIntN(32, (hashes ?? 0n) as bigint)),
  }]));
}

function lengthOf(name: string, type: string): string | undefined {
  if (type === "VARCHAR" || type === "JSON") return `strlen(${name})`;
  if (type === "BLOB") return `octet_length(${name})`;
  return type.endsWith("]") ? `len(${name}) * ${VALUE_BYTES}` : undefined;
}
