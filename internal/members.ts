/**
 * Small sets that many tasks share.
 *
 * @module
 */

/** What all sets of tasks, workers and clients have in common, however they are kept. */
export interface Members<T> extends Iterable<T> {
  /** Number of members. */
  readonly size: number;
  /** The members, those that came first are first. To walk through them takes less than through the set. */
  readonly list: readonly T[];
  /** Whether `member` is one of them. */
  has(member: T): boolean;
  /** The members, one by one. */
  values(): IteratorObject<T, undefined>;
}

/** Maximum number of members of a {@linkcode Few}. */
const FEW = 8;

/**
 * A set of few members that never changes. It takes less memory and time than a `Set`, and tasks can have
 * millions of them.
 */
export class Few<T> implements Members<T> {
  readonly list: readonly T[];

  constructor(list: readonly T[]) {
    this.list = list;
  }

  /** Number of members. */
  get size(): number {
    return this.list.length;
  }

  /** Whether it has this member. */
  has(member: T): boolean { // hot: per task
    const { list } = this;
    for (let i = 0; i < list.length; i++) if (list[i] === member) return true;
    return false;
  }

  /** Yields the members. */
  values(): ArrayIterator<T> {
    return this.list.values();
  }

  /** Yields the members. */
  [Symbol.iterator](): ArrayIterator<T> {
    return this.list.values();
  }
}

/** A set that has had more members than a {@linkcode Few} takes. */
class Many<T> implements Members<T> {
  readonly #members: Set<T>;
  /** The list, until the set changes. */
  #list: readonly T[] | undefined = undefined;

  constructor(members: readonly T[]) {
    this.#members = new Set(members);
  }

  get size(): number {
    return this.#members.size;
  }

  get list(): readonly T[] {
    return this.#list ??= [...this.#members];
  }

  has(member: T): boolean {
    return this.#members.has(member);
  }

  add(member: T): this {
    this.#members.add(member);
    this.#list = undefined;
    return this;
  }

  delete(member: T): void {
    if (this.#members.delete(member)) this.#list = undefined;
  }

  values(): SetIterator<T> {
    return this.#members.values();
  }

  [Symbol.iterator](): SetIterator<T> {
    return this.#members.values();
  }
}

/** The set without members. */
export const NONE: Members<never> = new Few([]);

/** A member that has a set of itself alone. */
export interface Member<T> {
  /** The set. */
  readonly alone: Members<T>;
}

/**
 * Returns the set with one more member. Sets of few members may be shared, and are never changed. Larger ones
 * are changed in place.
 */
export function including<T>(set: Members<T>, member: T): Members<T> { // hot: per task
  if (set.size === 0) return new Few([member]);
  if (set instanceof Many) return set.add(member);
  if (set.has(member)) return set;
  const { list } = set;
  return list.length < FEW ? new Few(list.toSpliced(list.length, 0, member)) : new Many(list).add(member);
}

/** Returns the set without `member`, which it need not have. */
export function excluding<T>(set: Members<T>, member: T): Members<T> { // hot: per task
  if (set instanceof Many && set.size > 2) {
    set.delete(member);
    return set;
  }
  const { list } = set;
  const at = list.indexOf(member);
  return at < 0 ? set : list.length === 1 ? NONE : new Few(list.toSpliced(at, 1));
}

/** Same as {@linkcode including}; all sets of one member are the same set. */
export function withMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  return set.size === 0 ? member.alone : including(set, member);
}

/** Same as {@linkcode excluding}, for a member that the set has; all sets of one member are the same set. */
export function withoutMember<T extends Member<T>>(set: Members<T>, member: T): Members<T> { // hot: per task
  if (set.size === 1) return NONE;
  if (set.size > 2) return excluding(set, member);
  const { list } = set;
  return (list[list[0] === member ? 1 : 0] as T).alone;
}
