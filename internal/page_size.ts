/**
 * Finds out whether new memory comes in pages of 2 MiB. The settings of the system can't be read without
 * further permissions (`docs/decisions/0162-large-pages.md`).
 *
 * @module
 */

const LARGE_PAGE_BYTES = 2 * 2 ** 20;
/** Looks in a row that must find a large page. One alone can be wrong: other threads get memory, too. */
const LOOKS_IN_A_ROW = 4;
/** After these, only one of so many pieces is looked at: a look faults a page in, in the calling thread. */
const PIECES_PER_LOOK = 8;

/** The size of the pages of one process, as far as it is known. */
export class PageSize {
  readonly #residentBytes: () => number;
  /** Number of the latest pieces that were all taken to have large pages. */
  #largePieces = 0;

  /** @param residentBytes Measures the memory of the process. */
  constructor(residentBytes: () => number) {
    this.#residentBytes = residentBytes;
  }

  /**
   * Returns the parts of a piece of new memory that have to be written to get all its pages: the whole, or
   * one byte of each large page. It may write a zero itself.
   */
  partsToWrite(piece: Uint8Array): Uint8Array[] {
    if (piece.length < LARGE_PAGE_BYTES) return [piece];
    const isTrusted = this.#largePieces >= LOOKS_IN_A_ROW && this.#largePieces % PIECES_PER_LOOK !== 0;
    this.#largePieces = isTrusted || this.#hasLargePages(piece) ? this.#largePieces + 1 : 0;
    if (this.#largePieces === 0) return [piece];
    const length = Math.ceil(piece.length / LARGE_PAGE_BYTES);
    return Array.from({ length }, (_, i) => piece.subarray(i * LARGE_PAGE_BYTES, i * LARGE_PAGE_BYTES + 1));
  }

  /** Writes a zero, and sees how much the process grows. */
  #hasLargePages(piece: Uint8Array): boolean {
    const before = this.#residentBytes();
    piece[piece.length >>> 1] = 0;
    return this.#residentBytes() - before > LARGE_PAGE_BYTES / 2;
  }
}
