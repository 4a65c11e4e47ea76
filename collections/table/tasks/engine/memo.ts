/** Keeps recent answers of DuckDB in a thread. Each statement takes milliseconds, however little it does. */

/** A cache that drops what was used longest ago. */
export class Memo<T> {
  readonly #capacity: number;
  /** The last was used last. */
  readonly #values = new Map<string, T>();

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Returns the value of a key, and computes it if it is missing. A failure is not kept. */
  async get(key: string, compute: () => Promise<T>): Promise<T> {
    const value = this.#values.get(key) ?? await compute();
    this.#values.delete(key);
    this.#values.set(key, value);
    if (this.#values.size > this.#capacity) this.#values.delete(this.#values.keys().next().value as string);
    return value;
  }
}
