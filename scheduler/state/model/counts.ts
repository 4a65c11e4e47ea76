/**
 * Counts things by kind.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";

/** Of more kinds none moves up: to find the oldest entry of a `Map`, V8 passes all that have left before. */
const FEW_KINDS = 32;

/**
 * Numbers of things of a few kinds. Mostly there is one kind: it stands in the record itself. For each task
 * that begins or ends the scheduler looks here, and the tables of a thousand workers would not fit into the
 * processor's cache.
 */
export class Counts<Kind> implements Iterable<readonly [kind: Kind, count: number]> {
  /** The kind that came first; undefined if there is nothing, or if it has left very many others. */
  first: Kind | undefined = undefined;
  /** Number of things of that kind. */
  ofFirst = 0;
  /** Numbers of things of the others; null if there are none. */
  others: Map<Kind, number> | null = null;

  /** Number of things of a kind. */
  of(kind: Kind): number {
    return kind === this.first ? this.ofFirst : this.others?.get(kind) ?? 0;
  }

  /** One thing more. */
  add(kind: Kind): void { // hot: per task
    if (kind === this.first) {
      this.ofFirst++;
    } else if (this.first === undefined && this.others === null) {
      this.first = kind;
      this.ofFirst = 1;
    } else {
      this.others ??= new Map();
      this.others.set(kind, (this.others.get(kind) ?? 0) + 1);
    }
  }

  /** One thing less. */
  remove(kind: Kind): void { // hot: per task
    const left = this.of(kind) - 1;
    assert(left >= 0, "There is one thing less of a kind than none");
    if (kind === this.first) {
      this.ofFirst = left;
      if (left === 0) this.first = undefined;
    } else if (left > 0) this.others?.set(kind, left);
    else this.#drop(kind);
    if (this.first !== undefined || this.others === null || this.others.size > FEW_KINDS) return;
    for (const [next, count] of this.others) {
      this.first = next;
      this.ofFirst = count;
      return this.#drop(next);
    }
  }

  #drop(kind: Kind): void {
    this.others?.delete(kind);
    if (this.others?.size === 0) this.others = null;
  }

  /** The kinds of which there is something, those that came first are first, and how much of each. */
  *[Symbol.iterator](): Generator<readonly [kind: Kind, count: number], void, undefined> {
    if (this.first !== undefined) yield [this.first, this.ofFirst];
    if (this.others !== null) yield* this.others;
  }
}
