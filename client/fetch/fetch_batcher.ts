/**
 * Coalesces fetches of results that user code requests one by one, as in `Promise.all(futures.map((future) =>
 * future.result()))`.
 */

import { CommTimeoutError } from "../../comm/core/errors.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { KeyState } from "../state/key_state.ts";

/**
 * Number of fetches that may be in flight before further fetches are batched. Unbatched fetches have the
 * advantage that a small result never waits for a much larger one.
 */
const UNBATCHED_MAX = 8;
/** Results of up to this size in bytes are coalesced as soon as one other fetch is in flight. */
const SMALL_BYTES = 2 ** 14;
/**
 * Maximum number of results in a call that may be batched. A call for more results sends its own requests.
 */
const BATCHED_CALL_MAX = 32;
/** Maximum number of results in one batch. */
const BATCH_MAX = 256;
/**
 * Maximum size in bytes of a batch whose callers have different abort signals. The size is limited because
 * the remaining callers must also wait for the results of callers that have aborted.
 */
const SHARED_BYTES = 2 ** 20;
/** Maximum bytes copied for callers that want the same result. All copies are made in one event-loop turn. */
const COPIED_BYTES = 2 ** 26;

/** Fetched results, still serialized. */
export type Fetched = Map<KeyState, Serialized>;

/**
 * Adds the results of finished tasks to `fetched`. Returns the tasks whose results could not be fetched.
 *
 * @param isAbandoned Whether all callers of a key have aborted, while callers of other keys still wait.
 */
export type Fetch = (
  states: readonly KeyState[],
  fetched: Fetched,
  signal: AbortSignal | undefined,
  isAbandoned?: (key: Key) => boolean,
) => Promise<KeyState[]>;

/** A batch of results on one worker that were requested in the same microtask. */
interface Batch {
  readonly states: Set<KeyState>;
  /** Number of callers that have not received their result yet, by key. */
  readonly waiters: Map<Key, number>;
  /** The abort signal that all callers in the batch share; null if they have different signals. */
  signal: AbortSignal | undefined | null;
  /** Aborted when all callers have aborted. */
  readonly givenUp: AbortController;
  callers: number;
  nbytes: number;
  /** Bytes copied so far for callers that want the same result. */
  copied: number;
  readonly fetched: Fetched;
  /** Resolves to the tasks whose results could not be fetched. */
  readonly missing: Promise<KeyState[]>;
}

/** Batches small fetches while many fetches are in flight. */
export class FetchBatcher {
  readonly #fetch: Fetch;
  /** The batches that start in the next microtask, by worker. */
  readonly #open = new Map<Address | undefined, Batch>();
  #alone = 0;

  /** @param fetch Performs one fetch. */
  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  /**
   * See {@linkcode Fetch}. If `isSmall` is true, the results are batched even if few fetches are in flight.
   */
  readonly fetch = async (
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
    isSmall = false,
  ): Promise<KeyState[]> => {
    const [state] = states;
    if (state !== undefined && states.length <= BATCHED_CALL_MAX && (isSmall || this.#shouldJoin(states))) {
      const missing = states.length === 1
        ? await this.#join(state, fetched, signal)
        : await this.#joinEach(states, fetched, signal);
      if (missing !== undefined) return missing;
    }
    this.#alone++;
    try {
      return await this.#fetch(states, fetched, signal);
    } finally {
      this.#alone--;
    }
  };

  #shouldJoin(states: readonly KeyState[]): boolean {
    return this.#alone >= (states.every(({ nbytes }) => nbytes <= SMALL_BYTES) ? 1 : UNBATCHED_MAX);
  }

  /** Adds each result to a batch. Resolves to undefined if one of them must be fetched separately. */
  async #joinEach(
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
  ): Promise<KeyState[] | undefined> {
    const needed = states.filter((state) => state.result === undefined && !fetched.has(state));
    const missing = await Promise.all(needed.map((state) => this.#join(state, fetched, signal)));
    return missing.every((some) => some !== undefined) ? missing.flat() : undefined;
  }

  /** Adds a result to a batch. Resolves to undefined if it must be fetched separately. */
  async #join(state: KeyState, fetched: Fetched, signal?: AbortSignal): Promise<KeyState[] | undefined> {
    const batch = this.#batchFor(state, signal);
    const { key } = state;
    const others = batch.waiters.get(key) ?? 0;
    batch.waiters.set(key, others + 1);
    batch.states.add(state);
    if (batch.signal !== signal) batch.signal = null;
    batch.callers++;
    if (others === 0) batch.nbytes += state.nbytes;
    try {
      const missing = await orAborted(batch.missing, signal);
      const value = batch.fetched.get(state);
      const left = removeWaiter(batch, key);
      if (value === undefined) return missing.includes(state) ? [state] : [];
      // Each caller may mutate the result's buffer, so all callers except the last get a copy.
      if (left > 0) batch.copied += value.nbytes;
      if (left > 0 && batch.copied > COPIED_BYTES) return undefined;
      fetched.set(state, left === 0 ? value : isolated(value));
      return [];
    } catch (error) {
      if (signal?.aborted === true) {
        removeWaiter(batch, key);
        if (--batch.callers === 0) batch.givenUp.abort(signal.reason);
        throw error;
      }
      if (batch.waiters.size === 1 || error instanceof CommTimeoutError) throw error;
      // Have the caller fetch its result separately, because another result in the batch may have caused the
      // error.
      return undefined;
    }
  }

  #batchFor({ nbytes, workers: [worker] }: KeyState, signal: AbortSignal | undefined): Batch {
    const open = this.#open.get(worker);
    const hasRoom = open !== undefined && open.states.size < BATCH_MAX &&
      (open.signal === signal || open.nbytes + nbytes <= SHARED_BYTES);
    if (hasRoom) return open;
    const missing = Promise.resolve().then(() => {
      if (this.#open.get(worker) === batch) this.#open.delete(worker);
      const isAbandoned = (key: Key) => batch.waiters.get(key) === 0;
      return this.#fetch([...batch.states], batch.fetched, batch.givenUp.signal, isAbandoned);
    });
    missing.catch(() => {}); // Avoid an unhandled rejection if all callers have aborted.
    const givenUp = new AbortController();
    const batch: Batch = {
      states: new Set(),
      waiters: new StringMap(),
      signal,
      givenUp,
      callers: 0,
      nbytes: 0,
      copied: 0,
      fetched: new Map(),
      missing,
    };
    this.#open.set(worker, batch);
    return batch;
  }
}

/** Removes one caller of `key`, and returns the number of callers that still wait for it. */
function removeWaiter({ waiters }: Batch, key: Key): number {
  const left = (waiters.get(key) as number) - 1;
  waiters.set(key, left);
  return left;
}
