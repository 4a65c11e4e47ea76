/**
 * Checks the invariants of the client's state machine.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { FunctionUses } from "./function_uses.ts";
import type { KeyRecord } from "./key_state.ts";

/** Checks the invariants that hold between two calls of `handle`. */
export function validate(keys: ReadonlyMap<Key, KeyRecord>, functions: FunctionUses): void {
  const uses = new Map<FunctionHash, number>();
  for (const [key, record] of keys) {
    const { wants, since, result, status } = record;
    assert(record.key === key, () => `The record of "${key}" is of "${record.key}"`);
    assert(status !== "cancelled", () => `"${key}" was cancelled, and is kept`);
    assert(wants.length > 0, () => `"${key}" is known, and not wanted`);
    assert(wants.length === record.count, () => `The wants of "${key}" are miscounted`);
    assert(result === undefined || status === "finished", () => `"${key}" has a stale result`);
    let last = since;
    for (const want of wants) {
      assert(want.record === record && want.futures > 0, () => `"${key}" is wanted without a Future`);
      assert(want.since >= last, () => `The wants of "${key}" are in the wrong order`);
      last = want.since;
      const { functionHash: hash } = want;
      if (hash !== undefined) uses.set(hash, (uses.get(hash) ?? 0) + 1);
    }
  }
  for (const [hash, wants] of functions.counts()) {
    assert((uses.get(hash) ?? 0) === wants, () => `Function ${hash} is not needed by ${wants} wants`);
    uses.delete(hash);
  }
  assert(uses.size === 0, "A wanted key needs a function that the scheduler has not got");
}
