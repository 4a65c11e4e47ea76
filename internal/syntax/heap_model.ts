/**
 * A model of the objects that a function makes, and of what may be in them. All objects that one expression
 * makes count as one. Nothing is ever taken out, so the order of the code does not matter.
 *
 * @module
 */

import type { SyntaxNode } from "./node.ts";

/** The objects that a value may be: a bit for each expression that makes some, and {@linkcode UNKNOWN}. */
export type Origins = bigint;

/** A primitive. */
export const NONE: Origins = 0n;
/** Any object: a part of an argument, or a new one whose way was not followed. */
export const UNKNOWN: Origins = 1n;
/** A function that is written in the source. It has the bit of {@linkcode UNKNOWN}, too. */
export const FUNCTION: Origins = 3n;

/** The key of a property that may be any; also of the values in a `Map` or `Set`. */
export const ANY = Symbol("any");
/** The key of what a literal has from `...other`. Properties that follow it replace those. */
export const SPREAD = Symbol("spread");
/** Where in an object something is. */
export type Key = string | typeof ANY | typeof SPREAD;

/** A record has no built-in methods that matter. A list gives its values to a loop, and a map gives pairs. */
export type Kind = "record" | "list" | "map";

/** Something that holds a value, such as a variable. */
export interface Cell {
  /** What it may be. */
  origins: Origins;
}

interface Content {
  readonly fields: Map<Key, Cell>;
  /** All fields together. */
  readonly all: Cell;
}

interface Made extends Content {
  readonly bit: Origins;
  readonly node: SyntaxNode;
  readonly kind: Kind;
  /** Keys that {@linkcode SPREAD} does not reach. */
  readonly replaced: Set<Key>;
}

const at = ({ fields }: Content, key: Key): Origins => fields.get(key)?.origins ?? NONE;

/** The objects of one function. */
export class Heap {
  /** Set whenever a cell gets more origins. Then what was read from it has to be read again. */
  hasGrown = false;
  /** Whether a function was given a name that the source does not show. Then any method may be that. */
  hasUnnamedMethods = false;
  /** Number of looks at objects so far. */
  steps = 0;
  readonly #objectsMax: number;
  readonly #objects = new Map<string, Made>();
  readonly #byOrigins = new Map<Origins, readonly Made[]>();
  /** What was put into unknown objects, which may be any of these. */
  readonly #anywhere: Content = { fields: new Map(), all: { origins: NONE } };

  /** @param objectsMax How many are told apart. All further ones count as one, whose content is unknown. */
  constructor(objectsMax: number) {
    this.#objectsMax = objectsMax;
  }

  /** Adds to what a cell may hold. */
  add(cell: Cell, origins: Origins): void {
    if ((cell.origins | origins) === cell.origins) return;
    cell.origins |= origins;
    this.hasGrown = true;
  }

  /** Returns the object that `node` makes, with `content` in it. If it makes several, `part` tells which. */
  make(node: SyntaxNode, kind: Kind, content: Origins, part = ""): Origins {
    const name = `${node.start} ${node.end} ${part}`;
    const isApart = this.#objects.has(name) || this.#objects.size < this.#objectsMax;
    const id = isApart ? name : "further";
    let made = this.#objects.get(id);
    if (made === undefined) {
      const bit = 4n << BigInt(this.#objects.size);
      const empty = { fields: new Map(), all: { origins: NONE }, replaced: new Set<Key>() };
      this.#objects.set(id, made = { bit, node, kind: isApart ? kind : "list", ...empty });
    }
    this.#put(made, ANY, isApart ? content : content | UNKNOWN);
    if (kind === "record") this.noteUnnamed(content);
    return made.bit;
  }

  /** Returns the pairs of a key and one of `values` that `node` makes. */
  pairs(node: SyntaxNode, values: Origins): Origins {
    const pair = this.make(node, "list", NONE, "pair");
    this.store(pair, "0", UNKNOWN);
    this.store(pair, "1", values);
    return pair;
  }

  /** Notes that a value becomes a property with a computed name. */
  noteUnnamed(value: Origins): void {
    if (!this.hasUnnamedMethods && (value & FUNCTION) === FUNCTION) {
      this.hasUnnamedMethods = this.hasGrown = true;
    }
  }

  /** Notes that a literal has `key` after its last spread. */
  replace(literal: Origins, key: Key): void {
    for (const made of this.#among(literal)) made.replaced.add(key);
  }

  /** Puts a value into objects. */
  store(objects: Origins, key: Key, value: Origins): void {
    if (value === NONE) return;
    if ((objects & UNKNOWN) !== NONE) this.#put(this.#anywhere, key, value);
    for (const made of this.#among(objects)) this.#put(made, key, value);
  }

  /** Returns what objects may have under a key. */
  load(objects: Origins, key: Key = ANY): Origins {
    let value = objects & UNKNOWN;
    for (const made of this.#among(objects)) {
      if (key === ANY) value |= made.all.origins | this.#anywhere.all.origins;
      else {
        value |= at(made, key) | at(made, ANY) | at(this.#anywhere, key);
        if (!made.replaced.has(key)) value |= at(made, SPREAD);
        // That is from methods such as `push`, which records lack: `unknown[key] = …` is refused anyway.
        if (made.kind !== "record") value |= at(this.#anywhere, ANY);
      }
    }
    return value;
  }

  /** Returns what a loop over objects gets; in one round, if `key` is its number. */
  iterate(objects: Origins, key: Key = ANY): Origins {
    let value = objects & UNKNOWN;
    for (const { bit, kind, node } of this.#among(objects)) {
      if (kind === "record") value |= UNKNOWN;
      else value |= kind === "map" ? this.pairs(node, this.load(bit)) : this.load(bit, key);
    }
    return value;
  }

  /** Returns those of the objects that are records. */
  recordsOf(objects: Origins): Origins {
    return this.#among(objects).reduce((all, { kind, bit }) => kind === "record" ? all | bit : all, NONE);
  }

  #put({ fields, all }: Content, key: Key, value: Origins): void {
    const cell = fields.get(key) ?? { origins: NONE };
    fields.set(key, cell);
    this.add(cell, value);
    this.add(all, value);
  }

  #among(origins: Origins): readonly Made[] {
    let found = this.#byOrigins.get(origins);
    if (found === undefined) {
      found = [...this.#objects.values()].filter(({ bit }) => (origins & bit) !== NONE);
      this.#byOrigins.set(origins, found);
    }
    this.steps += found.length;
    return found;
  }
}
