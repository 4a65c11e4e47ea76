/** What the writable formats share: their interface, and the checks that keep them from losing data. */

import type { PartFile, Sink } from "./format.ts";
import { rawJSON } from "./json.ts";
import { quoted } from "./reader.ts";

/** Rows in batches, none of them empty. */
export type Batches = AsyncIterable<readonly unknown[]> | Iterable<readonly unknown[]>;

/** How one file is written, and what the encoder has found. */
export interface Encoding extends Pick<Sink, "options" | "order"> {
  escaped: PartFile["escaped"];
  needsManifest: boolean;
  columns: PartFile["columns"];
}

/** Turns rows into the bytes of one file. */
export type Encoder = (batches: Batches, encoding: Encoding) => AsyncGenerator<Uint8Array>;

/** A row can't be written without loss. */
export class BadRowError extends Error {}

/** The columns of a part, and how to get their values from a row. */
export class Table {
  readonly names: readonly string[];
  /** Set if the columns come from the first row, so that a property outside them would be lost. */
  readonly #inferred: ReadonlySet<string> | undefined;

  constructor({ options: { columns }, order = [] }: Encoding, firstRow: unknown) {
    const names = Array.isArray(columns) ? columns : Object.keys(columns ?? asObject(firstRow));
    // An object lists names such as "2024" first, so restore the order of the source.
    const isReordered = columns === undefined && names.some((name) => /^\d+$/.test(name));
    const [own, known] = [new Set(names), new Set(order)];
    this.names = isReordered ? [...order.filter((name) => own.has(name)), ...own.difference(known)] : names;
    this.#inferred = columns === undefined ? new Set(this.names) : undefined;
    if (this.names.length === 0) {
      throw new BadRowError("the first row has no properties to write. Pass columns.");
    }
  }

  /** Returns a row's values in column order. With given columns, a row may be an array of them. */
  valuesOf(row: unknown): readonly unknown[] {
    if (Array.isArray(row) && this.#inferred === undefined) {
      if (row.length === this.names.length) return row;
      throw new BadRowError(`a row has ${row.length} values for ${this.names.length} columns.`);
    }
    const object = asObject(row);
    if (this.#inferred !== undefined) {
      for (const name in object) {
        if (this.#inferred.has(name)) continue;
        throw new BadRowError(
          `a row has the property ${quoted(name)}, which the first row lacks. Pass columns.`,
        );
      }
    }
    return this.names.map((name) =>
      name in Object.prototype && !Object.hasOwn(object, name) ? null : object[name]
    );
  }
}

/** Like `JSON.stringify`, but writes a `bigint` as its digits, and refuses what JSON would silently lose. */
export function toJson(value: unknown): string {
  return checkJson(value, 0)
    ? JSON.stringify(value, (_, part) => typeof part === "bigint" ? rawJSON(String(part)) : part)
    : JSON.stringify(value);
}

/** Estimates the bytes of a value. */
export function sizeOf(value: unknown, depth = 0): number { // hot: per value
  if (typeof value === "string") return 8 + value.length;
  if (typeof value !== "object" || value === null || value instanceof Date) return 8;
  if (ArrayBuffer.isView(value)) return 8 + value.byteLength;
  if (depth > 500) throw new BadRowError("a row contains itself, or is nested more than 500 levels deep.");
  if ("toJSON" in value) return 64;
  let bytes = 8;
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    bytes += 8 + sizeOf(part, depth + 1);
  }
  return bytes;
}

/** Names the type of a value for a message. */
export function typeName(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  return `a value of type ${typeof value === "object" ? value.constructor?.name ?? "Object" : typeof value}`;
}

/** Throws if JSON can't hold `value`. Returns whether it contains a `bigint`. */
function checkJson(value: unknown, depth: number): boolean {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return false;
  if (typeof value === "bigint") return true;
  if (typeof value === "number" || value instanceof Date) {
    if (Number.isFinite(Number(value))) return false;
    throw new BadRowError(`JSON can't hold ${value}. Replace it, for example with null.`);
  }
  if (depth > 500) throw new BadRowError("a row contains itself, or is nested more than 500 levels deep.");
  if (typeof value === "object" && "toJSON" in value) return false;
  if (!Array.isArray(value) && !isRecord(value)) {
    throw new BadRowError(`JSON can't hold ${typeName(value)}. Convert it to an array or a plain object.`);
  }
  let hasBigint = false;
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (part !== undefined && checkJson(part, depth + 1)) hasBigint = true;
  }
  return hasBigint;
}

/** Whether a value is an object whose data is in its properties, unlike an array, `Map` or `Date`. */
function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Returns a row that must be an object. */
export function asObject(row: unknown): Record<string, unknown> {
  if (isRecord(row)) return row;
  const advice = Array.isArray(row) ? "Name its values with the option columns." : "Map it to an object.";
  throw new BadRowError(`a row is ${typeName(row)}. ${advice}`);
}
