/**
 * Tracks lost scattered values. Such a value can't be recomputed, so its dependents can't run either. Clients
 * are told which value was lost, and which worker held it.
 */

import { assert } from "../../../internal/assert.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskState } from "./records/task_state.ts";
import type { LostValue } from "./records/task_details.ts";

/** Maximum number of lost values that are remembered, to explain why tasks submitted later are refused. */
const LOST_VALUES_MAX = 1000;

/** The most recently lost scattered values. */
export class LostValues {
  readonly #values = new StringMap<Key, LostValue>();

  /** Remembers a value that was lost with a worker. */
  add(value: LostValue): void {
    this.#values.delete(value.key);
    this.#values.set(value.key, value);
    for (const oldest of this.#values.keys()) {
      if (this.#values.size <= LOST_VALUES_MAX) break;
      this.#values.delete(oldest);
    }
    assert(this.#values.size <= LOST_VALUES_MAX, "The number of remembered lost values exceeds its limit");
  }

  /** Returns why a task that needs the unknown `key` can't run; undefined if `key` is not a lost value. */
  reasonFor(key: Key): string | undefined {
    const value = this.#values.get(key);
    return value === undefined ? undefined : inputLost(value);
  }
}

/** Returns why a forgotten task is cancelled for the clients that want it. */
export function reasonOfLoss({ key, lost }: TaskState): string {
  if (lost === null || (lost.key === key && lost.worker === null)) {
    return "lost: no worker holds this value any more, and no task can recompute it";
  }
  if (lost.key !== key) return inputLost(lost);
  return `lost: worker "${lost.worker}" had the only copy of this scattered value`;
}

function inputLost({ key, worker }: LostValue): string {
  return worker === null
    ? `its input "${key}" was a scattered value that was released, so it can't be computed again`
    : `its input "${key}" is lost: it was a scattered value, and worker "${worker}" had the only copy`;
}
