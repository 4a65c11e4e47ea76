/**
 * Reads texts that lie close together, such as the lines of a file (`docs/decisions/0156-texts-in-bulk.md`).
 * A call of `TextDecoder` takes longer than to decode a line. So some kilobytes are decoded at once, the
 * *window*, and the texts are slices of that.
 *
 * @module
 */

/** For a longer text a call hardly matters. */
const TEXT_BYTES_MAX = 512;
const WINDOW_BYTES = 8192;
/** Number of close texts that must have come before a window is made. */
const STREAK_MIN = 8;
/** The top bit of each byte of a word. ASCII has none. */
const TOP_BITS = 0x80808080;

const decoder = new TextDecoder();
const words = new Int32Array(WINDOW_BYTES / 4);
const scratch = new Uint8Array(words.buffer);

let isAllowed = false;

/** Decodes with windows. A slice keeps its whole window, so this is not for values that live long. */
export function withTextWindows<T>(decode: () => T): T {
  isAllowed = true;
  try {
    return decode();
  } finally {
    isAllowed = false;
  }
}

/** Whether texts that are decoded now may be slices of a longer one. */
export function mayKeepWindows(): boolean {
  return isAllowed;
}

/** The window of one value. */
export class TextWindow {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #text = "";
  /** Where it begins in the bytes. */
  #start = 0;
  /** Where the last text ended, and the number of close ones up to there. */
  #end = 0;
  #streak = 0;

  /** Returns one for the bytes of a value, if they are many, within {@linkcode withTextWindows}. */
  static of(bytes: Uint8Array): TextWindow | undefined { // hot: per value
    return isAllowed && bytes.length > 2 * WINDOW_BYTES ? new TextWindow(bytes) : undefined;
  }

  /** Texts must be read in their order. */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Returns the next text, of four bytes or more; undefined if it is to be decoded by itself. */
  read(at: number, count: number): string | undefined { // hot: per string
    if (count > TEXT_BYTES_MAX || !this.#isAscii(at, count)) return undefined;
    const isClose = at - this.#end <= count; // what is between them takes heap, too
    this.#streak = isClose ? this.#streak + 1 : 0;
    this.#end = at + count;
    if (this.#end > this.#start + this.#text.length) {
      if (this.#streak < STREAK_MIN) return undefined;
      this.#moveTo(at);
    }
    return this.#text.slice(at - this.#start, this.#end - this.#start);
  }

  #isAscii(at: number, count: number): boolean { // hot: per string
    const view = this.#view;
    const last = at + count - 4;
    let bits = view.getInt32(last, true);
    for (let i = at; i < last; i += 4) bits |= view.getInt32(i, true);
    return (bits & TOP_BITS) === 0;
  }

  #moveTo(at: number): void {
    const bytes = this.#bytes.subarray(at, at + WINDOW_BYTES);
    scratch.set(bytes);
    for (let i = 0; i < words.length; i++) (words[i] as number) &= ~TOP_BITS; // each byte gives one character
    this.#text = decoder.decode(scratch.subarray(0, bytes.length));
    this.#start = at;
  }
}
