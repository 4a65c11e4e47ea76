/**
 * Small sets that many tasks share.
 *
 * @module
 */

/** Maximum number of members that are kept in a list alone. */
const FEW = 8;

/**
 * A set of tasks, workers or clients. One of few members is a list that never changes: it takes less memory
 * and time than a `Set`, and tasks can have millions of them. Larger ones are of the same class, or V8 would
 * throw away its code for tasks when it meets the first of them.
 */
export class Members<T> implements Iterable<T> {
  /** Undefined from a change of `#many` until it is needed. */
  #list: readonly T[] | undefined;
  /** The members, if there have been more than a few. */
  readonly #many: Set<T> | undefined;

  /** @param list The members, each once. */
  constructor(list: readonly T[]) {
    this.#list = list;
    this.#many = list.length > FEW ? new Set(list) : undefined;
  }

  /** Number of members. */
  get size(): number { // hot: per task
    return this.#list?.length ?? this.#many?.size ?? 0;
  }

  /** The members, those that came first are first. To walk through them takes less than through the set. */
  get list(): readonly T[] { // hot: per task
    return this.#list ?? this.#listAgain();
  }

  #listAgain(): readonly T[] {
    return this.#list = [...this.#many ?? []];
  }

  /** Whether `member` is one of them. */
  has(member: T): boolean { // hot: per task
    if (this.#many !== undefined) return this.#many.has(member);
    const { list } = this;
    for (let i = 0; i < list.length; i++) if (list[i] === member) return true;
    return false;
  }

  /** The members, one by one. */
  values(): IteratorObject<T, undefined> {
    return (this.#many ?? this.list).values();
  }

  /** Same as {@linkcode Members.values}. */
  [Symbol.iterator](): IteratorObject<T, undefined> {
    return this.values();
  }

  /**
   * Returns the set with one more member. Sets of few members may be shared, and are never changed. Larger
   * ones are changed in place.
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

  /** Returns the set without `member`, which it need not have. */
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

/** The set without members. */
export const NONE: Members<never> = new Members(noObjects());

/** To V8, `[]` is a list of numbers: loops over members would have to be ready for two kinds of lists. */
function noObjects(): never[] {
  const list = [{}];
  list.pop();
  return list as never[];
}

/** A member that has a set of itself alone. */
export interface Member<T> {
  /** The set. */
  readonly alone: Members<T>;
}

/** Same as {@linkcode Members.including}; all sets of one member are the same set. */
export function withMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  return set.size === 0 ? member.alone : set.including(member);
}

/**
 * Same as {@linkcode Members.excluding}, for a member that the set has; all sets of one member are the same
 * set.
 */
export function withoutMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  if (set.size === 1) return NONE;
  if (set.size > 2) return set.excluding(member);
  const { list } = set;
  return (list[list[0] === member ? 1 : 0] as T).alone;
}
