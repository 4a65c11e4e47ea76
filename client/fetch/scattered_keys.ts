/**
 * Chooses keys for values that are scattered to Dask's Python scheduler. That scheduler frees and stores
 * values over different connections, so a late release could delete a value that was stored again under the
 * same key. A value that the client has released therefore gets a new key.
 */

import type { Ids } from "../../internal/ids.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Future } from "../futures/future.ts";
import { keyOf } from "../submit/tokenize.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

/**
 * Maximum number of values whose last key is remembered. Once an entry has been evicted, every value that is
 * not remembered is treated as if it had been released, and gets a new key.
 */
const REMEMBERED = 10_000;

/** The parts of a session that this module uses. */
interface Host {
  readonly platform: { readonly ids: Ids };
  readonly tasks: Pick<TaskRegistry, "get" | "desire" | "future">;
}

/** A value that is being uploaded. */
interface Storing {
  readonly key: Key;
  /** Number of calls that are storing the value. */
  calls: number;
  /** Keeps the key from being released until all these calls have finished. */
  hold: Future<unknown> | undefined;
  /** Whether a request failed that may nevertheless have stored the value. */
  isDisowned: boolean;
}

/**
 * Chooses the keys of a client's scattered values. Unless noted otherwise, its maps are indexed by the key
 * that is derived from the value's hash.
 */
export class ScatteredKeys {
  readonly #host: Host;
  /** The key under which each value was last stored, or may have been. */
  readonly #last = new StringMap<Key, Key>();
  readonly #storing = new StringMap<Key, Storing>();
  /**
   * The uploads in flight, by the key under which the value is stored. Unlike `#storing`, this map keeps an
   * upload after one of its calls has failed.
   */
  readonly #underWay = new StringMap<Key, Storing>();
  #hasForgotten = false;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Calls `store` with a key that has no release in flight. A new key has the prefix `name`. */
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
      // A failed upload releases the key, so later calls must not share this upload.
      const isOver = isLast || future === undefined;
      if (isOver && this.#storing.get(hashed) === storing) this.#storing.delete(hashed);
    }
  }

  /** Releases a value that was stored for an aborted call, once no other call is storing it. */
  release(key: Key): void {
    const storing = this.#underWay.get(key);
    if (storing === undefined) this.#hold(key).release();
    else storing.hold ??= this.#hold(key);
  }

  /**
   * Like `release`, for a value that may or may not have been stored. Unlike `release`, it holds no Future
   * while other calls are storing the value. If it did, the scheduler could report the key as unknown, and
   * the client would then release a key that another call has just stored.
   */
  disown(key: Key): void {
    const storing = this.#underWay.get(key);
    if (storing === undefined) this.release(key);
    else storing.isDisowned = true;
  }

  /** Chooses the key for concurrent calls that store the same value. */
  #begin(hashed: Key, name: string): Storing {
    const last = this.#last.get(hashed) ?? (this.#hasForgotten ? hashed : undefined);
    const held = last !== undefined && this.#host.tasks.get(last)?.status === "finished" ? last : undefined;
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
    return this.#host.tasks.future(this.#host.tasks.desire(key));
  }
}
