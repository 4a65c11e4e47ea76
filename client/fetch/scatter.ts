/**
 * Stores values on workers (`Client.scatter` in distributed/client.py): directly, or through the scheduler if
 * no worker is reachable. A high-latency client also sends small values and broadcasts through the scheduler.
 */

import { CommClosed, isConnectionFailure } from "../../comm/core/errors.ts";
import { marked, messageOf, TimeoutError } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { type Deadline, orAborted } from "../../internal/async/deadline.ts";
import { BOOLEAN, either, whole } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { PLACES } from "../../protocol/messages/types/name_validators.ts";
import type {
  Scatter,
  UpdateWorkerData,
  UpdateWorkerDataReply,
} from "../../protocol/messages/requests/data_transfer.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { isBorrowed } from "../../protocol/framing/payload_copies.ts";
import { convertForPython, pickleValue } from "../../protocol/values/python_payloads.ts";
import {
  COPIES_SENT,
  copiesOf,
  isRelayedByWorkers,
  roomRequest,
  SCATTER_DIAL,
  scatterDeadline,
  scatterToWorkers,
  type Values,
} from "../../comm/rpc/scatter_to_workers.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { serializeValue, serializeWithoutColumns, typenameOf } from "../../protocol/values/serialize.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { isSchedulerFull } from "../../protocol/messages/types/scheduler_full.ts";
import { withOwnClasses } from "../functions/registered_classes.ts";
import { type Future, stateOf } from "../futures/future.ts";
import { keyOf, valueToken, valueTokenYielding } from "../submit/tokenize.ts";
import { ScatterBatcher } from "./scatter_batcher.ts";
import { ScatterDeduplication } from "./scatter_deduplication.ts";
import { ScatteredKeys } from "./scattered_keys.ts";
import { ReusableBuffer } from "./reusable_buffer.ts";
import { UploadLimit } from "./upload_limit.ts";
import type { WorkerRoutes } from "./worker_routes.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

const logger = getLogger("distributed.client");

/** Maximum size in bytes of a value that a high-latency client sends without asking if the cluster has it. */
const SMALL_BYTES = 2 ** 20;
/** Maximum size in bytes of a batch of values for a worker or scheduler of this package. */
const BATCH_BYTES = 256 * 1024;
/**
 * Seconds that Dask's scheduler waits for a worker to scatter to, before it logs an error. Python clients use
 * the same timeout.
 */
const WORKER_WAIT_SECONDS = 2;
/**
 * Maximum number of attempts to store a value. An attempt is repeated if the workers that received the value
 * leave or free it.
 */
const TRIES = 6;
/** Milliseconds before the second attempt, doubled before each further one. */
const PAUSE_MS = 10;
/**
 * Values of more than this number of bytes are hashed in chunks, so that hashing does not block the event
 * loop.
 */
const HASHED_AT_ONCE_BYTES = 4 * 2 ** 20;

/** Options of {@linkcode Client.scatter}. */
export interface ScatterOptions extends WaitOptions {
  /**
   * `true` stores the value on every worker, and a number on that many workers. Default: on one worker.
   * Python workers are used only if there are no others.
   *
   * A worker is skipped if it is not reached within two seconds, or if it joined after an equal call started
   * that is still in flight; it fetches the value when a task needs it. With more than eight workers, a value
   * above 1 MiB is passed from worker to worker; the call then waits for a hanging TypeScript worker for 30 s
   * plus 1 s per MB.
   */
  broadcast?: boolean | number;
  /** Addresses, names or hosts of the workers to choose from. Default: all. */
  workers?: readonly string[];
  /** Whether the key is a hash of the value, so that equal values are stored once. Default: true. */
  hash?: boolean;
  /**
   * Whether typed arrays and buffers are copied during the call, so that the caller may modify them right
   * away. Copying a gigabyte blocks the event loop for most of a second. With `false` they are read in place,
   * as in Dask, and must not change until the promise settles; short ones may still be copied. Default: true.
   */
  copy?: boolean;
}

/** Validators for {@linkcode ScatterOptions}. */
export const SCATTER_OPTIONS: Validators<ScatterOptions> = {
  ...WAIT_OPTIONS,
  broadcast: either(BOOLEAN, whole(1)),
  workers: PLACES,
  hash: BOOLEAN,
  copy: BOOLEAN,
};

/** What a {@linkcode Scatterer} needs from its client. */
export interface ScatterHost {
  readonly platform: Omit<Platform, "network">;
  readonly lifecycle: Lifecycle;
  /** Dask's scheduler forwards scattered values itself, and does not reply when asked for an unknown key. */
  readonly scheduler: SchedulerClient;
  readonly tasks: TaskRegistry;
  /** Decides whether values go to workers directly or through the scheduler. */
  readonly routes: WorkerRoutes;
  /** Whether connections pass values by reference. */
  readonly sharesMemory: boolean;
  /** Connections to workers and the scheduler. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
}

/** Whether one replica on any worker is enough. */
function isAnywhere({ workers, broadcast = false }: ScatterOptions): boolean {
  return workers === undefined && broadcast === false;
}

/** Returns a string that is equal for calls that store the same value on the same workers. */
function orderOf(key: Key, { workers, broadcast = false }: ScatterOptions): string {
  return JSON.stringify([key, broadcast, workers]);
}

/** Stores values on workers, round-robin. */
export class Scatterer {
  #host: ScatterHost;
  readonly #memory: ReusableBuffer;
  readonly #onDask: ScatteredKeys;
  readonly #toDask = new ScatterBatcher((_: Address, data) => this.#sendToDask(data), SMALL_BYTES);
  readonly #toWorkers = new ScatterBatcher(
    (worker: Address, data) => this.#sendTo(worker, data),
    BATCH_BYTES,
  );
  readonly #toRelay = new ScatterBatcher(
    (broadcast: boolean | number, data) => this.#relay(data, { broadcast }),
    BATCH_BYTES,
  );
  readonly #sharedUploads: ScatterDeduplication<Future<unknown>>;
  readonly #uploads = new UploadLimit();
  /**
   * Position in the round-robin over workers. It starts at a random value, so that different clients (such as
   * the clients inside tasks) do not all fill the same workers.
   */
  #turn: number;
  /**
   * Whether the last scattered value went to Python workers. Values for Python workers must be converted
   * first, so they can't use the single-request relay through the scheduler.
   */
  #isForPython = false;
  /** A pending request for the list of TypeScript workers, shared by the calls of one microtask. */
  #asking: Promise<readonly Address[] | null> | undefined = undefined;

  constructor(host: ScatterHost) {
    this.#host = host;
    this.#turn = Math.floor(host.platform.ids.random() * 2 ** 30);
    this.#memory = new ReusableBuffer(host.sharesMemory);
    this.#onDask = new ScatteredKeys(host);
    this.#sharedUploads = new ScatterDeduplication(({ key }) => host.tasks.future(host.tasks.desire(key)));
  }

  /**
   * Stores a value; see `Client.scatter`. `name` is the key's prefix; default: the name of the value's type.
   */
  async scatter(value: unknown, options: ScatterOptions, name = typenameOf(value)): Promise<Future<unknown>> {
    this.#host.lifecycle.checkOpen();
    // Check the signal now: if the cluster already has the value, no later step checks it.
    options.signal?.throwIfAborted();
    const { scheduler: { isPython }, sharesMemory, platform } = this.#host;
    const { hash = true, copy = true } = options;
    const given = isPython ? serializeForBoth(value) : withOwnClasses(() => serializeValue(value));
    // Copy the value if the caller may modify it, or if workers in this process would keep the caller's
    // buffer.
    const sent = (copy && isBorrowed(given)) || sharesMemory ? this.#memory.copy(given) : given;
    // A simulated cluster does not wait for real event-loop turns, so it hashes synchronously.
    const isLarge = hash && sent.nbytes > HASHED_AT_ONCE_BYTES && platform.isSimulated !== true;
    // The key of a large value is only known after the chunked hashing below.
    let key = isLarge ? undefined : keyOf(name, hash ? valueToken(sent) : platform.ids.token());
    using deadline = this.#host.lifecycle.deadline(options, `workers to take "${key ?? `${name}-…`}"`);
    key ??= keyOf(name, await valueTokenYielding(sent, deadline.signal));
    const store = (under: Key) => this.#store(under, sent, options, deadline);
    const hashed = key;
    const upload = () => isPython ? this.#onDask.store(hashed, name, store) : store(hashed);
    const future =
      await (hash ? this.#sharedUploads.store(orderOf(key, options), upload, deadline.signal) : store(key));
    if (hash) stateOf(future).contentKey = key;
    if (sent !== given) this.#memory.giveBack(sent);
    return future;
  }

  /** Stores a payload under a key, unless the cluster already has it. */
  async #store(
    key: Key,
    sent: Serialized,
    options: ScatterOptions,
    deadline: Deadline,
  ): Promise<Future<unknown>> {
    this.#host.lifecycle.checkOpen();
    const { routes, scheduler: { isPython } } = this.#host;
    const isRelayed = (routes.isFar || routes.isCutOff) && !isPython && !this.#isForPython;
    // Send a small value without first asking whether the cluster has it: asking would take as long as
    // sending.
    const isQuick = isRelayed && sent.nbytes <= SMALL_BYTES && this.#host.tasks.get(key) === undefined;
    if (isQuick) {
      const stored = await this.#tryThroughScheduler(key, sent, options, deadline.signal);
      if (stored !== undefined) return stored;
    }
    if (isAnywhere(options) && (options.hash ?? true) && !isPython) {
      const known = await this.#find(key, deadline.signal);
      if (known !== undefined) return known;
    }
    for (let tries = 1;; tries++) {
      const give = () =>
        tries < TRIES
          ? this.#give(key, sent, options, deadline.signal)
          : this.#giveLast(key, sent, options, deadline.signal);
      const future = await this.#host.scheduler.despiteRestarts(give, deadline.signal);
      await this.#ended(future, deadline.signal);
      if (future.status !== "cancelled") return future;
      future.release();
      // If the Future was cancelled because the client closed, throw instead of retrying.
      this.#host.lifecycle.checkOpen();
      const state = stateOf(future);
      if (tries === TRIES || isSchedulerFull(state.reason)) throw this.#host.tasks.errorOf(state);
      logger.debug(
        `The workers that stored "${key}" left or freed it before the scheduler registered it; uploading it again`,
      );
      await this.#host.platform.clock.sleep(PAUSE_MS * 2 ** (tries - 1), deadline.signal);
    }
  }

  /** Returns a Future of the value if it is already on the cluster. */
  async #find(key: Key, signal: AbortSignal | undefined): Promise<Future<unknown> | undefined> {
    const future = this.#host.tasks.future(this.#host.tasks.desire(key));
    await this.#ended(future, signal);
    if (future.status === "finished") return future;
    future.release();
    return undefined;
  }

  /**
   * Has the scheduler store a payload on TypeScript workers, in one round trip. Returns undefined if that
   * failed.
   */
  async #tryThroughScheduler(
    key: Key,
    payload: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown> | undefined> {
    const host = this.#host;
    const expected = host.tasks.future(host.tasks.expect(key));
    try {
      const keys = signal === undefined && options.workers === undefined
        ? await this.#toRelay.store(options.broadcast ?? false, key, payload)
        : await this.#relay({ [key]: payload }, options, signal);
      if (!keys.includes(key)) return undefined;
      // Ask the scheduler to report the key. It normally does so unprompted, but not if the value arrived
      // before messages that this client sent earlier.
      return await this.#find(key, signal);
    } catch (error) {
      this.#disown(key);
      const isRouteFailure = isConnectionFailure(error) || error instanceof RpcError;
      if (!isRouteFailure || signal?.aborted === true) throw error;
      host.lifecycle.checkOpen();
      return undefined; // The caller then tries other workers, and waits for a reconnect if necessary.
    } finally {
      expected.release();
    }
  }

  /**
   * Relays values through the scheduler, and returns the stored keys. New values need a TypeScript worker.
   */
  #relay(
    data: Values,
    { workers, broadcast = false }: ScatterOptions,
    signal?: AbortSignal,
  ): Promise<readonly Key[]> {
    return this.#request({ data, workers: workers ?? null, broadcast, timeout: 0, typescript: true }, signal);
  }

  /** Asks the scheduler to store values. Returns their keys. */
  #request(fields: Pick<Scatter, "data"> & Partial<Scatter>, signal?: AbortSignal): Promise<readonly Key[]> {
    const { scheduler: { clientId: client, address: schedulerAddress }, pool } = this.#host;
    const request = { workers: null, client, broadcast: false, timeout: WORKER_WAIT_SECONDS, ...fields };
    return pool.call(schedulerAddress, SCHEDULER_OPERATIONS.scatter, request, signal);
  }

  /**
   * Sends a value to Dask's scheduler as part of a batch. Returns undefined if it must be sent separately.
   */
  async #tryJointly(
    key: Key,
    payload: Serialized,
    signal?: AbortSignal,
  ): Promise<Future<unknown> | undefined> {
    signal?.throwIfAborted();
    const storing = this.#toDask.store(this.#host.scheduler.address, key, payload);
    try {
      return await orAborted(storing, signal)
        ? this.#host.tasks.future(this.#host.tasks.desire(key))
        : undefined;
    } catch (error) {
      // The request continues for the rest of the batch, so release this value when it finishes. If the
      // client has closed by then, nothing is left to release.
      storing.then((isStored) => isStored && this.#onDask.release(key), () => this.#disown(key))
        .catch(() => {});
      if (error instanceof CommClosed) this.#host.lifecycle.checkOpen();
      throw error;
    }
  }

  /**
   * Sends a batch to Dask's scheduler. Resolves to false if no worker is running, or any value is refused.
   */
  async #sendToDask(data: Values): Promise<boolean> {
    try {
      await this.#request({ data });
      return true;
    } catch (error) {
      if (error instanceof RpcError) return false;
      throw error;
    }
  }

  /**
   * Releases a value that the scheduler may have stored although the scatter request failed. The release is
   * sent one round trip later. By then the scheduler has noticed that the request's connection closed, so it
   * can't store the value after the release.
   */
  #disown(key: Key): void {
    const host = this.#host;
    // With Dask's scheduler, no later call reuses the key, so the release need not wait for a round trip.
    if (host.scheduler.isPython) return this.#onDask.disown(key);
    const asked = host.tasks.future(host.tasks.desire(key));
    const release = () => {
      host.tasks.future(host.tasks.desire(key)).release();
      asked.release();
    };
    // Release the key whether the wait succeeds or fails. The wait can't hang, because closing the session
    // ends it.
    host.tasks.waitFor([stateOf(asked)], undefined).then(release, release);
  }

  /** Waits until the scheduler reports on the key of `future`. Releases the Future if the wait fails. */
  async #ended(future: Future<unknown>, signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.#host.tasks.waitFor([stateOf(future)], { signal });
    } catch (error) {
      // With Dask's scheduler, keep the key until concurrent calls that store the same value have finished.
      if (this.#host.scheduler.isPython) this.#onDask.release(stateOf(future).key);
      future.release();
      throw error;
    }
  }

  /**
   * Chooses workers, preferring TypeScript ones. For Python workers the payload is converted, as they can't
   * read all formats of this package. `isDirect` is whether the payload can bypass the scheduler.
   *
   * @throws {SerializationError} If a part of the value has no Python equivalent.
   */
  async #place(
    payload: Serialized,
    names: readonly string[] | null,
    signal: AbortSignal | undefined,
  ): Promise<readonly [workers: readonly Address[], payload: Serialized, isDirect: boolean]> {
    const host = this.#host;
    if (host.scheduler.isPython) {
      return [await host.scheduler.runningWorkers(1, names, { signal }), payload, false];
    }
    const now = await this.#ofTypescript(names, signal);
    if (now !== null) return [now, payload, true];
    const all = await host.scheduler.runningWorkers(1, names, { signal });
    const later = await this.#ofTypescript(names, signal);
    // Values for Python workers go through the scheduler. Such a worker may be about to free the same key,
    // and only the scheduler knows this and can wait for it.
    return later === null ? [all, convertForPython(payload), false] : [later, payload, true];
  }

  /** Returns the running TypeScript workers, restricted to `names` if given; null if there are none. */
  #ofTypescript(
    names: readonly string[] | null,
    signal: AbortSignal | undefined,
  ): Promise<readonly Address[] | null> {
    const { pool, scheduler: { address: schedulerAddress } } = this.#host;
    const request = { n: 1, workers: names, timeout: 0, typescript: true } as const;
    const ask = () => pool.call(schedulerAddress, SCHEDULER_OPERATIONS.wait_for_workers, request, signal);
    if (names !== null || signal !== undefined) return ask();
    return this.#asking ??= Promise.resolve().then(() => {
      this.#asking = undefined;
      return ask();
    });
  }

  /**
   * Stores the payload on workers, and informs the scheduler.
   *
   * @param mayChooseAgain Whether to choose new workers if the chosen ones are gone. That happens only once,
   * because the value may be what kills them.
   */
  async #give(
    key: Key,
    value: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
    mayChooseAgain = true,
  ): Promise<Future<unknown>> {
    const { broadcast = false, workers: names = null, copy = true } = options;
    // Batch only if `copy` is true. Otherwise the caller could reuse its buffer after an abort, while the
    // batch is still reading it.
    if (this.#host.scheduler.isPython && isAnywhere(options) && copy && value.nbytes <= SMALL_BYTES) {
      const stored = await this.#tryJointly(key, value, signal);
      if (stored !== undefined) return stored;
    }
    const [candidates, payload, isDirect] = await this.#place(value, names, signal);
    this.#isForPython = !isDirect;
    if (!isDirect) return await this.#throughScheduler(key, payload, candidates, options, signal);
    const copies = copiesOf(broadcast, candidates.length);
    if (isRelayedByWorkers(copies, payload.nbytes)) {
      const few = { ...options, broadcast: COPIES_SENT };
      const future = await this.#give(key, value, few, signal, mayChooseAgain);
      if (await this.#passOn(future, payload, options, signal)) return future;
      // The value was lost. Release the Future now, because the scheduler's report of the loss may still be
      // on its way.
      future.release();
    }
    if (this.#shouldRelay(payload, candidates, copies)) {
      const stored = await this.#tryThroughScheduler(key, payload, options, signal);
      if (stored !== undefined) return stored;
    }
    const given = await this.#giveDirectly(key, payload, candidates, copies, signal);
    if (given !== undefined) return given;
    try {
      return await this.#throughScheduler(key, payload, candidates, options, signal);
    } catch (error) {
      if (!mayChooseAgain || !(error instanceof RpcError)) throw error;
      const running = await this.#ofTypescript(names, signal);
      if (running === null || candidates.every((worker) => running.includes(worker))) throw error;
      return await this.#give(key, value, options, signal, false);
    }
  }

  /**
   * Sends the payload to `copies` workers, and informs the scheduler. Returns undefined if none accepted it.
   *
   * @throws {RangeError} If the value is too large for the workers that answered.
   */
  async #giveDirectly(
    key: Key,
    payload: Serialized,
    candidates: readonly Address[],
    copies: number,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown> | undefined> {
    const { routes } = this.#host;
    const frees: Record<Address, number> = Object.create(null);
    let failure: unknown;
    /** The error of a worker that is too small. Another worker may still take the value. */
    let refusal: Error | undefined;
    const give = async (worker: Address, values: Values) => {
      if (failure !== undefined || !routes.shouldDial(worker)) return false;
      try {
        // Don't batch a call that has an abort signal. An abort closes the request's connection, which would
        // fail the whole batch.
        const taken =
          await (signal === undefined
            ? this.#toWorkers.store(worker, key, payload)
            : this.#sendTo(worker, values, signal));
        if (taken?.frees !== undefined) {
          frees[worker] = taken.frees;
        }
        return taken !== undefined;
      } catch (error) {
        if (error instanceof RpcError && error.remote.fields?.["code"] === "INPUTS_TOO_LARGE") {
          refusal = marked(new RangeError(error.remote.message, { cause: error }), "INPUTS_TOO_LARGE");
        } else failure ??= error;
        return false;
      }
    };
    const whoHas = await scatterToWorkers({ [key]: payload }, candidates, copies, this.#turn++, give);
    const holders = whoHas.get(key) ?? [];
    if (holders.length > 0) {
      const announced = this.#host.tasks.announce({ key, workers: holders, nbytes: payload.nbytes, frees });
      const future = this.#host.tasks.future(announced);
      if (failure === undefined) return future;
      future.release(); // otherwise the workers that accepted the value would keep it forever
    }
    if ((failure ??= refusal) !== undefined) throw failure;
    return undefined;
  }

  /**
   * Has workers replicate a value among themselves until enough hold it, and uploads it to those that fail.
   * Returns false if the value was lost with its first holders.
   */
  async #passOn(
    future: Future<unknown>,
    payload: Serialized,
    { broadcast = false, workers: names }: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    await this.#ended(future, signal); // the scheduler must know the key before it is asked to replicate
    const { pool, scheduler: { address: schedulerAddress } } = this.#host;
    const { replicate, who_has } = SCHEDULER_OPERATIONS;
    const { key } = stateOf(future);
    try {
      // List the workers again. Some may have left during the first uploads, and the `replicate` request
      // fails if it names a worker that has left.
      const workers = await this.#ofTypescript(names ?? null, signal);
      if (workers === null) return true;
      const n = copiesOf(broadcast, workers.length);
      const request = { keys: [key], n, workers, delete: false };
      const reply = await pool.call(schedulerAddress, replicate, request, signal);
      const holders = new Set((await pool.call(schedulerAddress, who_has, { keys: [key] }, signal))[key]);
      // No holders means that the value is lost. Dask's scheduler reports success even then.
      if (holders.size === 0) return false;
      if (reply?.status !== "partial-fail") return true;
      const lacking = workers.filter((worker) => !holders.has(worker));
      const missing = Math.max(n - (workers.length - lacking.length), 0);
      // Upload to the workers that lack the value. The new Future is released at once, because `future` keeps
      // the replicas alive.
      (await this.#giveDirectly(key, payload, lacking, missing, signal))?.release();
    } catch (error) {
      if (signal?.aborted === true || !(isConnectionFailure(error) || error instanceof RpcError)) {
        future.release();
        throw error;
      }
      logger.debug(`Workers did not replicate "${key}": ${messageOf(error)}`);
    }
    return true;
  }

  /**
   * Makes the last attempt to store a value. It goes through the scheduler, because the scheduler first waits
   * for any `free-keys` messages that are still on their way to the workers.
   */
  async #giveLast(
    key: Key,
    value: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown>> {
    const [candidates, payload] = await this.#place(value, options.workers ?? null, signal);
    return await this.#throughScheduler(key, payload, candidates, options, signal);
  }

  /**
   * Whether to send a value through the scheduler instead of directly to workers. Always false for small
   * values, because `#store` has already tried to relay those.
   */
  #shouldRelay({ nbytes }: Serialized, [worker]: readonly Address[], copies: number): boolean {
    const { routes } = this.#host;
    if (nbytes <= SMALL_BYTES) return false;
    // For a broadcast over a slow network, upload one copy instead of one per worker.
    if (routes.isCutOff || (routes.isFar && copies > 1)) return true;
    return worker !== undefined && routes.relaysWhileProbing(nbytes, worker);
  }

  /**
   * Has the scheduler store the payload on `candidates`. There is no further fallback, so a failure is
   * thrown.
   */
  async #throughScheduler(
    key: Key,
    payload: Serialized,
    candidates: readonly Address[],
    { broadcast = false, workers: names }: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown>> {
    // Dask's scheduler fails a scatter if a listed worker has left. So send it no list, unless the user named
    // workers.
    const workers = this.#host.scheduler.isPython && names === undefined ? null : candidates;
    try {
      await this.#request({ data: { [key]: payload }, workers, broadcast }, signal);
      return this.#host.tasks.future(this.#host.tasks.desire(key));
    } catch (error) {
      this.#disown(key);
      throw error;
    }
  }

  /** Sends values to one worker. Returns its reply; undefined if it did not accept them. */
  async #sendTo(
    worker: Address,
    data: Values,
    signal?: AbortSignal,
  ): Promise<UpdateWorkerDataReply | undefined> {
    const [key] = Object.keys(data);
    const { routes, pool, platform } = this.#host;
    const upload = async () => {
      using limit = scatterDeadline(worker, data, signal, pool, platform.clock);
      const send = (request: Omit<UpdateWorkerData, "op">) =>
        routes.call(worker, WORKER_OPERATIONS.update_data, request, limit.signal, SCATTER_DIAL);
      const room = roomRequest(data);
      if (room !== undefined) await send(room);
      return await send({ data, stimulus_id: `scatter-${key}` });
    };
    try {
      const nbytes = sum(Object.values(data), (value) => value.nbytes);
      return await this.#uploads.inTurn(worker, upload, signal, nbytes);
    } catch (error) {
      if (!(error instanceof CommClosed || error instanceof TimeoutError) || signal?.aborted) throw error;
      logger.debug(`Cannot upload "${key}" to ${worker}: ${messageOf(error)}`);
      return undefined;
    }
  }
}

/**
 * Serializes a value in a format that both TypeScript and Python workers read.
 *
 * @throws {SerializationError} If a part of the value has no Python equivalent.
 */
function serializeForBoth(value: unknown): Serialized {
  // Serialize first even if the value is then pickled: this rejects values that pickling would wrongly
  // accept, such as shared memory.
  const payload = serializeWithoutColumns(value);
  return payload.header["serializer"] === "dask" ? payload : pickleValue(value);
}
