/**
 * Keys of values that are scattered to Dask's own scheduler. It frees a value by other links than it stores
 * one, so a late release would take away a value that has come again under the same key. Hence a value that
 * the client has released gets a new key there.
 *
 * @module
 */

import type { Ids } from "../../internal/ids.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Future } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";
import { keyOf } from "../submit/token.ts";

/** Values that are remembered. With more, any value may be a forgotten one that was just released. */
const REMEMBERED = 10_000;

/** A client's session, as far as it is used here. */
interface Host {
  readonly platform: { readonly ids: Ids };
  get(key: Key): KeyState | undefined;
  desire(key: Key): KeyState;
  future(state: KeyState): Future<unknown>;
}

/** A value that is on its way. */
interface Storing {
  readonly key: Key;
  /** Number of calls that store it. */
  calls: number;
  /** Keeps the key from being released until all of them have ended. */
  hold: Future<unknown> | undefined;
  /** Whether a request failed that may have stored it. */
  isDisowned: boolean;
}

/** Chooses the keys of a client's values. Most maps are by the key that was made from a value. */
export class ScatteredKeys {
  readonly #host: Host;
  /** The key under which a value was stored last, or may have been. */
  readonly #last = new TextMap<Key, Key>();
  readonly #storing = new TextMap<Key, Storing>();
  /** By the key that is stored; also those that no later call may join. */
  readonly #underWay = new TextMap<Key, Storing>();
  #hasForgotten = false;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Calls `store` with a key that no release is on its way for. A new one begins with `name`. */
  async store(
    hashed: Key,
    name: string,
    store: (key: Key) => Promise<Future<unknown>>,
  ): Promise<Future<unknown>> {
    const storing = this.#storing.get(hashed) ?? this.#begin(hashed, name);
    let future: Future<unknown> | undefined;
    storing.calls++;
    try {
      future = await store(storing.key);
      if (storing.calls > 1) storing.hold ??= this.#hold(storing.key);
      return future;
    } finally {
      const isLast = --storing.calls === 0;
      if (isLast) {
        storing.hold?.release();
        this.#underWay.delete(storing.key);
        if (storing.isDisowned) this.release(storing.key);
      }
      // A failure releases the key, so no later call may join.
      const isOver = isLast || future === undefined;
      if (isOver && this.#storing.get(hashed) === storing) this.#storing.delete(hashed);
    }
  }

  /** Releases a value that was stored for a call that has given up, once no other call stores it. */
  release(key: Key): void {
    const storing = this.#underWay.get(key);
    if (storing === undefined) this.#hold(key).release();
    else storing.hold ??= this.#hold(key);
  }

  /**
   * The same for a value that may not be stored. It gets no hold meanwhile: the client releases a key that
   * the scheduler says it does not know, and by then another call may have stored it.
   */
  disown(key: Key): void {
    const storing = this.#underWay.get(key);
    if (storing === undefined) this.release(key);
    else storing.isDisowned = true;
  }

  /** Chooses the key for calls that store one value at the same time. */
  #begin(hashed: Key, name: string): Storing {
    const last = this.#last.get(hashed) ?? (this.#hasForgotten ? hashed : undefined);
    const held = last !== undefined && this.#host.get(last)?.status === "finished" ? last : undefined;
    const key = last === undefined ? hashed : held ?? keyOf(name, this.#host.platform.ids.token());
    const storing = this.#underWay.get(key) ?? { key, calls: 0, hold: undefined, isDisowned: false };
    if (held !== undefined) storing.hold ??= this.#hold(held);
    this.#underWay.set(key, storing);
    this.#storing.set(hashed, storing);
    this.#last.delete(hashed);
    this.#last.set(hashed, key);
    if (this.#last.size > REMEMBERED) {
      this.#last.delete(this.#last.keys().next().value as Key);
      this.#hasForgotten = true;
    }
    return storing;
  }

  #hold(key: Key): Future<unknown> {
    return this.#host.future(this.#host.desire(key));
  }
}
