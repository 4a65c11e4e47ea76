/**
 * Compact sets for the relations between tasks, workers and clients. Small sets are immutable, and can be
 * shared.
 */

/** Maximum size of a set that is stored as a plain array. */
const FEW = 8;

/**
 * A set of tasks, workers or clients. There can be millions of these sets, so a small one is stored as an
 * immutable array, which takes less memory and time than a `Set`. Large sets are instances of the same class.
 * With a second class, V8 would deoptimize the code that handles tasks when it met the first large set.
 */
export class Members<T> implements Iterable<T> {
  /** The members as an array. For a large set this is a cache, which each change invalidates. */
  #list: readonly T[] | undefined;
  /** The members of a set that has grown beyond `FEW`. */
  readonly #many: Set<T> | undefined;

  /** @param list The members, without duplicates. */
  constructor(list: readonly T[]) {
    this.#list = list;
    this.#many = list.length > FEW ? new Set(list) : undefined;
  }

  /** Number of members. */
  get size(): number { // hot: per task
    return this.#list?.length ?? this.#many?.size ?? 0;
  }

  /** The members in insertion order. Looping over this array is faster than using the iterator. */
  get list(): readonly T[] { // hot: per task
    return this.#list ?? this.#listAgain();
  }

  #listAgain(): readonly T[] {
    return this.#list = [...this.#many ?? []];
  }

  /** Whether `member` is in the set. */
  has(member: T): boolean { // hot: per task
    if (this.#many !== undefined) return this.#many.has(member);
    const { list } = this;
    for (let i = 0; i < list.length; i++) if (list[i] === member) return true;
    return false;
  }

  /** Iterates over the members. */
  values(): IteratorObject<T, undefined> {
    return (this.#many ?? this.list).values();
  }

  /** Same as {@linkcode Members.values}. */
  [Symbol.iterator](): IteratorObject<T, undefined> {
    return this.values();
  }

  /**
   * Returns the set with `member` added. A small set is copied, as it may be shared; a large one is changed
   * in place.
   */
  including(member: T): Members<T> { // hot: per task
    if (this.#many !== undefined) {
      this.#many.add(member);
      this.#list = undefined;
      return this;
    }
    const { list } = this;
    if (list.length === 0) return new Members([member]);
    return this.has(member) ? this : new Members(list.toSpliced(list.length, 0, member));
  }

  /** Returns the set without `member`, which need not be in it. */
  excluding(member: T): Members<T> { // hot: per task
    if (this.#many !== undefined && this.#many.size > 2) {
      if (this.#many.delete(member)) this.#list = undefined;
      return this;
    }
    const { list } = this;
    const at = list.indexOf(member);
    return at < 0 ? this : list.length === 1 ? NONE : new Members(list.toSpliced(at, 1));
  }
}

/** The empty set. */
export const NONE: Members<never> = new Members(noObjects());

/**
 * Returns an empty array that V8 treats as an array of objects. V8 treats `[]` as an array of integers, which
 * would make the loops over members polymorphic, and slower.
 */
function noObjects(): never[] {
  const list = [{}];
  list.pop();
  return list as never[];
}

/** An object that caches a set containing only itself, so that such sets need no allocation. */
export interface Member<T> {
  /** The set that contains only this object. */
  readonly alone: Members<T>;
}

/** Like {@linkcode Members.including}, but reuses the member's cached singleton set. */
export function withMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  return set.size === 0 ? member.alone : set.including(member);
}

/** Like {@linkcode Members.excluding}, but reuses cached singleton sets. `member` must be in the set. */
export function withoutMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  if (set.size === 1) return NONE;
  if (set.size > 2) return set.excluding(member);
  const { list } = set;
  return (list[list[0] === member ? 1 : 0] as T).alone;
}
