/**
 * Keeps decoded records with many fields fast, such as the rows of a table.
 *
 * V8 makes a dictionary of an object that gets its 20th field by `record[name] = value`, unless the hidden
 * class for that exists. A dictionary takes five times the memory, and a hundred times as long to spread.
 * Code that has met one stays slow for all other rows. So the hidden class is made first, by a template.
 *
 * @module
 */

import { sum } from "../../internal/sum.ts";
import { areSameNames, define, isIndex } from "./plain_data.ts";

const FIELDS_MIN = 20;
/** Of an object with more, V8 makes a dictionary in any case. */
export const FIELDS_MAX = 128;

/** Peers choose the names, so kinds are limited, and the characters of each. The oldest kind goes. */
export const KINDS_MAX = 64;
const NAMES_LENGTH_MAX = 8192;

/**
 * Objects such as counts of words have other names each time, and a hidden class takes long to make. So each
 * record earns a credit, and a new kind costs so many: a prime, so that kinds that take turns are seen.
 */
export const KIND_CREDITS = 127;
/** Enough for the first rows of several tables. */
const CREDITS_MAX = 16 * KIND_CREDITS;

/** Whether a record with so many fields needs {@linkcode WideRecords}. */
export function isWide(fields: number): boolean {
  return fields >= FIELDS_MIN && fields <= FIELDS_MAX;
}

/** The kinds of wide records that were learnt last. */
export class WideRecords {
  /** Nothing reads a template: it keeps the hidden class alive. */
  readonly #kinds: { readonly names: readonly string[]; readonly template: object }[] = [];
  #credits = CREDITS_MAX;

  /** Prepares for a record that is still empty. */
  expect(names: readonly string[]): void { // hot: per record
    if (this.#earn()) this.#learn(names);
  }

  /** Returns a record that was just filled, or a fast copy if it is the first of its kind. */
  adopt(record: Record<string, unknown>): Record<string, unknown> { // hot: per record
    if (!this.#earn()) return record;
    const names = Object.keys(record);
    return this.#learn(names) ? templateOf(names, record) : record;
  }

  /** Returns whether there are credits for a new kind. */
  #earn(): boolean {
    if (this.#credits < CREDITS_MAX) this.#credits++;
    return this.#credits >= KIND_CREDITS;
  }

  /** Returns whether it has added a kind. */
  #learn(names: readonly string[]): boolean {
    for (const kind of this.#kinds) if (areSameNames(kind.names, names)) return false;
    this.#credits -= KIND_CREDITS;
    if (names.some(isIndex) || sum(names, ({ length }) => length) > NAMES_LENGTH_MAX) return false;
    if (this.#kinds.unshift({ names, template: templateOf(names) }) > KINDS_MAX) this.#kinds.pop();
    return true;
  }
}

/** Those of all decoders of this thread. */
export const wideRecords: WideRecords = new WideRecords();

/** Returns a fast record. Without `values` its fields are null, so its hidden class suits any values. */
export function templateOf(
  names: readonly string[],
  values?: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const record = {};
  for (const name of names) define(record, name, values === undefined ? null : values[name]);
  return record;
}
