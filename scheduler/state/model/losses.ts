/**
 * Scattered values that are gone, and what became of the tasks that needed them. No task can make such a
 * value again, so its dependents can't run, either; clients are told which value it was, and who had it.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { Address, Key } from "../../../protocol/messages/types/common.ts";
import type { TaskState } from "./task_state.ts";

/** A scattered value that is gone. */
export interface LostValue {
  /** Its key. */
  readonly key: Key;
  /** The worker that had the last copy; null if the value was freed because nothing needed it. */
  readonly worker: Address | null;
}

/** Number of lost values that are remembered for tasks that are submitted later. */
const REMEMBERED = 1000;

/** The values that were lost last. */
export class LostValues {
  readonly #values = new TextMap<Key, LostValue>();

  /** Remembers a value that was lost with a worker. */
  add(value: LostValue): void {
    this.#values.delete(value.key);
    this.#values.set(value.key, value);
    for (const oldest of this.#values.keys()) {
      if (this.#values.size <= REMEMBERED) break;
      this.#values.delete(oldest);
    }
    assert(this.#values.size <= REMEMBERED, "More lost values are remembered than there is room for");
  }

  /** Returns why a task can't run that needs the unknown `key`; undefined if `key` is no lost value. */
  reasonFor(key: Key): string | undefined {
    const value = this.#values.get(key);
    return value === undefined ? undefined : inputLost(value);
  }
}

/** Returns why a forgotten task is cancelled for the clients that want it. */
export function reasonOfLoss({ key, lost }: TaskState): string {
  if (lost === null || (lost.key === key && lost.worker === null)) {
    return "lost: no worker holds this value any more, and no task makes it";
  }
  if (lost.key !== key) return inputLost(lost);
  return `lost: worker "${lost.worker}" had the only copy of this scattered value`;
}

function inputLost({ key, worker }: LostValue): string {
  return worker === null
    ? `its input "${key}" was a scattered value that was released, so it can't be computed again`
    : `its input "${key}" is lost, a scattered value of which worker "${worker}" had the only copy`;
}
