/** The ends of passes: they make the task's result from the temporary table that has its rows. */

import type { Output, Skipped } from "../../collection/tasks/contract.ts";
import { chunkOf, chunksOfRows, pieceOf as bagPieceOf } from "../../collection/tasks/pieces.ts";
import { compareBy } from "../../protocol/values/serialize.ts";
import type { End, PassInput, Piece, Schema } from "./common/contract.ts";
import { TARGET } from "./common/sql_text.ts";
import { piecesOf, summarize, type Summary } from "./engine/pieces.ts";
import { rowsIn } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";

const NO_ROWS: Summary = { rows: 0, bytes: 0, checksum: 0 };

/** Returns the result that {@linkcode End} describes. */
export async function endPass(
  session: Session,
  table: string,
  end: End,
  { index, bounds = [] }: PassInput,
  skipped: Skipped,
): Promise<unknown> {
  const output = (value: unknown): Output => ({ value, skipped });
  const summary = async () => (await summarize(session, table, "0")).get(0) ?? NO_ROWS;
  switch (end.kind) {
    case "rows":
      return output((await Array.fromAsync(rowsIn(session, table))).flat());
    case "piece": {
      const size = await summary();
      const [piece] = await piecesOf(session, table, [{ query: `from ${table}`, size }]);
      return compareBy(size.checksum, { ...piece, skipped });
    }
    case "bag": {
      const chunks = await Array.fromAsync(rowsIn(session, table), (rows) => chunksOfRows(rows));
      return compareBy(
        (await summary()).checksum,
        bagPieceOf([chunkOf({ rows: [], skipped }), ...chunks.flat()]),
      );
    }
    case "divide":
      return await divide(session, table, end.keys, bounds, skipped);
    case "write":
      return output(await (await import("./writers.ts")).writeRows(session, table, end.destination, index));
    case "merge":
      return await (await import("./writers.ts")).writeAllRows(session, table, end.destination);
  }
}

async function divide(
  session: Session,
  table: string,
  keys: Schema,
  bounds: readonly number[],
  skipped: Skipped,
): Promise<Piece[]> {
  const position = ["0", ...bounds.slice(1, -1).map((bound) => `(${TARGET} >= ${bound})::integer`)].join(
    " + ",
  );
  const summaries = await summarize(session, table, position, [...keys, { name: TARGET, type: "INTEGER" }]);
  const parts = bounds.slice(1).map((high, i) => {
    const low = bounds[i] as number;
    // Rows keep their target for as long as they have further rounds ahead.
    const columns = high - low > 1 ? "*" : `* exclude (${TARGET})`;
    const query = `select ${columns} from ${table} where ${TARGET} >= ${low} and ${TARGET} < ${high}`;
    return { query, size: summaries.get(i) ?? NO_ROWS };
  });
  const pieces = (await piecesOf(session, table, parts)).map((piece, i) => ({
    ...piece,
    skipped: i === 0 ? skipped : {},
  }));
  return compareBy(parts.reduce((checksum, { size }) => (checksum + size.checksum) | 0, 0), pieces);
}
