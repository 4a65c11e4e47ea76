/**
 * Semaphores with leases (`distributed/semaphore.py`). Dask's locks are semaphores with one lease. A lease
 * that its holder does not renew in time ends, so that a holder that died blocks nobody. A client that
 * computes can't renew its leases. It keeps them for as long as it is connected.
 *
 * @module
 */

import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import type { ClientState } from "../../state/model/client_state.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { RequestError } from "../../state/model/requests.ts";
import { ByClient } from "./by_client.ts";
import { EndedEarly } from "./ended_early.ts";
import { checkOwner, ownerOf, shown, wait } from "./waiters.ts";

/**
 * A client that is heard in so many terms of a lease, and does not renew it, has forgotten it. Two prove
 * nothing: it may have begun to compute in the first, and its renewal may be on the way in the second.
 */
const FORGOTTEN_AFTER = 3;

/** Semaphores that monitors see. A program may make a lock for each file, and each has six metrics. */
const SHOWN_MAX = 1000;

interface Lease extends HeapItem {
  readonly semaphore: Semaphore;
  readonly id: string;
  /** Its client, if its id says so. Not a name: a later client may take that of one that was lost. */
  owner: ClientState | undefined;
  /** When its present term began. */
  since: number;
  /** Number of terms since its last renewal in which its client was heard. */
  missed: number;
}

/** A request for a lease. */
interface Waiter {
  readonly semaphore: Semaphore;
  /** Number of the answer. */
  readonly ask: number;
  /** Id of the lease. */
  readonly id: string;
  /** When it began to wait. */
  readonly since: number;
}

interface Semaphore {
  /** Number of leases at a time. */
  readonly most: number;
  /** Seconds after which a lease ends that is not renewed; null: never. */
  readonly leaseSeconds: number | null;
  /** The leases, by their ids. */
  readonly leases: Map<string, Lease>;
  /** Requests for a lease, in order. */
  readonly waiting: Set<Waiter>;
  /** Number of leases that were given so far. */
  acquired: number;
  /** Number of leases that were given back. */
  released: number;
  /** Seconds that a lease was waited for, as a running average. */
  averageWait: number;
}

/** A semaphore, for monitors. */
export interface SemaphoreFacts extends Pick<Semaphore, "most" | "acquired" | "released" | "averageWait"> {
  /** Its name. */
  readonly name: string;
  /** Number of leases now. */
  readonly active: number;
  /** Number of requests that wait for one. */
  readonly pending: number;
}

/** The semaphores of a scheduler. */
export class Semaphores implements Extension {
  readonly #byName = new TextMap<Key, Semaphore>();
  readonly #waiters = new ByClient<Waiter>();
  readonly #leases = new ByClient<Lease>();
  /** All leases; the one whose term ends next is first. */
  readonly #byEnd = new Heap<Lease>((left, right) => endOf(left) < endOf(right));
  /** Ids of leases that have ended by time, and that their clients have not given back. */
  readonly #lapsed = new WeakMap<ClientState, Set<string>>();
  readonly #ended = new EndedEarly();
  /** No lease ends earlier. It stays when its lease is given back, so that the timer is not set anew. */
  #deadline = Infinity;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    semaphore_register: (_m, { name, max_leases: most, lease_timeout: given }) => {
      const leaseSeconds = given !== null && given > 0 ? given : null; // 0 is none, as in Dask
      const known = this.#byName.get(name);
      if (known === undefined) {
        this.#byName.set(name, {
          most,
          leaseSeconds,
          leases: new Map(),
          waiting: new Set(),
          acquired: 0,
          released: 0,
          averageWait: 0,
        });
      } else if (known.most !== most) {
        throw new RequestError("ValueError", `Inconsistent max leases: ${most}, expected: ${known.most}`);
      }
      // The first time-out stays, as in Dask. A client with a longer one is told, or would renew too seldom.
      const kept = known?.leaseSeconds ?? Infinity;
      return kept < (leaseSeconds ?? Infinity) ? kept : null;
    },
    semaphore_acquire: (m, { name, timeout, lease_id: id }, ask) => {
      const semaphore = this.#byName.get(name);
      if (semaphore === undefined) {
        throw new RequestError("RuntimeError", `Semaphore or Lock \`${shown(name)}\` not known.`);
      }
      if (this.#ended.take(id)) return false; // nobody waits for it
      checkOwner(m, id);
      // A repeated request gets the lease that the first one got.
      if (semaphore.leases.has(id) || semaphore.leases.size < semaphore.most) {
        if (!semaphore.leases.has(id)) noteWait(semaphore, 0);
        this.#renew(m, semaphore, id);
        return true;
      }
      if (timeout !== null && timeout <= 0) return false;
      const waiter = { semaphore, ask, id, since: m.now };
      semaphore.waiting.add(waiter);
      this.#waiters.add(ownerOf(id), waiter);
      return wait(m, ask, timeout, () => {
        this.#endWait(waiter);
        return false;
      });
    },
    semaphore_release: (m, { name, lease_id: id }) => {
      const semaphore = this.#byName.get(name);
      if (semaphore === undefined || this.#takeLapsed(m, id)) return null;
      const lease = semaphore.leases.get(id);
      if (lease === undefined) return this.#withdraw(m, semaphore, id);
      this.#endLease(lease);
      semaphore.released++;
      this.#serve(m, semaphore);
      return null;
    },
    semaphore_refresh_leases: (m, { name, lease_ids: ids }) => {
      const semaphore = this.#byName.get(name);
      // Python's clients, whose leases have no owner, get Dask's answer.
      const hadEnded = ids.some((id) => ownerOf(id) !== undefined && semaphore?.leases.has(id) !== true) ||
        null;
      if (semaphore === undefined) return hadEnded;
      for (const id of ids) {
        // A lease that has ended by time comes back, as in Dask: its holder still works under it. One that
        // was given back does not: the release goes by another link, and can overtake a renewal.
        if (!semaphore.leases.has(id)) {
          if (ownerOf(id) !== undefined && !this.#takeLapsed(m, id)) continue;
          if (semaphore.leases.size >= semaphore.most) {
            m.tell({ event: "semaphore-overbooked", name, lease: id });
          }
        }
        this.#renew(m, semaphore, id);
      }
      return hadEnded;
    },
    semaphore_facts: (): SemaphoreFacts[] =>
      this.#shown().map(([name, { leases, waiting, ...facts }]) => {
        const { most, acquired, released, averageWait } = facts;
        const [active, pending] = [leases.size, waiting.size];
        return { name: keyText(name), most, acquired, released, averageWait, active, pending };
      }),
    semaphore_value: (_m, { name }) => this.#byName.get(name)?.leases.size ?? 0,
    semaphore_close: (m, { name }) => {
      const semaphore = this.#byName.get(name);
      this.#byName.delete(name);
      for (const lease of semaphore?.leases.values() ?? []) this.#endLease(lease);
      const closed = new RequestError("RuntimeError", `Semaphore or Lock \`${shown(name)}\` was closed.`);
      for (const waiter of semaphore?.waiting ?? []) {
        this.#endWait(waiter);
        m.refuse(waiter.ask, closed);
      }
      return null;
    },
  };

  /** Returns those that monitors see: first those that are held, then the newest. */
  #shown(): (readonly [Key, Semaphore])[] {
    const newest = [...this.#byName].reverse();
    const withLeases = (has: boolean) => newest.filter(([, { leases }]) => leases.size > 0 === has);
    return withLeases(true).concat(withLeases(false)).slice(0, SHOWN_MAX);
  }

  /**
   * Ends the leases of a client that signed off; their ids begin with its name. One that was lost keeps them
   * for their time, as its program may still work under them. So do Python's, whose ids have no name.
   */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    if (!cs.saidGoodbye) return;
    for (const waiter of this.#waiters.of(cs.id)) {
      this.#endWait(waiter);
      m.reply(waiter.ask, false);
    }
    for (const lease of this.#leases.of(cs.id)) {
      if (lease.owner !== cs) continue;
      this.#endLease(lease);
      lease.semaphore.released++;
      this.#serve(m, lease.semaphore);
    }
  }

  /** When the next lease may end. */
  get deadline(): number {
    return this.#deadline;
  }

  /** Ends the leases that were not renewed in time. */
  tick(m: SchedulerMachine): void {
    const due: Lease[] = [];
    while (endOf(this.#byEnd.peek()) <= m.now) due.push(this.#byEnd.pop() as Lease);
    for (const lease of due) {
      if (prolong(m, lease)) this.#byEnd.push(lease);
      else this.#lapse(lease);
    }
    for (const { semaphore } of due) this.#serve(m, semaphore);
    this.#deadline = endOf(this.#byEnd.peek());
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.#deadline -= seconds;
    for (const lease of this.#byEnd.values()) lease.since -= seconds;
  }

  /** A client gave up a request, which waits, or is still on its way. It must get no lease. */
  #withdraw(m: SchedulerMachine, semaphore: Semaphore, id: string): null {
    const client = ownerOf(id);
    if (client === undefined) return null;
    const waiter = this.#waiters.of(client).find((own) => own.semaphore === semaphore && own.id === id);
    if (waiter === undefined) {
      this.#ended.add(id, m.now);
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

  #endLease(lease: Lease): void {
    lease.semaphore.leases.delete(lease.id);
    this.#leases.delete(ownerOf(lease.id), lease);
    this.#byEnd.remove(lease);
  }

  #lapse(lease: Lease): void {
    this.#endLease(lease);
    const { id, owner } = lease;
    if (owner !== undefined) this.#lapsed.set(owner, (this.#lapsed.get(owner) ?? new Set<string>()).add(id));
  }

  /** Returns whether a lease of a client that is still there has ended by time, and forgets that. */
  #takeLapsed(m: SchedulerMachine, id: string): boolean {
    const owner = clientOf(m, id);
    return owner !== undefined && this.#lapsed.get(owner)?.delete(id) === true;
  }

  #renew(m: SchedulerMachine, semaphore: Semaphore, id: string): void {
    let lease = semaphore.leases.get(id);
    if (lease === undefined) {
      lease = { heapIndex: -1, semaphore, id, owner: undefined, since: m.now, missed: 0 };
      semaphore.leases.set(id, lease);
      this.#leases.add(ownerOf(id), lease);
    } else {
      this.#byEnd.remove(lease);
      lease.since = m.now;
      lease.missed = 0;
    }
    lease.owner ??= clientOf(m, id);
    this.#byEnd.push(lease);
    this.#deadline = Math.min(this.#deadline, endOf(lease));
  }

  /** Gives free leases to those who wait. */
  #serve(m: SchedulerMachine, semaphore: Semaphore): void {
    for (const waiter of semaphore.waiting) {
      if (semaphore.leases.size >= semaphore.most) return;
      this.#endWait(waiter);
      noteWait(semaphore, Math.max(m.now - waiter.since, 0));
      this.#renew(m, semaphore, waiter.id);
      m.reply(waiter.ask, true);
    }
  }
}

/** Returns when the term of a lease ends; `Infinity` if never, or without a lease. */
function endOf(lease: Lease | undefined): number {
  return lease === undefined ? Infinity : lease.since + (lease.semaphore.leaseSeconds ?? Infinity);
}

/** Returns the client that the id of a lease names, if it is there. */
function clientOf(m: SchedulerMachine, id: string): ClientState | undefined {
  const name = ownerOf(id);
  return name === undefined ? undefined : m.clients.get(name);
}

/** Gives a lease another term if its client may be too busy to renew it, or may come back. Says if it did. */
function prolong(m: SchedulerMachine, lease: Lease): boolean {
  const { owner } = lease;
  if (owner === undefined || owner.hasLeft) return false;
  if (owner.awayUntil !== null) {
    lease.since = owner.awaySince; // its last term began when the link broke
    return m.now < endOf(lease);
  }
  if (owner.lastSeen > lease.since) lease.missed++;
  lease.since = m.now;
  return lease.missed < FORGOTTEN_AFTER;
}

/** A lease was given after some seconds. */
function noteWait(semaphore: Semaphore, seconds: number): void {
  semaphore.averageWait = semaphore.acquired++ === 0 ? seconds : (semaphore.averageWait + seconds) / 2;
}
