/**
 * Decodes some rows of one Parquet column. hyparquet decodes a whole chunk unless the file has an offset
 * index, which most writers leave out. So it gets a small file of only the needed pages, with such an index.
 */

import { type FileMetaData, parquetScan, type SchemaElement, type SchemaTree } from "hyparquet";
import { sum } from "../../../internal/sum.ts";
import { concatenate } from "../../../internal/bytes.ts";
import type { Chunk, Excerpt } from "./parquet_chunk.ts";
import { compressors } from "./parquet_pages.ts";
import { textOf, variantTime } from "./parquet_values.ts";
import { offsetIndexOf } from "./thrift.ts";

/** The library's own parsers would replace invalid bytes, and cut the times in variants to milliseconds. */
const parsers = {
  stringFromBytes: (bytes?: Uint8Array) => bytes && textOf(bytes),
  timestampFromMicroseconds: (micros: bigint) => variantTime(micros * 1000n),
  timestampFromNanoseconds: variantTime,
};

/** Returns the values of a top-level column in the rows of a group from `rowStart` up to `rowEnd`. */
export async function decodeColumn(
  node: SchemaTree,
  leaves: readonly (Excerpt & { readonly chunk: Chunk })[],
  rowStart: number,
  rowEnd: number,
): Promise<ArrayLike<unknown>> {
  // All leaves are decoded together, so the error names the one that needs the most.
  const [largest] = leaves.toSorted((a, b) => b.decodingBytes - a.decodingBytes);
  largest?.checkRoom(sum(leaves, ({ decodingBytes }) => decodingBytes));
  const parts: Uint8Array[] = [];
  let size = 0;
  const add = (bytes: Uint8Array) => void (size += bytes.length, parts.push(bytes));
  add(new Uint8Array(4)); // an offset of 0 means that there is none
  const columns = leaves.map(({ chunk: { metadata }, dictionary, pages, first }) => {
    const start = size;
    if (dictionary !== undefined) add(dictionary);
    const dataStart = size;
    pages.forEach(add);
    const end = size;
    add(offsetIndexOf(dataStart, end - dataStart, first));
    const meta_data = {
      ...metadata.meta_data,
      dictionary_page_offset: BigInt(dictionary === undefined ? 0 : start),
      data_page_offset: BigInt(dataStart),
      total_compressed_size: BigInt(end - start),
    };
    return { ...metadata, meta_data, offset_index_offset: BigInt(end), offset_index_length: size - end };
  });
  const [{ buffer }, num_rows] = [concatenate(parts), BigInt(leaves[0]?.chunk.rows ?? 0)];
  const metadata: FileMetaData = {
    version: 1,
    schema: [{ name: "root", num_children: 1 }, ...elementsOf(node)],
    num_rows,
    row_groups: [{ columns, num_rows, total_byte_size: BigInt(size) }],
    metadata_length: 0,
  };
  const file = { byteLength: size, slice: (start: number, end?: number) => buffer.slice(start, end) };
  const scan = await parquetScan({ file, metadata, compressors, parsers, utf8: false });
  const values = await scan.readColumn({ column: node.element.name, rowStart, rowEnd });
  if (values.length !== rowEnd - rowStart) throw new Error("it has the wrong length");
  // A view would keep the values of all its pages.
  return Array.isArray(values) || values.byteLength === values.buffer.byteLength ? values : values.slice();
}

function elementsOf({ element, children }: SchemaTree): SchemaElement[] {
  return [element, ...children.flatMap(elementsOf)];
}
