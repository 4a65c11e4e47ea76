/** Writes and reads pieces: the form in which the rows of a Table wait between tasks. */

import { sum } from "../../../internal/sum.ts";
import { bytesText } from "../../../internal/units.ts";
import { taskMemory } from "../../../runtime/memory/task_memory.ts";
import { rowHash } from "../common/comparison.ts";
import type { Piece, Size } from "../common/contract.ts";
import { identifier } from "../common/sql_text.ts";
import type { Session } from "./session.ts";

/**
 * A file has at least a block for each column, so small pieces get small blocks. Large ones compress better.
 */
const BLOCK_BYTES = { small: 16 * 1024, large: 256 * 1024 };
const SMALL_PIECE_BYTES = 4 * 1024 * 1024;
/** About what a value takes besides its text, and what an item of a list or map takes. */
const VALUE_BYTES = 8;

/** What a pass finds out about some of its rows. */
export interface Summary extends Size {
  /** Equal if the rows are, in any order, and whatever their approximate columns hold. */
  readonly checksum: number;
}

/**
 * Returns the summary of the rows of a table for each value of `group`, an expression that gives an integer.
 *
 * @param approximate The folded names of the columns that the checksums leave out.
 */
export async function summarize(
  session: Session,
  table: string,
  group: string,
  approximate: readonly string[],
): Promise<Map<number, Summary>> {
  const columns = await session.describe(table);
  const lengths = columns.flatMap(({ name, type }) => {
    const length = lengthOf(identifier(name), type);
    return length === undefined ? [] : [`coalesce(sum(${length}), 0)`];
  });
  const rows = await session.rows(
    `select ${group}, count(*), ${[`count(*) * ${columns.length * VALUE_BYTES}`, ...lengths].join(" + ")},
      sum(${rowHash(columns, approximate)}) from ${table} group by all`,
  );
  return new Map(rows.map(([key, count, bytes, hashes]) => [Number(key), {
    rows: Number(count),
    bytes: Number(bytes),
    checksum: Number(BigInt.asIntN(32, (hashes ?? 0n) as bigint)),
  }]));
}

function lengthOf(name: string, type: string): string | undefined {
  if (type === "VARCHAR" || type === "JSON") return `strlen(${name})`;
  if (type === "BLOB") return `octet_length(${name})`;
  return type.endsWith("]") ? `len(${name}) * ${VALUE_BYTES}` : undefined;
}

/** Writes the rows of a query as a database file, and returns its path. */
export async function writeDatabase(session: Session, query: string, { bytes }: Size): Promise<string> {
  const path = session.newPath();
  const blockSize = bytes < SMALL_PIECE_BYTES ? BLOCK_BYTES.small : BLOCK_BYTES.large;
  const options = `storage_version 'latest', recovery_mode 'no_wal_writes', block_size ${blockSize}`;
  const [name = ""] = await session.attach([path], options);
  await session.script([`create table ${name}.rows as ${query}`]);
  await session.detach(name);
  return path;
}

/** Returns some rows of a temporary table as pieces. It drops the table before it reads them into memory. */
export async function piecesOf(
  session: Session,
  table: string,
  parts: readonly { readonly query: string; readonly size: Size }[],
): Promise<Omit<Piece, "skipped">[]> {
  const written: { path: string; size: Size }[] = [];
  for (const { query, size } of parts) {
    written.push({ path: await writeDatabase(session, query, size), size });
  }
  await session.script([`drop table ${table}`]);
  const total = sum(written, ({ path }) => Deno.statSync(path).size);
  taskMemory.reserve(total, () => describePieces(total));
  return written.map(({ path, size: { rows, bytes } }) => {
    const file = Deno.readFileSync(path);
    // The estimate misses what is nested deeply. A small file is mostly padding.
    return { file, rows, bytes: file.length < SMALL_PIECE_BYTES ? bytes : Math.max(bytes, file.length) };
  });
}

/** Returns a query for the rows of some pieces, in their order. There must be at least one. */
export async function queryOfPieces(session: Session, pieces: readonly Piece[]): Promise<string> {
  const filled = sum(pieces, ({ rows }) => rows) > 0
    ? pieces.filter(({ rows }) => rows > 0)
    : pieces.slice(0, 1);
  const paths = filled.map(({ file }) => {
    const path = session.newPath();
    Deno.writeFileSync(path, file);
    return path;
  });
  return (await session.attach(paths, "read_only")).map((name) => `from ${name}.rows`).join(" union all ");
}

function describePieces(nbytes: number): string {
  return `one partition of its Table takes ${
    bytesText(nbytes)
  } (a key has too many rows, or a join multiplies ` +
    "them; raise the option partitions, or lower blockSize)";
}
