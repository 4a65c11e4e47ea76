/**
 * Detects orphaned scattered values. A client reports a scattered value to the scheduler only after all
 * workers have acknowledged it. If the client gives up or dies before that, nothing would ever free the
 * value.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Store } from "../memory/store.ts";

/** Milliseconds between scans. A disconnected client has at least this long to report its values. */
const LOOK_MS = 60_000;

/** Dependencies of {@linkcode GivenValues}. */
export interface GivenParts {
  readonly clock: Pick<Clock, "every">;
  /** The store that holds the values. */
  readonly store: Pick<Store, "has">;
  /** Asks the scheduler to free any of `keys` that it has no record of on this worker. */
  readonly check: (keys: readonly Key[]) => void;
}

/** The connection on which a value was scattered. */
export type Giver = Pick<Comm, "closed">;

/** Tracks scattered values until their connections close, then has the scheduler check them. */
export class GivenValues {
  readonly #parts: GivenParts;
  /** The connection of each value; null if it was already closed at the last scan. */
  readonly #givers = new TextMap<Key, Giver | null>();
  #stopLooks: (() => void) | undefined = undefined;

  constructor(parts: GivenParts) {
    this.#parts = parts;
  }

  /** Records the connection on which a value arrived. */
  add(key: Key, giver: Giver): void {
    this.#givers.set(key, giver);
    this.#stopLooks ??= this.#parts.clock.every(LOOK_MS, () => this.#look());
  }

  /** Forgets all values, and stops the timer. */
  clear(): void {
    this.#givers.clear();
    this.#stopLooks?.();
    this.#stopLooks = undefined;
  }

  #look(): void {
    const doubtful: Key[] = [];
    for (const [key, giver] of [...this.#givers]) {
      const isHeld = this.#parts.store.has(key);
      if (isHeld && giver === null) doubtful.push(key);
      if (!isHeld || giver === null) this.#givers.delete(key);
      else if (giver.closed) this.#givers.set(key, null);
    }
    if (doubtful.length > 0) this.#parts.check(doubtful);
    if (this.#givers.size === 0) this.clear();
  }
}
