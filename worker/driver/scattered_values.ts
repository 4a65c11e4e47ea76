/**
 * Detects orphaned scattered values. A client reports a scattered value to the scheduler only after all
 * workers have acknowledged it. If the client gives up or dies before that, nothing would ever free the
 * value.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Store } from "../memory/store.ts";

/**
 * Milliseconds between scans for orphaned values. A client whose connection has closed has at least this long
 * to report its values to the scheduler.
 */
const SCAN_MS = 60_000;

/** Dependencies of {@linkcode ScatteredValues}. */
export interface ScatteredValuesParts {
  readonly clock: Pick<Clock, "every">;
  /** The store that holds the values. */
  readonly store: Pick<Store, "has">;
  /** Asks the scheduler to free any of `keys` that it has no record of on this worker. */
  readonly check: (keys: readonly Key[]) => void;
}

/** The connection on which a value was scattered. */
export type ScatterSender = Pick<Comm, "closed">;

/** Tracks scattered values until their connections close, then has the scheduler check them. */
export class ScatteredValues {
  readonly #parts: ScatteredValuesParts;
  /** The connection of each value; null if it was already closed at the last scan. */
  readonly #senders = new StringMap<Key, ScatterSender | null>();
  #stopScans: (() => void) | undefined = undefined;

  constructor(parts: ScatteredValuesParts) {
    this.#parts = parts;
  }

  /** Records the connection on which a value arrived. */
  add(key: Key, sender: ScatterSender): void {
    this.#senders.set(key, sender);
    this.#stopScans ??= this.#parts.clock.every(SCAN_MS, () => this.#scan());
  }

  /** Forgets all values, and stops the timer. */
  clear(): void {
    this.#senders.clear();
    this.#stopScans?.();
    this.#stopScans = undefined;
  }

  #scan(): void {
    const suspects: Key[] = [];
    for (const [key, sender] of [...this.#senders]) {
      const isHeld = this.#parts.store.has(key);
      if (isHeld && sender === null) suspects.push(key);
      if (!isHeld || sender === null) this.#senders.delete(key);
      else if (sender.closed) this.#senders.set(key, null);
    }
    if (suspects.length > 0) this.#parts.check(suspects);
    if (this.#senders.size === 0) this.clear();
  }
}
