/**
 * Events by topic (`distributed/broker.py`): tasks and clients log them, clients subscribe to them.
 *
 * @module
 */

import { KeyTable } from "../../../internal/collections/key_table.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { Address, ClientId } from "../../../protocol/messages/types/common.ts";
import { SUBSCRIPTIONS_MAX, type TopicEvent } from "../../../protocol/messages/requests/coordination.ts";
import { CONSOLE_TOPIC } from "../../../protocol/messages/streams/scheduler_worker.ts";
import type { ClientState } from "../../state/model/client_state.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { TopicLog } from "./topic_log.ts";
import { kept } from "./waiters.ts";

/** What is known of a subscriber. */
interface Subscriber {
  /** Events since it subscribed, also those that were lost with a link. */
  events: number;
  /** The client's `returns` when it subscribed: after another one it first has to say what it has heard. */
  returns: number;
}

/** The topics of a scheduler. */
export class Topics implements Extension {
  readonly #log = new TopicLog();
  readonly #subscribers = new TextMap<string, Map<ClientState, Subscriber>>();
  readonly #subscriptions = new Map<ClientState, Set<string>>();
  /** Workers that were told that somebody listens to what their tasks print. */
  readonly #telling = new Set<WorkerState>();
  /** When the topics of clients and workers that left are due to be forgotten; the earliest is first. */
  readonly #leaving = new KeyTable<string, number>();
  readonly #cleanupDelay: number;

  /** @param cleanupDelay Seconds until the events of a client or worker that left are forgotten. */
  constructor(cleanupDelay = 3600) {
    this.#cleanupDelay = cleanupDelay;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    log_event: (m, { topic, msg }) => {
      this.logEvent(m, topic, msg);
      return null;
    },
    events: (_m, { topic }) => topic === null ? this.#log.all() : this.#log.of(topic),
  };

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "subscribe-topic": (m, cs, { topic, heard }) => {
      const topics = this.#subscriptions.get(cs) ?? new Set();
      if (topics.size >= SUBSCRIPTIONS_MAX && !topics.has(topic)) {
        const event: TopicEvent = [m.now, `Not subscribed: a client can have ${SUBSCRIPTIONS_MAX} topics`];
        m.outbox.tellClient(cs, { op: "event", topic, event });
        return;
      }
      this.#subscriptions.set(cs, topics.add(topic));
      const subscribers = this.#subscribers.get(topic) ?? new Map<ClientState, Subscriber>();
      const before = subscribers.get(cs);
      this.#subscribers.set(topic, subscribers.set(cs, { events: before?.events ?? 0, returns: cs.returns }));
      if (topic === CONSOLE_TOPIC) { for (const ws of m.workers.values()) this.#hear(m, ws); }
      const isBack = before !== undefined && before.returns < cs.returns; // else it has heard all
      if (!isBack || heard === undefined || heard >= before.events) return;
      const missed = before.events - heard;
      for (const event of this.#log.of(topic).slice(-missed)) {
        m.outbox.tellClient(cs, { op: "event", topic, event });
      }
    },
    "unsubscribe-topic": (m, cs, { topic }) => this.#unsubscribe(m, topic, cs),
  };

  /** Lets a worker tell what its tasks print. */
  #hear(m: SchedulerMachine, ws: WorkerState): void {
    if (ws.pool.runtime !== "deno" || this.#telling.has(ws)) return;
    this.#telling.add(ws);
    m.outbox.tellWorker(ws, { op: "tell-console", wanted: true });
  }

  /** A worker that came later is told before its first task. */
  taskPlaced(m: SchedulerMachine, _ts: TaskState, ws: WorkerState): void { // hot: per task
    if (this.#subscribers.size > 0 && this.#subscribers.has(CONSOLE_TOPIC)) this.#hear(m, ws);
  }

  /** Forgets a worker. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    this.#telling.delete(ws);
    this.#leave(m, ws.address);
  }

  #leave(m: SchedulerMachine, topic: string): void {
    this.#leaving.delete(topic); // to stand last
    this.#leaving.set(topic, m.now + this.#cleanupDelay);
  }

  /** When the next topic is due to be forgotten. */
  get deadline(): number { // hot: per batch
    if (this.#leaving.size === 0) return Infinity;
    const [first = Infinity] = this.#leaving.values();
    return first;
  }

  /** Forgets the topics of clients and workers that have not come back. */
  tick(m: SchedulerMachine): void {
    for (const [topic, due] of this.#leaving) {
      if (due > m.now) return;
      this.#leaving.delete(topic);
      const isBack = m.workers.has(topic as Address) || m.clients.has(topic as ClientId);
      if (!isBack) this.#log.delete(topic);
    }
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    for (const [topic, due] of this.#leaving) this.#leaving.set(topic, due - seconds);
  }

  /** Adds an event to topics, and sends it to their subscribers. */
  logEvent(m: SchedulerMachine, topics: readonly string[], msg: unknown): void {
    const event: TopicEvent = [m.now, kept(msg)];
    this.#log.add(topics, event);
    for (const topic of topics) {
      for (const [cs, subscriber] of this.#subscribers.get(topic) ?? []) {
        subscriber.events++;
        if (subscriber.returns === cs.returns) m.outbox.tellClient(cs, { op: "event", topic, event });
      }
    }
  }

  /** Forgets what a client has subscribed to. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    for (const topic of this.#subscriptions.get(cs) ?? []) this.#unsubscribe(m, topic, cs);
    if (cs.mayOnlyLook) return; // an observer has no topic of its own
    this.#leave(m, cs.id);
    this.#log.giveWay(cs.id); // each task that submits tasks may be a client
  }

  #unsubscribe(m: SchedulerMachine, topic: string, cs: ClientState): void {
    const topics = this.#subscriptions.get(cs);
    topics?.delete(topic);
    if (topics?.size === 0) this.#subscriptions.delete(cs);
    const subscribers = this.#subscribers.get(topic);
    subscribers?.delete(cs);
    if (subscribers?.size !== 0) return;
    this.#subscribers.delete(topic);
    if (topic !== CONSOLE_TOPIC) return;
    for (const ws of this.#telling) m.outbox.tellWorker(ws, { op: "tell-console", wanted: false });
    this.#telling.clear();
  }
}
