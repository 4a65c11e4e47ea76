/**
 * Datasets that clients publish, so that others find them by name (`distributed/publish.py`).
 *
 * @module
 */

import { TextMap, TextSet } from "../../../internal/collections/text_map.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { Dataset } from "../../../protocol/messages/requests/coordination.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import type { ClientState } from "../../state/model/client_state.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { RequestError } from "../../state/model/requests.ts";
import { hold, letAllGo, letGo } from "./holder.ts";
import { goOn, kept, shown, wait } from "./waiters.ts";

/** Maximum number of flush ids per client that are remembered after their request has arrived. */
const USED_MAX = 1000;

/** The flush ids that a client has sent on its stream. */
class Heard {
  /** Ids whose request has not arrived yet. Never evicted, or that request would wait forever. */
  readonly #unused = new TextSet<string>();
  /** Ids whose request has arrived. Kept because clients of older releases reuse an id for each dataset. */
  readonly #used = new TextSet<string>();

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

/** A request that waits until its flush id arrives on the client's stream. */
interface Late {
  /** The requesting client; null if unknown. */
  readonly client: ClientId | null;
  readonly ask: number;
  readonly go: () => unknown;
}

/**
 * The datasets of a scheduler. A request arrives on another connection than its client's graphs, and can
 * overtake them. So the client also sends a flush id on its stream, and the request waits for that id.
 * Clients of older releases wait with a separate request, `publish_wait_flush`.
 */
export class Datasets implements Extension {
  readonly #byName = new TextMap<Key, Dataset>();
  readonly #heard = new Map<ClientState, Heard>();
  /** Pending requests, by the flush id that they wait for. */
  readonly #late = new TextMap<string, Set<Late>>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    publish_put: (m, { names, keys, data, override, client, uid }, ask) =>
      this.#after(m, uid, {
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
    publish_delete: (m, { names, client, uid }, ask) =>
      this.#after(m, uid, {
        client,
        ask,
        go: () => {
          for (const name of names) if (this.#byName.delete(name)) letAllGo(m, "published", name);
          return null;
        },
      }),
    publish_wait_flush: (m, { uid }, ask) => {
      for (const heard of this.#heard.values()) if (heard.use(uid)) return null; // sent once per dataset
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
      let heard = this.#heard.get(cs);
      if (heard === undefined) this.#heard.set(cs, heard = new Heard());
      heard.add(uid);
      const waiting = this.#late.get(uid);
      if (waiting === undefined) return;
      heard.use(uid);
      this.#late.delete(uid);
      for (const { ask, go } of waiting) goOn(m, ask, go);
    },
  };

  /** Fails the client's pending requests: the graphs that they wait for will never arrive. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    this.#heard.delete(cs);
    for (const [uid, waiting] of this.#late) {
      for (const late of waiting) {
        if (late.client !== cs.id) continue;
        this.#forget(uid, late);
        m.refuse(late.ask, new RequestError("TimeoutError", `Client ${cs.id} left`));
      }
    }
  }

  #after(m: SchedulerMachine, uid: string | null, late: Late): unknown {
    if (uid === null || late.client === null) return late.go();
    const cs = m.clients.get(late.client);
    if (cs === undefined) throw new RequestError("RuntimeError", `Client ${late.client} is not connected`);
    return this.#heard.get(cs)?.use(uid) === true ? late.go() : this.#wait(m, uid, late);
  }

  #wait(m: SchedulerMachine, uid: string, late: Late): unknown {
    const waiting = this.#late.get(uid);
    if (waiting === undefined) this.#late.set(uid, new Set([late]));
    else waiting.add(late);
    return wait(m, late.ask, null, () => this.#forget(uid, late));
  }

  #forget(uid: string, late: Late): void {
    const waiting = this.#late.get(uid);
    waiting?.delete(late);
    if (waiting?.size === 0) this.#late.delete(uid);
  }

  #put(m: SchedulerMachine, name: Key, dataset: Dataset): void {
    const old = this.#byName.get(name);
    this.#byName.set(name, dataset);
    hold(m, "published", name, dataset.keys);
    const staying = new TextSet(dataset.keys);
    letGo(m, "published", name, old?.keys.filter((key) => !staying.has(key)) ?? []);
  }
}
