/** Checks the invariants of the client's state machine. */

import { assert } from "../../internal/assert.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { FunctionRefcounts } from "./function_refcounts.ts";
import type { KeyRecord } from "./key_state.ts";

/** Checks the invariants that hold between two calls of `handle`. */
export function validate(keys: ReadonlyMap<Key, KeyRecord>, functions: FunctionRefcounts): void {
  const uses = new Map<FunctionHash, number>();
  for (const [key, record] of keys) {
    const { keyRefs, since, result, status } = record;
    assert(record.key === key, () => `The record of "${key}" has the key "${record.key}"`);
    assert(status !== "cancelled", () => `"${key}" was cancelled, but still has a record`);
    assert(keyRefs.length > 0, () => `"${key}" has a record, but no references`);
    assert(keyRefs.length === record.count, () => `The references to "${key}" are miscounted`);
    assert(
      result === undefined || status === "finished",
      () => `"${key}" has a result, but its task is not finished`,
    );
    let last = since;
    for (const keyRef of keyRefs) {
      assert(
        keyRef.record === record && keyRef.futures > 0,
        () => `"${key}" has a reference without a Future`,
      );
      assert(keyRef.since >= last, () => `The references to "${key}" are in the wrong order`);
      last = keyRef.since;
      const { functionHash: hash } = keyRef;
      if (hash !== undefined) uses.set(hash, (uses.get(hash) ?? 0) + 1);
    }
  }
  for (const [hash, keyRefs] of functions.counts()) {
    assert(
      (uses.get(hash) ?? 0) === keyRefs,
      () => `Function ${hash} has the wrong reference count ${keyRefs}`,
    );
    uses.delete(hash);
  }
  assert(uses.size === 0, "A key uses a function that was not sent to the scheduler");
}
