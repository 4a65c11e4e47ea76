/**
 * Indexes disconnected clients by deadline and by host. Each task can have a client, so thousands can
 * disconnect at once.
 */

import { Heap } from "../../../internal/collections/heap.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { ClientState } from "./client_state.ts";

/** The disconnected clients that may still reconnect; `client_reconnect.ts` has the policy. */
export class DisconnectedClients implements Iterable<ClientState> {
  /** All disconnected clients, earliest deadline first. */
  readonly #byEnd = new Heap<ClientState>((left, right) => endOf(left) < endOf(right));
  /** Clients still in their grace period, by host, in the order in which they disconnected. */
  readonly #byHost = new StringMap<string, Set<ClientState>>();

  /** Number of clients. */
  get size(): number {
    return this.#byEnd.size;
  }

  /** Time at which the next grace period expires; `Infinity` if no client is disconnected. */
  get deadline(): number { // hot: per batch
    return endOf(this.#byEnd.peek());
  }

  /** Whether a client is disconnected. */
  has(cs: ClientState): boolean {
    return this.#byEnd.has(cs);
  }

  /**
   * Adds a client whose `reconnectDeadline` is set. Returns the waiting clients of its host, oldest first.
   */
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

  /** Ends a client's grace period now. The client stays in this set, as expired, until it is deleted. */
  giveUp(cs: ClientState, now: number): void {
    this.delete(cs);
    cs.reconnectDeadline = now;
    this.#byEnd.push(cs);
  }

  /** Returns the clients whose grace period has expired, without removing them. */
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
  return cs?.reconnectDeadline ?? Infinity;
}
