/** Encodes one of DuckDB's tables as a part of a stream in Arrow's IPC format. */

import { assert } from "../../../internal/assert.ts";
import type { ArrowPart } from "../common/contract.ts";
import type { Chunk, Type } from "./duckdb.ts";
import { loadFlechette } from "./flechette.ts";
import { chunksIn } from "./rows.ts";
import type { Session } from "./session.ts";
import { toArrow } from "./to_arrow.ts";

/** A record batch has up to this many chunks, which are 65,536 rows. */
const CHUNKS_PER_BATCH = 32;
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
  const streamOf = (chunks: readonly Chunk[]): Uint8Array => {
    const encoded = columns.map(({ name, type, convert }, c) => {
      const visit = (add: (value: unknown) => void) => {
        for (const chunk of chunks) {
          const vector = chunk.getColumnVector(c);
          for (let i = 0, { rowCount } = chunk; i < rowCount; i++) add(convert(vector.getItem(i))); // hot
        }
      };
      return [name, arrow.columnFromValues(visit, type)] as const;
    });
    const stream = arrow.tableToIPC(arrow.tableFromColumns(encoded), { format: "stream" });
    assert(stream.length < 2 ** 31, "A record batch is too large for Arrow's offsets of 32 bits");
    return stream;
  };

  const empty = streamOf([]);
  const [schema, end] = [empty.slice(0, -END_BYTES), empty.slice(-END_BYTES)];
  const [batches, pending] = [[] as Uint8Array[], [] as Chunk[]];
  const flush = () => batches.push(streamOf(pending.splice(0)).slice(schema.length, -END_BYTES));
  let rows = 0;
  for await (const chunk of chunksIn(session, table)) {
    rows += chunk.rowCount;
    if (pending.push(chunk) === CHUNKS_PER_BATCH) flush();
  }
  if (pending.length > 0) flush();
  return { schema, batches, end, rows };
}
