/**
 * Where rows come from, for the errors of the user's functions. A batch of rows has a function that finds the
 * place of a row, so that a place costs nothing until it is needed.
 */

import { printable } from "../../../internal/escape_for_display.ts";

/** A file, or a part of one, in which rows are numbered. */
export interface Origin {
  /** The file's path or URL, without secrets. */
  readonly path: string;
  /** What the numbers count. */
  readonly unit: "line" | "row" | "element" | "index";
  /** The byte of the content at which counting begins, if that is not the start of the file. */
  readonly offset?: number;
  /** Set for rows that `mapBatches` has made. Their number is that of the first row of their batch. */
  readonly isOfBatch?: true;
}

/** The place of a row. */
export type Place = readonly [origin: Origin, number: number];

/** Returns the place of the row at `index` in a batch; undefined if it is not known. */
export type Locator = (index: number) => Place | undefined;

/** The places of a batch as plain data. `runs` has triples: an origin's index or -1, a number, a length. */
export interface PackedPlaces {
  readonly origins: readonly Origin[];
  readonly runs: readonly number[];
}

const locators = new WeakMap<readonly unknown[], Locator>();
const NOWHERE: Locator = () => undefined;

/** Gives a batch its locator, and returns the batch. */
export function located(rows: unknown[], locator: Locator): unknown[] {
  if (locator !== NOWHERE) locators.set(rows, locator);
  return rows;
}

/** Returns the locator of a batch. */
export function locatorOf(rows: readonly unknown[]): Locator {
  return locators.get(rows) ?? NOWHERE;
}

/** Returns the locator of a batch whose row `i` comes from the row `indexOf(i)` of another. */
export function derived(locator: Locator, indexOf: (index: number) => number): Locator {
  return locator === NOWHERE ? NOWHERE : (index) => locator(indexOf(index));
}

/** Returns the rows of a batch from `start` up to `end`, with their places. */
export function sliceOf(rows: readonly unknown[], start: number, end: number): unknown[] {
  return located(rows.slice(start, end), derived(locatorOf(rows), (index) => start + index));
}

/** Returns the places of a batch as plain data; undefined if it has none. */
export function packPlaces(rows: readonly unknown[]): PackedPlaces | undefined {
  const locate = locatorOf(rows);
  if (locate === NOWHERE) return undefined;
  const [origins, runs]: [Origin[], number[]] = [[], []];
  let [last, next]: [Origin | undefined, number] = [undefined, NaN];
  for (let i = 0; i < rows.length; i++) { // hot: per row
    const place = locate(i);
    const origin = place?.[0];
    const number = place?.[1] ?? i;
    if (origin === last && number === next) (runs[runs.length - 1] as number)++;
    else {
      if (origin !== undefined && origin !== origins.at(-1)) origins.push(origin);
      runs.push(origin === undefined ? -1 : origins.length - 1, number, 1);
    }
    last = origin;
    next = number + 1;
  }
  return { origins, runs };
}

/** Returns the locator of packed places. It is fastest for ascending indexes. */
export function unpackPlaces({ origins, runs }: PackedPlaces): Locator {
  let [at, first] = [0, 0];
  return (index) => {
    if (index < first) [at, first] = [0, 0];
    for (; index >= first + (runs[at + 2] as number); at += 3) first += runs[at + 2] as number;
    const origin = origins[runs[at] as number];
    return origin && [origin, (runs[at + 1] as number) + index - first];
  };
}

const batchOrigins = new WeakMap<Origin, Origin>();

/** Returns the place of a batch, given that of its first row. */
export function batchPlace([origin, number]: Place): Place {
  if (!batchOrigins.has(origin)) batchOrigins.set(origin, { ...origin, isOfBatch: true });
  return [batchOrigins.get(origin) as Origin, number];
}

/** Returns a text such as `docs/a.ndjson, line 7`. */
export function placeText([{ path, unit, offset, isOfBatch }, number]: Place): string {
  const start = offset === undefined ? "" : ` counting from byte ${offset}`;
  return `${isOfBatch ? "the batch from " : ""}${printable(path)}, ${unit} ${number}${start}`;
}
