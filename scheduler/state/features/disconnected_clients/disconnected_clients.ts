/**
 * Handles clients whose connection broke. The keys that such a client wants are kept for a grace period, but
 * tasks that no one else needs do not start meanwhile, because the user may have interrupted the program. A
 * client that reconnects proves its identity, and is sent the status of each of these keys.
 */

import { assert } from "../../../../internal/assert.ts";
import { Heap } from "../../../../internal/collections/heap.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import type { StillWanted } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { releaseKeys, removeClient } from "../../handlers/client_stimuli.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { Check, DisconnectedClientHooks, Feature } from "../../model/feature_hooks.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { ResumeClient } from "../../model/stimulus.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { settle } from "../../transitions/transitions.ts";
import type { ChangedResults } from "../changed_results/changed_results.ts";
import { SuspendedTasks } from "./suspended_tasks.ts";

/** Maximum number of keys that are released in one step, or listed in one message. */
const KEYS_PER_BATCH = 1000;

/** The clients that may still reconnect. Each task can have a client, so thousands can disconnect at once. */
export class DisconnectedClients implements DisconnectedClientHooks, Feature, Iterable<ClientState> {
  /** The unfinished tasks that only these clients need. */
  readonly suspended: SuspendedTasks = new SuspendedTasks(this);
  readonly #m: SchedulerMachine;
  readonly #changedResults: Pick<ChangedResults, "askAgain">;
  readonly #perHost: number;
  /** All disconnected clients, earliest deadline first. */
  readonly #byEnd = new Heap<ClientState>((left, right) => endOf(left) < endOf(right));
  /** Clients still in their grace period, by host, in the order in which they disconnected. */
  readonly #byHost = new StringMap<string, Set<ClientState>>();

  /** @param perHost Maximum number of clients per host that may wait to reconnect. */
  constructor(m: SchedulerMachine, changedResults: Pick<ChangedResults, "askAgain">, perHost: number) {
    this.#m = m;
    this.#changedResults = changedResults;
    this.#perHost = perHost;
  }

  /** Number of clients. */
  get size(): number {
    return this.#byEnd.size;
  }

  /**
   * Handles a broken client connection. A client that has no session to resume is removed.
   *
   * @param grace Seconds that the client has to reconnect. Default: those of its session.
   */
  disconnect(client: ClientId, grace?: number): Afterwards {
    const m = this.#m;
    const cs = m.clients.get(client);
    if (cs === undefined) return;
    if (cs.session === null || cs.session.seconds <= 0) return removeClient(m, client);
    assert(cs.reconnectDeadline === null, "A client that is already disconnected disconnected again");
    cs.disconnectedAt = m.now;
    const seconds = grace ?? cs.session.seconds;
    cs.reconnectDeadline = m.now + seconds;
    m.emit({ event: "client-disconnected", client, seconds });
    this.#byEnd.push(cs);
    const ofHost = (this.#byHost.get(cs.session.host) ?? new Set<ClientState>()).add(cs);
    this.#byHost.set(cs.session.host, ofHost);
    for (const ts of cs.wantsWhat) this.suspended.touch(ts);
    // Limit disconnected clients per host, so that a host can't retain more state by breaking connections
    // than by keeping them open.
    if (ofHost.size > this.#perHost) this.#endGrace(ofHost.values().next().value as ClientState, m.now);
  }

  /**
   * Resumes the session of a client that reconnects, possibly before its old connection was seen to break.
   * The refusal is the same for every cause, so that an unauthenticated peer learns nothing from it.
   */
  resume({ ask, client, proof, owner, access = "administer" }: ResumeClient): void {
    const m = this.#m;
    const cs = m.clients.get(client);
    const session = cs?.session ?? null;
    // Refuse a client that was demoted to read-only meanwhile: it would still receive results and errors.
    const isDemoted = access === "observe" && cs?.isReadOnly === false;
    if (cs === undefined || session?.proof !== proof || session.owner !== owner || isDemoted) {
      const refusal = `Cannot resume the session of client "${client}": it is unknown, or has expired`;
      return m.answer(ask, { op: "resume-client", lastHandled: 0, refusal });
    }
    this.forget(cs);
    cs.reconnectDeadline = null;
    for (const ts of cs.wantsWhat) this.suspended.touch(ts);
    cs.lastSeen = m.now;
    cs.reconnects++;
    cs.access = access;
    // Rewind to the last completely handled message. The client sends all later messages again.
    cs.lastHandled = cs.lastAcknowledged = cs.lastComplete;
    m.answer(ask, { op: "resume-client", lastHandled: cs.lastComplete });
    m.emit({ event: "client-reconnected", client });
    if (session.isJournaled === true && m.journal !== null) {
      m.outbox.sendToClient(cs, { op: "durable", number: cs.lastDurable, epoch: m.journal.epoch });
      m.journal.clientChanged(cs); // it may have missed that commits succeed again
    }
    sendWantedKeys(m, cs);
    this.#changedResults.askAgain(cs);
  }

  forget(cs: ClientState): void {
    const wasListed = this.#byEnd.remove(cs);
    assert(
      wasListed === (cs.reconnectDeadline !== null),
      "A client's `reconnectDeadline` disagrees with the set of disconnected clients",
    );
    if (!wasListed || cs.session === null) return;
    const ofHost = this.#byHost.get(cs.session.host);
    if (ofHost?.delete(cs) === true && ofHost.size === 0) this.#byHost.delete(cs.session.host);
  }

  /** Returns the time at which the next grace period expires. */
  deadline(): number { // hot: per batch
    return endOf(this.#byEnd.peek());
  }

  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    const expired: ClientState[] = [];
    while (this.deadline() <= now) expired.push(this.#byEnd.pop() as ClientState);
    for (const cs of expired) this.#byEnd.push(cs);
    for (const cs of expired) settle(this.#m, this.#expire(cs, now));
  }

  /**
   * Releases one batch of the keys of a client whose grace period has expired, and removes the client with
   * the last batch. Its deadline stays in the past until then, so other stimuli are handled between batches.
   */
  #expire(cs: ClientState, now: number): Afterwards {
    const m = this.#m;
    assert(cs.reconnectDeadline !== null, "The grace period of a connected client expired");
    // Do nothing if the client is already removed. That can happen if it has the same name as the internal
    // client of a variable, queue or dataset, and another client's expiry has just deleted that object.
    if (cs.hasLeft) return;
    m.begin(`client-gone-${now}`, now);
    this.#endGrace(cs, now);
    m.journal?.clientChanged(cs);
    cs.session = null; // too late to reconnect
    const keys: Key[] = [];
    for (const { key } of cs.wantsWhat) {
      if (keys.length === KEYS_PER_BATCH) return releaseKeys(m, cs, keys);
      keys.push(key);
    }
    return removeClient(m, cs.id);
  }

  /** Ends a client's grace period now. The client stays here, as expired, until it is removed. */
  #endGrace(cs: ClientState, now: number): void {
    this.forget(cs);
    cs.reconnectDeadline = now;
    this.#byEnd.push(cs);
  }

  setBack(seconds: number): void {
    for (const cs of this) {
      cs.disconnectedAt -= seconds;
      if (cs.reconnectDeadline !== null) cs.reconnectDeadline -= seconds;
    }
  }

  validate(check: Check): void {
    const { clients } = this.#m;
    for (const cs of this) {
      check(clients.get(cs.id) === cs, `client ${cs.id} is disconnected, but not registered`);
    }
    for (const cs of clients.values()) {
      const isConsistent = this.#byEnd.has(cs) === (cs.reconnectDeadline !== null);
      check(isConsistent, `client ${cs.id} has an inconsistent disconnected state`);
    }
  }

  /** The clients, in no particular order. */
  [Symbol.iterator](): Iterator<ClientState> {
    return this.#byEnd.values();
  }
}

function endOf(cs: ClientState | undefined): number {
  return cs?.reconnectDeadline ?? Infinity;
}

/**
 * Sends a client all keys that it wants, grouped by status. Reports sent on its old connection may have been
 * lost. The client cancels every key that is not listed, so keys that have no task yet are listed too.
 */
function sendWantedKeys(m: SchedulerMachine, cs: ClientState): void {
  assert(cs.reconnectDeadline === null, "Cannot resynchronize a disconnected client");
  const send = (status: StillWanted["status"], keys: readonly Key[]) => {
    for (let i = 0; i < keys.length; i += KEYS_PER_BATCH) {
      m.outbox.sendToClient(cs, { op: "still-wanted", status, keys: keys.slice(i, i + KEYS_PER_BATCH) });
    }
  };
  for (const [status, tasks] of Map.groupBy(cs.wantsWhat, (ts) => statusOf(m, ts))) {
    send(status, tasks.map(({ key }) => key));
  }
  send("pending", m.promised.wantedBy(cs));
  m.outbox.sendToClient(cs, { op: "resumed" });
  m.features.jobs.reportCancellation(cs);
  m.extensions.clientResumed(m, cs);
}

function statusOf(m: SchedulerMachine, ts: TaskState): StillWanted["status"] {
  if (ts.state === State.MEMORY) return m.journal?.isReportedLater(ts) === true ? "pending" : "finished";
  if (ts.isDeferred) return "finished";
  return ts.state === State.ERRED ? "error" : "pending";
}
