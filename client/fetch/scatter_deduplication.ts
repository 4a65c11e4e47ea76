/** Lets concurrent calls that scatter an equal value share one upload. */

import { onAbort } from "../../internal/async/abort.ts";
import { StringMap } from "../../internal/collections/string_map.ts";

/**
 * Wakes a call that waits for another call's upload. `hold` is the waiting call's own reference to the stored
 * value. It is undefined if the upload failed, and the waiting call must upload the value itself.
 */
type Follower<Hold> = (hold: Hold | undefined) => void;

/** Uploads the value of one call. */
type Store<Hold> = () => Promise<Hold>;

/** The uploads in flight. Each call resolves to a `Hold`: a reference to the value, such as a Future. */
export class ScatterDeduplication<Hold> {
  readonly #followers = new StringMap<string, Set<Follower<Hold>>>();
  readonly #hold: (first: Hold) => Hold;

  /** @param hold Returns another reference to a value that was just stored. */
  constructor(hold: (first: Hold) => Hold) {
    this.#hold = hold;
  }

  /**
   * Uploads a value by calling `store`. If an upload with the same `order` (a string that identifies the
   * value and its target workers) is already in flight, waits for that upload instead, and calls `store` only
   * if it fails.
   */
  async store(order: string, store: Store<Hold>, signal: AbortSignal | undefined): Promise<Hold> {
    const followers = this.#followers.get(order);
    if (followers === undefined) return await this.#lead(order, store);
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Hold | undefined>();
    followers.add(resolve);
    const stop = signal && onAbort(signal, () => followers.delete(resolve) && reject(signal.reason));
    // The shared upload may have failed only because of its caller's timeout or signal. In that case each
    // waiting call uploads the value itself.
    return await promise.finally(stop) ?? await store();
  }

  async #lead(order: string, store: Store<Hold>): Promise<Hold> {
    const followers = new Set<Follower<Hold>>();
    this.#followers.set(order, followers);
    try {
      const hold = await store();
      // Give each waiting call its own reference now, before the uploading call can release the value.
      for (const follower of followers) follower(this.#hold(hold));
      return hold;
    } finally {
      this.#followers.delete(order);
      // If the upload failed, wake the waiting calls without a reference. After a success, this has no
      // effect.
      for (const follower of followers) follower(undefined);
      followers.clear();
    }
  }
}
