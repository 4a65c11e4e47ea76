/**
 * Lets calls that scatter an equal value at the same time share one upload.
 *
 * @module
 */

import { onAbort } from "../../internal/async/abort.ts";
import { TextMap } from "../../internal/collections/text_map.ts";

/** Ends the wait of a call: with a hold of its own, or without if it has to store the value itself. */
type Follower<Hold> = (hold: Hold | undefined) => void;

/** Stores the value of a call. */
type Store<Hold> = () => Promise<Hold>;

/** The stores that are under way. Each call ends with a `Hold` of the value, such as a Future. */
export class JointStores<Hold> {
  readonly #followers = new TextMap<string, Set<Follower<Hold>>>();
  readonly #hold: (first: Hold) => Hold;

  /** @param hold Returns a further hold of a value that was just stored. */
  constructor(hold: (first: Hold) => Hold) {
    this.#hold = hold;
  }

  /** Calls `store`, unless another call has the same `order` under way, and succeeds. */
  async store(order: string, store: Store<Hold>, signal: AbortSignal | undefined): Promise<Hold> {
    const followers = this.#followers.get(order);
    if (followers === undefined) return await this.#lead(order, store);
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Hold | undefined>();
    followers.add(resolve);
    const stop = signal && onAbort(signal, () => followers.delete(resolve) && reject(signal.reason));
    // The first one may have failed by a limit of its own. All try at once then, not one after the other.
    return await promise.finally(stop) ?? await store();
  }

  async #lead(order: string, store: Store<Hold>): Promise<Hold> {
    const followers = new Set<Follower<Hold>>();
    this.#followers.set(order, followers);
    try {
      const hold = await store();
      for (const follower of followers) follower(this.#hold(hold)); // before its caller can release it
      return hold;
    } finally {
      this.#followers.delete(order);
      for (const follower of followers) follower(undefined); // no effect on those that have a hold
      followers.clear();
    }
  }
}
