/**
 * Transposes records with the same field names into one column per field, and back (`format.ts`).
 * Records of a cached shape use its generated functions, with the same result.
 */

import { define } from "../../msgpack/plain_data.ts";
import { shapeCacheFor, type SplitRecords } from "../../msgpack/record_shapes.ts";
import { isWide, wideRecords } from "../../msgpack/wide_records.ts";

type Fields = Record<string, unknown>;

/** The values of one field in all records: a typed array if they are all numbers. */
export type FieldColumn = readonly unknown[] | Float64Array | Int32Array | Uint8Array;

/** Returns one column per name. Numbers go into the smallest typed array that holds them exactly. */
export function splitRecords(records: readonly object[], names: readonly string[]): FieldColumn[] {
  const count = records.length;
  const split: SplitRecords = { numbers: new Float64Array(names.length * count), others: [] };
  const shape = shapeCacheFor(names.length)?.named(names, count);
  if (shape === undefined) splitByNames(records, names, split);
  else shape.split(records, split);
  return names.map((_, field) => {
    const numbers = split.numbers.subarray(field * count, (field + 1) * count);
    const others = split.others[field];
    return others === undefined ? narrowed(numbers) : fillHoles(others, numbers);
  });
}

function splitByNames(
  records: readonly object[],
  names: readonly string[],
  { numbers, others }: SplitRecords,
) {
  const count = records.length;
  for (let i = 0; i < count; i++) { // hot: per record
    for (let field = 0; field < names.length; field++) {
      const value = (records[i] as Fields)[names[field] as string];
      if (typeof value === "number") numbers[field * count + i] = value;
      else (others[field] ??= new Array<unknown>(count))[i] = value;
    }
  }
}

function narrowed(numbers: Float64Array): FieldColumn {
  let bits = 0;
  for (let i = 0; i < numbers.length; i++) { // hot: per value
    const value = numbers[i] as number;
    if (!Object.is(value | 0, value)) return numbers;
    bits |= value;
  }
  return bits >>> 8 === 0 ? new Uint8Array(numbers) : new Int32Array(numbers);
}

function fillHoles(others: unknown[], numbers: Float64Array): unknown[] {
  for (let i = 0; i < others.length; i++) { // hot: per value
    if (others[i] === undefined && !(i in others)) others[i] = numbers[i];
  }
  return others;
}

/** Builds `count` records from their columns. */
export function joinRecords(
  columns: readonly FieldColumn[],
  names: readonly string[],
  count: number,
): object[] {
  const shape = shapeCacheFor(names.length)?.named(names, count);
  if (shape === undefined) return joinByNames(columns, names, count);
  return shape.join(columns, count);
}

function joinByNames(columns: readonly FieldColumn[], names: readonly string[], count: number): object[] {
  const hasInherited = names.some((name) => name in Object.prototype);
  const records: object[] = [];
  for (let i = 0; i < count; i++) { // hot: per record
    if (isWide(names.length)) wideRecords.expect(names);
    const record: Fields = {};
    for (let field = 0; field < names.length; field++) {
      const value = columns[field]?.[i];
      if (hasInherited) define(record, names[field] as string, value);
      else record[names[field] as string] = value;
    }
    records.push(record);
  }
  return records;
}
