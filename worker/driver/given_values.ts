/**
 * Finds scattered values of which the scheduler may never hear. Who gives a value tells the scheduler when
 * all workers have answered. If the giver gives up or dies before that, nobody would free the value.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Store } from "../memory/store.ts";

/** Milliseconds between two looks. A giver whose link has ended has at least this long to tell. */
const LOOK_MS = 60_000;

/** What {@linkcode GivenValues} needs from its worker. */
export interface GivenParts {
  /** Time. */
  readonly clock: Pick<Clock, "every">;
  /** Keeps the values. */
  readonly store: Pick<Store, "has">;
  /** Asks the scheduler to free those of the values that it does not know this worker to hold. */
  readonly check: (keys: readonly Key[]) => void;
}

/** The link by which a value came. */
export type Giver = Pick<Comm, "closed">;

/** Values that a worker was given, until their links have ended. */
export class GivenValues {
  readonly #parts: GivenParts;
  /** Null if the link had ended at the last look. */
  readonly #givers = new TextMap<Key, Giver | null>();
  #stopLooks: (() => void) | undefined = undefined;

  constructor(parts: GivenParts) {
    this.#parts = parts;
  }

  /** Notes by which link a value came. */
  add(key: Key, giver: Giver): void {
    this.#givers.set(key, giver);
    this.#stopLooks ??= this.#parts.clock.every(LOOK_MS, () => this.#look());
  }

  /** Forgets all values, and ends the timer. */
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
