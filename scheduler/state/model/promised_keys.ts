/**
 * Keys of Python graphs that wait for a worker to turn them into tasks. Dask's scheduler has these tasks at
 * once, so clients may already share their Futures through variables, queues and datasets.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "./records/client_state.ts";

interface Promised {
  /** Clients whose waiting graphs have this key. */
  readonly submitters: Set<ClientState>;
  /** Clients and pseudo-clients that want the task once it exists. None of them is in its `whoWants`. */
  readonly wanters: Set<ClientState>;
}

/** The output keys of graphs that have no tasks yet, and who wants them. */
export class PromisedKeys {
  /** Number of waiting graphs, by client. */
  readonly graphs: Map<ClientState, number> = new Map();
  readonly #byKey = new StringMap<Key, Promised>();

  /** Number of keys. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Whether a waiting graph has this key. */
  has(key: Key): boolean {
    return this.#byKey.has(key);
  }

  /** Records that a waiting graph of a client has this key. */
  add(key: Key, submitter: ClientState): void {
    const promised = this.#byKey.get(key) ?? { submitters: new Set(), wanters: new Set() };
    promised.submitters.add(submitter);
    this.#byKey.set(key, promised);
  }

  /** Records that a client wants a key. Returns false, and records nothing, if the key is not promised. */
  want(key: Key, cs: ClientState): boolean {
    return this.#byKey.get(key)?.wanters.add(cs) !== undefined;
  }

  /** Records that a client no longer waits for a key. */
  release(key: Key, cs: ClientState): void { // hot: per task
    if (this.#byKey.size > 0) this.#byKey.get(key)?.wanters.delete(cs);
  }

  /** Takes back a key that its submitter has cancelled, unless somebody already waits for it. */
  cancel(key: Key, submitter: ClientState): void {
    const promised = this.#byKey.get(key);
    if (promised === undefined || promised.wanters.size > 0) return;
    promised.submitters.delete(submitter);
    if (promised.submitters.size === 0) this.#byKey.delete(key);
  }

  /** Returns the keys that a client waits for. */
  wantedBy(cs: ClientState): Key[] {
    const keys: Key[] = [];
    for (const [key, { wanters }] of this.#byKey) if (wanters.has(cs)) keys.push(key);
    return keys;
  }

  /** Removes a key whose graph has arrived or failed. Returns the remaining clients that want it. */
  take(key: Key): ClientState[] {
    const wanters = [...this.#byKey.get(key)?.wanters ?? []];
    this.#byKey.delete(key);
    return wanters.filter((cs) => !cs.hasLeft);
  }

  /** Removes a client as a submitter. Returns the keys that no other graph has. */
  withdraw(submitter: ClientState): Key[] {
    const orphans: Key[] = [];
    for (const [key, { submitters }] of this.#byKey) {
      if (submitters.delete(submitter) && submitters.size === 0) orphans.push(key);
    }
    return orphans;
  }

  /** Whether others want a key of this client's waiting graphs. */
  areShared(submitter: ClientState): boolean {
    return this.#byKey.values().some(({ submitters, wanters }) =>
      submitters.has(submitter) && wanters.values().some((cs) => cs !== submitter && !cs.hasLeft)
    );
  }
}
