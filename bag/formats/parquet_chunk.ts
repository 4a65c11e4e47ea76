/**
 * Streams the pages of a Parquet column chunk, and holds only those of the rows that are being read.
 *
 * @module
 */

import type { ColumnChunk, ColumnMetaData } from "hyparquet";
import { taskMemory } from "../../internal/memory/task_memory.ts";
import { bytesText } from "../../internal/units.ts";
import { concatenate, displayUrl } from "../../storage/storage.ts";
import type { FileBytes, Range } from "./parquet_bytes.ts";
import {
  type Page,
  type PageHeader,
  pageHeaderOf,
  type PageRows,
  rowsOf,
  verifyPage,
} from "./parquet_pages.ts";
import { quoted } from "./reader.ts";
import { IncompleteError } from "./thrift.ts";

/** The values of one leaf of a column in one row group, and their range in the file. */
export interface Chunk extends Range {
  /** The name of the top-level column. */
  readonly column: string;
  readonly metadata: ColumnChunk & { readonly meta_data: ColumnMetaData };
  /** The number of lists that its values are in. */
  readonly depth: number;
  /** The number of rows of its group. */
  readonly rows: number;
}

/** The offset of a page in the file, and the number of the group's rows that begin before it. */
export type PagePlace = readonly [offset: number, first: number];

/** Pages that make a valid chunk, in which some wanted rows have their values. */
export interface Excerpt {
  readonly dictionary: Uint8Array | undefined;
  readonly pages: readonly Uint8Array[];
  /** The index in the row group at which to count the first row of `pages`. */
  readonly first: number;
}

interface DataPage extends Page, PageRows {
  readonly place: PagePlace;
}

/** One pass over a chunk. Rows are counted from the start of its group, and must be asked for in order. */
export class ChunkReader {
  readonly chunk: Chunk;
  readonly #file: FileBytes;
  readonly #readAhead: number;
  #resume: PagePlace | undefined;
  /** The place of the next page, and the bytes that have been fetched from there on. */
  #offset: number;
  #row = 0;
  #buffer: Uint8Array = new Uint8Array();
  #dictionary: Uint8Array | undefined;
  /** In a chunk of lists, the first data page. */
  #opening: DataPage | undefined;
  #held: DataPage[] = [];

  /**
   * @param readAhead Bytes per request.
   * @param resume The result of {@linkcode placeOf} for the first row that will be asked for.
   */
  constructor(file: FileBytes, chunk: Chunk, readAhead: number, resume?: PagePlace) {
    this.chunk = chunk;
    this.#file = file;
    this.#readAhead = readAhead;
    this.#resume = resume;
    this.#offset = chunk.start;
  }

  /** Returns the place of the page in which a row begins. */
  async placeOf(row: number): Promise<PagePlace> {
    await this.#advance(row, row + 1);
    return this.#held[0]?.place ?? [this.#offset, this.#row];
  }

  /** Returns the pages of the rows from `start` up to `end`. */
  async excerpt(start: number, end: number): Promise<Excerpt> {
    await this.#advance(start, end);
    const pages = [...this.#held];
    let first = pages[0]?.place[1] ?? start;
    // A chunk can't begin within a row. After the opening page, those values only extend an unwanted row.
    if (pages[0]?.beginsRow === false && this.#opening !== undefined && pages[0] !== this.#opening) {
      pages.unshift(this.#opening);
      first -= this.#opening.rows;
    }
    const dictionary = pages.some(({ header }) => header.usesDictionary) ? this.#dictionary : undefined;
    return { dictionary, pages: pages.map(({ bytes }) => bytes), first };
  }

  async #advance(start: number, end: number): Promise<void> {
    const { depth, rows, metadata: { meta_data: { codec } } } = this.chunk;
    const isWhole = end - start === rows; // then no page is left out, and counting would only take time
    const isWanted = ({ place: [, first], rows }: DataPage) => isWhole || first + rows > start;
    this.#held = this.#held.filter(isWanted);
    // A list may go on in the next page, so its row is complete only when another one has begun.
    while (this.#offset < this.chunk.end - 1 && this.#row < (depth === 0 ? end : end + 1)) {
      const place = [this.#offset, this.#row] as const;
      const page = await this.#nextPage();
      if (page.header.isDictionary) this.#dictionary = page.bytes;
      else {
        const counted = isWhole && depth > 0 ? { rows: 0, beginsRow: true } : rowsOf(page, codec, depth);
        const data = { ...page, ...counted, place };
        this.#row += data.rows;
        if (depth > 0 && data.rows > 0) this.#opening ??= data;
        if (isWanted(data)) this.#held.push(data);
      }
      if (this.#resume === undefined || (depth > 0 && this.#opening === undefined)) continue;
      if (this.#resume[0] > this.#offset) {
        this.#buffer = this.#buffer.subarray(this.#resume[0] - this.#offset);
        [this.#offset, this.#row] = this.#resume;
      }
      this.#resume = undefined;
    }
  }

  async #nextPage(): Promise<Page> {
    const header = await this.#nextHeader();
    taskMemory.check(
      header.storedSize + header.size,
      () =>
        `a page of the column ${quoted(this.chunk.column)} in a row group of ` +
        `${displayUrl(this.#file.file.url)} has ${bytesText(header.size)} (leave it out with the option ` +
        "columns, or write the file with smaller row groups)",
    );
    const length = header.length + header.storedSize;
    if (!await this.#fetch(length)) throw new Error("a page is incomplete");
    const page = { header, bytes: this.#buffer.subarray(0, length) };
    this.#buffer = this.#buffer.subarray(length);
    this.#offset += length;
    verifyPage(page);
    return page;
  }

  async #nextHeader(): Promise<PageHeader> {
    for (let length = 1;; length = this.#buffer.length + 1) {
      const hasMore = await this.#fetch(length);
      try {
        return pageHeaderOf(this.#buffer);
      } catch (error) {
        if (!(hasMore && error instanceof IncompleteError)) throw error;
      }
    }
  }

  /** Makes the buffer at least `length` bytes long. Returns false if the chunk has fewer left. */
  async #fetch(length: number): Promise<boolean> {
    if (this.#buffer.length >= length) return true;
    if (this.#offset + length > this.chunk.end) return false;
    const end = Math.min(this.chunk.end, this.#offset + length + this.#readAhead);
    const more = await this.#file.view(this.#offset + this.#buffer.length, end);
    this.#buffer = this.#buffer.length === 0 ? more : concatenate([this.#buffer, more]);
    return true;
  }
}
