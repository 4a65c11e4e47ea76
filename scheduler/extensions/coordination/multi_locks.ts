/**
 * Multi-locks, which acquire several locks at once (`distributed/multi_lock.py`). Each lock has a queue of
 * requests; the first request in the queue holds the lock.
 */

import { assert } from "../../../internal/assert.ts";
import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { IndexByClient } from "./index_by_client.ts";
import { CancelledRequests } from "./cancelled_requests.ts";
import { checkOwner, leftOwnerOf, ownerOf, wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";

interface Request {
  readonly id: string;
  /** Locks for which the request is queued. */
  readonly locks: Set<Key>;
  /** Number of locks that the request still needs. */
  left: number;
  /** Id of the acquire request that is waiting for its reply; null once the locks are acquired. */
  ask: number | null;
}

/** The multi-locks of a scheduler. */
export class MultiLocks implements Extension {
  readonly #queues = new StringMap<Key, Set<Request>>();
  readonly #byId = new StringMap<string, Request>();
  readonly #byClient = new IndexByClient<Request>();
  readonly #cancelled = new CancelledRequests();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    multi_lock_acquire: (m, { locks, id, timeout, num_locks: count }, ask) => {
      if (this.#byId.has(id) || count < 1 || count > locks.length) {
        throw new RequestError(
          "ValueError",
          `Cannot acquire ${count} of ${locks.length} locks for request ${id}: ` +
            "the request id is already in use, or the number of locks is out of range",
        );
      }
      if (this.#cancelled.take(id)) return false; // cancelled before it arrived
      checkOwner(m, id);
      const distinct = new StringSet(locks);
      const request = this.#add(id, Math.min(count, distinct.size));
      const byQueue = [...distinct].sort((a, b) => this.#lengthOf(a) - this.#lengthOf(b));
      for (const lock of byQueue) {
        if (request.left === 0) break;
        this.#enqueue(request, lock);
      }
      if (request.left === 0) return this.#confirm(m, request);
      request.ask = ask;
      return wait(m, ask, timeout, () => {
        this.#release(m, request);
        return false;
      });
    },
    multi_lock_release: (m, { id }) => {
      const request = this.#byId.get(id);
      if (request !== undefined) this.#release(m, request);
      // The release may have overtaken its acquire request, so remember the id as cancelled. Ids without an
      // owner are not remembered, because they come from Python clients, which reuse ids.
      else if (ownerOf(id) !== undefined) this.#cancelled.add(id, m.now);
      return null;
    },
  };

  /**
   * Releases the locks of a client that left. Ids from TypeScript clients start with the client's name. Ids
   * from Python clients don't, so their locks stay held, as in Dask.
   */
  clientLeft(m: SchedulerMachine, { id: client }: ClientState): void {
    for (const request of this.#byClient.of(client)) this.#release(m, request);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [id], value: { locks } } of facts.of("multi-lock")) {
      const request = this.#add(id, locks.length);
      for (const lock of locks) this.#enqueue(request, lock);
      if (leftOwnerOf(m, id) !== undefined) this.#release(m, request);
    }
  }

  #add(id: string, count: number): Request {
    const request: Request = { id, locks: new Set(), left: count, ask: null };
    this.#byId.set(id, request);
    this.#byClient.add(ownerOf(id), request);
    return request;
  }

  /** Gives the journal the locks that a request has got. Returns the reply to the request. */
  #confirm(m: SchedulerMachine, request: Request): true {
    const isHeld = (lock: Key) => this.#queues.get(lock)?.values().next().value === request;
    m.journal?.recordLater("multi-lock", [request.id], () => ({ locks: [...request.locks].filter(isHeld) }));
    return true;
  }

  #lengthOf(lock: Key): number {
    return this.#queues.get(lock)?.size ?? 0;
  }

  #enqueue(request: Request, lock: Key): void {
    request.locks.add(lock);
    const queue = this.#queues.get(lock);
    if (queue !== undefined) {
      queue.add(request);
      return;
    }
    this.#queues.set(lock, new Set([request]));
    request.left--;
  }

  #release(m: SchedulerMachine, request: Request): void {
    if (this.#byId.get(request.id) !== request) return; // already cancelled; this is its late timeout
    this.#byId.delete(request.id);
    m.journal?.record("multi-lock", [request.id], null);
    this.#byClient.delete(ownerOf(request.id), request);
    for (const lock of request.locks) {
      const queue = this.#queues.get(lock);
      assert(queue !== undefined, () => `Lock "${lock}" has no queue, but ${request.id} is queued for it`);
      const [first] = queue;
      queue.delete(request);
      const [next] = queue;
      if (next === undefined) this.#queues.delete(lock);
      else if (first === request) this.#grant(m, next);
    }
  }

  /** Grants one lock to a request, and replies if the request now has all that it needs. */
  #grant(m: SchedulerMachine, request: Request): void {
    if (--request.left > 0 || request.ask === null) return;
    m.reply(request.ask, this.#confirm(m, request));
    request.ask = null;
  }
}
