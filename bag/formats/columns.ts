/**
 * What CSV and Parquet share about the option `columns`: types, and matching names to a file's.
 *
 * @module
 */

import type { ColumnType, ColumnValues } from "./format.ts";
import { quoted } from "./reader.ts";

/** A value does not fit its column. The message continues a sentence that begins with the value. */
export class BadValue {
  /** @param isAmbiguous Whether the value has two readings. The row is then not bad, and is never skipped. */
  constructor(readonly message: string, readonly isAmbiguous: boolean = false) {}
}

/** Separates a column type from its `?`. */
export function parseType(type: ColumnType): { base: keyof ColumnValues; isNullable: boolean } {
  return { base: type.replace("?", "") as keyof ColumnValues, isNullable: type.endsWith("?") };
}

/** Returns the indexes of the names that equal `wanted`, or else those that differ in case or spacing. */
export function matchingNames(names: readonly string[], wanted: string): number[] {
  const indexes = (isMatch: (name: string) => boolean) =>
    names.flatMap((name, i) => isMatch(name) ? [i] : []);
  const exact = indexes((name) => name === wanted);
  const loose = simplified(wanted);
  return exact.length > 0 ? exact : indexes((name) => simplified(name) === loose);
}

/** Returns the index of each wanted column among a file's `names`, or the reason why one has none. */
export function locateColumns(names: readonly string[], wanted: readonly string[]): number[] | string {
  const indexes: number[] = [];
  for (const name of wanted) {
    const [index, second] = matchingNames(names, name);
    if (index === undefined || second !== undefined || indexes.includes(index)) {
      const all = names.slice(0, 30).map(quoted).join(", ") + (names.length > 30 ? ", …" : "");
      return `the file has ${second === undefined ? "no" : "more than one"} column ${
        quoted(name)
      }. It has ${all}.`;
    }
    indexes.push(index);
  }
  return indexes;
}

/** Returns an object to copy for each row. Its properties exist, so even `__proto__` can be assigned. */
export function rowTemplate(names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, null]));
}

function simplified(name: string): string {
  return name.normalize().toLowerCase().replace(/[\s_-]+/g, "");
}
