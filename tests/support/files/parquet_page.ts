/**
 * Writes Parquet files with one large page of version 1, as DuckDB does. hyparquet-writer has only version 2.
 */

import { ByteWriter, ParquetWriter } from "hyparquet-writer";
import type { Folder } from "./files.ts";

const TEXT = new TextEncoder().encode("0123456789abcdef".repeat(2));
const ENCODINGS = { PLAIN: 0, DELTA_LENGTH_BYTE_ARRAY: 6 } as const;

/** Writes a file whose column `text` has `rows` strings of 32 bytes, and returns its path. */
export function writeTextPage(folder: Folder, encoding: keyof typeof ENCODINGS, rows: number): string {
  const body = new ByteWriter(rows * (4 + TEXT.length));
  if (encoding !== "PLAIN") {
    // The header of the lengths, then blocks of 128 in which they don't change.
    for (const value of [128, 4, rows, 2 * TEXT.length]) body.appendVarInt(value);
    body.appendBytes(new Uint8Array(5 * Math.ceil((rows - 1) / 128)));
  }
  for (let i = 0; i < rows; i++) {
    if (encoding === "PLAIN") body.appendUint32(TEXT.length);
    body.appendBytes(TEXT);
  }

  const writer = new ByteWriter(body.offset + 1000);
  const file = new ParquetWriter({
    writer,
    schema: [
      { name: "root", num_children: 1 },
      { name: "text", type: "BYTE_ARRAY", converted_type: "UTF8", repetition_type: "REQUIRED" },
    ],
  });
  const start = BigInt(writer.offset);
  const fields = (...values: number[]) => values.flatMap((value) => [0x15, 2 * value]);
  const header = [
    ...fields(0, body.offset, body.offset),
    0x2c,
    ...fields(rows, ENCODINGS[encoding], 3, 3),
    0,
    0,
  ];
  for (const value of header) writer.appendVarInt(value);
  writer.appendBytes(body.getBytes());
  const [size, num_rows] = [BigInt(writer.offset) - start, BigInt(rows)];
  file.num_rows = num_rows;
  file.row_groups.push({
    num_rows,
    total_byte_size: size,
    columns: [{
      file_offset: start,
      meta_data: {
        type: "BYTE_ARRAY",
        encodings: [encoding],
        path_in_schema: ["text"],
        codec: "UNCOMPRESSED",
        num_values: num_rows,
        total_uncompressed_size: size,
        total_compressed_size: size,
        data_page_offset: start,
      },
    }],
  });
  file.finish();
  return folder.file(`${encoding}.parquet`, writer.getBytes());
}
