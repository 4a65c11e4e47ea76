/** What CSV and Parquet share about the option `columns`: types, and matching names to a file's. */

import type { ColumnType } from "./format.ts";
import { type Declared, parseParquetType } from "./parquet_columns.ts";
import { quoted } from "./reader.ts";

/** A value does not fit its column. The message continues a sentence that begins with the value. */
export class BadValue {
  /**
   * @param isAmbiguous Whether the value has two readings, or needs another type. The row is then not bad,
   * and is never skipped.
   */
  constructor(readonly message: string, readonly isAmbiguous: boolean = false) {}
}

/** A date or number has two readings, so the program must choose one. */
export class TwoReadings extends BadValue {
  constructor(message: string) {
    super(message, true);
  }
}

/** Parses a column type that its option's validator has accepted. */
export function parseType(type: ColumnType): Declared {
  return parseParquetType(type) as Declared;
}

/**
 * Returns a search in a file's `names`. It gives the indexes of the names that equal `wanted`, or else of
 * those that differ from it only in case or spacing.
 */
export function nameSearch(names: readonly string[]): (wanted: string) => number[] {
  const similar = Map.groupBy(names.keys(), (index) => simplified(names[index] as string));
  return (wanted) => {
    const loose = similar.get(simplified(wanted)) ?? [];
    const exact = loose.filter((index) => names[index] === wanted);
    return exact.length > 0 ? exact : loose;
  };
}

/** Returns the index of each wanted column among a file's `names`, or the reason why one has none. */
export function locateColumns(names: readonly string[], wanted: readonly string[]): number[] | string {
  const search = nameSearch(names);
  const indexes = new Set<number>();
  for (const name of wanted) {
    const [index, second] = search(name);
    if (index === undefined || second !== undefined || indexes.has(index)) {
      const all = names.slice(0, 30).map(quoted).join(", ") + (names.length > 30 ? ", …" : "");
      return `the file has ${second === undefined ? "no" : "more than one"} column ${
        quoted(name)
      }. It has ${all}.`;
    }
    indexes.add(index);
  }
  return [...indexes];
}

/**
 * Returns the index in `known` of each of `fields`, or -1. Equal names match first, and then names that
 * differ only in case or spacing, if that is unambiguous.
 */
export function placesIn(known: readonly { name: string }[], fields: readonly { name: string }[]): number[] {
  if (known.length === fields.length && known.every(({ name }, i) => name === fields[i]?.name)) {
    return [...known.keys()];
  }
  const [inKnown, inFields] = [known, fields].map((all) => nameSearch(all.map(({ name }) => name)));
  return fields.map(({ name }) => {
    const [index = -1, second] = inKnown?.(name) ?? [];
    const back = index < 0 || second !== undefined ? [] : inFields?.(known[index]?.name ?? "") ?? [];
    return back.length === 1 && fields[back[0] as number]?.name === name ? index : -1;
  });
}

/** Returns an object to copy for each row. Its properties exist, so even `__proto__` can be assigned. */
export function rowTemplate(names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, null]));
}

function simplified(name: string): string {
  return name.normalize().toLowerCase().replace(/[\s_-]+/g, "");
}
