/** Events by topic (`distributed/broker.py`): tasks and clients log them, clients subscribe to them. */

import { OrderedSet, type Placed } from "../../../internal/collections/intrusive_ordered_set.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import {
  type Address,
  type ClientId,
  isRecord,
  isString,
} from "../../../protocol/messages/types/field_validators.ts";
import { SUBSCRIPTIONS_MAX, type TopicEvent } from "../../../protocol/messages/requests/coordination.ts";
import { MEMORY_RESTART_TOPIC } from "../../../protocol/messages/requests/nanny_operations.ts";
import { CONSOLE_TOPIC, isTaskOutputTopic } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { ProgramOutput, TaskOutput } from "../../../protocol/messages/streams/job_output.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { TopicLog } from "./topic_log.ts";
import { kept } from "./request_helpers.ts";
import {
  ADMINISTRATOR,
  type Caller,
  callerOfClient,
  mayAccess,
  type Owners,
  ownersOfJob,
} from "../../state/model/ownership.ts";
import { programOfTicket } from "../../../protocol/messages/types/programs.ts";

/** A client's subscription to one topic. */
interface Subscriber {
  /** Number of events since the subscription, including those lost with a broken connection. */
  events: number;
  /** The client's reconnect count when it subscribed. After a reconnect it must subscribe again. */
  reconnects: number;
}

/** When the events of a topic are forgotten, in seconds since the epoch. */
interface Cleanup extends Placed {
  readonly topic: string;
  due: number;
}

/** The topics of a scheduler. */
export class Topics implements Extension {
  readonly #log = new TopicLog();
  /** The owners of the events that are output of tasks. */
  readonly #owners = new WeakMap<TopicEvent, Owners>();
  readonly #subscribers = new StringMap<string, Map<ClientState, Subscriber>>();
  readonly #subscriptions = new Map<ClientState, Set<string>>();
  /** Workers that forward all of their tasks' console output, because a client subscribed to it. */
  readonly #forwarding = new Set<WorkerState>();
  /** Cleanups of the topics of clients and workers that left, by topic. */
  readonly #cleanups = new StringMap<string, Cleanup>();
  /** The same cleanups, earliest first. */
  readonly #dueCleanups = new OrderedSet<Cleanup>();
  readonly #cleanupDelay: number;

  /** @param cleanupDelay Seconds until the events of a client or worker that left are forgotten. */
  constructor(cleanupDelay = 3600) {
    this.#cleanupDelay = cleanupDelay;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    log_event: (m, { topic, msg, caller }) => {
      if (topic.includes(MEMORY_RESTART_TOPIC) && isRecord(msg) && isString(msg["worker"])) {
        const ws = m.workers.get(msg["worker"] as Address);
        if (ws !== undefined) ws.hasExceededMemory = true;
      }
      this.logEvent(m, topic, msg, caller && topic.some(isTaskOutputTopic) ? [caller.identity] : undefined);
      return null;
    },
    events: (_m, { topic, caller = ADMINISTRATOR }) => {
      if (topic !== null) return this.#eventsFor(caller, topic);
      const topics = Object.keys(this.#log.all()).map((name) =>
        [name, this.#eventsFor(caller, name)] as const
      );
      return Object.fromEntries(topics.filter(([, events]) => events.length > 0));
    },
  };

  #eventsFor(caller: Caller, topic: string): readonly TopicEvent[] {
    const events = this.#log.of(topic);
    return isTaskOutputTopic(topic) ? events.filter((event) => this.#mayRead(caller, event)) : events;
  }

  #mayRead(caller: Caller, output: TopicEvent): boolean {
    return mayAccess(caller, this.#owners.get(output) ?? []);
  }

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "subscribe-topic": (m, cs, { topic, heard }) => {
      const topics = this.#subscriptions.get(cs) ?? new Set();
      if (topics.size >= SUBSCRIPTIONS_MAX && !topics.has(topic)) {
        const event: TopicEvent = [
          m.now,
          `Not subscribed: a client can subscribe to at most ${SUBSCRIPTIONS_MAX} topics`,
        ];
        m.outbox.sendToClient(cs, { op: "event", topic, event });
        return;
      }
      this.#subscriptions.set(cs, topics.add(topic));
      const subscribers = this.#subscribers.get(topic) ?? new Map<ClientState, Subscriber>();
      const before = subscribers.get(cs);
      this.#subscribers.set(
        topic,
        subscribers.set(cs, { events: before?.events ?? 0, reconnects: cs.reconnects }),
      );
      if (topic === CONSOLE_TOPIC) { for (const ws of m.workers.values()) this.#forwardConsole(m, ws); }
      // Only a client that has reconnected can have missed events, so only such a client is sent them again.
      const isBack = before !== undefined && before.reconnects < cs.reconnects;
      if (!isBack || heard === undefined || heard >= before.events) return;
      const missed = before.events - heard;
      for (const event of this.#eventsFor(callerOfClient(m, cs), topic).slice(-missed)) {
        m.outbox.sendToClient(cs, { op: "event", topic, event });
      }
    },
    "unsubscribe-topic": (m, cs, { topic }) => this.#unsubscribe(m, topic, cs),
  };

  /** Asks a Deno worker to forward all of its tasks' console output. */
  #forwardConsole(m: SchedulerMachine, ws: WorkerState): void {
    if (ws.pool.runtime !== "deno" || this.#forwarding.has(ws)) return;
    this.#forwarding.add(ws);
    m.outbox.sendToWorker(ws, { op: "tell-console", wanted: true });
  }

  /** Enables console forwarding on a worker that joined after the subscription, before its first task. */
  taskPlaced(m: SchedulerMachine, _ts: TaskState, ws: WorkerState): void { // hot: per task
    if (this.#subscribers.size > 0 && this.#subscribers.has(CONSOLE_TOPIC)) this.#forwardConsole(m, ws);
  }

  /** Passes the console output of tasks on to its subscribers, if there are any. */
  outputArrived(m: SchedulerMachine, { address }: WorkerState, message: TaskOutput | ProgramOutput): void {
    if (message.op !== "task-output" || !this.#subscribers.has(CONSOLE_TOPIC)) return;
    const job = m.features.jobs.ofProgram(programOfTicket(message.program));
    const owners = job === undefined ? [] : ownersOfJob(job);
    for (const [i, { key, attempt, level, text }] of message.lines.entries()) {
      const source = { key: key === null ? "" : keyText(key), attempt, worker: address };
      if (i === 0 && message.dropped > 0) {
        const notice = `(${message.dropped} more lines of console output were dropped)`;
        this.logEvent(m, [CONSOLE_TOPIC], { ...source, level: "warning", text: notice }, owners);
      }
      this.logEvent(m, [CONSOLE_TOPIC], { ...source, level, text }, owners);
    }
  }

  /** Forgets a worker. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    this.#forwarding.delete(ws);
    this.#scheduleCleanup(m, ws.address);
  }

  #scheduleCleanup(m: SchedulerMachine, topic: string): void {
    const earlier = this.#cleanups.get(topic);
    if (earlier !== undefined) this.#dueCleanups.delete(earlier);
    const cleanup = { topic, due: m.now + this.#cleanupDelay, place: -1 };
    this.#cleanups.set(topic, cleanup);
    this.#dueCleanups.add(cleanup);
  }

  /** Time of the next topic cleanup. */
  get deadline(): number { // hot: per batch
    return this.#dueCleanups.first?.due ?? Infinity;
  }

  /** Forgets the topics of clients and workers that have not come back. */
  tick(m: SchedulerMachine): void {
    for (let next = this.#dueCleanups.first; next && next.due <= m.now; next = this.#dueCleanups.first) {
      const { topic } = next;
      this.#dueCleanups.delete(next);
      this.#cleanups.delete(topic);
      const isBack = m.workers.has(topic as Address) || m.clients.has(topic as ClientId);
      if (!isBack) this.#log.delete(topic);
    }
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    for (const cleanup of this.#dueCleanups) cleanup.due -= seconds;
  }

  /** Adds an event to topics, and sends it to their subscribers. Output of tasks is for its `owners`. */
  logEvent(m: SchedulerMachine, topics: readonly string[], msg: unknown, owners?: Owners): void {
    const event: TopicEvent = [m.now, kept(msg)];
    if (owners !== undefined) this.#owners.set(event, owners);
    this.#log.add(topics, event);
    for (const topic of topics) {
      for (const [cs, subscriber] of this.#subscribers.get(topic) ?? []) {
        if (isTaskOutputTopic(topic) && !this.#mayRead(callerOfClient(m, cs), event)) continue;
        subscriber.events++;
        if (subscriber.reconnects === cs.reconnects) m.outbox.sendToClient(cs, { op: "event", topic, event });
      }
    }
  }

  /** Removes the subscriptions of a client that left, and schedules the cleanup of its own topic. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    for (const topic of this.#subscriptions.get(cs) ?? []) this.#unsubscribe(m, topic, cs);
    if (cs.isReadOnly) return; // a read-only client has no topic of its own
    this.#scheduleCleanup(m, cs.id);
    // Evict this client's topic first. There can be very many such topics, because any task may open a
    // client.
    this.#log.evictFirst(cs.id);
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
    for (const ws of this.#forwarding) m.outbox.sendToWorker(ws, { op: "tell-console", wanted: false });
    this.#forwarding.clear();
  }
}
