/**
 * Cancellations by this client that the scheduler has not confirmed. Until then it is not known which other
 * tasks they reach.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Want } from "./key_state.ts";

const NONE: readonly never[] = [];

/** A task that was submitted meanwhile, with one of its inputs. */
interface Doubt {
  readonly want: Want;
  readonly input: Want;
}

/** A cancellation that is not confirmed. */
interface Cancellation {
  /** Number of its message. */
  readonly number: number;
  readonly wants: readonly Want[];
  /** Those that arose between it and the next one. */
  readonly doubts: Doubt[];
}

/** Cancellations on their way, the oldest first. */
export class Cancellations {
  /** Number of the last one, 0 if there was none. */
  last = 0;
  readonly #open = new Fifo<Cancellation>();
  /** By the key of the input: the scheduler may tell of each key that is cancelled alone. */
  readonly #doubts = new TextMap<Key, Set<Doubt>>();

  /** Adds a cancellation. Waits for `wants` are told when it is confirmed. */
  add(number: number, wants: readonly Want[]): void {
    assert(number > this.last, "Cancellations are numbered in another order than they are sent");
    this.last = number;
    this.#open.push({ number, wants, doubts: [] });
  }

  /** Notes that a task takes inputs that may turn out to be cancelled. */
  doubt(want: Want, inputs: readonly Want[]): void {
    assert(this.last > 0, "A task may take something cancelled, and nothing was");
    const last = this.#open.at(-1);
    if (last === undefined) return;
    for (const input of inputs) {
      assert(input !== want, "A task takes its own result");
      const doubt = { want, input };
      last.doubts.push(doubt);
      this.#doubts.set(input.key, (this.#doubts.get(input.key) ?? new Set<Doubt>()).add(doubt));
    }
  }

  /**
   * Returns the tasks that take something cancelled.
   *
   * @param keys Cancelled keys.
   * @param heard Number of the last message that had been handled by then: later wants are not meant.
   */
  reached(keys: readonly Key[], heard: number): readonly Want[] {
    if (this.#doubts.size === 0) return NONE;
    const found = new Set<Want>();
    for (const key of keys) {
      for (const { want, input } of this.#doubts.get(key) ?? NONE) if (input.since <= heard) found.add(want);
    }
    for (const taken of found) { // also walks what is added
      for (const { want, input } of this.#doubts.get(taken.key) ?? NONE) if (input === taken) found.add(want);
    }
    return [...found];
  }

  /** The scheduler has handled messages up to `heard`. Returns the wants that are confirmed to have ended. */
  confirm(heard: number): readonly Want[] {
    if (this.#open.size === 0) return NONE;
    const over: Cancellation[] = [];
    for (let one = this.#open.at(0); one !== undefined && one.number <= heard; one = this.#open.at(0)) {
      this.#open.drop();
      over.push(one);
      for (const doubt of one.doubts) this.#forget(doubt);
    }
    assert(this.#open.size > 0 || this.#doubts.size === 0, "Tasks are in doubt for no reason");
    return over.flatMap(({ wants }) => wants);
  }

  #forget(doubt: Doubt): void {
    const all = this.#doubts.get(doubt.input.key);
    all?.delete(doubt);
    if (all?.size === 0) this.#doubts.delete(doubt.input.key);
  }
}

const BY_INPUT = ", which was cancelled";

/** Returns why a task is cancelled whose input was. Along a chain, only the first cause is kept. */
export function reasonByInput(input: Key, reason: string | undefined): string {
  const at = reason?.startsWith('it takes "') === true ? reason.indexOf(BY_INPUT) : -1;
  const cause = reason === undefined ? "" : at < 0 ? `: ${reason}` : reason.slice(at + BY_INPUT.length);
  return `it takes "${input}"${BY_INPUT}${cause}`;
}
