/**
 * Takes a few rows at a time out of a large Parquet page. hyparquet decodes only whole pages, and DuckDB puts
 * up to 100 MiB into one, whose values would take several times as much.
 */

import type { ParquetType } from "hyparquet";
import type { Chunk } from "./parquet_chunk.ts";
import { bodyOf, Levels, type MadePage } from "./parquet_levels.ts";
import { Encoding, type Page, type PageHeader } from "./parquet_pages.ts";
import { RunReader, RunWriter } from "./parquet_runs.ts";
import { varint } from "./thrift.ts";

const VALUE_SIZES: Partial<Record<ParquetType, number>> = {
  INT32: 4,
  INT64: 8,
  INT96: 12,
  FLOAT: 4,
  DOUBLE: 8,
};

/** The values of a page that are not null, in order. */
interface Values {
  readonly encoding: number;
  skip(count: number): void;
  /** Returns the next values in `encoding`, as a copy. */
  take(count: number): Uint8Array[];
}

/** Whether {@linkcode LargePage} can read a page: it has version 1, and plain values or a dictionary. */
export function isDivisible({ rows, encoding, usesDictionary }: PageHeader): boolean {
  return rows === undefined && (usesDictionary || encoding === Encoding.plain);
}

/** One pass over a data page. It holds the page decompressed, but not decoded. */
export class LargePage {
  readonly #levels: Levels;
  readonly #values: Values;

  constructor(page: Page, chunk: Chunk) {
    this.#levels = new Levels(bodyOf(page, chunk), page.header, chunk);
    this.#values = valuesOf(this.#levels.values, page.header, chunk);
  }

  /**
   * Returns a page with the rows from `start` up to `end`, unless it would be empty.
   * Row 0 is the first that begins in this page, so values before it belong to row -1.
   */
  take(start: number, end: number): MadePage | undefined {
    this.#values.skip(this.#levels.skip(start).defined);
    return this.#levels.take(end, this.#values.encoding, this.#values.take);
  }
}

function valuesOf(bytes: Uint8Array, { usesDictionary }: PageHeader, chunk: Chunk): Values {
  const { type } = chunk.metadata.meta_data;
  if (usesDictionary) {
    const width = bytes[0] ?? 0;
    return runValues(
      new RunReader(bytes.subarray(1), width),
      Encoding.dictionary,
      () => Uint8Array.of(width),
    );
  }
  if (type === "BOOLEAN") {
    const lengthOf = (runs: Uint8Array) => new Uint8Array(Uint32Array.of(runs.length).buffer);
    return runValues(RunReader.ofBits(bytes), Encoding.runs, lengthOf);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let offset = 0;
  const skip = (count: number) => {
    if (type !== "BYTE_ARRAY") offset += count * (VALUE_SIZES[type] ?? chunk.typeLength);
    else for (let i = 0; i < count; i++) offset += 4 + view.getUint32(offset, true);
    if (offset > bytes.length) throw new Error("a page is incomplete");
  };
  const take = (count: number) => {
    const start = offset;
    skip(count);
    return [bytes.slice(start, offset)];
  };
  return { encoding: Encoding.plain, skip, take };
}

function runValues(reader: RunReader, encoding: number, prefixOf: (runs: Uint8Array) => Uint8Array): Values {
  return {
    encoding,
    skip(count) {
      for (let i = 0; i < count; i++) reader.next();
    },
    take(count) {
      const writer = new RunWriter(reader.width);
      for (let i = 0; i < count; i++) writer.add(reader.next());
      const runs = writer.finish();
      // Indexes of no bits still have a run, unlike levels.
      return [prefixOf(runs), reader.width === 0 ? Uint8Array.from(varint(2 * count)) : runs];
    },
  };
}
