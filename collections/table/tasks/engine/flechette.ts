/** Loads Flechette, the library that encodes Arrow, and declares the part of its API that `toArrow` uses. */

import { importOptional } from "./optional_packages.ts";

/** The npm package. */
export const FLECHETTE = { name: "@uwdata/flechette", version: "2.8.1" } as const;

/** A data type of Arrow. */
export interface ArrowType {
  readonly typeId: number;
}

/** The values of a column in Arrow's layout, in batches. */
export interface ArrowColumn {
  readonly length: number;
}

/** The library's exports. */
export interface Flechette {
  readonly TimeUnit: Readonly<Record<"SECOND" | "MILLISECOND" | "MICROSECOND" | "NANOSECOND", number>>;
  binary(): ArrowType;
  bool(): ArrowType;
  dateDay(): ArrowType;
  decimal128(precision: number, scale: number): ArrowType;
  float32(): ArrowType;
  float64(): ArrowType;
  int(bits: number, isSigned: boolean): ArrowType;
  /** Of months, days and nanoseconds. */
  interval(): ArrowType;
  list(item: object): ArrowType;
  map(key: ArrowType, value: ArrowType): ArrowType;
  struct(fields: readonly object[]): ArrowType;
  time(unit: number): ArrowType;
  timestamp(unit: number, timeZone: string | null): ArrowType;
  utf8(): ArrowType;
  field(name: string, type: ArrowType): object;
  /** Makes one batch of the values that `visit` passes to `add`, or none if there are no values. */
  columnFromValues(visit: (add: (value: unknown) => void) => void, type: ArrowType): ArrowColumn;
  tableFromColumns(columns: readonly (readonly [name: string, column: ArrowColumn])[]): object;
  tableToIPC(table: object, options: { readonly format: "stream" }): Uint8Array;
}

let loaded: Flechette | undefined;

/**
 * Returns the library.
 *
 * @throws {Error} If the package is missing.
 */
export async function loadFlechette(): Promise<Flechette> {
  return loaded ??= await importOptional<Flechette>(FLECHETTE, "Table.toArrow needs a library for Arrow");
}
