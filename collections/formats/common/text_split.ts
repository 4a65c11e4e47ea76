/**
 * Reads one block of a text file as pieces of whole lines, and reports faults with their line in the file.
 *
 * A block's nominal range cuts through records. Its *boundary* is a record start within that range, which
 * the tasks on both sides compute with the same function. A block without a boundary is empty, and the task
 * before it reads on. So every byte is read by exactly one task.
 */

import { Buffer } from "node:buffer";
import { displayUrl, type Storage } from "../../../storage/storage.ts";
import { contentOf } from "./content_cursors.ts";
import type { SkippedRow, Split } from "./format.ts";
import { BadFileError, type Cut, describeFault, SKIP_ADVICE } from "./reader.ts";
import { located, type Origin } from "./row_places.ts";
import { isSeekable, linesBefore, type TextLayout } from "./text_file.ts";
import { asBuffer } from "../../../internal/bytes.ts";

/** Bytes per piece, and so per batch. The rows of a small batch die young, which is cheap to collect. */
const PIECE_BYTES = 64 * 1024;
const FIRST_WINDOW_BYTES = 16 * 1024;

/**
 * Looks at bytes from the middle of a file, one character per byte, and returns an index above 0 at which a
 * record provably starts. Returns -1 if these bytes prove none.
 */
export type BoundaryFinder = (window: string, endsFile: boolean) => number;

/** One task's pass over a split of a text file. */
export class TextSplit {
  /** Number of the split's lines that precede the current piece. The format's reader advances it. */
  line = 0;
  readonly #storage: Storage;
  readonly #split: Split;
  readonly #layout: TextLayout;
  readonly #findBoundary: BoundaryFinder;
  readonly #onSkip: ((row: SkippedRow) => void) | undefined;
  /** Offset of the split's first record in the content. */
  #start = 0;
  /** Number of bytes that have been read. */
  #size = 0;
  #linesBefore: Promise<number> | undefined;
  #origin: Origin | undefined;

  constructor(
    storage: Storage,
    split: Split,
    findBoundary: BoundaryFinder,
    onSkip?: (row: SkippedRow) => void,
  ) {
    this.#storage = storage;
    this.#split = split;
    this.#layout = split.layout as TextLayout;
    this.#findBoundary = findBoundary;
    this.#onSkip = onSkip;
  }

  /**
   * Yields the split's text in pieces that end with a newline; one is added to a last line without it. No
   * line is longer than the limit. Invalid bytes become lone surrogates, so their line is not well-formed.
   */
  pieces(): AsyncGenerator<string> {
    const { newline, encoding } = this.#layout;
    const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
    return this.piecesAs((bytes) => {
      try {
        return decoder.decode(bytes);
      } catch {
        const [lenient, lines] = [
          new TextDecoder(encoding, { ignoreBOM: true }),
          bytes.toString("latin1").split(newline),
        ];
        return lines.map((text) => Buffer.from(text, "latin1")).map((line) =>
          isValid(line, encoding) ? lenient.decode(line) : lenient.decode(line).replaceAll("\ufffd", "\udfff")
        ).join(newline);
      }
    });
  }

  /** Yields what `convert` makes of the bytes of each of the {@linkcode pieces}. */
  async *piecesAs<T>(convert: (bytes: Buffer) => T): AsyncGenerator<T> {
    const { newline, maxRecordSize } = this.#layout;
    const code = newline.charCodeAt(0);
    let left = this.#split.sampleSize ?? Infinity;
    const step = Math.min(PIECE_BYTES, maxRecordSize, left);
    let unfinished: Buffer[] = [];
    let unfinishedSize = 0;
    for await (const chunk of this.#bytes()) {
      this.#size += chunk.length;
      for (let rest = asBuffer(chunk); rest.length > 0;) {
        const slice = rest.subarray(0, step);
        // An unfinished line is completed on its own, so that only one line is ever copied.
        const end = (unfinishedSize > 0 ? slice.indexOf(code) : slice.lastIndexOf(code)) + 1;
        const taken = end > 0 ? slice.subarray(0, end) : slice;
        rest = rest.subarray(taken.length);
        unfinished.push(taken);
        unfinishedSize += taken.length;
        if (unfinishedSize > maxRecordSize) throw await this.overlong(this.line, "the line");
        if (end === 0) continue;
        yield convert(unfinished.length === 1 ? taken : Buffer.concat(unfinished));
        if ((left -= unfinishedSize) < 0) return;
        unfinished = [];
        unfinishedSize = 0;
      }
    }
    if (unfinishedSize > 0) yield convert(Buffer.concat([...unfinished, Buffer.of(code)]));
  }

  /** Whether `test` accepts all of the file after the split, which has been read. It gets bytes as text. */
  async isFollowedOnlyBy(test: (text: string) => boolean): Promise<boolean> {
    const [{ file, end }, start] = [this.#split, this.#start + this.#size];
    if (isSeekable(file, this.#layout) ? start >= file.size : end === Infinity) return true;
    for await (const chunk of contentOf(this.#storage, { ...this.#split, start, end: Infinity })) {
      if (!test(asBuffer(chunk).toString("latin1"))) return false;
    }
    return true;
  }

  /** Gives rows their places. `lineOf` returns the line of a row, counted from 0 within the split. */
  located(rows: unknown[], lineOf: (index: number) => number): unknown[] {
    const { dataStart, headerLines = 0 } = this.#layout;
    const isFirst = this.#start === dataStart;
    const path = displayUrl(this.#split.file.url);
    const origin = this.#origin ??= { path, unit: "line", ...!isFirst && { offset: this.#start } };
    const first = isFirst ? headerLines + 1 : 1;
    return located(rows, (index) => [origin, first + lineOf(index)]);
  }

  /** Skips or refuses a bad row, as the options say. `line` counts from 0 within the split. */
  async badRow(line: number, reason: string): Promise<void> {
    const { file, options } = this.#split;
    if (options.badRows !== "skip") throw await this.fault(line, reason + SKIP_ADVICE);
    this.#onSkip?.({ describe: async () => describeFault(file, await this.#place(line), reason) });
  }

  /** Returns the error for a fault that can't be skipped. */
  async fault(line: number, reason: string): Promise<Error> {
    return new BadFileError(this.#split.file, await this.#place(line), reason);
  }

  /** Returns the error for a record above the size limit. */
  overlong(line: number, subject: string): Promise<Error> {
    const limit = this.#layout.maxRecordSize;
    return this.fault(
      line,
      `${subject} is longer than ${limit} bytes. If that is right, raise maxRecordSize.`,
    );
  }

  /** Only a fault needs the number of lines before the split, so they are counted only then. */
  async #place(line: number): Promise<string> {
    if (this.#split.sampleSize !== undefined && this.#start !== this.#layout.dataStart) return "in a sample";
    this.#linesBefore ??= linesBefore(this.#storage, this.#split.file, this.#layout, this.#start);
    return `line ${await this.#linesBefore + line + 1}`;
  }

  async *#bytes(): AsyncGenerator<Uint8Array> {
    const { file, start, end } = this.#split;
    if (!isSeekable(file, this.#layout)) {
      this.#start = start;
      return yield* contentOf(this.#storage, this.#split);
    }
    const step = end - start;
    let position = start === this.#layout.dataStart ? start : await this.#boundary(start, step);
    if (position === undefined) return;
    this.#start = position;
    for (let next = end;; next += step) {
      const boundary = next >= file.size ? file.size : await this.#boundary(next, step);
      yield* this.#storage.read(file, position, boundary ?? next + step);
      if (boundary !== undefined) return;
      position = next + step;
    }
  }

  /** Returns the boundary of the block of `step` bytes at `start`, if it has one. */
  async #boundary(start: number, step: number): Promise<number | undefined> {
    const { file } = this.#split;
    const from = start - 1; // a record starts at `start` if the byte before is a newline
    const most = longestWindow(this.#layout);
    let window = "";
    for (let size = FIRST_WINDOW_BYTES;; size = Math.min(most, size * 12)) {
      for await (const chunk of this.#storage.read(file, from + window.length, from + size)) {
        window += asBuffer(chunk).toString("latin1");
      }
      const endsFile = from + size >= file.size;
      const index = this.#findBoundary(window, endsFile);
      if (index > 0) return index <= step ? from + index : undefined;
      if (endsFile || size === most) return undefined;
    }
  }
}

/** Reads through a file that has no blocks, and yields ranges of whole records of about `size` bytes. */
export async function* cutText(
  storage: Storage,
  split: Split,
  size: number,
  findBoundary: BoundaryFinder,
): AsyncGenerator<Cut> {
  let [start, position] = [split.start, split.start];
  /** The content from `from` on, where the search for the next boundary begins. */
  let [window, from] = ["", start + size - 1];
  const cuts = function* (endsFile: boolean): Generator<Cut> {
    for (let index; (index = findBoundary(window, endsFile)) > 0 && from + index < position;) {
      yield { start, end: start = from + index };
      [window, from] = [window.slice(index + size - 1), start + size - 1];
    }
    if (window.length > longestWindow(split.layout as TextLayout)) [window, from] = ["", position];
  };
  for await (const chunk of contentOf(storage, split)) {
    window += asBuffer(chunk).toString("latin1", Math.max(from - position, 0));
    position += chunk.length;
    yield* cuts(false);
  }
  yield* cuts(true);
  yield { start, end: Infinity };
}

/** Returns the number of bytes in which a boundary is found, if there is one. */
function longestWindow({ maxRecordSize }: TextLayout): number {
  return 2 * maxRecordSize + FIRST_WINDOW_BYTES;
}

/** Returns the reason why a line with invalid bytes is bad. */
export function invalidText({ encoding }: TextLayout): string {
  return `the text is not valid ${encoding}. If the whole file has another encoding, pass it, such as ` +
    '{ encoding: "windows-1252" }.';
}

function isValid(bytes: Uint8Array, encoding: string): boolean {
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return true;
  } catch {
    return false;
  }
}
