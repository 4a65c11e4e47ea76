/** The ends of passes: each runs the query of a pass into its sink, and makes the task's result. */

import type { Output, Skipped } from "../../common/tasks/contract.ts";
import { partOfBytes, partOfFile, Parts } from "../../common/tasks/parts.ts";
import { chunkOf, chunksOfRows, pieceOf as bagPieceOf } from "../../common/tasks/pieces.ts";
import { sum } from "../../../internal/sum.ts";
import { bytesText } from "../../../internal/units.ts";
import type { Pass, PassInput, PieceNote, Schema } from "./common/contract.ts";
import { columnOf, TARGET } from "./common/sql_text.ts";
import { NO_ROWS, PieceFiles, summarize, type Summary } from "./engine/pieces.ts";
import { rowsIn, storeQuery } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";

/** The result of a task. */
export interface Ended {
  readonly result: object;
  /** The number of rows that the query has given. */
  readonly rows: number;
  /** Set if its rows are compared after a recomputation; see `common/comparison.ts`. */
  readonly summaries?: readonly Summary[];
}

/** The query of a task. */
export interface TaskQuery {
  readonly sql: string;
  /** Returns its columns. */
  describe(): Promise<Schema>;
}

/** Runs a query into the end of a pass. */
export async function endPass(
  session: Session,
  { sql: query, describe }: TaskQuery,
  { end, forms, approximate }: Pass,
  { index, bounds = [] }: PassInput,
  skipped: Skipped,
): Promise<Ended> {
  const output = (value: unknown, rows: number) => ({ result: { value, skipped } satisfies Output, rows });
  const formOf = (name: string) => columnOf(forms, name)?.type ?? "values";
  switch (end.kind) {
    case "rows": {
      const rows = (await Array.fromAsync(rowsIn(session, await storeQuery(session, query), formOf))).flat();
      return output(rows, rows.length);
    }
    case "columns": {
      const { columnsIn } = await import("./engine/columns.ts");
      const columns = await columnsIn(session, await storeQuery(session, query), formOf);
      return output(columns, columns[0]?.length ?? 0);
    }
    case "arrow": {
      const { arrowPartOf } = await import("./engine/arrow_stream.ts");
      const part = await arrowPartOf(session, await storeQuery(session, query));
      return output(part, part.rows);
    }
    case "piece":
    case "divide":
      return await writePieces(
        session,
        query,
        await describe(),
        end.kind === "divide" ? bounds : [0, 1],
        approximate,
        skipped,
      );
    case "bag": {
      const table = await storeQuery(session, query);
      const chunks = await Array.fromAsync(rowsIn(session, table, formOf), (rows) => chunksOfRows(rows));
      const summaries = await summarize(session, `from ${table}`, await session.describe(table), approximate);
      return {
        result: bagPieceOf([chunkOf({ rows: [], skipped }), ...chunks.flat()]),
        rows: sum(chunks.flat(), ({ rows }) => rows),
        summaries: [...summaries.values()],
      };
    }
    case "write": {
      const part = await (await import("./writers.ts")).writeRows(session, query, end.destination, index);
      return output(part, part.rows);
    }
    case "merge": {
      const part = await (await import("./writers.ts")).writeAllRows(session, query, end.destination);
      return { result: part, rows: part.rows };
    }
  }
}

/** Makes a result that has a piece for each range of targets between `bounds`. */
async function writePieces(
  session: Session,
  query: string,
  columns: Schema,
  bounds: readonly number[],
  approximate: readonly string[],
  skipped: Skipped,
): Promise<Ended> {
  const [count, [first = 0]] = [bounds.length - 1, bounds];
  // Rows keep their target for as long as they have further rounds ahead.
  const isLastRound = bounds.at(-1) === first + count;
  const schema = columns.filter(({ name }) => name !== TARGET || !isLastRound);
  const files = await PieceFiles.of(session, schema);
  const position = isLastRound
    ? `${TARGET} - ${first}`
    : bounds.slice(1, -1).map((bound) => `(${TARGET} >= ${bound})::integer`).join(" + ");
  const paths = count === 1 ? new Map([[0, await files.write(query)]]) : await files.divide(query, position);
  const summaries = await files.summarize([...paths.values()], approximate);
  const parts = Array.from({ length: count }, () => partOfBytes(new Uint8Array(0), 0));
  for (const [i, [position, path]] of [...paths].entries()) {
    const size = summaries[i] ?? NO_ROWS;
    if (size.rows > 0) parts[position] = partOfFile(path, size, describePiece);
  }
  return {
    result: new Parts<PieceNote>(parts, { schema, skipped }),
    rows: sum(summaries, ({ rows }) => rows),
    summaries,
  };
}

function describePiece(nbytes: number): string {
  return `one partition of its Table takes ${
    bytesText(nbytes)
  } or more (a key has too many rows, or a join ` +
    "multiplies them; raise the option partitions, or lower blockSize)";
}
