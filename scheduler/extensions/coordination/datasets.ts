/** Datasets that clients publish, so that others find them by name (`distributed/publish.py`). */

import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Dataset } from "../../../protocol/messages/requests/coordination.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { hold, releaseAllHeld, releaseHeld } from "./pseudo_clients.ts";
import { kept, resumeRequest, shown, wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";

/** Maximum number of flush ids per client that are remembered after their request has arrived. */
const USED_MAX = 1000;

/**
 * The flush ids that a client has sent on its stream. A flush id is a marker that follows the client's graphs
 * on the stream, so its arrival shows that those graphs have arrived.
 */
class FlushIds {
  /** Ids whose request has not arrived yet. Never evicted, or that request would wait forever. */
  readonly #unused = new StringSet<string>();
  /**
   * Ids whose request has arrived. They are kept because clients of older Dask releases send several requests
   * with the same id, one for each dataset.
   */
  readonly #used = new StringSet<string>();

  add(uid: string): void {
    this.#unused.add(uid);
  }

  /** Marks an id as used by a request. Returns whether the id has arrived on the stream. */
  use(uid: string): boolean {
    if (!this.#unused.delete(uid)) return this.#used.has(uid);
    this.#used.add(uid);
    const [oldest] = this.#used;
    if (this.#used.size > USED_MAX && oldest !== undefined) this.#used.delete(oldest);
    return true;
  }
}

/** A dataset request that waits until its flush id (a marker sent after the client's graphs) arrives. */
interface PendingRequest {
  /** The requesting client; null if unknown. */
  readonly client: ClientId | null;
  readonly ask: number;
  readonly go: () => unknown;
}

/**
 * The datasets of a scheduler. A request arrives on another connection than its client's graphs, and can
 * overtake them. So the client also sends a flush id on its stream, and the request waits for that id.
 * Clients of older Dask releases wait with a separate request, `publish_wait_flush`.
 */
export class Datasets implements Extension {
  readonly #byName = new StringMap<Key, Dataset>();
  readonly #flushIds = new Map<ClientState, FlushIds>();
  /** Pending requests, by the flush id that they wait for. */
  readonly #pending = new StringMap<string, Set<PendingRequest>>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    publish_put: (m, { names, keys, data, override, client, uid, request_id }, ask) =>
      this.#after(m, uid, request_id !== undefined, {
        client,
        ask,
        go: () => {
          for (const name of names) {
            if (this.#byName.has(name) && !override) {
              throw new RequestError("KeyError", `Dataset ${shown(name)} already exists`);
            }
          }
          for (const [i, name] of names.entries()) {
            this.#put(m, name, { data: kept(data[i]), keys: keys[i] ?? [] });
          }
          return null;
        },
      }),
    publish_delete: (m, { names, client, uid, request_id }, ask) =>
      this.#after(m, uid, request_id !== undefined, {
        client,
        ask,
        go: () => {
          for (const name of names) this.#delete(m, name);
          return null;
        },
      }),
    publish_wait_flush: (m, { uid }, ask) => {
      // Accept an id that was already used, because Python clients send this request once per dataset.
      for (const flushIds of this.#flushIds.values()) if (flushIds.use(uid)) return null;
      return this.#wait(m, uid, { client: null, ask, go: () => null });
    },
    publish_get: (_m, { names, isOne }) => {
      const found = names.map((name) => this.#byName.get(name) ?? null);
      return isOne === true ? found[0] : found;
    },
    publish_list: () => [...this.#byName.keys()].sort((a, b) => keyText(a) < keyText(b) ? -1 : 1),
  };

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "publish_flush_batched_send": (m, cs, { uid }) => {
      let flushIds = this.#flushIds.get(cs);
      if (flushIds === undefined) this.#flushIds.set(cs, flushIds = new FlushIds());
      flushIds.add(uid);
      const waiting = this.#pending.get(uid);
      if (waiting === undefined) return;
      flushIds.use(uid);
      this.#pending.delete(uid);
      for (const { ask, go } of waiting) resumeRequest(m, ask, go);
    },
  };

  /** Fails the client's pending requests: the graphs that they wait for will never arrive. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    this.#flushIds.delete(cs);
    for (const [uid, waiting] of this.#pending) {
      for (const request of waiting) {
        if (request.client !== cs.id) continue;
        this.#forget(uid, request);
        m.refuse(
          request.ask,
          new RequestError(
            "TimeoutError",
            `Client ${cs.id} left before its dataset request could be completed`,
          ),
        );
      }
    }
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name], value } of facts.of("dataset")) {
      this.#byName.set(name, value);
      hold(m, "published", name, value.keys);
    }
  }

  /**
   * Handles a request once its flush id has arrived.
   *
   * @param hasArrived Whether the client has waited for that itself, as it does before a request that it may
   * repeat. The id may then have arrived before a restart.
   */
  #after(m: SchedulerMachine, uid: string | null, hasArrived: boolean, request: PendingRequest): unknown {
    if (uid === null || request.client === null) return request.go();
    const cs = m.clients.get(request.client);
    if (cs === undefined) throw new RequestError("RuntimeError", `Client ${request.client} is not connected`);
    return this.#flushIds.get(cs)?.use(uid) === true || hasArrived
      ? request.go()
      : this.#wait(m, uid, request);
  }

  #wait(m: SchedulerMachine, uid: string, request: PendingRequest): unknown {
    const waiting = this.#pending.get(uid);
    if (waiting === undefined) this.#pending.set(uid, new Set([request]));
    else waiting.add(request);
    return wait(m, request.ask, null, () => this.#forget(uid, request));
  }

  #forget(uid: string, request: PendingRequest): void {
    const waiting = this.#pending.get(uid);
    waiting?.delete(request);
    if (waiting?.size === 0) this.#pending.delete(uid);
  }

  #delete(m: SchedulerMachine, name: Key): void {
    if (!this.#byName.delete(name)) return;
    m.journal?.record("dataset", [name], null);
    releaseAllHeld(m, "published", name);
  }

  #put(m: SchedulerMachine, name: Key, dataset: Dataset): void {
    m.journal?.record("dataset", [name], dataset);
    const old = this.#byName.get(name);
    this.#byName.set(name, dataset);
    hold(m, "published", name, dataset.keys);
    const staying = new StringSet(dataset.keys);
    releaseHeld(m, "published", name, old?.keys.filter((key) => !staying.has(key)) ?? []);
  }
}
