/** The ends of passes: they make the task's result from the temporary table that has its rows. */

import type { Output, Skipped } from "../../collection/tasks/contract.ts";
import { chunkOf, chunksOfRows, pieceOf as bagPieceOf } from "../../collection/tasks/pieces.ts";
import { compareBy } from "../../protocol/values/serialize.ts";
import type { Pass, PassInput, Piece } from "./common/contract.ts";
import { TARGET } from "./common/sql_text.ts";
import { piecesOf, summarize, type Summary } from "./engine/pieces.ts";
import { rowsIn } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";

const NO_ROWS: Summary = { rows: 0, bytes: 0, checksum: 0 };

/**
 * Returns the result that the end of a pass describes.
 *
 * @param checksum That of the rows which the query has aggregated; see `common/comparison.ts`.
 */
export async function endPass(
  session: Session,
  table: string,
  { end, approximate }: Pass,
  { index, bounds = [] }: PassInput,
  skipped: Skipped,
  checksum: number,
): Promise<unknown> {
  const output = (value: unknown): Output => ({ value, skipped });
  const summary = async () => (await summarize(session, table, "0", approximate)).get(0) ?? NO_ROWS;
  const compared = (result: object, sizes: readonly Summary[]) =>
    compareBy(sizes.reduce((total, size) => (total + size.checksum) | 0, checksum), result);
  switch (end.kind) {
    case "rows":
      return output((await Array.fromAsync(rowsIn(session, table))).flat());
    case "piece": {
      const size = await summary();
      const [piece] = await piecesOf(session, table, [{ query: `from ${table}`, size }]);
      return compared({ ...piece, skipped }, [size]);
    }
    case "bag": {
      const chunks = await Array.fromAsync(rowsIn(session, table), (rows) => chunksOfRows(rows));
      return compared(bagPieceOf([chunkOf({ rows: [], skipped }), ...chunks.flat()]), [await summary()]);
    }
    case "divide": {
      const summaries = await summarize(session, table, positionIn(bounds), approximate);
      return compared(await divide(session, table, summaries, bounds, skipped), [...summaries.values()]);
    }
    case "write":
      return output(await (await import("./writers.ts")).writeRows(session, table, end.destination, index));
    case "merge":
      return await (await import("./writers.ts")).writeAllRows(session, table, end.destination);
  }
}

/** Returns an expression for the number of the range that a row's target is in. */
function positionIn(bounds: readonly number[]): string {
  return ["0", ...bounds.slice(1, -1).map((bound) => `(${TARGET} >= ${bound})::integer`)].join(" + ");
}

async function divide(
  session: Session,
  table: string,
  summaries: ReadonlyMap<number, Summary>,
  bounds: readonly number[],
  skipped: Skipped,
): Promise<Piece[]> {
  const parts = bounds.slice(1).map((high, i) => {
    const low = bounds[i] as number;
    // Rows keep their target for as long as they have further rounds ahead.
    const columns = high - low > 1 ? "*" : `* exclude (${TARGET})`;
    const query = `select ${columns} from ${table} where ${TARGET} >= ${low} and ${TARGET} < ${high}`;
    return { query, size: summaries.get(i) ?? NO_ROWS };
  });
  return (await piecesOf(session, table, parts)).map((piece, i) => ({
    ...piece,
    skipped: i === 0 ? skipped : {},
  }));
}
