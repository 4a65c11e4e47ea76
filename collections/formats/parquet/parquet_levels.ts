/**
 * Reads the levels of a Parquet data page, and makes pages of some of its entries.
 *
 * For a null array of fixed size, DuckDB writes an entry for each item, instead of one in all. These *stray*
 * entries continue a list that is null, and have no values. hyparquet would take each for the next row.
 */

import { sum } from "../../../internal/sum.ts";
import type { Chunk } from "./parquet_chunk.ts";
import { decompressed, type Page, type PageHeader, pageHeaderOf } from "./parquet_pages.ts";
import { RunReader, RunWriter } from "./parquet_runs.ts";
import { dataPageHeaderOf } from "./thrift.ts";

/** An uncompressed page of version 2. Its bytes begin with the header. */
export interface MadePage {
  readonly header: PageHeader;
  readonly pieces: Uint8Array[];
}

/** Consecutive entries of a page, without the stray ones. */
interface Entries {
  readonly count: number;
  /** The number of those that are not null. */
  readonly defined: number;
}

/** One pass over the levels of a data page of version 1. */
export class Levels {
  /** The encoded values that are not null. */
  readonly values: Uint8Array;
  readonly #chunk: Chunk;
  readonly #repetitions: RunReader;
  readonly #definitions: RunReader;
  /** The number of entries that are left, and of the rows that have begun. */
  #left: number;
  #begun = 0;

  /** @param body The result of {@linkcode bodyOf}. */
  constructor(body: Uint8Array, header: PageHeader, chunk: Chunk) {
    this.#repetitions = RunReader.ofLevels(body, chunk.listLevels.length);
    this.#definitions = RunReader.ofLevels(body.subarray(this.#repetitions.end), chunk.definedLevel);
    this.values = body.subarray(this.#repetitions.end + this.#definitions.end);
    this.#chunk = chunk;
    this.#left = header.values;
  }

  /** Whether the page has stray entries. This ends the pass. */
  hasStrays(): boolean {
    const entries = this.#left;
    return this.skip(Infinity).count < entries;
  }

  /** Whether some list is null or empty, which is much faster to find out. This ends the pass. */
  lacksItems(): boolean {
    return this.#definitions.hasBelow(this.#chunk.listLevels.at(-1) ?? 0, this.#left);
  }

  /**
   * Passes the entries before the start of a row. Row 0 is the first that begins in this page, so entries
   * before it belong to row -1.
   */
  skip(row: number): Entries {
    return this.#pass(row);
  }

  /**
   * Returns a page with the entries before the start of a row, unless it would be empty.
   *
   * @param valuesOf Returns the next `count` values, in `encoding`.
   */
  take(row: number, encoding: number, valuesOf: (count: number) => Uint8Array[]): MadePage | undefined {
    const levels = [new RunWriter(this.#repetitions.width), new RunWriter(this.#definitions.width)] as const;
    const { count, defined } = this.#pass(row, ...levels);
    if (count === 0) return undefined;
    const [repetitions, definitions] = [levels[0].finish(), levels[1].finish()];
    const body = [repetitions, definitions, ...valuesOf(defined)];
    // hyparquet uses the number of rows only to skip a page, whose last row may go on in the next one.
    const header = dataPageHeaderOf(
      sum(body, ({ length }) => length),
      [count, count - defined, this.#chunk.rows, encoding, definitions.length, repetitions.length],
    );
    return { header: pageHeaderOf(header), pieces: [header, ...body] };
  }

  #pass(row: number, repetitions?: RunWriter, definitions?: RunWriter): Entries {
    const { listLevels, definedLevel } = this.#chunk;
    let [count, defined] = [0, 0];
    for (; this.#left > 0; this.#left--) { // hot: per value
      const begins = this.#repetitions.peek() === 0 ? 1 : 0;
      if (this.#begun + begins > row) break;
      this.#begun += begins;
      const repetition = this.#repetitions.next();
      const definition = this.#definitions.next();
      if (repetition > 0 && definition < (listLevels[repetition - 1] as number)) continue;
      repetitions?.add(repetition);
      definitions?.add(definition);
      count++;
      if (definition === definedLevel) defined++;
    }
    return { count, defined };
  }
}

/** Returns the decompressed body of a data page of version 1. */
export function bodyOf({ header, bytes }: Page, { metadata }: Chunk): Uint8Array {
  const body = decompressed(bytes.subarray(header.length), header.size, metadata.meta_data.codec);
  if (body.length !== header.size) throw new Error("a page has the wrong size");
  return body;
}

/** Returns the bytes of a data page without its stray entries, in any number of pieces. */
export function withoutStrays(page: Page, chunk: Chunk): Uint8Array[] {
  const { header, bytes } = page;
  // DuckDB writes only pages of version 1.
  if (!chunk.mayHaveStrays || header.rows !== undefined) return [bytes];
  const body = bodyOf(page, chunk);
  const newPass = () => new Levels(body, header, chunk);
  if (!newPass().lacksItems() || !newPass().hasStrays()) return [bytes];
  const levels = newPass();
  return levels.take(Infinity, header.encoding ?? 0, () => [levels.values])?.pieces ?? [];
}
