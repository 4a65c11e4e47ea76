/**
 * Semaphores with leases (`distributed/semaphore.py`). Dask's locks are semaphores with one lease. A lease
 * expires unless it is renewed in time, so a dead holder blocks nobody. A client whose event loop is blocked
 * by user code can't renew its leases; it keeps them for as long as it is connected.
 *
 * This package's clients give the size of a semaphore with each request for a lease, so a journal needs a
 * semaphore only while it is held. Python's register it once, and then rely on the scheduler to know it.
 */

import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { JOURNAL_WAIT_MS } from "../../../protocol/messages/types/journal.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { IndexByClient } from "./index_by_client.ts";
import { CancelledRequests } from "./cancelled_requests.ts";
import { checkOwner, leftOwnerOf, ownerOf, shown, wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import { assert } from "../../../internal/assert.ts";

/**
 * A lease expires after this number of lease periods in which its client sent messages but did not renew it.
 * Two periods are not enough: the client's event loop may have been blocked during the first, and its renewal
 * may be in flight during the second.
 */
const MISSED_RENEWALS_MAX = 3;

/** If an expiry is handled this many seconds late, the scheduler was stopped, and could read no renewals. */
const LATE_SECONDS = 1;

/** Maximum number of semaphores in metrics. Users may create a lock per file, and each has six metrics. */
const METRICS_MAX = 1000;

interface Lease extends HeapItem {
  readonly semaphore: Semaphore;
  readonly id: string;
  /**
   * The client named in the lease id, if any. This is the client's record rather than its name, because a
   * later client may reuse the name.
   */
  owner: ClientState | undefined;
  /** Start of the current lease period, in seconds since the epoch. */
  since: number;
  /** Number of periods since the last renewal in which the client sent messages. */
  missed: number;
}

/** A request for a lease. */
interface Waiter {
  readonly semaphore: Semaphore;
  /** Request id. */
  readonly ask: number;
  /** Id of the lease. */
  readonly id: string;
  /** Arrival time of the request, in seconds since the epoch. */
  readonly since: number;
  /** The reply that grants the lease. */
  readonly grant: true | number;
}

interface Semaphore {
  /** Name of the semaphore. */
  readonly name: Key;
  /** Maximum number of concurrent leases. It changes only while there are none. */
  most: number;
  /** Seconds after which a lease expires unless it is renewed; null: never. */
  readonly leaseSeconds: number | null;
  /** The leases, by their ids. */
  readonly leases: Map<string, Lease>;
  /** Requests for a lease, in order. */
  readonly waiting: Set<Waiter>;
  /** Total number of leases acquired. */
  acquired: number;
  /** Total number of leases released. */
  released: number;
  /** Moving average of the wait for a lease, in seconds. */
  averageWait: number;
}

/** Statistics of a semaphore, for metrics. */
export interface SemaphoreStats extends Pick<Semaphore, "most" | "acquired" | "released" | "averageWait"> {
  /** Name of the semaphore. */
  readonly name: string;
  /** Number of leases currently held. */
  readonly active: number;
  /** Number of requests that wait for a lease. */
  readonly pending: number;
}

/** The semaphores of a scheduler. */
export class Semaphores implements Extension {
  readonly #byName = new StringMap<Key, Semaphore>();
  readonly #waiters = new IndexByClient<Waiter>();
  readonly #leases = new IndexByClient<Lease>();
  /** All leases, ordered by expiry time. */
  readonly #byExpiry = new Heap<Lease>((left, right) => expiryOf(left) < expiryOf(right));
  /** Ids of expired leases that their client has not released yet. */
  readonly #expired = new WeakMap<ClientState, Set<string>>();
  readonly #cancelled = new CancelledRequests();
  /**
   * Names of the semaphores that the journal keeps while they are idle, because Python may use them again.
   */
  readonly #ofPython = new StringSet<Key>();
  /** Time until which Python clients may still return after a restart. */
  #pythonAwayUntil = -Infinity;
  /** Lower bound for the next expiry. Not updated on release, to avoid resetting the timer. */
  #deadline = Infinity;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    semaphore_register: (m, { name, max_leases: most, lease_timeout: seconds }) => {
      this.#keepForPython(m, this.#define(m, name, most, termOf(seconds)));
      return null;
    },
    semaphore_acquire: (
      m,
      { name, timeout, lease_id: id, max_leases: most, lease_timeout: seconds },
      ask,
    ) => {
      const semaphore = most === undefined
        ? this.#byName.get(name)
        : this.#define(m, name, most, termOf(seconds));
      if (semaphore === undefined) {
        throw new RequestError("RuntimeError", `Semaphore or Lock \`${shown(name)}\` not known.`);
      }
      if (this.#cancelled.take(id)) return false; // cancelled before it arrived
      checkOwner(m, id);
      if (most === undefined) this.#keepForPython(m, semaphore);
      // As in Dask, a semaphore keeps its first lease timeout. If the client expects a longer one, the reply
      // carries the actual timeout, so that the client renews often enough.
      const kept = semaphore.leaseSeconds ?? Infinity;
      const grant = most !== undefined && kept < (termOf(seconds) ?? Infinity) ? kept : true;
      // If the lease already exists, this request is a repeat, and gets the same lease.
      if (semaphore.leases.has(id) || semaphore.leases.size < semaphore.most) {
        if (!semaphore.leases.has(id)) noteWait(semaphore, 0);
        this.#renew(m, semaphore, id);
        return grant;
      }
      if (timeout !== null && timeout <= 0) return false;
      const waiter: Waiter = { semaphore, ask, id, since: m.now, grant };
      semaphore.waiting.add(waiter);
      this.#waiters.add(ownerOf(id), waiter);
      return wait(m, ask, timeout, () => {
        this.#endWait(waiter);
        return false;
      });
    },
    semaphore_release: (m, { name, lease_id: id }) => {
      const semaphore = this.#byName.get(name);
      if (this.#takeExpired(m, id)) return null;
      const lease = semaphore?.leases.get(id);
      if (semaphore === undefined || lease === undefined) return this.#withdraw(m, semaphore, id);
      this.#endLease(m, lease);
      semaphore.released++;
      this.#serve(m, semaphore);
      return null;
    },
    semaphore_refresh_leases: (m, { name, lease_ids: ids }) => {
      const semaphore = this.#byName.get(name);
      // The reply is true if a lease had expired. Python clients, whose leases have no owner, get null as in
      // Dask.
      const hadEnded = ids.some((id) => ownerOf(id) !== undefined && semaphore?.leases.has(id) !== true) ||
        null;
      if (semaphore === undefined) return hadEnded;
      for (const id of ids) {
        // As in Dask, an expired lease is restored, because its holder is still using it. A released lease is
        // not restored. Releases and renewals use different connections, so a renewal can arrive after the
        // release.
        if (!semaphore.leases.has(id)) {
          if (ownerOf(id) !== undefined && !this.#takeExpired(m, id)) continue;
          if (semaphore.leases.size >= semaphore.most) {
            if (m.journal !== null) continue; // a scheduler with a journal promises never to overbook
            m.emit({ event: "semaphore-overbooked", name, lease: id });
          }
        }
        this.#renew(m, semaphore, id);
      }
      return hadEnded;
    },
    semaphore_stats: (): SemaphoreStats[] =>
      this.#forMetrics().map(([name, { leases, waiting, ...facts }]) => {
        const { most, acquired, released, averageWait } = facts;
        const [active, pending] = [leases.size, waiting.size];
        return { name: keyText(name), most, acquired, released, averageWait, active, pending };
      }),
    semaphore_value: (_m, { name }) => this.#byName.get(name)?.leases.size ?? 0,
    semaphore_close: (m, { name }) => {
      const semaphore = this.#byName.get(name);
      this.#ofPython.delete(name);
      if (this.#byName.delete(name)) this.#store(m, name);
      for (const lease of semaphore?.leases.values() ?? []) this.#endLease(m, lease);
      const closed = new RequestError("RuntimeError", `Semaphore or Lock \`${shown(name)}\` was closed.`);
      for (const waiter of semaphore?.waiting ?? []) {
        this.#endWait(waiter);
        m.refuse(waiter.ask, closed);
      }
      return null;
    },
  };

  /** Returns the semaphore with this name, which is created or resized if necessary. */
  #define(m: SchedulerMachine, name: Key, most: number, leaseSeconds: number | null): Semaphore {
    const semaphore = this.#byName.get(name) ?? newSemaphore(name, most, leaseSeconds);
    this.#byName.set(name, semaphore);
    if (semaphore.most === most) return semaphore;
    if (semaphore.leases.size + semaphore.waiting.size > 0) {
      throw new RequestError(
        "ValueError",
        `Inconsistent max leases: ${most}, expected: ${semaphore.most}. Semaphore or Lock \`${
          shown(name)
        }\` is ` +
          "held, and takes a new size only while it is idle: wait for its holders, or use another name",
      );
    }
    semaphore.most = most;
    this.#store(m, name);
    return semaphore;
  }

  /** Brings the journal's fact about a semaphore up to date. */
  #store(m: SchedulerMachine, name: Key): void {
    m.journal?.recordLater("semaphore", [name], () => {
      const [semaphore, isOfPython] = [this.#byName.get(name), this.#ofPython.has(name)];
      if (semaphore === undefined || (semaphore.leases.size === 0 && !isOfPython)) return null;
      return { maxLeases: semaphore.most, leaseSeconds: semaphore.leaseSeconds, isOfPython };
    });
  }

  #keepForPython(m: SchedulerMachine, { name }: Semaphore): void {
    if (m.journal === null || this.#ofPython.has(name)) return;
    this.#ofPython.add(name);
    this.#store(m, name);
  }

  /** Lets Python's idle semaphores leave the journal, once no client is left that may be Python's. */
  #reviewPython(m: SchedulerMachine): void {
    if (this.#ofPython.size === 0 || m.now < this.#pythonAwayUntil) return;
    if (m.clients.values().some((cs) => cs.session === null && !cs.isInternal)) return;
    for (const name of this.#ofPython) this.#store(m, name);
    this.#ofPython.clear();
  }

  /** Returns the semaphores to report in metrics: held ones first, then the newest. */
  #forMetrics(): (readonly [Key, Semaphore])[] {
    const newest = [...this.#byName].reverse();
    const withLeases = (has: boolean) => newest.filter(([, { leases }]) => leases.size > 0 === has);
    return withLeases(true).concat(withLeases(false)).slice(0, METRICS_MAX);
  }

  /**
   * Releases the leases of a client that closed gracefully. They are found by their ids, which start with the
   * client's name. A client that lost its connection keeps its leases until they expire, because it may still
   * be using them. Python clients also keep theirs, because their lease ids contain no client name.
   */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    this.#reviewPython(m);
    if (!cs.closedGracefully) return;
    for (const waiter of this.#waiters.of(cs.id)) {
      this.#endWait(waiter);
      m.reply(waiter.ask, false);
    }
    for (const lease of this.#leases.of(cs.id)) {
      if (lease.owner !== cs) continue;
      this.#endLease(m, lease);
      lease.semaphore.released++;
      this.#serve(m, lease.semaphore);
    }
  }

  /** Restores the semaphores. Each lease gets a new term, because nobody could renew it during the outage. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name], value } of facts.of("semaphore")) {
      this.#byName.set(name, newSemaphore(name, value.maxLeases, value.leaseSeconds));
      if (value.isOfPython === true) this.#ofPython.add(name);
      else this.#store(m, name);
    }
    if (this.#ofPython.size > 0) this.#pythonAwayUntil = m.now + JOURNAL_WAIT_MS / 1000;
    for (const { id: [name, id] } of facts.of("lease")) {
      const semaphore = this.#byName.get(name);
      assert(semaphore !== undefined, () => `Lease ${id} belongs to no semaphore`);
      // The holder of a lease with a term may still rely on it. Without a term, nothing else would end it.
      const isAbandoned = semaphore.leaseSeconds === null && leftOwnerOf(m, id) !== undefined;
      if (isAbandoned) m.journal?.record("lease", [name, id], null);
      else this.#renew(m, semaphore, id);
    }
  }

  /** Earliest time at which a lease may expire. */
  get deadline(): number {
    return this.#deadline;
  }

  /** Expires the leases that were not renewed in time. */
  tick(m: SchedulerMachine): void {
    const due: Lease[] = [];
    while (expiryOf(this.#byExpiry.peek()) <= m.now) due.push(this.#byExpiry.pop() as Lease);
    for (const lease of due) {
      if (extendLease(m, lease)) this.#byExpiry.push(lease);
      else this.#expire(m, lease);
    }
    for (const { semaphore } of due) this.#serve(m, semaphore);
    this.#deadline = expiryOf(this.#byExpiry.peek());
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.#deadline -= seconds;
    this.#pythonAwayUntil -= seconds;
    for (const lease of this.#byExpiry.values()) lease.since -= seconds;
  }

  /** Cancels an acquire request that is pending or still in flight, so that it gets no lease. */
  #withdraw(m: SchedulerMachine, semaphore: Semaphore | undefined, id: string): null {
    const client = ownerOf(id);
    if (client === undefined) return null;
    const waiter = this.#waiters.of(client).find((own) => own.semaphore === semaphore && own.id === id);
    if (waiter === undefined) {
      this.#cancelled.add(id, m.now);
    } else {
      this.#endWait(waiter);
      m.reply(waiter.ask, false);
    }
    return null;
  }

  #endWait(waiter: Waiter): void {
    waiter.semaphore.waiting.delete(waiter);
    this.#waiters.delete(ownerOf(waiter.id), waiter);
  }

  #endLease(m: SchedulerMachine, lease: Lease): void {
    m.journal?.record("lease", [lease.semaphore.name, lease.id], null);
    lease.semaphore.leases.delete(lease.id);
    if (lease.semaphore.leases.size === 0) this.#store(m, lease.semaphore.name);
    this.#leases.delete(ownerOf(lease.id), lease);
    this.#byExpiry.remove(lease);
  }

  #expire(m: SchedulerMachine, lease: Lease): void {
    this.#endLease(m, lease);
    const { id, owner } = lease;
    if (owner !== undefined) {
      this.#expired.set(owner, (this.#expired.get(owner) ?? new Set<string>()).add(id));
    }
  }

  /** Returns whether a connected client's lease has expired, and clears that record. */
  #takeExpired(m: SchedulerMachine, id: string): boolean {
    const owner = clientOf(m, id);
    return owner !== undefined && this.#expired.get(owner)?.delete(id) === true;
  }

  #renew(m: SchedulerMachine, semaphore: Semaphore, id: string): void {
    let lease = semaphore.leases.get(id);
    if (lease === undefined) {
      lease = { heapIndex: -1, semaphore, id, owner: undefined, since: m.now, missed: 0 };
      semaphore.leases.set(id, lease);
      if (semaphore.leases.size === 1) this.#store(m, semaphore.name);
      m.journal?.record("lease", [semaphore.name, id], {});
      this.#leases.add(ownerOf(id), lease);
    } else {
      this.#byExpiry.remove(lease);
      lease.since = m.now;
      lease.missed = 0;
    }
    lease.owner ??= clientOf(m, id);
    this.#byExpiry.push(lease);
    this.#deadline = Math.min(this.#deadline, expiryOf(lease));
  }

  /** Grants free leases to pending requests, in order. */
  #serve(m: SchedulerMachine, semaphore: Semaphore): void {
    for (const waiter of semaphore.waiting) {
      if (semaphore.leases.size >= semaphore.most) return;
      this.#endWait(waiter);
      noteWait(semaphore, Math.max(m.now - waiter.since, 0));
      this.#renew(m, semaphore, waiter.id);
      m.reply(waiter.ask, waiter.grant);
    }
  }
}

function newSemaphore(name: Key, most: number, leaseSeconds: number | null): Semaphore {
  const statistics = { acquired: 0, released: 0, averageWait: 0 };
  return { name, most, leaseSeconds, leases: new Map(), waiting: new Set(), ...statistics };
}

/** Returns the seconds of a requested lease timeout; null for none, which Dask also writes as 0. */
function termOf(seconds: number | null = null): number | null {
  return seconds !== null && seconds > 0 ? seconds : null;
}

/** Returns the expiry time of a lease; `Infinity` if the lease has no timeout, or if no lease is given. */
function expiryOf(lease: Lease | undefined): number {
  return lease === undefined ? Infinity : lease.since + (lease.semaphore.leaseSeconds ?? Infinity);
}

/** Returns the client named in a lease id, if it is registered. */
function clientOf(m: SchedulerMachine, id: string): ClientState | undefined {
  const name = ownerOf(id);
  return name === undefined ? undefined : m.clients.get(name);
}

/**
 * Extends a lease if its client may be too busy to renew it, or may reconnect. A Python client's lease has no
 * owner, and is extended only if a renewal may still be unread. Returns whether the lease was extended.
 */
function extendLease(m: SchedulerMachine, lease: Lease): boolean {
  const { owner } = lease;
  if (owner === undefined) {
    if (m.now <= expiryOf(lease) + LATE_SECONDS) return false;
    lease.since = m.now;
    return true;
  }
  if (owner.hasLeft) return false;
  if (owner.reconnectDeadline !== null) {
    // The client is disconnected, so count the last lease period from the time its connection broke.
    lease.since = owner.disconnectedAt;
    return m.now < expiryOf(lease);
  }
  if (owner.lastSeen > lease.since) lease.missed++;
  lease.since = m.now;
  return lease.missed < MISSED_RENEWALS_MAX;
}

/** Counts an acquired lease, and adds its wait time to the moving average. */
function noteWait(semaphore: Semaphore, seconds: number): void {
  semaphore.averageWait = semaphore.acquired++ === 0 ? seconds : (semaphore.averageWait + seconds) / 2;
}
