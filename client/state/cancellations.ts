/**
 * Tracks this client's cancellations that the scheduler has not confirmed yet. Until it does, the client does
 * not know which dependents they affect.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Want } from "./key_state.ts";

const NONE: readonly never[] = [];

/**
 * A task that was submitted during a pending cancellation, with one input that may turn out to be cancelled.
 */
interface Doubt {
  readonly want: Want;
  readonly input: Want;
}

/** A cancellation that is not confirmed. */
interface Cancellation {
  /** Sequence number of the `cancel-keys` message. */
  readonly number: number;
  readonly wants: readonly Want[];
  /** The tasks that were submitted between this cancellation and the next one. */
  readonly doubts: Doubt[];
}

/** The pending cancellations, oldest first. */
export class Cancellations {
  /** Sequence number of the last cancellation; 0 if there was none. */
  last = 0;
  readonly #open = new Fifo<Cancellation>();
  /** Indexed by the input's key, because the scheduler may report each cancelled key in its own message. */
  readonly #doubts = new TextMap<Key, Set<Doubt>>();

  /** Adds a cancellation. Waiters of `keyRefs` are notified when it is confirmed. */
  add(number: number, wants: readonly Want[]): void {
    assert(number > this.last, "Cancellations must have increasing sequence numbers");
    this.last = number;
    this.#open.push({ number, wants, doubts: [] });
  }

  /** Records that a task has inputs that may turn out to be cancelled. */
  doubt(want: Want, inputs: readonly Want[]): void {
    assert(this.last > 0, "Possibly cancelled inputs are tracked, but there was no cancellation");
    const last = this.#open.at(-1);
    if (last === undefined) return;
    for (const input of inputs) {
      assert(input !== want, "A task depends on itself");
      const doubt = { want, input };
      last.doubts.push(doubt);
      this.#doubts.set(input.key, (this.#doubts.get(input.key) ?? new Set<Doubt>()).add(doubt));
    }
  }

  /**
   * Returns the tasks that depend on a cancelled key.
   *
   * @param keys Cancelled keys.
   * @param heard Sequence number of the last message that the scheduler had handled. Later references to the
   * keys are not affected.
   */
  reached(keys: readonly Key[], heard: number): readonly Want[] {
    if (this.#doubts.size === 0) return NONE;
    const found = new Set<Want>();
    for (const key of keys) {
      for (const { want, input } of this.#doubts.get(key) ?? NONE) if (input.since <= heard) found.add(want);
    }
    for (const taken of found) { // also visits the entries that the loop adds
      for (const { want, input } of this.#doubts.get(taken.key) ?? NONE) if (input === taken) found.add(want);
    }
    return [...found];
  }

  /** Confirms the cancellations up to sequence number `heard`. Returns the key references that they ended. */
  confirm(heard: number): readonly Want[] {
    if (this.#open.size === 0) return NONE;
    const over: Cancellation[] = [];
    for (let one = this.#open.at(0); one !== undefined && one.number <= heard; one = this.#open.at(0)) {
      this.#open.drop();
      over.push(one);
      for (const doubt of one.doubts) this.#forget(doubt);
    }
    assert(
      this.#open.size > 0 || this.#doubts.size === 0,
      "Possibly cancelled inputs are tracked without a pending cancellation",
    );
    return over.flatMap(({ wants }) => wants);
  }

  #forget(doubt: Doubt): void {
    const all = this.#doubts.get(doubt.input.key);
    all?.delete(doubt);
    if (all?.size === 0) this.#doubts.delete(doubt.input.key);
  }
}

const BY_INPUT = ", which was cancelled";

/**
 * Returns the cancellation reason for a task whose input was cancelled. A chain keeps only the root cause.
 */
export function reasonByInput(input: Key, reason: string | undefined): string {
  const at = reason?.startsWith('it takes "') === true ? reason.indexOf(BY_INPUT) : -1;
  const cause = reason === undefined ? "" : at < 0 ? `: ${reason}` : reason.slice(at + BY_INPUT.length);
  return `it takes "${input}"${BY_INPUT}${cause}`;
}
