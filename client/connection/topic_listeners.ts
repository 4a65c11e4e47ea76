/** Dispatches the scheduler's topic events to the client's subscribers, and logs the scheduler's warnings. */

import { getLogger } from "../../runtime/config/logging.ts";
import { DistributedError } from "../../internal/errors.ts";
import {
  SUBSCRIPTIONS_MAX,
  type TopicEvent,
  type TopicReport,
} from "../../protocol/messages/requests/coordination.ts";

const logger = getLogger("distributed.client");

/** Receives the events of a topic, or one event with the reason why the subscription was refused. */
export type TopicListener = (event: TopicEvent, isRefusal: boolean) => void;

/** Listeners by topic. */
export class TopicListeners {
  readonly #byTopic = new Map<string, Set<TopicListener>>();
  /** Number of events received on each topic since its current subscription started. */
  readonly #received = new Map<string, number>();

  /** The subscribed topics, each with the number of events received. */
  get received(): ReadonlyMap<string, number> {
    return this.#received;
  }

  /**
   * Throws if subscribing to `topic` would exceed the scheduler's limit on topics per client. The client
   * checks this itself, because the scheduler's refusal would look like an ordinary event.
   */
  checkRoom(topic: string): void {
    if (this.#byTopic.size < SUBSCRIPTIONS_MAX || this.#byTopic.has(topic)) return;
    throw new DistributedError(
      "TOO_MANY_TOPICS",
      `Cannot subscribe to topic "${topic}": a client can have at most ${SUBSCRIPTIONS_MAX} topics at a time. ` +
        "End a subscription, or connect another client",
    );
  }

  /** Adds a listener. Returns whether it is the first one of its topic. */
  add(topic: string, listener: TopicListener): boolean {
    const listeners = this.#byTopic.get(topic);
    if (listeners !== undefined) listeners.add(listener);
    else {
      this.#byTopic.set(topic, new Set([listener]));
      this.#received.set(topic, 0);
    }
    return listeners === undefined;
  }

  /** Removes a listener. Returns whether it was the last one of its topic. */
  remove(topic: string, listener: TopicListener): boolean {
    const listeners = this.#byTopic.get(topic);
    if (listeners?.delete(listener) !== true || listeners.size > 0) return false;
    this.#received.delete(topic);
    return this.#byTopic.delete(topic);
  }

  /** Passes an event to the listeners of its topic. Events of the topic `warn` are also logged. */
  notify({ topic, event, refused }: TopicReport): void {
    const [, text] = event;
    if (topic === "warn" && !refused && typeof text === "string") logger.warning(text);
    const received = this.#received.get(topic);
    if (received !== undefined) this.#received.set(topic, received + 1);
    for (const listener of this.#byTopic.get(topic) ?? []) listener(event, refused === true);
  }
}
