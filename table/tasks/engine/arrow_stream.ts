/** Encodes one of DuckDB's tables as a part of a stream in Arrow's IPC format. */

import { assert } from "../../../internal/assert.ts";
import type { ArrowPart } from "../common/contract.ts";
import { batchesIn } from "./column_batches.ts";
import type { Type } from "./duckdb.ts";
import { loadFlechette } from "./flechette.ts";
import type { Session } from "./session.ts";
import { toArrow } from "./to_arrow.ts";

/** A stream is a schema, record batches, and a marker of this length. */
const END_BYTES = 8;

/** Returns the rows of a temporary table, in order. */
export async function arrowPartOf(session: Session, table: string): Promise<ArrowPart> {
  const arrow = await loadFlechette();
  const { names, types } = await session.columnsOfQuery(`from ${table}`);
  const columns = names.map((name, i) => ({
    name,
    ...toArrow(session.duckdb, arrow, name, types[i] as Type),
  }));
  const streamOf = (batch: readonly unknown[][]): Uint8Array => {
    const encoded = columns.map(({ name, type, convert }, i) =>
      [
        name,
        arrow.columnFromValues((add) => batch[i]?.forEach((value) => add(convert(value))), type),
      ] as const
    );
    const stream = arrow.tableToIPC(arrow.tableFromColumns(encoded), { format: "stream" });
    assert(stream.length < 2 ** 31, "A record batch is too large for Arrow's offsets of 32 bits");
    return stream;
  };

  const empty = streamOf([]);
  const [schema, end] = [empty.slice(0, -END_BYTES), empty.slice(-END_BYTES)];
  const batches: Uint8Array[] = [];
  let rows = 0;
  for await (const batch of batchesIn(session, table, types)) {
    rows += batch[0]?.length ?? 0;
    batches.push(streamOf(batch).slice(schema.length, -END_BYTES));
  }
  return { schema, batches, end, rows };
}
