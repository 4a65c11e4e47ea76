/**
 * Takes a few rows at a time out of a large Parquet page. hyparquet decodes only whole pages, and DuckDB puts
 * up to 100 MiB into one, whose values would take several times as much.
 */

import type { ParquetType } from "hyparquet";
import { sum } from "../../../internal/sum.ts";
import type { Chunk } from "./parquet_chunk.ts";
import { decompressed, Encoding, type Page, type PageHeader, pageHeaderOf } from "./parquet_pages.ts";
import { RunReader, RunWriter } from "./parquet_runs.ts";
import { dataPageHeaderOf, varint } from "./thrift.ts";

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
  readonly #repetitions: RunReader;
  readonly #definitions: RunReader;
  readonly #values: Values;
  readonly #definedLevel: number;
  /** The number of values that are left, including nulls, and of the rows that have begun. */
  #left: number;
  #begun = 0;

  constructor({ header, bytes }: Page, chunk: Chunk) {
    let rest = decompressed(bytes.subarray(header.length), header.size, chunk.metadata.meta_data.codec);
    if (rest.length !== header.size) throw new Error("a page has the wrong size");
    const levels = (highest: number) => {
      const reader = RunReader.ofLevels(rest, highest);
      rest = rest.subarray(reader.end);
      return reader;
    };
    this.#repetitions = levels(chunk.depth);
    this.#definitions = levels(chunk.definedLevel);
    this.#values = valuesOf(rest, header, chunk);
    this.#definedLevel = chunk.definedLevel;
    this.#left = header.values;
  }

  /**
   * Returns an uncompressed page with the rows from `start` up to `end`, unless it would be empty.
   * Row 0 is the first that begins in this page, so values before it belong to row -1.
   */
  take(start: number, end: number): { header: PageHeader; pieces: Uint8Array[] } | undefined {
    this.#values.skip(this.#pass(start).defined);
    const levels = [new RunWriter(this.#repetitions.width), new RunWriter(this.#definitions.width)] as const;
    const { values, defined, rows } = this.#pass(end, ...levels);
    if (values === 0) return undefined;
    const [repetitions, definitions] = [levels[0].finish(), levels[1].finish()];
    const body = [repetitions, definitions, ...this.#values.take(defined)];
    const header = dataPageHeaderOf(
      sum(body, ({ length }) => length),
      [values, values - defined, rows, this.#values.encoding, definitions.length, repetitions.length],
    );
    return { header: pageHeaderOf(header), pieces: [header, ...body] };
  }

  /** Reads the levels up to the start of a row, and counts what they describe. */
  #pass(row: number, repetitions?: RunWriter, definitions?: RunWriter) {
    const [left, begun] = [this.#left, this.#begun];
    let defined = 0;
    for (; this.#left > 0; this.#left--) { // hot: per value
      const begins = this.#repetitions.peek() === 0 ? 1 : 0;
      if (this.#begun + begins > row) break;
      this.#begun += begins;
      const repetition = this.#repetitions.next();
      const definition = this.#definitions.next();
      repetitions?.add(repetition);
      definitions?.add(definition);
      if (definition === this.#definedLevel) defined++;
    }
    return { values: left - this.#left, defined, rows: this.#begun - begun };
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
