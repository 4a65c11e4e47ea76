/**
 * Maps and sets that resist hash flooding by strings that peers choose.
 *
 * V8 seeds string hashes, except for strings that are array indices, such as `"1000131072"`, whose hash is
 * the number itself. A peer can choose 20,000 such strings that all collide, and keep a `Map` busy for
 * seconds, even by look-ups in an empty one. These classes store such strings with a prefix. Shorter numbers
 * are too few to matter.
 *
 * As in any `Map`, deleted entries stay in their hash chain until the table is rebuilt. Deleting and adding
 * one key again and again, or repeatedly removing the oldest, then takes time in proportion to the size. Keep
 * such an order in an `OrderedSet`.
 */

/**
 * Prefix under which numeric strings are stored. It is also added to strings that already start with it, so
 * that removing it is unambiguous. A name may start with it; a task key never does.
 */
const GUARD = "\u0001#";
const GUARD_FIRST = GUARD.charCodeAt(0);
const GUARD_LENGTH = GUARD.length;
/** Numbers with fewer than 7 digits need no prefix, because at most 1,000 of them can collide. */
const DIGITS_MIN = 7;
const DIGITS_MAX = 10;
const ZERO = 0x30;
const NINE = 0x39;

/** Whether a string has 7 to 10 digits, so that V8 may hash it as an array index. */
export function isLongNumber(text: string): boolean {
  const { length } = text;
  if (length < DIGITS_MIN || length > DIGITS_MAX) return false;
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < ZERO || unit > NINE) return false;
  }
  return true;
}

function guarded<T extends string>(text: T): T { // hot: per access
  const looksGuarded = text.charCodeAt(0) === GUARD_FIRST && text.startsWith(GUARD);
  return looksGuarded || isLongNumber(text) ? GUARD + text as T : text;
}

function bare<T extends string>(text: T): T {
  return text.startsWith(GUARD) ? text.slice(GUARD_LENGTH) as T : text;
}

/** A `Map` with string keys that resists hash flooding. */
export class StringMap<K extends string, V> extends Map<K, V> {
  /** Creates a map with these entries. */
  constructor(entries?: Iterable<readonly [K, V]>) {
    super();
    if (entries !== undefined) { for (const [key, value] of entries) this.set(key, value); }
  }

  override get(key: K): V | undefined {
    return this.size === 0 ? undefined : super.get(guarded(key)); // hashing a new string is slow
  }

  override has(key: K): boolean {
    return this.size > 0 && super.has(guarded(key));
  }

  override set(key: K, value: V): this {
    return super.set(guarded(key), value);
  }

  override delete(key: K): boolean {
    return this.size > 0 && super.delete(guarded(key));
  }

  override keys(): MapIterator<K> {
    return super.keys().map(bare);
  }

  override entries(): MapIterator<[K, V]> {
    return super.entries().map(([key, value]): [K, V] => [bare(key), value]);
  }

  override [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }

  override forEach(act: (value: V, key: K, map: Map<K, V>) => void): void {
    for (const [key, value] of this.entries()) act(value, key, this);
  }
}

/** A `Set` of strings that resists hash flooding. */
export class StringSet<T extends string> extends Set<T> {
  /** Creates a set of these strings. */
  constructor(texts: Iterable<T> = []) {
    super();
    for (const text of texts) this.add(text);
  }

  override has(text: T): boolean {
    return this.size > 0 && super.has(guarded(text));
  }

  override add(text: T): this {
    return super.add(guarded(text));
  }

  override delete(text: T): boolean {
    return super.delete(guarded(text));
  }

  override values(): SetIterator<T> {
    return super.values().map(bare);
  }

  override keys(): SetIterator<T> {
    return this.values();
  }

  override entries(): SetIterator<[T, T]> {
    return this.values().map((text): [T, T] => [text, text]);
  }

  override [Symbol.iterator](): SetIterator<T> {
    return this.values();
  }

  override forEach(act: (text: T, same: T, set: Set<T>) => void): void {
    for (const text of this.values()) act(text, text, this);
  }
}
