/** Streams the pages of a Parquet column chunk, and holds only those of the rows that are being read. */

import type { ColumnChunk, ColumnMetaData } from "hyparquet";
import { taskMemory } from "../../../runtime/memory/task_memory.ts";
import { bytesText } from "../../../internal/units.ts";
import { displayUrl } from "../../../storage/storage.ts";
import type { ParquetBytes, Range } from "./parquet_bytes.ts";
import { isDivisible, LargePage } from "./parquet_large_page.ts";
import { withoutStrays } from "./parquet_levels.ts";
import {
  decodingBytes,
  decompressingBytes,
  type Page,
  type PageHeader,
  pageHeaderOf,
  type PageRows,
  rowsOf,
  verifyPage,
} from "./parquet_pages.ts";
import { quoted } from "../common/reader.ts";
import { IncompleteError } from "./thrift.ts";

/** What the schema says about a leaf of a column. */
export interface Leaf {
  /** For each list that its values are in, from the outermost: the definition level of an item. */
  readonly listLevels: readonly number[];
  /** The definition level of a value that is not null. */
  readonly definedLevel: number;
  /** Bytes per value, if its type is `FIXED_LEN_BYTE_ARRAY`. */
  readonly typeLength: number;
}

/** The values of one leaf of a column in one row group, and their range in the file. */
export interface Chunk extends Range, Leaf {
  /** The name of the top-level column. */
  readonly column: string;
  readonly metadata: ColumnChunk & { readonly meta_data: ColumnMetaData };
  /** The number of rows of its group. */
  readonly rows: number;
  /** Whether DuckDB has written it, and its values are in a list; see `parquet_levels.ts`. */
  readonly mayHaveStrays: boolean;
}

/** The offset of a page in the file, and the number of the group's rows that begin before it. */
export type PagePlace = readonly [offset: number, first: number];

/** Pages that make a valid chunk, in which some wanted rows have their values. */
export interface Excerpt {
  readonly dictionary: Uint8Array | undefined;
  /** The bytes of the data pages, in any number of pieces. */
  readonly pages: readonly Uint8Array[];
  /** The index in the row group at which to count the first row of `pages`. */
  readonly first: number;
  /** Estimated peak memory for decoding them. */
  readonly decodingBytes: number;
  /** Throws an error that names the largest page, if the task has no room for `nbytes`. */
  checkRoom(nbytes: number): void;
}

interface DataPage extends PageRows {
  readonly header: PageHeader;
  readonly place: PagePlace;
  /** Its header and its stored body, until rows are taken out of it. */
  content: Uint8Array | LargePage;
}

/** One pass over a chunk. Rows are counted from the start of its group, and must be asked for in order. */
export class ChunkReader {
  readonly chunk: Chunk;
  readonly #file: ParquetBytes;
  readonly #readAhead: number;
  #resume: PagePlace | undefined;
  /** The place of the next page, and the bytes that have been fetched from there on. */
  #offset: number;
  #row = 0;
  #buffer: Uint8Array = new Uint8Array();
  #dictionary: Page | undefined;
  /** In a chunk of lists, the first data page. */
  #opening: (Page & PageRows) | undefined;
  /** The pages that have been read, and in which later rows begin. */
  #held: DataPage[] = [];

  /**
   * @param readAhead Bytes per request.
   * @param resume The result of {@linkcode placeOf} for the first row that will be asked for.
   */
  constructor(file: ParquetBytes, chunk: Chunk, readAhead: number, resume?: PagePlace) {
    this.chunk = chunk;
    this.#file = file;
    this.#readAhead = readAhead;
    this.#resume = resume;
    this.#offset = chunk.start;
  }

  /** Returns the place of the page in which a row begins. */
  async placeOf(row: number): Promise<PagePlace> {
    let place: PagePlace | undefined;
    await this.#advance(row, row + 1, (page) => place ??= page.place);
    return place ?? [this.#offset, this.#row];
  }

  /** Returns the pages of the rows from `start` up to `end`. Of a large page, it has only these rows. */
  async excerpt(start: number, end: number): Promise<Excerpt> {
    const { rows, metadata: { meta_data } } = this.chunk;
    const isLarge = (header: PageHeader) =>
      end - start < rows && decodingBytes(header, meta_data) > taskMemory.readAheadBytes();
    const pages: Uint8Array[] = [];
    let largest: PageHeader | undefined;
    let needed = 0;
    const count = (header: PageHeader, nbytes = decodingBytes(header, meta_data)) => {
      if (header.size >= (largest?.size ?? 0)) largest = header;
      needed += nbytes;
    };
    const addWhole = (page: Page) => {
      count(page.header);
      for (const piece of withoutStrays(page, this.chunk)) pages.push(piece);
    };
    let first: number | undefined;
    let dictionary: Page | undefined;
    await this.#advance(start, end, (page) => {
      const { header, place: [, row] } = page;
      if (header.usesDictionary) dictionary = this.#dictionary;
      if (page.content instanceof Uint8Array && isLarge(header) && isDivisible(header)) {
        this.#checkRoom(header, decompressingBytes(header, meta_data.codec));
        page.content = new LargePage({ header, bytes: page.content }, this.chunk);
      }
      if (page.content instanceof LargePage) {
        first ??= start;
        const part = page.content.take(start - row, end - row);
        if (part === undefined) return;
        count(header, decodingBytes(part.header, { ...meta_data, codec: "UNCOMPRESSED" }));
        return part.pieces.forEach((piece) => pages.push(piece));
      }
      // A chunk can't begin within a row. After the opening page, those values only extend an unwanted row.
      const opening = this.#opening;
      if (first === undefined && !page.beginsRow && opening !== undefined && opening.header !== header) {
        if (opening.header.usesDictionary) dictionary = this.#dictionary;
        addWhole(opening);
        first = row - opening.rows;
      }
      first ??= row;
      addWhole({ header, bytes: page.content });
    });
    if (dictionary !== undefined) count(dictionary.header);
    return {
      dictionary: dictionary?.bytes,
      pages,
      first: first ?? start,
      decodingBytes: needed,
      checkRoom: (nbytes) => largest && this.#checkRoom(largest, nbytes),
    };
  }

  /** Checks the checksums of all pages. Returns false at a page that has none. */
  async verify(): Promise<boolean> {
    while (this.#offset < this.chunk.end - 1) {
      if (!await this.hasChecksum()) return false;
      await this.#nextPage();
    }
    return true;
  }

  /** Whether the next page has a checksum. */
  async hasChecksum(): Promise<boolean> {
    return (await this.#nextHeader()).crc !== undefined;
  }

  /** Passes each page of some rows to `use`, and lets go of it before the next one is fetched. */
  async #advance(start: number, end: number, use: (page: DataPage) => void): Promise<void> {
    const { listLevels: { length: depth }, rows } = this.chunk;
    const isWhole = end - start === rows; // then no page is left out, and counting would only take time
    const offer = (page: DataPage) => {
      const after = page.place[1] + page.rows;
      if (isWhole || after > start) use(page);
      if (after > end) this.#held.push(page);
    };
    this.#held.splice(0).forEach(offer);
    // A list may go on in the next page, so its row is complete only when another one has begun.
    while (this.#offset < this.chunk.end - 1 && this.#row < (depth === 0 ? end : end + 1)) {
      await this.#passPage(isWhole, offer);
      if (this.#resume === undefined || (depth > 0 && this.#opening === undefined)) continue;
      if (this.#resume[0] > this.#offset) {
        this.#buffer = this.#buffer.subarray(this.#resume[0] - this.#offset);
        [this.#offset, this.#row] = this.#resume;
      }
      this.#resume = undefined;
    }
  }

  async #passPage(isWhole: boolean, offer: (page: DataPage) => void): Promise<void> {
    const { listLevels: { length: depth }, metadata: { meta_data: { codec } } } = this.chunk;
    const place = [this.#offset, this.#row] as const;
    const page = await this.#nextPage();
    const { header, bytes } = page;
    if (header.isDictionary) return void (this.#dictionary = page);
    if (depth > 0) this.#checkRoom(header, decompressingBytes(header, codec));
    const counted = isWhole && depth > 0 ? { rows: 0, beginsRow: true } : rowsOf(page, codec, depth);
    this.#row += counted.rows;
    if (depth > 0 && counted.rows > 0) this.#opening ??= { ...page, ...counted };
    offer({ header, content: bytes, ...counted, place });
  }

  async #nextPage(): Promise<Page> {
    const header = await this.#nextHeader();
    const length = header.length + header.storedSize;
    this.#checkRoom(header, length);
    // The pages of other columns arrive at the same time, and take some of that room.
    if (!await this.#fetch(length, () => this.#checkRoom(header, 0))) throw new Error("a page is incomplete");
    const page = { header, bytes: this.#buffer.subarray(0, length) };
    // A view of the rest would keep a large page.
    this.#buffer = length > this.#readAhead ? this.#buffer.slice(length) : this.#buffer.subarray(length);
    this.#offset += length;
    verifyPage(page);
    return page;
  }

  #checkRoom({ size, values }: PageHeader, nbytes: number): void {
    taskMemory.check(
      nbytes,
      () =>
        `a page of the column ${quoted(this.chunk.column)} in a row group of ` +
        `${displayUrl(this.#file.file.url)} has ${bytesText(size)} in ${values} values (leave it out with ` +
        "a Bag's option columns or a Table's select, or write the file with smaller row groups)",
    );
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
  async #fetch(length: number, onProgress?: () => void): Promise<boolean> {
    if (this.#buffer.length >= length) return true;
    if (this.#offset + length > this.chunk.end) return false;
    const end = Math.min(this.chunk.end, this.#offset + length + this.#readAhead);
    const start = this.#offset + this.#buffer.length;
    this.#buffer = await this.#file.append(this.#buffer, { start, end }, onProgress);
    return true;
  }
}
