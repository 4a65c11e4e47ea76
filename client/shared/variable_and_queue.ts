/**
 * Variables and queues that all clients of a cluster share (`distributed/variable.py`,
 * `distributed/queues.py`).
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline, orAborted, timeoutMs } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { checkOptions } from "../../runtime/options/options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { SharedRecord } from "../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { type Future, isFuture, isReleased, ownerOf, stateOf } from "../futures/future.ts";
import {
  askWithTimeout,
  gaveUp,
  isSchedulerTimeout,
  type SharedHost,
  sharedKey,
  unlessClosed,
  withGracePeriod,
} from "./requests.ts";
import { type PlainValue, takePlain } from "./plain_data.ts";

const logger = getLogger("distributed.client");

/** Milliseconds that the scheduler waits for the task of a shared Future to arrive. */
const ARRIVAL_MS = 30_000;
/**
 * Milliseconds between two checks of whether the task of a Future that is being shared has been cancelled.
 */
const CANCEL_POLL_MS = 1000;
/**
 * Timeout in milliseconds of one `queue_get` request to Dask's scheduler. It is short because another client
 * may take the item first, and the request can't be cancelled.
 */
const ROUND_MS = 500;
/** Initial and maximum milliseconds between two polls of an empty queue on Dask's scheduler. */
const POLL_MS = { first: 5, most: 250 };
/** Maximum milliseconds that `close`, or an aborted `get`, waits for its last request to Dask's scheduler. */
const LAST_ROUND_MS = 2000;

/** Returns the request fields that carry a value: a key for a Future, otherwise the data. */
function fieldsOf(host: SharedHost, value: unknown): { key: Key | null; data: unknown } {
  if (!isFuture(value)) return { key: null, data: takePlain(value, "value") };
  const key = sharedKey(host, value);
  // Until it has read the submission, the scheduler may have an earlier task under this key.
  if (!value.done()) host.scheduler.holdRequests();
  return { key, data: null };
}

/**
 * Returns a unique token for a `get` request. The client later quotes the token to tell the scheduler how the
 * request ended. Undefined for Dask's scheduler, which accepts no tokens.
 */
function newToken({ scheduler: { clientId: id, isPython }, platform }: SharedHost): string | undefined {
  return isPython ? undefined : `${id}/${platform.ids.uuid()}`;
}

/**
 * Returns the timeout and signal for waiting until the scheduler knows the task of a Future. The signal
 * aborts if the task is cancelled, for example by a restart. The client must detect that, because the
 * scheduler can't tell a forgotten task from one that has not arrived yet.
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
 * A cluster-wide variable that holds plain data or a Future. Created by `Client.variable`; a Python
 * `Variable` of the same name is the same variable. Source:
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
  /** The variable's cluster-wide name. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.variable`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Replaces the value. If it is a Future, its task is kept for as long as the variable holds it.
   *
   * @throws {TimeoutError} If `timeout` passes before the scheduler knows the task of a Future.
   * @throws {CancelledError} If that task was cancelled, and the scheduler has forgotten it.
   * @throws {SerializationError} If the value is neither plain data nor a Future.
   * @throws {MessageTooLarge} If the value does not fit into one request, which holds just under 250,000
   * values, counting property names and elements. Scatter it, and share its Future.
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    checkOptions("Variable.set", options, WAIT_OPTIONS);
    const request = { name: this.name as Key, ...fieldsOf(this.#host, value) };
    const { variable_set: operation } = SCHEDULER_OPERATIONS;
    using arrival = isFuture(value) ? arrivalOf(this.#host, value, options) : undefined;
    await askWithTimeout(this.#host, operation, request, arrival ?? options, `variable "${this.name}"`);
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
    const future = this.#host.tasks.future(this.#host.tasks.desire(record.value)) as T;
    const { value: key, token = "" } = record;
    this.#host.scheduler.send({ op: "variable-future-received-confirm", name, key, token });
    return future;
  }

  /**
   * Reads the variable. If no reply arrives, tells the scheduler that the read has ended. The scheduler would
   * otherwise keep the task of a stored Future alive for this reader.
   */
  async #read(name: Key, options: WaitOptions | undefined): Promise<SharedRecord> {
    const { variable_get: operation } = SCHEDULER_OPERATIONS;
    const token = newToken(this.#host);
    const request = { name, client: this.#host.scheduler.clientId, ...token !== undefined && { token } };
    try {
      return await askWithTimeout(this.#host, operation, request, options, `variable "${name}"`);
    } catch (error) {
      const wasAnswered = error instanceof RpcError ||
        isSchedulerTimeout((error as Error | undefined)?.cause);
      if (token !== undefined && !wasAnswered) this.#giveUp(name, token);
      throw error;
    }
  }

  #giveUp(name: Key, token: string): void {
    try {
      this.#host.scheduler.send({ op: "variable-get-ended", name, token });
    } catch (error) {
      unlessClosed(error);
    }
  }

  /**
   * Deletes the variable. Later calls of this client see the deletion. A Future that was read stays valid.
   */
  delete(): void {
    this.#host.scheduler.sendAhead({ op: "variable_delete", name: this.name as Key });
  }
}

/**
 * A cluster-wide queue of plain data or Futures. Created by `Client.queue`; a Python `Queue` of the same name
 * is the same queue. Source: https://distributed.dask.org/en/stable/api.html#distributed.Queue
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
  /** The queue's cluster-wide name. */
  readonly name: string;
  readonly #host: SharedHost;
  readonly #closed = new AbortController();
  /** Pending `get` calls that `close` ends. Each may still have to claim its item, or put it back. */
  readonly #gets = new Set<Promise<T>>();
  /** Number of pending `put` calls. */
  #puts = 0;
  #closing: Promise<void> | undefined;

  /** Use `Client.queue`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Adds an item. Waits while the queue is full. Concurrent calls may arrive in any order.
   *
   * @throws {TimeoutError} If `timeout` passes first. Without a timeout: if the scheduler does not know the
   * task of a Future within 30 s, for example because it was cancelled. Dask's Python scheduler keeps waiting
   * instead.
   * @throws {SerializationError} If the item is neither plain data nor a Future.
   * @throws {MessageTooLarge} If the item does not fit into one request, which holds just under 250,000
   * values, counting property names and elements. Scatter it, and share its Future.
   */
  async put(item: T, options?: WaitOptions): Promise<void> {
    checkOptions("Queue.put", options, WAIT_OPTIONS);
    // Check for a closed queue only here. A later close does not abort the put, because the item may already
    // be queued.
    this.#closed.signal.throwIfAborted();
    // Without a timeout, limit the wait for the task of a Future to reach the scheduler. Dask's scheduler
    // gets no such limit, because it would also apply the limit to the wait for room in the queue.
    const needsLimit = isFuture(item) && timeoutMs(options?.timeout) === Infinity &&
      !this.#host.scheduler.isPython;
    const limit = needsLimit && { arrival: ARRIVAL_MS / 1000 };
    const request = { name: this.name as Key, ...fieldsOf(this.#host, item), ...limit };
    const { queue_put: operation } = SCHEDULER_OPERATIONS;
    this.#puts++;
    try {
      await askWithTimeout(this.#host, operation, request, options, `queue "${this.name}"`);
    } finally {
      this.#puts--;
    }
  }

  /**
   * Removes and returns the oldest item. Waits while the queue is empty. If this client is lost before it has
   * acknowledged the item, the item returns to the front of the queue, so another client may receive it too.
   * If the scheduler has a journal, the call returns only after the acknowledgement is committed, so no other
   * client receives the item.
   *
   * With Dask's Python scheduler, a `get` with a `signal` notices an item up to 0.25 s late. An item that is
   * in flight at the abort is put back at the end of the queue; the call waits up to 2 s for that. Await the
   * call, or {@linkcode Queue.close}, before you close the client: otherwise that item is lost.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async get(options?: WaitOptions): Promise<T> {
    checkOptions("Queue.get", options, WAIT_OPTIONS);
    const limits = this.#whileOpen(options);
    const take = async () => this.#itemOf(await this.#take(this.name as Key, limits));
    if (limits?.signal === undefined) return await take();
    const getting = this.#host.scheduler.isPython
      ? this.#getFromDask(timeoutMs(limits.timeout), AbortSignal.any([limits.signal, this.#closed.signal]))
      : take();
    this.#gets.add(getting);
    return await getting.finally(() => this.#gets.delete(getting));
  }

  /**
   * Implements `get` with an abort signal on Dask's scheduler. That scheduler can't cancel a request, so an
   * item that arrives after an abort is put back into the queue.
   */
  async #getFromDask(timeout: number, aborted: AbortSignal): Promise<T> {
    const { clock } = this.#host.platform;
    const tooLate = () => gaveUp(`queue "${this.name}"`, { timeout });
    using deadline = new Deadline(withGracePeriod({ timeout, signal: aborted }), tooLate, clock);
    const { signal = aborted } = deadline;
    const taking = this.#takeInRounds(timeout, signal);
    try {
      return this.#itemOf(await orAborted(taking, signal));
    } catch (error) {
      const undone = taking.then((record) => this.#putBack(record), () => {});
      using limit = new Deadline({ timeout: LAST_ROUND_MS }, () => error as Error, clock);
      // Wait until any item is put back, because the caller may close the client next and so lose the item.
      await orAborted(undone, limit.signal);
      throw error;
    }
  }

  /**
   * Takes an item from a queue on Dask's scheduler by polling with short requests, and stops polling after an
   * abort. Each round first checks that the queue is not empty, because Dask logs an error for every
   * `queue_get` that times out.
   */
  async #takeInRounds(milliseconds: number, signal: AbortSignal): Promise<SharedRecord> {
    const { queue_get: get, queue_qsize: size } = SCHEDULER_OPERATIONS;
    const name = this.name as Key;
    const { clock } = this.#host.platform;
    const what = `queue "${this.name}"`;
    const until = clock.now() + milliseconds;
    for (let pause = POLL_MS.first;; pause = Math.min(2 * pause, POLL_MS.most)) {
      signal.throwIfAborted();
      const left = Math.max(until - clock.now(), 0);
      try {
        if (await this.#host.scheduler.ask(size, { name }, { signal }, what) > 0) {
          const request = { name, batch: false, timeout: ROUND_MS / 1000 };
          // Never abort this request: its reply has the only copy of the item.
          return await this.#host.scheduler.ask(get, request, undefined, what) as SharedRecord;
        }
      } catch (error) {
        if (!isSchedulerTimeout(error)) throw error;
      }
      if (left === 0) throw gaveUp(what, { timeout: milliseconds });
      await clock.sleep(Math.min(pause, left), signal);
    }
  }

  async #putBack(record: SharedRecord): Promise<void> {
    try {
      const item = this.#itemOf(record);
      using future = isFuture(item) ? item : undefined;
      // Don't validate the data: Python may have queued a value that `put` refuses, such as a set.
      const fields = future === undefined ? { key: null, data: item } : fieldsOf(this.#host, future);
      const request = { name: this.name as Key, ...fields };
      await askWithTimeout(
        this.#host,
        SCHEDULER_OPERATIONS.queue_put,
        request,
        undefined,
        `queue "${this.name}"`,
      );
    } catch (error) {
      logger.warning(`An item that was put back into queue "${this.name}" may be lost: ${messageOf(error)}`);
    }
  }

  #itemOf({ type, value }: SharedRecord): T {
    const name = this.name as Key;
    if (type === "msgpack") return value as T;
    const future = this.#host.tasks.future(this.#host.tasks.desire(value as Key)) as T;
    this.#host.scheduler.send({ op: "queue-future-release", name, key: value as Key });
    return future;
  }

  /** Takes an item. If the reply is lost, informs the scheduler, so that another client gets the item. */
  async #take(name: Key, options: WaitOptions | undefined): Promise<SharedRecord> {
    const { queue_get: operation } = SCHEDULER_OPERATIONS;
    const token = newToken(this.#host);
    const request = { name, batch: false, ...token !== undefined && { token } };
    let record: SharedRecord;
    try {
      record = await askWithTimeout(
        this.#host,
        operation,
        request,
        options,
        `queue "${name}"`,
      ) as SharedRecord;
    } catch (error) {
      // After an abort, `sendAhead` holds back the next `get` until the scheduler has ended the aborted one,
      // which would otherwise take the next item.
      const method = options?.signal?.aborted === true ? "sendAhead" : "send";
      if (token !== undefined) {
        this.#host.scheduler[method]({ op: "queue-get-ended", name, token, got: false });
      }
      throw error;
    }
    // If the client is closing, this throws on purpose: the scheduler will put the item back, so the caller
    // must not receive it too. For the same reason, a restart must not lose the acknowledgement.
    if (token !== undefined) {
      await this.#host.scheduler.sendDurably({ op: "queue-get-ended", name, token, got: true });
    }
    return record;
  }

  /** Returns the number of items. */
  async size(options?: WaitOptions): Promise<number> {
    checkOptions("Queue.size", options, WAIT_OPTIONS);
    return await this.#host.scheduler.ask(
      SCHEDULER_OPERATIONS.queue_qsize,
      { name: this.name as Key },
      this.#whileOpen(options),
      "queue_qsize",
    );
  }

  /** Returns `options` with a signal that also aborts when the queue is closed. Throws if it already is. */
  #whileOpen(options: WaitOptions | undefined): WaitOptions | undefined {
    const { signal: closed } = this.#closed;
    closed.throwIfAborted();
    // Add no signal for Dask's scheduler. It can't cancel a `get`, so an aborted one would still take an
    // item.
    if (this.#host.scheduler.isPython) return options;
    const signal = options?.signal === undefined ? closed : AbortSignal.any([options.signal, closed]);
    return { ...options, signal };
  }

  /**
   * Closes this handle. The items stay on the scheduler until a client takes them. The queue is deleted once
   * it is empty and all its handles are closed; closing or losing a client closes none. Idempotent.
   *
   * Further calls on this object fail with code `QUEUE_CLOSED`, and so does a pending `get`. With Dask's
   * Python scheduler, only a pending `get` with a `signal` fails, and `close` waits up to 2 s for it to put
   * its item back. A pending `put` continues.
   */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    const text = `Queue "${this.name}" is closed: open it again with client.queue`;
    this.#closed.abort(new DistributedError("QUEUE_CLOSED", text));
    // Let pending `get` calls finish, because the queue may be deleted, or the client closed, next.
    if (this.#gets.size > 0) await Promise.allSettled(this.#gets);
    // Dask's scheduler deletes the items with the last handle, so there an unreleased handle keeps them.
    if (this.#host.scheduler.isPython && await this.#mayHaveItems()) return;
    try {
      this.#host.scheduler.sendAhead({ op: "queue_release", name: this.name as Key });
    } catch (error) {
      unlessClosed(error);
    }
  }

  async #mayHaveItems(): Promise<boolean> {
    if (this.#puts > 0) return true;
    const { queue_qsize: operation } = SCHEDULER_OPERATIONS;
    const limit = { timeout: LAST_ROUND_MS };
    try {
      return await this.#host.scheduler.ask(operation, { name: this.name as Key }, limit, "queue_qsize") > 0;
    } catch {
      return true; // the client is closed, or the scheduler does not answer
    }
  }

  /** Same as {@linkcode Queue.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
