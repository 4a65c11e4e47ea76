/**
 * Keeps the Futures that a cached graph takes. A skipped task may have to run after all, but the scheduler
 * forgets a released scattered value as soon as the tasks that take it have finished.
 */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { KeyState } from "../state/key_state.ts";

/** What {@linkcode holdInputs} needs from a client. */
interface Host {
  desire(key: Key): KeyState;
  release(states: readonly KeyState[]): void;
  watch(state: KeyState, watcher: () => void): void;
}

/** Holds the keys `inputs` until all `results` have ended. */
export function holdInputs(host: Host, inputs: Iterable<Key>, results: Iterable<KeyState>): void {
  const open = new Set(Iterator.from(results).filter(({ ended }) => !ended));
  const held = open.size === 0 ? [] : Array.from(inputs, (key) => host.desire(key));
  if (held.length === 0) return;
  for (const state of open) {
    host.watch(state, () => {
      open.delete(state);
      if (open.size === 0) host.release(held);
    });
  }
}
