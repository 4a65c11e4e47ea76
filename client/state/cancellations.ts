/**
 * Tracks this client's cancellations that the scheduler has not confirmed yet. Until it does, the client does
 * not know which dependents they affect.
 */

import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { KeyRef } from "./key_state.ts";

const NONE: readonly never[] = [];

/**
 * A task that was submitted during a pending cancellation, with one input that may turn out to be cancelled.
 */
interface SuspectInput {
  readonly keyRef: KeyRef;
  readonly input: KeyRef;
}

/** A cancellation that is not confirmed. */
interface Cancellation {
  /** Sequence number of the `cancel-keys` message. */
  readonly number: number;
  readonly keyRefs: readonly KeyRef[];
  /** The tasks that were submitted between this cancellation and the next one. */
  readonly suspects: SuspectInput[];
}

/** The pending cancellations, oldest first. */
export class Cancellations {
  /** Sequence number of the last cancellation; 0 if there was none. */
  last = 0;
  readonly #open = new Fifo<Cancellation>();
  /**
   * The possibly cancelled inputs, indexed by the input's key, because the scheduler may report each
   * cancelled key in a separate message.
   */
  readonly #suspects = new StringMap<Key, Set<SuspectInput>>();

  /** Adds a cancellation. Waiters of `keyRefs` are notified when it is confirmed. */
  add(number: number, keyRefs: readonly KeyRef[]): void {
    assert(number > this.last, "Cancellations must have increasing sequence numbers");
    this.last = number;
    this.#open.push({ number, keyRefs, suspects: [] });
  }

  /** Records that a task has inputs that may turn out to be cancelled. */
  suspect(keyRef: KeyRef, inputs: readonly KeyRef[]): void {
    assert(this.last > 0, "Possibly cancelled inputs are tracked, but there was no cancellation");
    const last = this.#open.at(-1);
    if (last === undefined) return;
    for (const input of inputs) {
      assert(input !== keyRef, "A task depends on itself");
      const suspect = { keyRef, input };
      last.suspects.push(suspect);
      this.#suspects.set(input.key, (this.#suspects.get(input.key) ?? new Set<SuspectInput>()).add(suspect));
    }
  }

  /**
   * Returns the tasks that depend on a cancelled key.
   *
   * @param keys Cancelled keys.
   * @param acked Sequence number of the last message that the scheduler had handled. Later references to the
   * keys are not affected.
   */
  reached(keys: readonly Key[], acked: number): readonly KeyRef[] {
    if (this.#suspects.size === 0) return NONE;
    const found = new Set<KeyRef>();
    for (const key of keys) {
      for (const { keyRef, input } of this.#suspects.get(key) ?? NONE) {
        if (input.since <= acked) found.add(keyRef);
      }
    }
    for (const taken of found) { // also visits the entries that the loop adds
      for (const { keyRef, input } of this.#suspects.get(taken.key) ?? NONE) {
        if (input === taken) found.add(keyRef);
      }
    }
    return [...found];
  }

  /** Confirms the cancellations up to sequence number `acked`. Returns the key references that they ended. */
  confirm(acked: number): readonly KeyRef[] {
    if (this.#open.size === 0) return NONE;
    const over: Cancellation[] = [];
    for (let one = this.#open.at(0); one !== undefined && one.number <= acked; one = this.#open.at(0)) {
      this.#open.drop();
      over.push(one);
      for (const suspect of one.suspects) this.#forget(suspect);
    }
    assert(
      this.#open.size > 0 || this.#suspects.size === 0,
      "Possibly cancelled inputs are tracked without a pending cancellation",
    );
    return over.flatMap(({ keyRefs }) => keyRefs);
  }

  #forget(suspect: SuspectInput): void {
    const all = this.#suspects.get(suspect.input.key);
    all?.delete(suspect);
    if (all?.size === 0) this.#suspects.delete(suspect.input.key);
  }
}

const BY_INPUT = ", which was cancelled";

/**
 * Returns the cancellation reason for a task whose input was cancelled. If that input was itself cancelled
 * because of its own input, only the original reason is kept, so that the string does not grow along a chain
 * of tasks.
 */
export function reasonByInput(input: Key, reason: string | undefined): string {
  const at = reason?.startsWith('it takes "') === true ? reason.indexOf(BY_INPUT) : -1;
  const cause = reason === undefined ? "" : at < 0 ? `: ${reason}` : reason.slice(at + BY_INPUT.length);
  return `it takes "${input}"${BY_INPUT}${cause}`;
}
