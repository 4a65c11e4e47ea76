/**
 * Finds clients whose link broke. Each task can be a client, so thousands go away at once.
 *
 * @module
 */

import { Heap } from "../../../internal/collections/heap.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { ClientState } from "./client_state.ts";

/** The clients that are away; `away.ts` decides about them. */
export class AwayClients implements Iterable<ClientState> {
  /** All of them; the one that is given up next is first. */
  readonly #byEnd = new Heap<ClientState>((left, right) => endOf(left) < endOf(right));
  /** Those that are still waited for, by their host; those that went first are first. */
  readonly #byHost = new TextMap<string, Set<ClientState>>();

  /** Number of clients. */
  get size(): number {
    return this.#byEnd.size;
  }

  /** Time at which the next one has been away for too long; `Infinity` if none is away. */
  get deadline(): number { // hot: per batch
    return endOf(this.#byEnd.peek());
  }

  /** Whether a client is away. */
  has(cs: ClientState): boolean {
    return this.#byEnd.has(cs);
  }

  /** Adds a client whose `awayUntil` is set. Returns all of its host that are waited for, in their order. */
  add(cs: ClientState, host: string): ReadonlySet<ClientState> {
    this.#byEnd.push(cs);
    const ofHost = (this.#byHost.get(host) ?? new Set<ClientState>()).add(cs);
    this.#byHost.set(host, ofHost);
    return ofHost;
  }

  /** Removes a client. Idempotent. */
  delete(cs: ClientState): void {
    if (!this.#byEnd.remove(cs) || cs.session === null) return;
    const ofHost = this.#byHost.get(cs.session.host);
    if (ofHost?.delete(cs) === true && ofHost.size === 0) this.#byHost.delete(cs.session.host);
  }

  /** Ends the wait for a client. It stays here, and is due, until it is removed. */
  giveUp(cs: ClientState, now: number): void {
    this.delete(cs);
    cs.awayUntil = now;
    this.#byEnd.push(cs);
  }

  /** Returns those that have been away for too long. They stay here. */
  due(now: number): ClientState[] {
    const due: ClientState[] = [];
    while (this.deadline <= now) due.push(this.#byEnd.pop() as ClientState);
    for (const cs of due) this.#byEnd.push(cs);
    return due;
  }

  /** The clients, in no particular order. */
  [Symbol.iterator](): Iterator<ClientState> {
    return this.#byEnd.values();
  }
}

function endOf(cs: ClientState | undefined): number {
  return cs?.awayUntil ?? Infinity;
}
