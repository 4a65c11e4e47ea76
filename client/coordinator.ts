/**
 * Client methods for coordination through the scheduler: locks, events, variables, queues, datasets, metadata
 * and topics.
 *
 * @module
 */

import { type Kind, listOf, whole } from "../internal/options/kinds.ts";
import { checkArgument, checkOptions } from "../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import type { Key } from "../protocol/messages/types/common.ts";
import { KEY, NAME, WORKER_COUNT } from "../protocol/messages/types/names.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { CONSOLE_TOPIC } from "../protocol/messages/streams/scheduler_worker.ts";
import { keyText } from "../protocol/msgpack/keys.ts";
import { adviseAgainstSending } from "../protocol/values/unsendable.ts";
import { type Actor, existingActor } from "./actors.ts";
import { ClusterView, sessionOf } from "./cluster_view.ts";
import type { Future } from "./futures/future.ts";
import { Dataset } from "./shared/dataset.ts";
import { SharedEvent } from "./shared/event.ts";
import type { SharedHost } from "./shared/host.ts";
import { Metadata } from "./shared/metadata.ts";
import { MultiLock } from "./shared/multi_lock.ts";
import { Semaphore } from "./shared/semaphore.ts";
import { type Subscription, type TaskLine, Topic } from "./shared/topic.ts";
import type { PlainValue } from "./shared/plain.ts";
import { Queue, Variable } from "./shared/values.ts";

const LEASES: Kind = whole(1, 2 ** 32);
const NAMES: Kind = listOf("names", NAME, 1, 1000);

for (const { prototype } of [Dataset, Metadata, MultiLock, Queue, Semaphore, SharedEvent, Topic, Variable]) {
  adviseAgainstSending(
    prototype,
    "it belongs to this client; send its name, by which a task gets it from the client of workerClient()",
  );
}

/**
 * The methods of a {@linkcode Client} that coordinate with other clients through the scheduler, in addition
 * to those of {@linkcode ClusterView}.
 *
 * ```ts
 * import { Client, type Coordinator } from "jsr:@dask/distributed";
 *
 * const count = async (shared: Coordinator) => {
 *   const visits = shared.variable<number>("visits");
 *   await using _lock = await shared.lock("visits").acquire();
 *   await visits.set(1);
 *   return await visits.get();
 * };
 * await using client = await Client.connect();
 * console.log(await count(client)); // 1
 * ```
 */
export abstract class Coordinator extends ClusterView {
  readonly #host: SharedHost;

  /** Made by `Client.connect`. */
  protected constructor(session: object) {
    super(session);
    this.#host = session as SharedHost;
  }

  /**
   * Returns the actor that any client created with this `key`. The actor lives until all clients have
   * disposed of it. `T` is the type of its object, which is not checked. If `key` is that of an ordinary
   * result, every call fails.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * using _made = await client.with({ key: "answer" }).actor(() => ({ get: () => 42 }));
   * using found = await client.getActor<{ get(): number }>("answer");
   * console.log(await found.get()); // 42
   * ```
   *
   * @param options Applies to this lookup, not to later method calls.
   * @throws {DistributedError} With code `"NO_ACTOR"`, if no worker has an actor with that key.
   */
  async getActor<T extends object>(key: string, options: WaitOptions = {}): Promise<Actor<T>> {
    checkOptions("Client.getActor", options, WAIT_OPTIONS);
    checkArgument("Client.getActor", "key", key, KEY);
    return await existingActor<T>(sessionOf(this), key as Key, options);
  }

  /** Returns a cluster-wide lock: a {@linkcode Semaphore} with one lease. */
  lock(name: string): Semaphore {
    checkArgument("Client.lock", "name", name, NAME);
    return new Semaphore(this.#host, name, 1, "Lock");
  }

  /** Returns a cluster-wide semaphore, which allows `maxLeases` holders at a time. */
  semaphore(name: string, maxLeases: number): Semaphore {
    checkArgument("Client.semaphore", "name", name, NAME);
    checkArgument("Client.semaphore", "maxLeases", maxLeases, LEASES);
    return new Semaphore(this.#host, name, maxLeases);
  }

  /** Returns an event that all clients share. */
  event(name: string): SharedEvent {
    checkArgument("Client.event", "name", name, NAME);
    return new SharedEvent(this.#host, name);
  }

  /** Returns a variable that all clients share. */
  variable<T extends PlainValue | Future<unknown>>(name: string): Variable<T> {
    checkArgument("Client.variable", "name", name, NAME);
    return new Variable<T>(this.#host, name);
  }

  /** Returns a set of locks that are acquired together. */
  multiLock(names: readonly string[]): MultiLock {
    checkArgument("Client.multiLock", "names", names, NAMES);
    return new MultiLock(this.#host, names);
  }

  /** Returns a named dataset, through which clients share Futures. */
  dataset<T>(name: string): Dataset<T> {
    checkArgument("Client.dataset", "name", name, NAME);
    return new Dataset<T>(this.#host, name);
  }

  /** Returns the names of the published datasets. */
  async datasets(options?: WaitOptions): Promise<string[]> {
    checkOptions("Client.datasets", options, WAIT_OPTIONS);
    const names = await this.#host.ask(SCHEDULER_OPERATIONS.publish_list, {}, options, "publish_list");
    return names.map(keyText);
  }

  /** Returns a topic, on which clients log events and read those of other clients. */
  topic<T extends PlainValue>(name: string): Topic<T> {
    checkArgument("Client.topic", "name", name, NAME);
    return new Topic<T>(this.#host, name);
  }

  /**
   * Subscribes to the `console` output of all clients' tasks from now on. The output also appears in the
   * workers' logs. Leaving the loop ends the subscription.
   *
   * @throws {SchedulerClosed} In the loop, if the scheduler is gone or the client is closed.
   * @throws {DistributedError} In the loop, with code `TOPIC_BEHIND`, if the loop reads too slowly.
   */
  async consoleLines(options?: WaitOptions): Promise<Subscription<TaskLine>> {
    checkOptions("Client.consoleLines", options, WAIT_OPTIONS);
    sessionOf(this).refusePython("does not pass on what tasks write to their console: see getWorkerLogs");
    return await new Topic<TaskLine>(this.#host, CONSOLE_TOPIC).subscribe(options);
  }

  /** Returns a handle for the plain data that the scheduler stores under a path of names. */
  metadata<T extends PlainValue>(...path: readonly [string, ...string[]]): Metadata<T> {
    checkArgument("Client.metadata", "path", path, NAMES);
    return new Metadata<T>(this.#host, path);
  }

  /**
   * Opens a queue that all clients share.
   *
   * @param maxSize Maximum number of items; `put` waits while the queue is full. 0: no limit. The first
   * client that opens the queue sets the limit.
   */
  async queue<T extends PlainValue | Future<unknown>>(
    name: string,
    maxSize = 0,
    options?: WaitOptions,
  ): Promise<Queue<T>> {
    checkOptions("Client.queue", options, WAIT_OPTIONS);
    checkArgument("Client.queue", "name", name, NAME);
    checkArgument("Client.queue", "maxSize", maxSize, WORKER_COUNT);
    const request = { name: name as Key, maxsize: maxSize };
    await this.#host.ask(SCHEDULER_OPERATIONS.queue_create, request, options, "queue_create");
    return new Queue<T>(this.#host, name);
  }
}
