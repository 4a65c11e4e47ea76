/**
 * As much of Thrift's compact protocol as it takes to find the parts of a Parquet file. hyparquet does not
 * export its own.
 */

/** The integers and structs of a struct, by field number. Only integers below 2^53 are exact. */
export interface Struct {
  readonly [field: number]: number | Struct | undefined;
}

/** The bytes end within a value. */
export class IncompleteError extends Error {}

const Type = {
  true: 1,
  false: 2,
  byte: 3,
  i16: 4,
  i32: 5,
  i64: 6,
  double: 7,
  binary: 8,
  list: 9,
  struct: 12,
};

/** Reads values from bytes. */
export class ThriftReader {
  offset: number;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array, offset = 0) {
    this.#bytes = bytes;
    this.offset = offset;
  }

  /** Reads a struct, or only the fields before the value of the field `until`. */
  struct(until?: number): Struct {
    const values: Record<number, number | Struct> = {};
    for (let field = 0, head = this.#byte(); head !== 0; head = this.#byte()) {
      field = head >> 4 === 0 ? this.#integer() : field + (head >> 4);
      if (field === until) break;
      const value = this.#value(head & 15);
      if (value !== undefined) values[field] = value;
    }
    return values;
  }

  /** Reads the header of a list. */
  list(): { readonly length: number; readonly type: number } {
    const head = this.#byte();
    return { length: head >> 4 === 15 ? this.varint() : head >> 4, type: head & 15 };
  }

  /** Reads an unsigned integer. */
  varint(): number {
    for (let value = 0, weight = 1;; weight *= 128) {
      const byte = this.#byte();
      value += (byte & 127) * weight;
      if (byte < 128) return value;
    }
  }

  #value(type: number): number | Struct | undefined {
    if (type >= Type.i16 && type <= Type.i64) return this.#integer();
    if (type === Type.struct) return this.struct();
    if (type === Type.byte || type === Type.double) this.offset += type === Type.byte ? 1 : 8;
    else if (type === Type.binary) this.offset = this.varint() + this.offset;
    else if (type === Type.list) {
      const list = this.list();
      for (let i = 0; i < list.length; i++) list.type <= Type.byte ? this.#byte() : this.#value(list.type);
    } else if (type !== Type.true && type !== Type.false) throw new Error("a header is damaged");
    if (this.offset > this.#bytes.length) throw new IncompleteError("a header is incomplete");
    return undefined;
  }

  #integer(): number {
    const zigzag = this.varint();
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
  }

  #byte(): number {
    const byte = this.#bytes[this.offset++];
    if (byte === undefined) throw new IncompleteError("a header is incomplete");
    return byte;
  }
}

/** Returns the header of a list of `length` structs. */
export function structListHeader(length: number): number[] {
  return length < 15 ? [length << 4 | Type.struct] : [0xf0 | Type.struct, ...varint(length)];
}

/** Returns Parquet's `OffsetIndex` with one `PageLocation`. */
export function offsetIndexOf(offset: number, size: number, firstRow: number): Uint8Array {
  const location = [...next(Type.i64, offset), ...next(Type.i32, size), ...next(Type.i64, firstRow), 0];
  return Uint8Array.from([0x10 | Type.list, ...structListHeader(1), ...location, 0]);
}

/**
 * Returns Parquet's `PageHeader` for a data page of version 2 with `size` bytes. It is marked as
 * uncompressed, so it is valid in a chunk with any codec.
 *
 * @param fields The integers of `DataPageHeaderV2`, in order.
 */
export function dataPageHeaderOf(size: number, fields: readonly number[]): Uint8Array {
  const integers = (values: readonly number[]) => values.flatMap((value) => next(Type.i32, value));
  const [kind, details] = [3, [...integers(fields), 0x10 | Type.false, 0]];
  return Uint8Array.from([...integers([kind, size, size]), 0x50 | Type.struct, ...details, 0]);
}

/** Encodes an integer as the field after the previous one. */
function next(type: number, value: number): number[] {
  return [0x10 | type, ...varint(2 * value)];
}

/** Encodes an unsigned integer. */
export function varint(value: number): number[] {
  return value < 128 ? [value] : [value % 128 | 128, ...varint(Math.floor(value / 128))];
}
