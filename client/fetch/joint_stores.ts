/**
 * Lets calls that scatter an equal value at the same time share one upload.
 *
 * @module
 */

import { onAbort } from "../../internal/abort.ts";
import { TextMap } from "../../internal/text_map.ts";
import type { Key } from "../../messages/common.ts";

/** Ends the wait of a call: with a hold of its own, or without if it has to store the value itself. */
type Follower<Hold> = (hold: Hold | undefined) => void;

/** Stores the value of a call. */
type Store<Hold> = (key: Key) => Promise<Hold>;

/** The stores that are under way. Each call ends with a `Hold` of the value, such as a Future. */
export class JointStores<Hold> {
  readonly #followers = new TextMap<Key, Set<Follower<Hold>>>();
  readonly #hold: (key: Key) => Hold;

  /** @param hold Returns a further hold of a value that was just stored. */
  constructor(hold: (key: Key) => Hold) {
    this.#hold = hold;
  }

  /** Calls `store`, unless another call is storing the key, and succeeds. */
  async store(key: Key, store: Store<Hold>, signal: AbortSignal | undefined): Promise<Hold> {
    const followers = this.#followers.get(key);
    if (followers === undefined) return await this.#lead(key, store);
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Hold | undefined>();
    followers.add(resolve);
    const stop = signal && onAbort(signal, () => followers.delete(resolve) && reject(signal.reason));
    // The first one may have failed by a limit of its own. All try at once then, not one after the other.
    return await promise.finally(stop) ?? await store(key);
  }

  async #lead(key: Key, store: Store<Hold>): Promise<Hold> {
    const followers = new Set<Follower<Hold>>();
    this.#followers.set(key, followers);
    try {
      const hold = await store(key);
      for (const follower of followers) follower(this.#hold(key)); // before its caller can release it
      return hold;
    } finally {
      this.#followers.delete(key);
      for (const follower of followers) follower(undefined); // no effect on those that have a hold
      followers.clear();
    }
  }
}
