/**
 * Fetches results together that a program asks for one by one, as in
 * `Promise.all(futures.map((future) => future.result()))`.
 *
 * @module
 */

import { orAborted } from "../../internal/deadline.ts";
import { TextMap } from "../../internal/text_map.ts";
import type { Address, Key } from "../../messages/common.ts";
import type { Serialized } from "../../protocol/serialized.ts";
import type { KeyState } from "../state/key_state.ts";

/** So many fetches go alone, so that a small result does not wait for a large one. */
const ALONE_MAX = 8;
/** Maximum number of results that are fetched together. */
const JOINT_MAX = 256;

/** Fetched results, still serialized. */
export type Fetched = Map<KeyState, Serialized>;

/** Adds the results of finished tasks to `fetched`. Returns the tasks whose results no holder gave. */
export type Fetch = (
  states: readonly KeyState[],
  fetched: Fetched,
  signal: AbortSignal | undefined,
) => Promise<KeyState[]>;

/** Results of one worker that were asked for in one turn. */
interface Joint {
  readonly states: Map<Key, KeyState>;
  readonly fetched: Fetched;
  /** Resolves to the tasks whose results no holder gave. */
  readonly missing: Promise<KeyState[]>;
  /** Aborted when nobody waits any more. */
  readonly over: AbortController;
  waiting: number;
}

/** Joins fetches of single results while many are under way. */
export class JointFetches {
  readonly #fetch: Fetch;
  /** Those that begin at the end of this turn, by their worker. */
  readonly #open = new Map<Address | undefined, Joint>();
  #alone = 0;

  /** @param fetch Does the work. */
  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  /** See {@linkcode Fetch}. */
  readonly fetch: Fetch = async (states, fetched, signal) => {
    const [state] = states;
    if (state !== undefined && states.length === 1 && this.#alone >= ALONE_MAX) {
      const missing = await this.#join(state, fetched, signal);
      if (missing !== undefined) return missing;
    }
    this.#alone++;
    try {
      return await this.#fetch(states, fetched, signal);
    } finally {
      this.#alone--;
    }
  };

  /** Resolves to undefined if the result must be fetched alone. */
  async #join(state: KeyState, fetched: Fetched, signal?: AbortSignal): Promise<KeyState[] | undefined> {
    const joint = this.#jointFor(state);
    joint.states.set(state.key, state);
    joint.waiting++;
    try {
      const missing = await orAborted(joint.missing, signal);
      const value = joint.fetched.get(state);
      if (value !== undefined) fetched.set(state, value);
      return missing.includes(state) ? [state] : [];
    } catch (error) {
      if (signal?.aborted === true) throw error;
      return undefined; // the error may be that of another result
    } finally {
      if (--joint.waiting === 0) joint.over.abort();
    }
  }

  #jointFor(state: KeyState): Joint {
    const [worker] = state.workers;
    const open = this.#open.get(worker);
    // Two callers can't share a result: each may change its memory.
    if (open !== undefined && open.states.size < JOINT_MAX && !open.states.has(state.key)) return open;
    const begin = () => {
      if (this.#open.get(worker) === joint) this.#open.delete(worker);
      return this.#fetch([...joint.states.values()], joint.fetched, joint.over.signal);
    };
    const missing = Promise.resolve().then(begin);
    missing.catch(() => {}); // all may have given up
    const joint: Joint = {
      states: new TextMap(),
      fetched: new Map(),
      missing,
      over: new AbortController(),
      waiting: 0,
    };
    this.#open.set(worker, joint);
    return joint;
  }
}
