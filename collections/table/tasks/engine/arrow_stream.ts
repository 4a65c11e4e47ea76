/** Encodes one of DuckDB's tables as a part of a stream in Arrow's IPC format. */

import { assert } from "../../../../internal/assert.ts";
import { writeShortUtf8 } from "../../../../protocol/msgpack/utf8.ts";
import type { ArrowPart } from "../common/contract.ts";
import { batchesIn } from "./column_batches.ts";
import type { Type } from "./duckdb.ts";
import { type Flechette, loadFlechette } from "./flechette.ts";
import type { Session } from "./session.ts";
import { type ArrowForm, toArrow } from "./to_arrow.ts";

/** A stream is a schema, record batches, and a marker of this length. */
const END_BYTES = 8;

/** Returns the rows of a temporary table, in order. */
export async function arrowPartOf(session: Session, table: string): Promise<ArrowPart> {
  const arrow = await loadFlechette();
  const { names, types } = await session.columnsOfQuery(`from ${table}`);
  const forms = names.map((name, i) => toArrow(session.duckdb, arrow, name, types[i] as Type));
  const streamOf = (columns: readonly ArrowForm[], batch: readonly unknown[][]): Uint8Array => {
    const encoded = columns.map(({ type, convert }, i) =>
      [
        names[i] as string,
        arrow.columnFromValues((add) => batch[i]?.forEach((value) => add(convert(value))), type),
      ] as const
    );
    const stream = arrow.tableToIPC(arrow.tableFromColumns(encoded), { format: "stream" });
    assert(stream.length < 2 ** 31, "A record batch is too large for Arrow's offsets of 32 bits");
    return stream;
  };

  const empty = streamOf(forms, []);
  const batchForms = forms.map((form) =>
    form.type.typeId === arrow.utf8().typeId ? asBytes(arrow, form) : form
  );
  const batchStart = streamOf(batchForms, []).length - END_BYTES;
  const [schema, end] = [empty.slice(0, -END_BYTES), empty.slice(-END_BYTES)];
  const batches: Uint8Array[] = [];
  let rows = 0;
  for await (const batch of batchesIn(session, table, types)) {
    rows += batch[0]?.length ?? 0;
    batches.push(streamOf(batchForms, batch).slice(batchStart, -END_BYTES));
  }
  return { schema, batches, end, rows };
}

/**
 * Returns a form that gives the same record batches as one of text, since only the schema tells text from
 * bytes. Flechette allocates an array for each text, which takes longer than all else.
 */
function asBytes(arrow: Flechette, { convert }: ArrowForm): ArrowForm {
  let bytes = new Uint8Array(0); // Flechette copies each value at once
  const encode = (text: string): Uint8Array => { // hot: per value
    if (bytes.length < 3 * text.length) bytes = new Uint8Array(3 * text.length);
    return bytes.subarray(0, writeShortUtf8(text, bytes, 0));
  };
  return {
    type: arrow.binary(),
    convert: (value) => value === null ? null : encode(convert(value) as string),
  };
}
