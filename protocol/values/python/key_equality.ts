/** Python's equality of dict keys and set members, which is by value, where JavaScript's is by identity. */

/** Compares the keys of one value. An array that occurs in many keys is examined once. */
export class KeyEquality {
  readonly #idsByKey = new Map<unknown, number>();
  readonly #idsByForm = new Map<string, number>();

  /**
   * Returns the index of the first key that Python considers equal to an earlier one; -1 if there is none.
   *
   * @param keys The keys of a `Map` or the members of a `Set`. Python must be able to hash them.
   */
  firstDuplicate(keys: readonly unknown[]): number {
    // Both languages compare these alike.
    if (keys.every((key) => typeof key === "string" || typeof key === "number")) return -1;
    const seen = new Set<number>();
    for (const [index, key] of keys.entries()) {
      const id = this.#idOf(key);
      if (seen.has(id)) return index;
      seen.add(id);
    }
    return -1;
  }

  /** Returns a number that equal keys share. */
  #idOf(key: unknown): number {
    let id = this.#idsByKey.get(key);
    if (id !== undefined) return id;
    const form = this.#formOf(key);
    id = this.#idsByForm.get(form) ?? this.#idsByForm.size;
    this.#idsByForm.set(form, id);
    this.#idsByKey.set(key, id);
    return id;
  }

  #formOf(key: unknown): string {
    if (typeof key === "string") return `str ${key}`;
    if (typeof key === "number") return `number ${Number.isInteger(key) ? BigInt(key) : key}`;
    if (typeof key === "boolean" || typeof key === "bigint") return `number ${BigInt(key)}`;
    if (Array.isArray(key)) return `tuple ${Array.from(key, (item) => this.#idOf(item)).join()}`;
    if (key instanceof Date) return `datetime ${key.getTime()}`;
    return key instanceof Uint8Array ? `bytes ${key.toHex()}` : "None";
  }
}
