/**
 * Queues that clients and tasks share (`distributed/queues.py`). A queue's handles are counted by its create
 * and release operations; as in Dask, a client that leaves releases nothing. Dask deletes a queue with its
 * last handle. Here it must also be empty, because the items may be meant for a later client.
 */

import { Fifo } from "../../../internal/collections/fifo.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SharedRecord } from "../../../protocol/messages/requests/coordination.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import { desireKeys } from "../../state/handlers/client_stimuli.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { LATER, RequestError } from "../../state/model/extension_requests.ts";
import { IndexByClient } from "./index_by_client.ts";
import { CancelledRequests } from "./cancelled_requests.ts";
import { hold, releaseAllHeld, releaseHeld } from "./pseudo_clients.ts";
import { Arrivals, recordOf, type Stored, stored } from "./shared_values.ts";
import { checkOwner, leftOwnerOf, ownerOf, shown, wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import { assert } from "../../../internal/assert.ts";

/** A pending `get` request. */
interface PendingGet {
  readonly queue: Queue;
  /** Request id. */
  readonly ask: number;
  /** How much to return: a single item, or a list with this number of items. */
  readonly taken: "one" | number;
  /**
   * Token with which the client acknowledges the reply; undefined for Python clients, which send no
   * acknowledgement.
   */
  readonly token: string | undefined;
}

/** A queue entry. */
interface Item extends HeapItem {
  /** The value or task. */
  readonly stored: Stored;
  /** Sequence number, so that a requeued item gets its old position back. */
  readonly number: number;
}

/** An item that was sent to a client, and is not acknowledged yet. */
interface InFlight {
  readonly queue: Queue;
  readonly token: string;
  readonly item: Item;
}

class Queue {
  /** Name of the queue. */
  readonly name: Key;
  /** Maximum number of items; 0 for no limit. */
  readonly capacity: number;
  /** Reference count: the number of client-side `Queue` objects. */
  refCount = 0;
  /** Items that were never taken out. */
  readonly #fresh = new Fifo<Item>();
  /** Requeued items. They were at the front once, so they are older than all fresh items. */
  readonly #requeued = new Heap<Item>((left, right) => left.number < right.number);
  /** Total number of items ever added. */
  #count = 0;
  /** Pending `get` requests, by request id. */
  readonly getting: Map<number, PendingGet> = new Map();
  /** Unacknowledged items, by the token of their request. */
  readonly sent: Map<string, InFlight> = new Map();
  /** `put` requests that wait for free space, by request id. */
  readonly putting: Map<number, Stored> = new Map();
  /**
   * Reference count of each task: the number of its entries in the queue, plus the number of its entries that
   * a client has taken out but has not yet registered a Future for.
   */
  readonly held: Map<Key, number> = new StringMap();

  constructor(name: Key, capacity: number) {
    this.name = name;
    this.capacity = capacity;
  }

  /** Number of items. */
  get size(): number {
    return this.#requeued.size + this.#fresh.size;
  }

  /** The oldest item. */
  get first(): Item | undefined {
    return this.#requeued.peek() ?? this.#fresh.at(0);
  }

  get isFull(): boolean {
    return this.capacity > 0 && this.size >= this.capacity;
  }

  /** Whether it has no items, not even unacknowledged ones. */
  get isEmpty(): boolean {
    return this.size === 0 && this.sent.size === 0;
  }

  /** Adds an item. `number` must exceed those of all earlier items. Default: the next number. */
  add(stored: Stored, number = this.#count): Item {
    const item = this.skip(stored, number);
    this.#fresh.push(item);
    return item;
  }

  /** Creates an item that is not in the queue, and uses up its number. */
  skip(stored: Stored, number: number): Item {
    this.#count = number + 1;
    return { heapIndex: -1, stored, number };
  }

  /** Takes out the oldest item. */
  shift(): Item | undefined {
    return this.#requeued.pop() ?? this.#fresh.shift();
  }

  /** Requeues an item that was not delivered, at its original position. */
  requeue(item: Item): void {
    this.#requeued.push(item);
  }
}

/** The queues of a scheduler. */
export class Queues implements Extension {
  readonly #byName = new StringMap<Key, Queue>();
  readonly #getting = new IndexByClient<PendingGet>();
  readonly #sent = new IndexByClient<InFlight>();
  readonly #arrivals = new Arrivals();
  readonly #cancelled = new CancelledRequests();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    queue_create: (m, { name, maxsize }) => {
      let queue = this.#byName.get(name);
      if (queue === undefined) this.#byName.set(name, queue = new Queue(name, maxsize));
      queue.refCount++;
      recordQueue(m, queue);
      return null;
    },
    queue_put: (m, { name, key, data, timeout, arrival }, ask) => {
      const put = (value: Stored) => this.#put(m, name, value, { ask, timeout });
      if (key === null) return put(stored(null, data));
      return this.#arrivals.when(m, key, { ask, seconds: arrival ?? timeout, go: () => put({ key }) });
    },
    queue_get: (m, { name, timeout, batch, token }, ask) => {
      const queue = this.#queue(name);
      if (this.#cancelled.take(token)) return null; // cancelled before it arrived
      if (token !== undefined) checkOwner(m, token);
      if (batch === true) {
        const records = this.#take(m, queue, queue.size);
        this.#deleteIfUnused(m, queue);
        return records;
      }
      if (batch !== false && timeout !== null) {
        throw new RequestError(
          "ValueError",
          "Cannot get a fixed-size batch from a queue with a timeout",
        );
      }
      const getting: PendingGet = { queue, ask, taken: batch === false ? "one" : batch, token };
      queue.getting.set(ask, getting);
      if (token !== undefined) this.#getting.add(ownerOf(token), getting);
      this.#serve(m, queue);
      if (!queue.getting.has(ask)) return LATER; // already answered
      return wait(m, ask, timeout, () => {
        this.#forget(getting);
        // Serve the remaining requests, which this one may have blocked while it waited for a full batch.
        this.#serve(m, queue);
        throw new RequestError("TimeoutError", "");
      });
    },
    queue_qsize: (_m, { name }) => this.#queue(name).size,
  };

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "queue_release": (m, _cs, { name }) => {
      const queue = this.#byName.get(name);
      if (queue === undefined) return;
      queue.refCount = Math.max(queue.refCount - 1, 0);
      recordQueue(m, queue);
      if (queue.refCount > 0) return;
      this.#refuseGets(m, queue);
      // A client claims the tasks that it took before it closes its handle, so nobody will claim these.
      if (queue.isEmpty) this.#delete(m, queue);
    },
    "queue-get-ended": (m, _cs, { name, token, got }) => {
      const queue = this.#byName.get(name);
      if (queue !== undefined) this.#endGet(m, queue, token, got);
    },
    "queue-future-release": (m, cs, { name, key }) => {
      desireKeys(m, cs, [key]);
      this.#release(m, name, key);
    },
  };

  /** Requeues the unacknowledged items of a client that left. Tokens start with the client's name. */
  clientLeft(m: SchedulerMachine, { id: client }: ClientState): void {
    for (const getting of this.#getting.of(client)) this.#endWait(m, getting);
    const lost = this.#sent.of(client);
    for (const { queue, token } of lost) this.#returnItem(m, queue, token);
    for (const { queue } of lost) this.#serve(m, queue);
  }

  /** Restores the queues. An unacknowledged item returns to its queue, unless its client can come back. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name], value: { capacity, handles } } of facts.of("queue")) {
      this.#byName.set(name, Object.assign(new Queue(name, capacity), { refCount: handles }));
    }
    const queueOf = (name: Key) => {
      const queue = this.#byName.get(name);
      assert(queue !== undefined, () => `Queue ${shown(name)} has items, but does not exist`);
      return queue;
    };
    const items = facts.of("queue-item").toSorted((a, b) => a.id[1] - b.id[1]);
    for (const { id: [name, number], value: { value, token } } of items) {
      const queue = queueOf(name);
      if (token === null || leftOwnerOf(m, token) !== undefined) queue.add(value, number);
      else this.#addInFlight(m, { queue, token, item: queue.skip(value, number) });
    }
    for (const { id: [name, key], value: { count } } of facts.of("queue-task")) {
      queueOf(name).held.set(key, count);
      hold(m, "queue", name, [key]);
    }
  }

  keysAppeared(m: SchedulerMachine, keys: readonly Key[]): void {
    this.#arrivals.arrived(m, keys);
  }

  #queue(name: Key): Queue {
    const queue = this.#byName.get(name);
    if (queue === undefined) throw new RequestError("KeyError", shown(name));
    return queue;
  }

  #put(
    m: SchedulerMachine,
    name: Key,
    value: Stored,
    { ask, timeout }: { readonly ask: number; readonly timeout: number | null },
  ): unknown {
    const queue = this.#queue(name);
    if ("key" in value) {
      queue.held.set(value.key, (queue.held.get(value.key) ?? 0) + 1);
      hold(m, "queue", name, [value.key]);
    }
    if (!queue.isFull) {
      addItem(m, queue, value);
      this.#serve(m, queue);
      return null;
    }
    queue.putting.set(ask, value);
    // A pending `get` may want more items than the queue can hold, so let it take this item directly.
    this.#serve(m, queue);
    if (!queue.putting.has(ask)) return LATER; // already answered
    return wait(m, ask, timeout, () => {
      queue.putting.delete(ask);
      if ("key" in value) this.#release(m, name, value.key);
      throw new RequestError("TimeoutError", "");
    });
  }

  /** Decrements a task's reference count in a queue, and releases the task at zero. */
  #release(m: SchedulerMachine, name: Key, key: Key): void {
    const queue = this.#byName.get(name);
    if (queue !== undefined) recordTask(m, queue, key);
    const held = queue?.held;
    const count = held?.get(key) ?? 0;
    if (count > 1) {
      held?.set(key, count - 1);
    } else {
      held?.delete(key);
      releaseHeld(m, "queue", name, [key]);
      if (queue !== undefined) this.#deleteIfUnused(m, queue);
    }
  }

  /** Deletes a queue that was emptied through a closed handle, once its tasks are claimed. */
  #deleteIfUnused(m: SchedulerMachine, queue: Queue): void {
    if (queue.refCount === 0 && queue.isEmpty && queue.held.size === 0) this.#delete(m, queue);
  }

  #delete(m: SchedulerMachine, queue: Queue): void {
    this.#byName.delete(queue.name);
    m.journal?.record("queue", [queue.name], null);
    for (const key of queue.held.keys()) m.journal?.record("queue-task", [queue.name, key], null);
    releaseAllHeld(m, "queue", queue.name);
    this.#refuseGets(m, queue);
  }

  #refuseGets(m: SchedulerMachine, queue: Queue): void {
    for (const getting of queue.getting.values()) {
      this.#forget(getting);
      m.refuse(getting.ask, new RequestError("RuntimeError", `Queue ${shown(queue.name)} was closed`));
    }
  }

  /** Handles the acknowledgement or cancellation of a `get`. On cancellation, its item is requeued. */
  #endGet(m: SchedulerMachine, queue: Queue, token: string, wasReceived: boolean): void {
    if (wasReceived) {
      this.#takeInFlight(m, queue, token);
      return this.#deleteIfUnused(m, queue);
    }
    if (this.#returnItem(m, queue, token)) return this.#serve(m, queue);
    const waiting = this.#getting.of(ownerOf(token)).find((own) =>
      own.queue === queue && own.token === token
    );
    if (waiting !== undefined) return this.#endWait(m, waiting);
    this.#cancelled.add(token, m.now);
  }

  /** Ends a pending `get` whose client no longer waits for the reply. */
  #endWait(m: SchedulerMachine, getting: PendingGet): void {
    this.#forget(getting);
    m.reply(getting.ask, null);
  }

  #forget(getting: PendingGet): void {
    getting.queue.getting.delete(getting.ask);
    if (getting.token !== undefined) this.#getting.delete(ownerOf(getting.token), getting);
  }

  #addInFlight(m: SchedulerMachine, sent: InFlight): void {
    // Drop any earlier item with this token, because a peer may use a token twice.
    this.#takeInFlight(m, sent.queue, sent.token);
    recordItem(m, sent.queue, sent.item, sent);
    sent.queue.sent.set(sent.token, sent);
    this.#sent.add(ownerOf(sent.token), sent);
  }

  /** Removes and returns the unacknowledged item for a token, if there is one. */
  #takeInFlight(m: SchedulerMachine, queue: Queue, token: string): Item | undefined {
    const sent = queue.sent.get(token);
    if (sent === undefined) return undefined;
    queue.sent.delete(token);
    recordItem(m, queue, sent.item, "gone");
    this.#sent.delete(ownerOf(token), sent);
    return sent.item;
  }

  /** Requeues the unacknowledged item for a token. Returns whether there was one. */
  #returnItem(m: SchedulerMachine, queue: Queue, token: string): boolean {
    const item = this.#takeInFlight(m, queue, token);
    if (item === undefined) return false;
    queue.requeue(item);
    recordItem(m, queue, item, "queued");
    return true;
  }

  /** Serves pending `get` requests in order, and admits pending `put` requests as space frees up. */
  #serve(m: SchedulerMachine, queue: Queue): void {
    for (const getting of queue.getting.values()) {
      const { ask, taken, token } = getting;
      const count = taken === "one" ? 1 : taken;
      // A batch can be larger than the queue's capacity, so it also takes the items of pending puts.
      if (queue.size + queue.putting.size < count) return;
      this.#forget(getting);
      const item = queue.first;
      const records = this.#take(m, queue, count);
      if (token !== undefined && taken === "one" && item !== undefined) {
        this.#addInFlight(m, { queue, token, item });
      }
      m.reply(ask, taken === "one" ? records[0] : records);
      this.#deleteIfUnused(m, queue);
    }
  }

  #take(m: SchedulerMachine, queue: Queue, count: number): SharedRecord[] {
    const records: SharedRecord[] = [];
    while (records.length < count) {
      for (let left = Math.min(count - records.length, queue.size); left > 0; left--) {
        const item = queue.shift() as Item;
        recordItem(m, queue, item, "gone");
        records.push(recordOf(m, item.stored));
      }
      this.#refill(m, queue);
    }
    return records;
  }

  #refill(m: SchedulerMachine, queue: Queue): void {
    for (const [ask, value] of queue.putting) {
      if (queue.isFull) return;
      queue.putting.delete(ask);
      addItem(m, queue, value);
      m.reply(ask, null);
    }
  }
}

function addItem(m: SchedulerMachine, queue: Queue, value: Stored): void {
  recordItem(m, queue, queue.add(value), "queued");
  if ("key" in value) recordTask(m, queue, value.key);
}

function recordQueue(m: SchedulerMachine, { name, capacity, refCount: handles }: Queue): void {
  m.journal?.record("queue", [name], { capacity, handles });
}

function recordItem(
  m: SchedulerMachine,
  queue: Queue,
  item: Item,
  place: "queued" | "gone" | InFlight,
): void {
  const token = typeof place === "string" ? null : place.token;
  const value = place === "gone" ? null : { value: item.stored, token };
  m.journal?.record("queue-item", [queue.name, item.number], value);
}

/** Gives the journal a task's reference count, without pending puts: clients repeat them after a restart. */
function recordTask(m: SchedulerMachine, { name, held, putting }: Queue, key: Key): void {
  m.journal?.recordLater("queue-task", [name, key], () => {
    const pending = putting.values().filter((value) => "key" in value && value.key === key).toArray();
    const count = (held.get(key) ?? 0) - pending.length;
    return count > 0 ? { count } : null;
  });
}
