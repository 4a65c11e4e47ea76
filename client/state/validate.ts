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
    assert(record.key === key, () => `The record of "${key}" has the key "${record.key}"`);
    assert(status !== "cancelled", () => `"${key}" was cancelled, but still has a record`);
    assert(wants.length > 0, () => `"${key}" has a record, but no references`);
    assert(wants.length === record.count, () => `The references to "${key}" are miscounted`);
    assert(result === undefined || status === "finished", () => `"${key}" has a stale result`);
    let last = since;
    for (const want of wants) {
      assert(want.record === record && want.futures > 0, () => `"${key}" has a reference without a Future`);
      assert(want.since >= last, () => `The references to "${key}" are in the wrong order`);
      last = want.since;
      const { functionHash: hash } = want;
      if (hash !== undefined) uses.set(hash, (uses.get(hash) ?? 0) + 1);
    }
  }
  for (const [hash, wants] of functions.counts()) {
    assert((uses.get(hash) ?? 0) === wants, () => `Function ${hash} has the wrong reference count ${wants}`);
    uses.delete(hash);
  }
  assert(uses.size === 0, "A key uses a function that was not sent to the scheduler");
}
