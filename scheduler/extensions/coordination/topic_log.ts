/** A bounded log of the latest events of each topic. */

import { OrderedSet, type Placed } from "../../../internal/collections/intrusive_ordered_set.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { TopicEvent } from "../../../protocol/messages/requests/coordination.ts";

/** Maximum number of events per topic; the oldest are dropped. */
const EVENTS_MAX = 1000;
/** Maximum bytes of events per topic. */
const TOPIC_BYTES_MAX = 5e6;
/** Maximum number of topics; the least recently written one is dropped. */
const TOPICS_MAX = 10_000;
/** Maximum bytes of events across all topics. */
const BYTES_MAX = 1e8;

interface Topic extends Placed {
  readonly name: string;
  readonly events: TopicEvent[];
  /** Size of each event in bytes. */
  readonly sizes: number[];
  bytes: number;
}

/** Events by topic. */
export class TopicLog {
  readonly #topics = new StringMap<string, Topic>();
  /** Topics that are dropped before all others. */
  readonly #evictFirst = new OrderedSet<Topic>();
  /** The other topics, from least to most recently written. */
  readonly #written = new OrderedSet<Topic>();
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
      const topic = this.#topics.get(name) ?? { name, events: [], sizes: [], bytes: 0, place: -1 };
      topic.events.push(event);
      topic.sizes.push(size);
      topic.bytes += size;
      this.#bytes += size;
      while (topic.events.length > EVENTS_MAX || topic.bytes > TOPIC_BYTES_MAX) this.#dropFirst(topic);
      this.#topics.set(name, topic);
      this.#unlist(topic);
      this.#written.add(topic);
    }
    while (this.#topics.size > TOPICS_MAX || this.#bytes > BYTES_MAX) {
      this.delete((this.#evictFirst.first ?? this.#written.first as Topic).name);
    }
  }

  /** Marks a topic to be evicted first when space is needed. Its next event clears the mark. */
  evictFirst(name: string): void {
    const topic = this.#topics.get(name);
    if (topic !== undefined && this.#written.delete(topic)) this.#evictFirst.add(topic);
  }

  /** Forgets a topic. */
  delete(name: string): void {
    const topic = this.#topics.get(name);
    if (topic === undefined) return;
    this.#bytes -= topic.bytes;
    this.#topics.delete(name);
    this.#unlist(topic);
  }

  #unlist(topic: Topic): void {
    if (!this.#written.delete(topic)) this.#evictFirst.delete(topic);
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
