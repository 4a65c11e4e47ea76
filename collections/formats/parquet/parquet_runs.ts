/**
 * Parquet's levels and dictionary indexes: integers of a few bits, in runs of one value or of packed values
 * (`Encodings.md`, "RLE").
 */

import { ThriftReader, varint } from "./thrift.ts";

/** Reads integers one at a time. Those of no bits are all 0, and are not stored. */
export class RunReader {
  /** Bits per integer. */
  readonly width: number;
  readonly #bytes: Uint8Array;
  readonly #heads: ThriftReader;
  /** The number of integers left in the current run, and the next of them. */
  #left: number;
  #value = 0;
  /** In a packed run, the index of the bit after `#value`; else -1. */
  #bit = -1;

  /** @param offset Where the first run begins. */
  constructor(bytes: Uint8Array, width: number, offset = 0) {
    this.width = width;
    this.#bytes = bytes;
    this.#heads = new ThriftReader(bytes, offset);
    this.#left = width === 0 ? Infinity : 0;
  }

  /** Reads the levels at the start of `bytes`, where they follow their length as in a page of version 1. */
  static ofLevels(bytes: Uint8Array, highest: number): RunReader {
    const end = highest === 0 ? 0 : 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
    return new RunReader(bytes.subarray(0, end), 32 - Math.clz32(highest), 4);
  }

  /** Reads plain booleans, which are one packed run without a head. */
  static ofBits(bytes: Uint8Array): RunReader {
    const reader = new RunReader(bytes, 1);
    reader.#beginPacked(bytes.length);
    return reader;
  }

  /** The offset after its last run. */
  get end(): number {
    return this.#bytes.length;
  }

  /** Returns the next integer without passing it. */
  peek(): number {
    while (this.#left === 0) {
      const head = this.#heads.varint();
      if (head % 2 === 1) this.#beginPacked((head - 1) / 2);
      else {
        [this.#left, this.#value, this.#bit] = [head / 2, this.#valueAt(8 * this.#heads.offset), -1];
        this.#heads.offset += Math.ceil(this.width / 8);
      }
    }
    // The last group of a packed run may be cut short, so only an integer that is used must be there.
    if (this.#bit > 8 * this.#bytes.length) throw new Error("a page is incomplete");
    return this.#value;
  }

  /** Returns the next integer. */
  next(): number { // hot: per value
    const value = this.peek();
    if (--this.#left > 0 && this.#bit >= 0) this.#unpack();
    return value;
  }

  /** Whether one of the next `count` integers is below `limit`. It passes them, or some of them. */
  hasBelow(limit: number, count: number): boolean {
    while (count > 0) { // hot: per run, or per packed value
      if (this.next() < limit) return true;
      count--;
      if (this.#bit < 0) [count, this.#left] = [count - this.#left, 0];
    }
    return false;
  }

  #beginPacked(groups: number): void {
    [this.#left, this.#bit] = [8 * groups, 8 * this.#heads.offset];
    this.#heads.offset += groups * this.width;
    this.#unpack();
  }

  #unpack(): void {
    this.#value = this.#valueAt(this.#bit);
    this.#bit += this.width;
  }

  #valueAt(bit: number): number {
    let [value, index] = [0, Math.floor(bit / 8)];
    for (let shift = -(bit % 8); shift < this.width; shift += 8) {
      const byte = this.#bytes[index++] ?? 0;
      value |= shift < 0 ? byte >> -shift : byte << shift;
    }
    return value & -1 >>> 32 - this.width;
  }
}

/** Writes integers as runs of one value. */
export class RunWriter {
  readonly #width: number;
  readonly #bytes: number[] = [];
  #value = 0;
  #count = 0;

  /** @param width Bits per integer. */
  constructor(width: number) {
    this.#width = width;
  }

  /** Appends an integer. */
  add(value: number): void { // hot: per value
    if (value !== this.#value) this.#endRun();
    this.#value = value;
    this.#count++;
  }

  /** Returns all runs. */
  finish(): Uint8Array {
    this.#endRun();
    return new Uint8Array(this.#bytes);
  }

  #endRun(): void {
    if (this.#count === 0 || this.#width === 0) return;
    for (const byte of varint(2 * this.#count)) this.#bytes.push(byte);
    for (let bit = 0; bit < this.#width; bit += 8) this.#bytes.push(this.#value >> bit & 255);
    this.#count = 0;
  }
}
