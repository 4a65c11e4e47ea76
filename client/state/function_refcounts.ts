/** Reference counts of the serialized functions that the scheduler stores for a client. */

import { assert } from "../../internal/assert.ts";
import type { FunctionHash } from "../../protocol/messages/types/field_validators.ts";

/** Counts key references by function. */
export class FunctionRefcounts {
  readonly #keys = new Map<FunctionHash, number>();

  /** Whether the scheduler has the function. */
  has(hash: FunctionHash): boolean {
    return this.#keys.has(hash);
  }

  /** Records that the function was sent to the scheduler. */
  send(hash: FunctionHash): void {
    if (!this.#keys.has(hash)) this.#keys.set(hash, 0);
  }

  /** Counts one more key reference that uses the function. */
  add(hash: FunctionHash): void { // hot: per task
    const keys = this.#keys.get(hash);
    assert(keys !== undefined, "A task uses a function that was not sent to the scheduler");
    this.#keys.set(hash, keys + 1);
  }

  /** Counts one key reference less for the function. */
  remove(hash: FunctionHash): void { // hot: per task
    const keys = this.#keys.get(hash);
    assert(keys !== undefined && keys > 0, "A function's reference count would become negative");
    this.#keys.set(hash, keys - 1);
  }

  /** Removes the functions that no key uses, and returns their hashes. */
  takeIdle(): FunctionHash[] {
    const idle: FunctionHash[] = [];
    for (const [hash, keys] of this.#keys) if (keys === 0) idle.push(hash);
    for (const hash of idle) this.#keys.delete(hash);
    return idle;
  }

  /** Removes all functions. */
  clear(): void {
    assert(
      this.#keys.values().every((keys) => keys === 0),
      "Functions are cleared while keys still use them",
    );
    this.#keys.clear();
  }

  /** Returns the number of key references by function. */
  counts(): Map<FunctionHash, number> {
    return new Map(this.#keys);
  }
}
