/**
 * Publish and subscribe by topic, for all clients of a cluster (`Client.log_event` and
 * `Client.subscribe_topic` in distributed/client.py).
 */

import { DistributedError } from "../../internal/errors.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { checkOptions } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { TopicEvent } from "../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { SharedHost } from "./requests.ts";
import { type PlainValue, takePlain } from "./plain_data.ts";
import type { ClientActivity } from "../connection/client_activity.ts";

/** Maximum number of unread events. A subscriber that falls further behind gets an error. */
const WAITING_MAX = 100_000;

/** An event on a topic. */
export interface TopicEntry<T> {
  /** Time at which the scheduler received the event. */
  readonly time: Date;
  /** The logged message. */
  readonly message: T;
}

/**
 * The output of one `console` call in a task.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const lines = await client.consoleLines();
 * await client.submit((name: string) => console.warn(`hello, ${name}`), "Ada").result();
 * for await (const { message: { attempt, level, text } } of lines) {
 *   console.log(attempt, level, text); // 1 warning hello, Ada
 *   break;
 * }
 * ```
 */
export type TaskLine = {
  /** Key of the task. */
  readonly key: string;
  /** Number of the task's attempt, from 1. */
  readonly attempt: number;
  /** Address of the worker that runs the task. */
  readonly worker: string;
  /**
   * The log level. `console.debug`, `console.warn` and `console.error` give `"debug"`, `"warning"` and
   * `"error"`; all other methods give `"info"`.
   */
  readonly level: "debug" | "info" | "warning" | "error";
  /** The output, as `console` formats it. */
  readonly text: string;
};

/** An iterator over the new events of a topic. Leaving the loop unsubscribes. */
export interface Subscription<T> extends AsyncIterableIterator<TopicEntry<T>>, AsyncDisposable {}

/**
 * A topic, on which clients log events and read those of other clients. Created by `Client.topic`. The
 * scheduler keeps the last 1,000 events of a topic, and logs some itself, such as workers joining and leaving
 * under `"all"`. Source: https://distributed.dask.org/en/stable/api.html#distributed.Client.log_event
 *
 * ```ts
 * import { Client, type Topic } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const progress: Topic<{ epoch: number }> = client.topic("progress");
 * const events = await progress.subscribe();
 * for (let epoch = 1; epoch <= 3; epoch++) await progress.log({ epoch });
 * const epochs: number[] = [];
 * for await (const { message } of events) {
 *   epochs.push(message.epoch);
 *   if (message.epoch === 3) break;
 * }
 * console.log(epochs, (await progress.events()).length); // [ 1, 2, 3 ] 3
 * ```
 */
export class Topic<T extends PlainValue> {
  /** The topic's cluster-wide name. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.topic`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Logs an event.
   *
   * @throws {SerializationError} If the message is not plain data.
   */
  async log(message: T, options?: WaitOptions): Promise<void> {
    checkOptions("Topic.log", options, WAIT_OPTIONS);
    const request = { topic: [this.name], msg: takePlain(message, "message") };
    await this.#host.scheduler.ask(SCHEDULER_OPERATIONS.log_event, request, options, "log_event");
  }

  /** Returns the events that the scheduler keeps, the oldest first. */
  async events(options?: WaitOptions): Promise<TopicEntry<T>[]> {
    checkOptions("Topic.events", options, WAIT_OPTIONS);
    const events = await this.#host.scheduler.ask(
      SCHEDULER_OPERATIONS.events,
      { topic: this.name },
      options,
      "events",
    );
    return (events as readonly TopicEvent[]).map((event) => entryOf<T>(event));
  }

  /**
   * Returns an iterator over the events that are logged from now on. Leaving the loop unsubscribes. `options`
   * apply to subscribing, not to the loop.
   *
   * @throws {DistributedError} With code `TOO_MANY_TOPICS`, if the client is subscribed to 100 other topics.
   * @throws {RpcError} If `authorization` does not let this client read the topic.
   * @throws {SchedulerClosed} In the loop, if the scheduler is gone or the client is closed.
   * @throws {DistributedError} In the loop, with code `TOPIC_BEHIND`, if the loop reads too slowly.
   */
  async subscribe(options?: WaitOptions): Promise<Subscription<T>> {
    checkOptions("Topic.subscribe", options, WAIT_OPTIONS);
    const subscription = new TopicSubscription<T>(this.#host, this.name);
    try {
      await this.#host.scheduler.acknowledged(options);
      this.#host.lifecycle.checkOpen();
      if (subscription.refusal !== undefined) throw subscription.refusal;
      return subscription;
    } catch (error) {
      await subscription.return();
      throw error;
    }
  }
}

function entryOf<T>([time, message]: TopicEvent): TopicEntry<T> {
  return { time: new Date(time * 1000), message: message as T };
}

/** A subscription to a topic. It buffers events until they are read, and queues reads until events arrive. */
class TopicSubscription<T> implements Subscription<T> {
  /** Why the scheduler refused the subscription, if it did. */
  refusal: RpcError | undefined;
  readonly #entries = new Fifo<TopicEntry<T>>();
  readonly #reads = new Fifo<PromiseWithResolvers<IteratorResult<TopicEntry<T>>>>();
  readonly #activity: ClientActivity;
  readonly #stop: () => void;
  readonly #disown: () => void;
  /** Why the subscription ended; null if user code unsubscribed. */
  #end: Error | null | undefined;

  constructor(host: SharedHost, topic: string) {
    this.#activity = host.lifecycle.activity;
    this.#stop = host.scheduler.listen(topic, (event, isRefusal) => {
      if (!isRefusal) return this.#add(topic, entryOf<T>(event));
      const remote = { name: "PermissionError", message: `${event[1]} (topic "${topic}")` };
      this.refusal = new RpcError(host.scheduler.address, "subscribe-topic", remote);
      this.#finish(this.refusal);
    });
    this.#disown = host.lifecycle.own({ [Symbol.dispose]: () => this.#finish(reasonOfEnd(host)) });
  }

  next(): Promise<IteratorResult<TopicEntry<T>>> {
    const value = this.#entries.shift();
    if (value !== undefined) return Promise.resolve({ value, done: false });
    if (this.#end === null) return Promise.resolve({ value: undefined, done: true });
    if (this.#end !== undefined) return Promise.reject(this.#end);
    const read = Promise.withResolvers<IteratorResult<TopicEntry<T>>>();
    this.#reads.push(read);
    const wait = this.#activity.wait();
    return read.promise.finally(() => wait[Symbol.dispose]());
  }

  return(): Promise<IteratorResult<TopicEntry<T>>> {
    this.#entries.drop(Infinity);
    this.#finish(null);
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  #add(topic: string, value: TopicEntry<T>): void {
    const read = this.#reads.shift();
    if (read !== undefined) return read.resolve({ value, done: false });
    this.#entries.push(value);
    if (this.#entries.size <= WAITING_MAX) return;
    this.#finish(
      new DistributedError(
        "TOPIC_BEHIND",
        `The subscription to topic "${topic}" ended because more than ${WAITING_MAX} of its events were unread`,
      ),
    );
  }

  #finish(reason: Error | null): void {
    if (this.#end !== undefined) return;
    this.#end = reason;
    this.#stop();
    this.#disown();
    for (const read of this.#reads) {
      if (reason === null) read.resolve({ value: undefined, done: true });
      else read.reject(reason);
    }
  }
}

function reasonOfEnd(host: SharedHost): Error | null {
  try {
    host.lifecycle.checkOpen();
    return null;
  } catch (error) {
    return error as Error;
  }
}
