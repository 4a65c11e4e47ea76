/**
 * The latest events of each topic, as many as there is room for.
 *
 * @module
 */

import { KeyTable } from "../../../internal/collections/key_table.ts";
import type { TopicEvent } from "../../../protocol/messages/requests/coordination.ts";

/** Events that are kept of each topic; older ones are dropped. */
const EVENTS_MAX = 1000;
/** Bytes of the events that are kept of a topic. */
const TOPIC_BYTES_MAX = 5e6;
/** Topics whose events are kept; the one that was used least lately is dropped. */
const TOPICS_MAX = 10_000;
/** Bytes of all events that are kept. */
const BYTES_MAX = 1e8;

interface Topic {
  readonly events: TopicEvent[];
  /** Bytes of each. */
  readonly sizes: number[];
  bytes: number;
}

/** Events by topic. */
export class TopicLog {
  /** The topic that was used last is last. */
  readonly #topics = new KeyTable<string, Topic>();
  /** Topics that are dropped before all others. */
  readonly #givingWay = new KeyTable<string, Topic>();
  #bytes = 0;

  /** The events of a topic, oldest first. */
  of(topic: string): readonly TopicEvent[] {
    return this.#topics.get(topic)?.events ?? [];
  }

  /** The events of all topics. */
  all(): Record<string, readonly TopicEvent[]> {
    return Object.fromEntries(Array.from(this.#topics, ([name, { events }]) => [name, events]));
  }

  /** Adds an event to some topics. In place of one that is too large for a topic, a note is kept. */
  add(names: readonly string[], event: TopicEvent): void {
    const size = sizeOf(event);
    if (size > TOPIC_BYTES_MAX) return this.add(names, [event[0], `Not kept, as it has ${size} bytes`]);
    for (const name of names) {
      const topic = this.#topics.get(name) ?? { events: [], sizes: [], bytes: 0 };
      topic.events.push(event);
      topic.sizes.push(size);
      topic.bytes += size;
      this.#bytes += size;
      while (topic.events.length > EVENTS_MAX || topic.bytes > TOPIC_BYTES_MAX) this.#dropFirst(topic);
      this.#topics.delete(name); // to stand last
      this.#topics.set(name, topic);
      this.#givingWay.delete(name);
    }
    while (this.#topics.size > TOPICS_MAX || this.#bytes > BYTES_MAX) {
      const [first] = (this.#givingWay.size > 0 ? this.#givingWay : this.#topics).keys();
      this.delete(first as string);
    }
  }

  /** Has a topic dropped before the others if room is needed, until it gets another event. */
  giveWay(name: string): void {
    const topic = this.#topics.get(name);
    if (topic !== undefined) this.#givingWay.set(name, topic);
  }

  /** Forgets a topic. */
  delete(name: string): void {
    this.#bytes -= this.#topics.get(name)?.bytes ?? 0;
    this.#topics.delete(name);
    this.#givingWay.delete(name);
  }

  #dropFirst(topic: Topic): void {
    const size = topic.sizes.shift() ?? 0;
    topic.events.shift();
    topic.bytes -= size;
    this.#bytes -= size;
  }
}

/** About how many bytes a value of a message takes. */
function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (value instanceof Uint8Array) return value.byteLength;
  if (typeof value !== "object" || value === null) return 8;
  let bytes = 16;
  const parts: Iterable<unknown> = value instanceof Map ? [...value].flat() : Object.entries(value).flat();
  for (const part of parts) bytes += 8 + sizeOf(part);
  return bytes;
}
