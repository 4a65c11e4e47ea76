/** A bounded log of the latest events of each topic. */

import { KeyTable } from "../../../internal/collections/string_hash_table.ts";
import type { TopicEvent } from "../../../protocol/messages/requests/coordination.ts";

/** Maximum number of events per topic; the oldest are dropped. */
const EVENTS_MAX = 1000;
/** Maximum bytes of events per topic. */
const TOPIC_BYTES_MAX = 5e6;
/** Maximum number of topics; the least recently written one is dropped. */
const TOPICS_MAX = 10_000;
/** Maximum bytes of events across all topics. */
const BYTES_MAX = 1e8;

interface Topic {
  readonly events: TopicEvent[];
  /** Size of each event in bytes. */
  readonly sizes: number[];
  bytes: number;
}

/** Events by topic. */
export class TopicLog {
  /** Ordered from least to most recently written. */
  readonly #topics = new KeyTable<string, Topic>();
  /** Topics that are dropped before all others. */
  readonly #evictFirst = new KeyTable<string, Topic>();
  #bytes = 0;

  /** The events of a topic, oldest first. */
  of(topic: string): readonly TopicEvent[] {
    return this.#topics.get(topic)?.events ?? [];
  }

  /** The events of all topics. */
  all(): Record<string, readonly TopicEvent[]> {
    return Object.fromEntries(Array.from(this.#topics, ([name, { events }]) => [name, events]));
  }

  /**
   * Adds an event to the named topics. An event that exceeds a topic's size limit is replaced by a short
   * message that says so.
   */
  add(names: readonly string[], event: TopicEvent): void {
    const size = sizeOf(event);
    if (size > TOPIC_BYTES_MAX) {
      return this.add(names, [event[0], `This event was too large to be kept: ${size} bytes`]);
    }
    for (const name of names) {
      const topic = this.#topics.get(name) ?? { events: [], sizes: [], bytes: 0 };
      topic.events.push(event);
      topic.sizes.push(size);
      topic.bytes += size;
      this.#bytes += size;
      while (topic.events.length > EVENTS_MAX || topic.bytes > TOPIC_BYTES_MAX) this.#dropFirst(topic);
      this.#topics.delete(name); // move to the end
      this.#topics.set(name, topic);
      this.#evictFirst.delete(name);
    }
    while (this.#topics.size > TOPICS_MAX || this.#bytes > BYTES_MAX) {
      const [first] = (this.#evictFirst.size > 0 ? this.#evictFirst : this.#topics).keys();
      this.delete(first as string);
    }
  }

  /** Marks a topic to be evicted first when space is needed. Its next event clears the mark. */
  evictFirst(name: string): void {
    const topic = this.#topics.get(name);
    if (topic !== undefined) this.#evictFirst.set(name, topic);
  }

  /** Forgets a topic. */
  delete(name: string): void {
    this.#bytes -= this.#topics.get(name)?.bytes ?? 0;
    this.#topics.delete(name);
    this.#evictFirst.delete(name);
  }

  #dropFirst(topic: Topic): void {
    const size = topic.sizes.shift() ?? 0;
    topic.events.shift();
    topic.bytes -= size;
    this.#bytes -= size;
  }
}

/** Estimates the size of a decoded value in bytes. */
function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (value instanceof Uint8Array) return value.byteLength;
  if (typeof value !== "object" || value === null) return 8;
  let bytes = 16;
  const parts: Iterable<unknown> = value instanceof Map ? [...value].flat() : Object.entries(value).flat();
  for (const part of parts) bytes += 8 + sizeOf(part);
  return bytes;
}
