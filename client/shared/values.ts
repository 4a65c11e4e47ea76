/**
 * Variables and queues that all programs of a cluster share (`distributed/variable.py`,
 * `distributed/queues.py`).
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline, orAborted, timeoutMs } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { checkOptions } from "../../internal/options/options.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { SharedRecord } from "../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { type Future, isFuture, isReleased, ownerOf, stateOf } from "../futures/future.ts";
import {
  askWithin,
  gaveUp,
  isTimeOver,
  type SharedHost,
  sharedKey,
  unlessClosed,
  withPatience,
} from "./host.ts";
import { type PlainValue, takePlain } from "./plain.ts";

const logger = getLogger("distributed.client");

/** Milliseconds that the scheduler waits for a task that it does not know yet. */
const ARRIVAL_MS = 30_000;
/** Milliseconds between two looks whether that task was cancelled meanwhile. */
const CANCEL_POLL_MS = 1000;
/** Milliseconds that a request for an item waits at Dask's own scheduler, if another caller was faster. */
const ROUND_MS = 500;
/** First and longest pause between two looks at an empty queue there, in milliseconds. */
const LOOK_MS = { first: 5, most: 250 };
/** Maximum milliseconds that an aborted `get` waits for its last request there. */
const LAST_ROUND_MS = 2000;

/** Returns the fields that stand for a value. */
function fieldsOf(host: SharedHost, value: unknown): { key: Key | null; data: unknown } {
  if (isFuture(value)) return { key: sharedKey(host, value), data: null };
  return { key: null, data: takePlain(value, "value") };
}

/** Returns a name for a request, to say later how it ended. Dask's own scheduler takes none. */
function newToken({ id, isPython, platform }: SharedHost): string | undefined {
  return isPython ? undefined : `${id}/${platform.ids.uuid()}`;
}

/**
 * Returns the limits of a wait until the scheduler knows the task of a Future. It can't tell a task that is
 * on its way from one that it has forgotten, as by a restart; this client can.
 */
function arrivalOf(
  host: SharedHost,
  future: Future<unknown>,
  options?: WaitOptions,
): WaitOptions & Disposable {
  const cancelled = new AbortController();
  const state = stateOf(future);
  const stop = host.platform.clock.every(CANCEL_POLL_MS, () => {
    if (state.status === "cancelled" && !isReleased(future)) cancelled.abort(ownerOf(future).errorOf(state));
  });
  const timeout = timeoutMs(options?.timeout);
  return {
    timeout: timeout === Infinity ? ARRIVAL_MS : timeout,
    signal: options?.signal === undefined
      ? cancelled.signal
      : AbortSignal.any([options.signal, cancelled.signal]),
    [Symbol.dispose]: stop,
  };
}

/**
 * A value that programs read and replace: plain data, or a Future. Made by `Client.variable`; Python's
 * `Variable` of the same name is the same. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.Variable
 *
 * ```ts
 * import { Client, type Variable } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const best: Variable<{ loss: number }> = client.variable("best");
 * await best.set({ loss: 0.5 });
 * console.log((await best.get()).loss); // 0.5
 * ```
 */
export class Variable<T extends PlainValue | Future<unknown>> {
  /** Name, the same for all who share it. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.variable`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Replaces the value. The task of a Future is kept while it is the value.
   *
   * @throws {TimeoutError} If `timeout` passes before the scheduler knows the task of a Future.
   * @throws {CancelledError} If the scheduler has forgotten that task, which was cancelled.
   * @throws {SerializationError} If the value is neither plain nor a Future.
   * @throws {MessageTooLarge} If it does not fit into one request, which holds just under 250,000 values,
   * names and elements included. Scatter it, and share its Future.
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    checkOptions("Variable.set", options, WAIT_OPTIONS);
    const request = { name: this.name as Key, ...fieldsOf(this.#host, value) };
    const { variable_set: operation } = SCHEDULER_OPERATIONS;
    using arrival = isFuture(value) ? arrivalOf(this.#host, value, options) : undefined;
    await askWithin(this.#host, operation, request, arrival ?? options, `variable "${this.name}"`);
  }

  /**
   * Returns the value. Waits until there is one.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async get(options?: WaitOptions): Promise<T> {
    checkOptions("Variable.get", options, WAIT_OPTIONS);
    const name = this.name as Key;
    const record = await this.#read(name, options);
    if (record.type === "msgpack") return record.value as T;
    const future = this.#host.future(this.#host.desire(record.value)) as T;
    const { value: key, token = "" } = record;
    this.#host.say({ op: "variable-future-received-confirm", name, key, token });
    return future;
  }

  /** The scheduler is told if its answer did not arrive: it would keep a task for this reader. */
  async #read(name: Key, options: WaitOptions | undefined): Promise<SharedRecord> {
    const { variable_get: operation } = SCHEDULER_OPERATIONS;
    const token = newToken(this.#host);
    const request = { name, client: this.#host.id, ...token !== undefined && { token } };
    try {
      return await askWithin(this.#host, operation, request, options, `variable "${name}"`);
    } catch (error) {
      const wasAnswered = error instanceof RpcError || isTimeOver((error as Error | undefined)?.cause);
      if (token !== undefined && !wasAnswered) this.#giveUp(name, token);
      throw error;
    }
  }

  #giveUp(name: Key, token: string): void {
    try {
      this.#host.say({ op: "variable-get-ended", name, token });
    } catch (error) {
      unlessClosed(error);
    }
  }

  /** Removes the variable. Later calls of this client come after that. A Future that was read stays valid. */
  delete(): void {
    this.#host.sayAhead({ op: "variable_delete", name: this.name as Key });
  }
}

/**
 * A queue of plain data or Futures. Made by `Client.queue`; Python's `Queue` of the same name is the same.
 * Source: https://distributed.dask.org/en/stable/api.html#distributed.Queue
 *
 * ```ts
 * import { Client, type Queue } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * await using jobs: Queue<string> = await client.queue("jobs");
 * await jobs.put("first");
 * await jobs.put("second");
 * console.log(await jobs.get(), await jobs.size()); // first 1
 * ```
 */
export class Queue<T extends PlainValue | Future<unknown>> implements AsyncDisposable {
  /** Name, the same for all who share it. */
  readonly name: string;
  readonly #host: SharedHost;
  readonly #closed = new AbortController();
  /** Calls of `get` that may have to put an item back at Dask's own scheduler. */
  readonly #gets = new Set<Promise<T>>();
  #closing: Promise<void> | undefined;

  /** Use `Client.queue`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Adds an item. Waits while the queue is full. Calls that overlap may arrive in any order.
   *
   * @throws {TimeoutError} If `timeout` passes first. Without one: if the scheduler does not know the task of
   * a Future within 30 s, as after it was cancelled. Dask's own scheduler goes on waiting for it.
   * @throws {SerializationError} If the item is neither plain nor a Future.
   * @throws {MessageTooLarge} If it does not fit into one request, which holds just under 250,000 values,
   * names and elements included. Scatter it, and share its Future.
   */
  async put(item: T, options?: WaitOptions): Promise<void> {
    checkOptions("Queue.put", options, WAIT_OPTIONS);
    this.#closed.signal.throwIfAborted(); // a later close does not end it: the item may be in the queue
    // Dask's own scheduler has one limit for both waits: for the task of a Future, and for room.
    const needsLimit = isFuture(item) && timeoutMs(options?.timeout) === Infinity && !this.#host.isPython;
    const limit = needsLimit && { arrival: ARRIVAL_MS / 1000 };
    const request = { name: this.name as Key, ...fieldsOf(this.#host, item), ...limit };
    const { queue_put: operation } = SCHEDULER_OPERATIONS;
    await askWithin(this.#host, operation, request, options, `queue "${this.name}"`);
  }

  /**
   * Takes out the oldest item. Waits while there is none. If this client is lost before the scheduler hears
   * that it got the item, that is the first of the queue again: so another client may get it, too.
   *
   * With Dask's own scheduler, a `get` with a `signal` notices an item up to 0.25 s late. An item that is on
   * its way at the abort is put back, at the end of the queue; the call waits up to 2 s for that. Await the
   * call, or {@linkcode Queue.close}, before you close the client: else that item is lost.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async get(options?: WaitOptions): Promise<T> {
    checkOptions("Queue.get", options, WAIT_OPTIONS);
    const limits = this.#whileOpen(options);
    if (this.#host.isPython && limits?.signal !== undefined) {
      const signal = AbortSignal.any([limits.signal, this.#closed.signal]);
      const getting = this.#getFromDask(timeoutMs(limits.timeout), signal);
      this.#gets.add(getting);
      return await getting.finally(() => this.#gets.delete(getting));
    }
    return this.#itemOf(await this.#take(this.name as Key, limits));
  }

  /** Dask's own scheduler can't take a request back: an item that comes too late is put back. */
  async #getFromDask(timeout: number, aborted: AbortSignal): Promise<T> {
    const { clock } = this.#host.platform;
    const tooLate = () => gaveUp(`queue "${this.name}"`, { timeout });
    using deadline = new Deadline(withPatience({ timeout, signal: aborted }), tooLate, clock);
    const { signal = aborted } = deadline;
    const taking = this.#takeInRounds(timeout, signal);
    try {
      return this.#itemOf(await orAborted(taking, signal));
    } catch (error) {
      const undone = taking.then((record) => this.#putBack(record), () => {});
      using limit = new Deadline({ timeout: LAST_ROUND_MS }, () => error as Error, clock);
      await orAborted(undone, limit.signal); // the caller may close the client next
      throw error;
    }
  }

  /**
   * Takes out an item by short requests, and sends none after an abort. It asks only if there is an item:
   * Dask logs each request that times out as an error.
   */
  async #takeInRounds(milliseconds: number, signal: AbortSignal): Promise<SharedRecord> {
    const { queue_get: get, queue_qsize: size } = SCHEDULER_OPERATIONS;
    const name = this.name as Key;
    const { clock } = this.#host.platform;
    const what = `queue "${this.name}"`;
    const until = clock.now() + milliseconds;
    for (let pause = LOOK_MS.first;; pause = Math.min(2 * pause, LOOK_MS.most)) {
      signal.throwIfAborted();
      const left = Math.max(until - clock.now(), 0);
      try {
        if (await this.#host.ask(size, { name }, { signal }, what) > 0) {
          const request = { name, batch: false, timeout: ROUND_MS / 1000 };
          // The client never gives up on this answer, which has the only copy of the item.
          return await this.#host.ask(get, request, undefined, what) as SharedRecord;
        }
      } catch (error) {
        if (!isTimeOver(error)) throw error;
      }
      if (left === 0) throw gaveUp(what, { timeout: milliseconds });
      await clock.sleep(Math.min(pause, left), signal);
    }
  }

  async #putBack(record: SharedRecord): Promise<void> {
    try {
      const item = this.#itemOf(record);
      using future = isFuture(item) ? item : undefined;
      // Data is not checked: Python may have put what `put` refuses, such as a set.
      const fields = future === undefined ? { key: null, data: item } : fieldsOf(this.#host, future);
      const request = { name: this.name as Key, ...fields };
      await askWithin(this.#host, SCHEDULER_OPERATIONS.queue_put, request, undefined, `queue "${this.name}"`);
    } catch (error) {
      logger.warning(`An item that was put back into queue "${this.name}" may be lost: ${messageOf(error)}`);
    }
  }

  #itemOf({ type, value }: SharedRecord): T {
    const name = this.name as Key;
    if (type === "msgpack") return value as T;
    const future = this.#host.future(this.#host.desire(value as Key)) as T;
    this.#host.say({ op: "queue-future-release", name, key: value as Key });
    return future;
  }

  /** Takes out an item. The scheduler is told if it did not arrive, so that others get it. */
  async #take(name: Key, options: WaitOptions | undefined): Promise<SharedRecord> {
    const { queue_get: operation } = SCHEDULER_OPERATIONS;
    const token = newToken(this.#host);
    const request = { name, batch: false, ...token !== undefined && { token } };
    let got = false;
    try {
      const record = await askWithin(this.#host, operation, request, options, `queue "${name}"`);
      got = true;
      return record as SharedRecord;
    } finally {
      // Throws if the client closes, as it must: the scheduler then puts the item back, also one that came.
      // A wait that was aborted must end there before the next one begins, or it takes the first item.
      const say = !got && options?.signal?.aborted === true ? "sayAhead" : "say";
      if (token !== undefined) this.#host[say]({ op: "queue-get-ended", name, token, got });
    }
  }

  /** Returns the number of items. */
  async size(options?: WaitOptions): Promise<number> {
    checkOptions("Queue.size", options, WAIT_OPTIONS);
    return await this.#host.ask(
      SCHEDULER_OPERATIONS.queue_qsize,
      { name: this.name as Key },
      this.#whileOpen(options),
      "queue_qsize",
    );
  }

  /** Returns limits by which a wait ends when this is closed. Throws if it is closed already. */
  #whileOpen(options: WaitOptions | undefined): WaitOptions | undefined {
    const { signal: closed } = this.#closed;
    closed.throwIfAborted();
    if (this.#host.isPython) return options; // it would give an item to a wait that has ended
    const signal = options?.signal === undefined ? closed : AbortSignal.any([options.signal, closed]);
    return { ...options, signal };
  }

  /**
   * Leaves the queue. It ends, with its items, when all who opened it have called this. As in Dask, a client
   * that is closed or lost before that leaves the queue and its items on the scheduler. Idempotent.
   *
   * Further calls of this object fail with code `QUEUE_CLOSED`. So does a `get` that waits; with Dask's
   * own scheduler, only one that has a `signal`, and `close` waits up to 2 s for it to put its item back. A
   * `put` that is under way goes on.
   */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    const text = `Queue "${this.name}" is closed: open it again with client.queue`;
    this.#closed.abort(new DistributedError("QUEUE_CLOSED", text));
    if (this.#gets.size > 0) await Promise.allSettled(this.#gets); // the caller may close the client next
    try {
      this.#host.sayAhead({ op: "queue_release", name: this.name as Key });
    } catch (error) {
      unlessClosed(error);
    }
  }

  /** Same as {@linkcode Queue.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
