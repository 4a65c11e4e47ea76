/** Named datasets that clients publish for each other (`distributed/publish.py`). */

import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError, TimeoutError } from "../../internal/errors.ts";
import { BOOLEAN } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyFromWire } from "../../protocol/messages/types/keys.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { PyGlobal, PyObject, PyTuple } from "../../protocol/pickle/decode.ts";
import { pythonKey } from "../../protocol/values/python/convert.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { pickleValue } from "../../protocol/values/python_payloads.ts";
import { deserializeValue } from "../../protocol/values/serialize.ts";
import { type Future, ownerOf } from "../futures/future.ts";
import { replaceFutures, WITHOUT_PATHS } from "../submit/nested_futures.ts";
import { afterEarlierMessages, type SharedHost, sharedKey } from "./requests.ts";

/** Options of {@linkcode Dataset.publish}. */
export interface PublishOptions extends WaitOptions {
  /** Whether to replace an existing dataset of the same name. Default: false. */
  override?: boolean;
}

const PUBLISH_OPTIONS: Validators<PublishOptions> = { ...WAIT_OPTIONS, override: BOOLEAN };

const FUTURE = new PyGlobal("distributed.client", "Future");

/**
 * A structure of Futures and plain data that other clients can look up by name. The results stay on the
 * cluster as long as the dataset is published, even without any client. Created by `Client.dataset`. Python
 * clients can read it, and can publish lists, tuples and dicts of Futures for TypeScript clients. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.Client.publish_dataset
 *
 * ```ts
 * import { Client, type Dataset, type Future } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const squares: Dataset<Future<number>[]> = client.dataset("squares");
 * await squares.publish(client.map((x: number) => x * x, [1, 2, 3]));
 * console.log(await client.datasets()); // [ "squares" ]
 * console.log(await client.gather(await squares.get())); // [ 1, 4, 9 ]
 * await squares.unpublish();
 * ```
 */
export class Dataset<T> {
  /** The dataset's cluster-wide name. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.dataset`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Publishes a value, which can contain Futures at any depth. The rest is stored as Python values, and is
   * converted accordingly: `undefined` comes back as `null`, a small `bigint` as a number, and a `Map` with
   * only string keys as a plain object. To preserve types, scatter the value and publish its Future.
   *
   * @throws {RpcError} If a dataset of this name exists, and `override` is not set.
   * @throws {SerializationError} If a part of the value has no Python equivalent; the message has its path.
   * @throws {MessageTooLarge} If the value does not fit into one request, which holds just under 250,000
   * distinct Futures. Nothing has changed then.
   */
  async publish(value: T, options: PublishOptions = {}): Promise<void> {
    checkOptions("Dataset.publish", options, PUBLISH_OPTIONS);
    // keeps the Futures alive until the scheduler holds them
    const futures = new StringMap<Key, Future<unknown>>();
    const described = replaceFutures(value, (future) => {
      const key = sharedKey(this.#host, future);
      futures.set(key, future);
      return new PyObject(FUTURE, [pythonKey(key)]);
    }, WITHOUT_PATHS);
    const payload = pickleValue(described);
    // The scheduler must know the tasks before they are published. The request below waits only for this
    // client's earlier messages, so first wait for those of the other clients that own some of the Futures.
    for (const owner of new Set(futures.values().map(ownerOf))) {
      if (owner.scheduler !== this.#host.scheduler) await owner.scheduler.acknowledged(options);
    }
    // Use one request, so that publishing is atomic.
    const request = {
      names: [this.name as Key],
      keys: [[...futures.keys()]],
      data: [payload],
      override: options.override ?? false,
      ...afterEarlierMessages(this.#host),
    };
    const what = `dataset "${this.name}"`;
    try {
      await this.#host.scheduler.ask(SCHEDULER_OPERATIONS.publish_put, request, options, what);
    } catch (error) {
      if (!(error instanceof MessageTooLarge)) throw error;
      throw new MessageTooLarge(
        `Cannot publish ${what} with ${futures.size} Futures in one request: split it into several datasets. ` +
          error.message,
        { cause: error },
      );
    }
  }

  /**
   * Returns the value, with Futures of this client.
   *
   * @throws {DistributedError} With code `NO_DATASET`, if the dataset is not published.
   * @throws {SerializationError} If it contains Python objects that have no JavaScript equivalent.
   */
  async get(options?: WaitOptions): Promise<T> {
    checkOptions("Dataset.get", options, WAIT_OPTIONS);
    const what = `dataset "${this.name}"`;
    const late = (ms: number) => new TimeoutError(`Gave up waiting for ${what} after ${ms} ms`);
    using deadline = new Deadline(options, late, this.#host.platform.clock);
    let lost: string | undefined;
    // Read again if a Future turns out to be cancelled: the dataset may have been replaced, and its keys
    // freed, before the scheduler learned that this client wants them.
    for (;;) {
      using held = new DisposableStack();
      const futures: Future<unknown>[] = [];
      const value = deserializeValue(await this.#read(deadline, what), (name, [key]) => {
        const future = held.use(this.#futureOf(name, key));
        if (future !== undefined) futures.push(future);
        return future;
      });
      if (futures.length > 0) await this.#host.scheduler.acknowledged(deadline);
      const before = lost;
      lost = futures.find(({ status }) => status === "cancelled")?.key;
      // Read again, unless the same key was also cancelled in the previous read: then it really is cancelled.
      if (lost !== undefined && lost !== before) continue;
      held.move();
      return value as T;
    }
  }

  async #read(deadline: Deadline, what: string): Promise<Serialized> {
    const { publish_get: operation } = SCHEDULER_OPERATIONS;
    const [found] = await this.#host.scheduler.ask(operation, { names: [this.name as Key] }, deadline, what);
    if (found?.data instanceof Serialized) return found.data;
    throw new DistributedError("NO_DATASET", `No dataset "${this.name}" is published`);
  }

  /** Removes the dataset. Results that no other client needs are dropped. */
  async unpublish(options?: WaitOptions): Promise<void> {
    checkOptions("Dataset.unpublish", options, WAIT_OPTIONS);
    const request = { names: [this.name as Key], ...afterEarlierMessages(this.#host) };
    await this.#host.scheduler.ask(SCHEDULER_OPERATIONS.publish_delete, request, options, "publish_delete");
  }

  /** Returns a Future in place of a pickled Python Future. */
  #futureOf(name: string, described: unknown): Future<unknown> | undefined {
    const key = keyOf(name, described);
    return key === undefined ? undefined : this.#host.tasks.future(this.#host.tasks.desire(key));
  }
}

/** Returns the key of a pickled Future; undefined for objects of other classes. */
function keyOf(name: string, described: unknown): Key | undefined {
  return name === FUTURE.path ? keyFromWire(wireKey(described)) : undefined;
}

function wireKey(described: unknown): unknown {
  return described instanceof PyTuple ? described.items.map(wireKey) : described;
}
