/**
 * Datasets that programs publish for others (`distributed/publish.py`).
 *
 * @module
 */

import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError, TimeoutError } from "../../internal/errors.ts";
import { BOOLEAN } from "../../internal/options/kinds.ts";
import { checkOptions, type Kinds } from "../../internal/options/options.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { keyFromWire } from "../../protocol/messages/types/keys.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { PyGlobal, PyObject, PyTuple } from "../../protocol/pickle/pickle.ts";
import { pythonKey } from "../../protocol/values/python_values.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { pickleValue } from "../../protocol/values/python_payloads.ts";
import { deserializeValue } from "../../protocol/values/values.ts";
import { type Future, ownerOf } from "../futures/future.ts";
import { replaceFutures, WITHOUT_PATHS } from "../submit/structure.ts";
import { said, type SharedHost, sharedKey } from "./host.ts";

/** Options of {@linkcode Dataset.publish}. */
export interface PublishOptions extends WaitOptions {
  /** Whether it replaces a dataset of the same name. Default: false. */
  override?: boolean;
}

const PUBLISH_OPTIONS: Kinds<PublishOptions> = { ...WAIT_OPTIONS, override: BOOLEAN };

const FUTURE = new PyGlobal("distributed.client", "Future");

/**
 * Futures, and plain data around them, that other programs find by a name. Their results stay on the cluster
 * as long as the dataset is published, also without any client. Made by `Client.dataset`. Python's clients
 * can read it, and publish lists, tuples and dicts of Futures for programs in TypeScript. Source:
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
  /** Name, the same for all who use it. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.dataset`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Publishes a value. Futures can be in it at any depth. The rest is stored as Python's values, and comes
   * back as those do: `undefined` as `null`, a small `bigint` as a number, and a `Map` that has only texts as
   * keys as a plain object. Scatter what has to keep its types, and publish its Future.
   *
   * @throws {RpcError} If there is a dataset of this name, and `override` is not set.
   * @throws {SerializationError} If Python has no equivalent of a part; the message has its path.
   * @throws {MessageTooLarge} If it does not fit into one request, which holds just under 250,000 different
   * Futures. Nothing has changed then.
   */
  async publish(value: T, options: PublishOptions = {}): Promise<void> {
    checkOptions("Dataset.publish", options, PUBLISH_OPTIONS);
    const futures = new TextMap<Key, Future<unknown>>(); // they must live until the scheduler holds them
    const described = replaceFutures(value, (future) => {
      const key = sharedKey(this.#host, future);
      futures.set(key, future);
      return new PyObject(FUTURE, [pythonKey(key)]);
    }, WITHOUT_PATHS);
    const payload = pickleValue(described);
    // The request waits for what this client has said. Tasks of others may be on their way, too.
    for (const owner of new Set(futures.values().map(ownerOf))) {
      if (owner !== this.#host as object) await owner.answered(options);
    }
    // One request, so that others see the whole dataset or nothing of it.
    const request = {
      names: [this.name as Key],
      keys: [[...futures.keys()]],
      data: [payload],
      override: options.override ?? false,
      ...said(this.#host),
    };
    const what = `dataset "${this.name}"`;
    try {
      await this.#host.ask(SCHEDULER_OPERATIONS.publish_put, request, options, what);
    } catch (error) {
      if (!(error instanceof MessageTooLarge)) throw error;
      throw new MessageTooLarge(
        `Cannot publish ${what} with ${futures.size} Futures in one request: cut it into several datasets. ` +
          error.message,
        { cause: error },
      );
    }
  }

  /**
   * Returns the value, with Futures of this client.
   *
   * @throws {DistributedError} With code `NO_DATASET`, if it is not published.
   * @throws {SerializationError} If it has objects of Python in it that have no equivalent here.
   */
  async get(options?: WaitOptions): Promise<T> {
    checkOptions("Dataset.get", options, WAIT_OPTIONS);
    const what = `dataset "${this.name}"`;
    const late = (ms: number) => new TimeoutError(`Gave up waiting for ${what} after ${ms} ms`);
    using deadline = new Deadline(options, late, this.#host.platform.clock);
    let lost: string | undefined;
    for (;;) { // the dataset may be replaced before the scheduler hears that this client wants its results
      using held = new DisposableStack();
      const futures: Future<unknown>[] = [];
      const value = deserializeValue(await this.#read(deadline, what), (name, [key]) => {
        const future = held.use(this.#futureOf(name, key));
        if (future !== undefined) futures.push(future);
        return future;
      });
      if (futures.length > 0) await this.#host.answered(deadline);
      const before = lost;
      lost = futures.find(({ status }) => status === "cancelled")?.key;
      if (lost !== undefined && lost !== before) continue; // the same again: its task is really cancelled
      held.move();
      return value as T;
    }
  }

  async #read(deadline: Deadline, what: string): Promise<Serialized> {
    const { publish_get: operation } = SCHEDULER_OPERATIONS;
    const [found] = await this.#host.ask(operation, { names: [this.name as Key] }, deadline, what);
    if (found?.data instanceof Serialized) return found.data;
    throw new DistributedError("NO_DATASET", `No dataset "${this.name}" is published`);
  }

  /** Removes the dataset. Results that no other client needs are dropped. */
  async unpublish(options?: WaitOptions): Promise<void> {
    checkOptions("Dataset.unpublish", options, WAIT_OPTIONS);
    const request = { names: [this.name as Key], ...said(this.#host) };
    await this.#host.ask(SCHEDULER_OPERATIONS.publish_delete, request, options, "publish_delete");
  }

  /** Returns a Future in place of a description of one of Python's. */
  #futureOf(name: string, described: unknown): Future<unknown> | undefined {
    const key = keyOf(name, described);
    return key === undefined ? undefined : this.#host.future(this.#host.desire(key));
  }
}

/** Returns the key of a pickled Future; undefined for objects of other classes. */
function keyOf(name: string, described: unknown): Key | undefined {
  return name === FUTURE.path ? keyFromWire(wireKey(described)) : undefined;
}

function wireKey(described: unknown): unknown {
  return described instanceof PyTuple ? described.items.map(wireKey) : described;
}
