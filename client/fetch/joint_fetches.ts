/**
 * Fetches results together that a program asks for one by one, as in
 * `Promise.all(futures.map((future) => future.result()))`.
 *
 * @module
 */

import { CommTimeoutError } from "../../comm/core/errors.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { KeyState } from "../state/key_state.ts";

/** Up to this many fetches run alone, so that no result waits for a much larger one. */
const ALONE_MAX = 8;
/** Results of up to this many bytes are joined as soon as one fetch runs alone. */
const SMALL_BYTES = 2 ** 14;
/** A call for more results than these is worth requests of its own. */
const FEW_MAX = 32;
/** Maximum number of results that are fetched together. */
const JOINT_MAX = 256;
/** Bytes that callers with different signals fetch together: each may wait for what the others gave up. */
const SHARED_BYTES = 2 ** 20;
/** Bytes that are copied for callers who want the same results. All copies are made in one turn. */
const COPIED_BYTES = 2 ** 26;

/** Fetched results, still serialized. */
export type Fetched = Map<KeyState, Serialized>;

/**
 * Adds the results of finished tasks to `fetched`. Returns the tasks whose results no holder gave.
 *
 * @param isGivenUp Whether nobody waits for a key any more, though somebody does for others.
 */
export type Fetch = (
  states: readonly KeyState[],
  fetched: Fetched,
  signal: AbortSignal | undefined,
  isGivenUp?: (key: Key) => boolean,
) => Promise<KeyState[]>;

/** Results of one worker that were asked for at the same moment. */
interface Joint {
  readonly states: Set<KeyState>;
  /** Number of callers who have not taken the result of a key yet. */
  readonly takers: Map<Key, number>;
  /** The signal of all callers; null if they have different ones. */
  signal: AbortSignal | undefined | null;
  /** Aborted when all callers have given up. */
  readonly givenUp: AbortController;
  callers: number;
  nbytes: number;
  /** Bytes of the copies that callers asked for. */
  copied: number;
  readonly fetched: Fetched;
  /** Resolves to the tasks whose results no holder gave. */
  readonly missing: Promise<KeyState[]>;
}

/** Joins fetches of few results while many are under way. */
export class JointFetches {
  readonly #fetch: Fetch;
  /** Those that begin in the next microtask, by their worker. */
  readonly #open = new Map<Address | undefined, Joint>();
  #alone = 0;

  /** @param fetch Does the work. */
  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  /** See {@linkcode Fetch}. A result that is expected to be small is joined even if few are under way. */
  readonly fetch = async (
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
    isSmall = false,
  ): Promise<KeyState[]> => {
    const [state] = states;
    if (state !== undefined && states.length <= FEW_MAX && (isSmall || this.#shouldJoin(states))) {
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
    return this.#alone >= (states.every(({ nbytes }) => nbytes <= SMALL_BYTES) ? 1 : ALONE_MAX);
  }

  /** Resolves to undefined if one of the results must be fetched alone. */
  async #joinEach(
    states: readonly KeyState[],
    fetched: Fetched,
    signal: AbortSignal | undefined,
  ): Promise<KeyState[] | undefined> {
    const needed = states.filter((state) => state.result === undefined && !fetched.has(state));
    const missing = await Promise.all(needed.map((state) => this.#join(state, fetched, signal)));
    return missing.every((some) => some !== undefined) ? missing.flat() : undefined;
  }

  /** Resolves to undefined if the result must be fetched alone. */
  async #join(state: KeyState, fetched: Fetched, signal?: AbortSignal): Promise<KeyState[] | undefined> {
    const joint = this.#jointFor(state, signal);
    const { key } = state;
    const others = joint.takers.get(key) ?? 0;
    joint.takers.set(key, others + 1);
    joint.states.add(state);
    if (joint.signal !== signal) joint.signal = null;
    joint.callers++;
    if (others === 0) joint.nbytes += state.nbytes;
    try {
      const missing = await orAborted(joint.missing, signal);
      const value = joint.fetched.get(state);
      const left = removeTaker(joint, key);
      if (value === undefined) return missing.includes(state) ? [state] : [];
      // Each caller may change its memory, so all but the last need a copy.
      if (left > 0) joint.copied += value.nbytes;
      if (left > 0 && joint.copied > COPIED_BYTES) return undefined;
      fetched.set(state, left === 0 ? value : isolated(value));
      return [];
    } catch (error) {
      if (signal?.aborted === true) {
        removeTaker(joint, key);
        if (--joint.callers === 0) joint.givenUp.abort(signal.reason);
        throw error;
      }
      if (joint.takers.size === 1 || error instanceof CommTimeoutError) throw error;
      return undefined; // the error may be that of another result
    }
  }

  #jointFor({ nbytes, workers: [worker] }: KeyState, signal: AbortSignal | undefined): Joint {
    const open = this.#open.get(worker);
    const hasRoom = open !== undefined && open.states.size < JOINT_MAX &&
      (open.signal === signal || open.nbytes + nbytes <= SHARED_BYTES);
    if (hasRoom) return open;
    const missing = Promise.resolve().then(() => {
      if (this.#open.get(worker) === joint) this.#open.delete(worker);
      const isGivenUp = (key: Key) => joint.takers.get(key) === 0;
      return this.#fetch([...joint.states], joint.fetched, joint.givenUp.signal, isGivenUp);
    });
    missing.catch(() => {}); // all callers may have given up
    const givenUp = new AbortController();
    const joint: Joint = {
      states: new Set(),
      takers: new TextMap(),
      signal,
      givenUp,
      callers: 0,
      nbytes: 0,
      copied: 0,
      fetched: new Map(),
      missing,
    };
    this.#open.set(worker, joint);
    return joint;
  }
}

/** Returns the number of callers who still wait for a key. */
function removeTaker({ takers }: Joint, key: Key): number {
  const left = (takers.get(key) as number) - 1;
  takers.set(key, left);
  return left;
}
