/** The low-level pickle writer: opcodes and scalar values. */

import { codeAt } from "../../internal/char_code_at.ts";
import { joinBytes } from "../framing/payload_shards.ts";
import { encodePythonString } from "./strings.ts";
import { SerializationError } from "../msgpack/serialized.ts";

const BLOCK_BYTES = 64 * 1024;
/**
 * Maximum length of a byte array or string that is copied into the block. It leaves room for 3 bytes per
 * character.
 */
const COPIED_LENGTH = BLOCK_BYTES / 4;
/** Up to this length a loop over the characters is as fast as `TextEncoder.encodeInto`, or faster. */
const LOOP_LENGTH = 64;

const textEncoder = new TextEncoder();

/**
 * Collects small values in a reusable block, and keeps a copy of each full block. A growing buffer would copy
 * large values several times, and end up larger than the pickle.
 */
export class ByteWriter {
  readonly #block = new Uint8Array(BLOCK_BYTES);
  readonly #view = new DataView(this.#block.buffer);
  #length = 0;
  /** The output that precedes the current block. */
  #parts: Uint8Array[] = [];

  /** Writes an opcode, or another single byte. */
  byte(byte: number): void { // hot: per value
    this.#block[this.#take(1)] = byte;
  }

  /** Writes an opcode whose argument has 32 bits. */
  wide(opcode: number, argument: number): void {
    const at = this.#take(5);
    this.#block[at] = opcode;
    this.#view.setUint32(at + 1, argument, true);
  }

  /** Writes a safe integer as int, and any other number as float. */
  number(value: number): void { // hot: per value
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) {
      const at = this.#take(9);
      this.#block[at] = 0x47; // BINFLOAT
      this.#view.setFloat64(at + 1, value);
    } else if (value >= 0 && value < 0x100) {
      this.byte(0x4b); // BININT1
      this.byte(value);
    } else if (value === (value | 0)) this.wide(0x4a, value); // BININT
    else this.#safeLong(value);
  }

  /**
   * Like {@linkcode ByteWriter.long}, for safe integers such as timestamps. It avoids bigints, which are 10
   * times slower.
   */
  #safeLong(value: number): void {
    let count = 5;
    for (let limit = 2 ** 39; value >= limit || value < -limit; limit *= 0x100) count++;
    this.byte(0x8a); // LONG1
    this.byte(count);
    for (let i = 0, rest = value; i < count; i++, rest = Math.floor(rest / 0x100)) this.byte(rest & 0xff);
  }

  /**
   * Writes an int.
   *
   * @throws {SerializationError} If it has more than 255 bytes.
   */
  long(value: bigint): void {
    let count = 1;
    while (count < 0xff && BigInt.asIntN(8 * count, value) !== value) count++;
    if (BigInt.asIntN(8 * count, value) !== value) {
      throw new SerializationError("Cannot write a pickle: an integer needs more than 255 bytes");
    }
    this.byte(0x8a); // LONG1
    this.byte(count);
    for (let i = 0; i < count; i++) this.byte(Number((value >> BigInt(8 * i)) & 0xffn));
  }

  /** Writes a bytes object. It must not change until the pickle is finished. */
  binary(value: Uint8Array): void {
    this.wide(0x42, value.byteLength); // BINBYTES
    this.#add(value);
  }

  /** Writes a str. */
  text(value: string): void { // hot: per value
    if (value.length <= LOOP_LENGTH && this.#ascii(value)) return;
    if (value.length > COPIED_LENGTH || !value.isWellFormed()) {
      const bytes = encodePythonString(value);
      this.#stringHead(bytes.length);
      return this.#add(bytes);
    }
    this.#reserve(5 + 3 * value.length);
    const at = this.#length + 5; // leave space for the longer header
    const { written } = textEncoder.encodeInto(value, this.#block.subarray(at));
    this.#stringHead(written);
    if (this.#length < at) this.#block.copyWithin(this.#length, at, at + written);
    this.#length += written;
  }

  /** Writes a short string if it is ASCII, and returns whether it was. */
  #ascii(value: string): boolean {
    const { length } = value;
    this.#reserve(2 + length);
    const block = this.#block;
    const at = this.#length + 2;
    let bits = 0;
    for (let i = 0; i < length; i++) bits |= block[at + i] = codeAt(value, i);
    if (bits >= 0x80) return false;
    this.#stringHead(length);
    this.#length += length;
    return true;
  }

  #stringHead(count: number): void {
    if (count >= 0x100) return this.wide(0x58, count); // BINUNICODE
    this.byte(0x8c); // SHORT_BINUNICODE
    this.byte(count);
  }

  /** Returns the output and resets the writer. The caller owns the bytes. */
  finish(): Uint8Array<ArrayBuffer> {
    this.#flush();
    const parts = this.#parts;
    this.#parts = [];
    return joinBytes(parts) as Uint8Array<ArrayBuffer>; // never shared: `#flush` copied the last part
  }

  #add(bytes: Uint8Array): void {
    if (bytes.length <= COPIED_LENGTH) return this.#block.set(bytes, this.#take(bytes.length));
    this.#flush();
    this.#parts.push(bytes);
  }

  /** Reserves `count` bytes in the block for the caller to fill, and returns their position. */
  #take(count: number): number {
    this.#reserve(count);
    const at = this.#length;
    this.#length = at + count;
    return at;
  }

  #reserve(count: number): void {
    if (this.#length + count > BLOCK_BYTES) this.#flush();
  }

  #flush(): void {
    this.#parts.push(this.#block.slice(0, this.#length));
    this.#length = 0;
  }
}
