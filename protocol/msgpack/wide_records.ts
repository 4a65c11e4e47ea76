/**
 * Keeps decoded records with many fields, such as table rows, out of V8's slow dictionary mode.
 *
 * V8 turns an object into a dictionary when it gets its 20th field by `record[name] = value`, unless the
 * hidden class already exists. A dictionary takes 5 times the memory and is 100 times slower to spread, and
 * code that has seen one stays slow for all other rows. So a template object creates the hidden class first.
 */

import { sum } from "../../internal/sum.ts";
import { areSameNames, define, isIndex } from "./plain_data.ts";

const FIELDS_MIN = 20;
/** V8 always makes a dictionary of an object with more fields than this. */
export const FIELDS_MAX = 128;

/**
 * Maximum number of cached shapes, and maximum total characters of the field names of one shape. Both are
 * limited because peers choose the names. When the cache is full, the oldest shape is evicted.
 */
export const SHAPES_MAX = 64;
const NAMES_LENGTH_MAX = 8192;

/**
 * The cost of adding a shape (a list of field names) to the cache, in credits; each decoded record earns one
 * credit. This limits the rate of new shapes, because a hidden class is slow to create, and objects such as
 * word counts never repeat their names. The cost is a prime, so that when records alternate between shapes,
 * each shape eventually gets added.
 */
export const SHAPE_CREDITS = 127;
/**
 * Maximum number of credits that can be saved up. It is enough to add the shapes of several tables at their
 * first rows.
 */
const CREDITS_MAX = 16 * SHAPE_CREDITS;

/** Whether a record with this number of fields needs {@linkcode WideRecords}. */
export function isWide(fields: number): boolean {
  return fields >= FIELDS_MIN && fields <= FIELDS_MAX;
}

/** A cache of the most recently learned shapes of wide records. */
export class WideRecords {
  /** The templates are never read: they only keep their hidden classes alive. */
  readonly #shapes: { readonly names: readonly string[]; readonly template: object }[] = [];
  #credits = CREDITS_MAX;

  /** Creates the hidden class for a record that is about to get these fields. */
  expect(names: readonly string[]): void { // hot: per record
    if (this.#earn()) this.#learn(names);
  }

  /**
   * Returns a newly decoded record. If it is the first with its field names, returns a copy that is not in
   * V8's dictionary mode instead.
   */
  adopt(record: Record<string, unknown>): Record<string, unknown> { // hot: per record
    if (!this.#earn()) return record;
    const names = Object.keys(record);
    return this.#learn(names) ? templateOf(names, record) : record;
  }

  /** Earns one credit, and returns whether there are enough for a new shape. */
  #earn(): boolean {
    if (this.#credits < CREDITS_MAX) this.#credits++;
    return this.#credits >= SHAPE_CREDITS;
  }

  /** Adds a shape unless it is known or unsuitable. Returns whether it was added. */
  #learn(names: readonly string[]): boolean {
    for (const shape of this.#shapes) if (areSameNames(shape.names, names)) return false;
    this.#credits -= SHAPE_CREDITS;
    if (names.some(isIndex) || sum(names, ({ length }) => length) > NAMES_LENGTH_MAX) return false;
    if (this.#shapes.unshift({ names, template: templateOf(names) }) > SHAPES_MAX) this.#shapes.pop();
    return true;
  }
}

/** The cache that all decoders of this thread share. */
export const wideRecords: WideRecords = new WideRecords();

/**
 * Builds a record that is not in V8's dictionary mode. If `values` is omitted, all fields are null, which
 * gives a hidden class that fits values of any type.
 */
export function templateOf(
  names: readonly string[],
  values?: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const record = {};
  for (const name of names) define(record, name, values === undefined ? null : values[name]);
  return record;
}
