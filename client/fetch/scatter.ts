/**
 * Stores values on workers (`Client.scatter` in distributed/client.py): directly, or through the scheduler if
 * no worker can be reached. A distant client sends small values and broadcasts through the scheduler, too.
 *
 * @module
 */

import { CommClosed, isLinkFailure } from "../../comm/core/errors.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import type { Platform } from "../../comm/core/platform.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { type Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { BOOLEAN, either, whole } from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/common.ts";
import { PLACES } from "../../protocol/messages/types/names.ts";
import type { Scatter, UpdateWorkerDataReply } from "../../protocol/messages/requests/results.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { isBorrowed } from "../../protocol/framing/payload_copies.ts";
import { convertForPython, pickleValue } from "../../protocol/values/python_payloads.ts";
import {
  COPIES_SENT,
  copiesOf,
  isPassedOn,
  SCATTER_DIAL,
  scatterToWorkers,
  timeToTake,
  type Values,
} from "../../comm/rpc/scatter_to_workers.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { KeyState } from "../state/key_state.ts";
import type { Announce } from "../state/stimulus.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { serializeValue, serializeWithoutColumns, typenameOf } from "../../protocol/values/values.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { type Future, stateOf } from "../futures/future.ts";
import { keyOf, valueToken, valueTokenInTurns } from "../submit/token.ts";
import { JointScatters } from "./joint_scatters.ts";
import { JointStores } from "./joint_stores.ts";
import { ScatteredKeys } from "./scattered_keys.ts";
import { SpareMemory } from "./spare_memory.ts";
import { Uploads } from "./uploads.ts";
import type { WorkerRoutes } from "./worker_routes.ts";

const logger = getLogger("distributed.client");

/** Bytes up to which a distant client sends a value without asking whether the cluster has it. */
const SMALL_BYTES = 2 ** 20;
/** Bytes up to which values go together to a role of this package. */
const JOINT_BYTES = 256 * 1024;
/** Seconds that Dask's scheduler waits for a worker, as for clients of Python. Then it logs an error. */
const PATIENCE_SECONDS = 2;
/** Number of attempts to store a value when the workers that took it leave, or free it. */
const TRIES = 6;
/** Milliseconds before the second attempt, doubled before each further one. */
const PAUSE_MS = 10;
/** The hash of a larger value would hold up the program. */
const HASHED_AT_ONCE_BYTES = 4 * 2 ** 20;

/** Options of {@linkcode Client.scatter}. */
export interface ScatterOptions extends WaitOptions {
  /**
   * `true`: store the value on every worker. A number: on that many workers. Default: on one. Workers of
   * Python count only if there are no others. A worker that is not reached within two seconds is left out,
   * and so is one that joined after an equal call began that is still under way; it fetches the value when a
   * task needs it. More than eight workers pass a value above 1 MiB on to each other; one of TypeScript that
   * hangs is then waited for 30 s, and 1 s more for each MB.
   */
  broadcast?: boolean | number;
  /** Addresses, names or hosts of the workers to choose from. Default: all. */
  workers?: readonly string[];
  /** Whether the key is made from the value, so that equal values are stored once. Default: true. */
  hash?: boolean;
  /**
   * Whether typed arrays and buffers are copied at the call, so that the program may change them at once. A
   * gigabyte takes most of a second, in which nothing else happens. With `false` they are read where they
   * are, as in Dask, and must not change until the promise settles; short ones may still be copied.
   * Default: true.
   */
  copy?: boolean;
}

/** What {@linkcode ScatterOptions} must be. */
export const SCATTER_OPTIONS: Kinds<ScatterOptions> = {
  ...WAIT_OPTIONS,
  broadcast: either(BOOLEAN, whole(1)),
  workers: PLACES,
  hash: BOOLEAN,
  copy: BOOLEAN,
};

/** What a {@linkcode Scatterer} needs from its client. */
export interface ScatterHost {
  /** The name under which the client is registered with the scheduler. */
  readonly id: ClientId;
  /** Scheduler that is told which worker was given which value. */
  readonly schedulerAddress: Address;
  /** Whether it is Dask's own, which gives values to workers itself, and does not tell of unknown keys. */
  readonly isPython: boolean;
  /** Knows whether workers are given values without the scheduler. */
  readonly routes: WorkerRoutes;
  /** Whether links pass values by reference. */
  readonly sharesMemory: boolean;
  /** Clock, and source of random keys. */
  readonly platform: Omit<Platform, "network">;
  /** Connections to workers and the scheduler. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
  /** @throws {SchedulerClosed} If the session has ended. */
  checkOpen(): void;
  /** Creates the deadline of a wait; `what` names it in errors. */
  deadline(options: DeadlineOptions | undefined, what: string): Deadline;
  /** Returns a Future of `state`. */
  future<T>(state: KeyState): Future<T>;
  /** Returns the state of a key that this client wants. */
  get(key: Key): KeyState | undefined;
  /** Registers a Future of a value that the scheduler is being given. */
  expect(key: Key): KeyState;
  /** Registers a Future of a key that may already be on the cluster. */
  desire(key: Key): KeyState;
  /** Registers a Future of a value that was stored on workers, and tells the scheduler. */
  announce(value: Omit<Announce, "op">): KeyState;
  /** Waits until `count` workers run, counting only `names` if given. Returns their addresses. */
  runningWorkers(
    count: number,
    names: readonly string[] | null,
    options: DeadlineOptions | undefined,
  ): Promise<readonly Address[]>;
  /** Resolves when all tasks have ended. */
  waitFor(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void>;
  /** The error of a task that failed or was cancelled. */
  errorOf(state: KeyState): Error;
}

/** Whether one copy on any worker will do. */
function isAnywhere({ workers, broadcast = false }: ScatterOptions): boolean {
  return workers === undefined && broadcast === false;
}

/** Returns a text that is the same for calls that store one value in the same places. */
function orderOf(key: Key, { workers, broadcast = false }: ScatterOptions): string {
  return JSON.stringify([key, broadcast, workers]);
}

/** Stores values on workers in turn. */
export class Scatterer {
  #host: ScatterHost;
  readonly #memory: SpareMemory;
  readonly #onDask: ScatteredKeys;
  readonly #toDask = new JointScatters((_: Address, data) => this.#sendToDask(data), SMALL_BYTES);
  readonly #toWorkers = new JointScatters((worker: Address, data) => this.#sendTo(worker, data), JOINT_BYTES);
  readonly #toRelay = new JointScatters(
    (broadcast: boolean | number, data) => this.#relay(data, { broadcast }),
    JOINT_BYTES,
  );
  readonly #joint: JointStores<Future<unknown>>;
  readonly #uploads = new Uploads();
  /** Begins by chance: else all clients, such as those of tasks, would fill the same few workers. */
  #turn: number;
  /** Whether the last value went to workers of Python. It is converted for them, so it is not sent ahead. */
  #isForPython = false;
  /** A question for all workers of TypeScript that is about to be sent. */
  #asking: Promise<readonly Address[] | null> | undefined = undefined;

  constructor(host: ScatterHost) {
    this.#host = host;
    this.#turn = Math.floor(host.platform.ids.random() * 2 ** 30);
    this.#memory = new SpareMemory(host.sharesMemory);
    this.#onDask = new ScatteredKeys(host);
    this.#joint = new JointStores(({ key }) => host.future(host.desire(key)));
  }

  /** Stores a value; see `Client.scatter`. Its key begins with `name`; default: the name of its type. */
  async scatter(value: unknown, options: ScatterOptions, name = typenameOf(value)): Promise<Future<unknown>> {
    this.#host.checkOpen();
    options.signal?.throwIfAborted(); // for a value that the cluster has, nothing below waits
    const { isPython, sharesMemory, platform } = this.#host;
    const { hash = true, copy = true } = options;
    const given = isPython ? serializeForBoth(value) : serializeValue(value);
    // Workers of this program would keep the very memory.
    const sent = (copy && isBorrowed(given)) || sharesMemory ? this.#memory.copy(given) : given;
    // A simulated cluster does not wait for turns of the real event loop.
    const isLarge = hash && sent.nbytes > HASHED_AT_ONCE_BYTES && platform.isSimulated !== true;
    // The key of a large value is not known yet.
    let key = isLarge ? undefined : keyOf(name, hash ? valueToken(sent) : platform.ids.token());
    using deadline = this.#host.deadline(options, `workers to take "${key ?? `${name}-…`}"`);
    key ??= keyOf(name, await valueTokenInTurns(sent, deadline.signal));
    const store = (under: Key) => this.#store(under, sent, options, deadline);
    const hashed = key;
    const upload = () => isPython ? this.#onDask.store(hashed, name, store) : store(hashed);
    const future =
      await (hash ? this.#joint.store(orderOf(key, options), upload, deadline.signal) : store(key));
    if (sent !== given) this.#memory.giveBack(sent);
    return future;
  }

  /** Stores a payload under a key, unless the cluster has it. */
  async #store(
    key: Key,
    sent: Serialized,
    options: ScatterOptions,
    deadline: Deadline,
  ): Promise<Future<unknown>> {
    this.#host.checkOpen();
    const { routes, isPython } = this.#host;
    const isRelayed = (routes.isFar || routes.isCutOff) && !isPython && !this.#isForPython;
    // To ask whether the cluster has a small value takes as long as to send it.
    const isQuick = isRelayed && sent.nbytes <= SMALL_BYTES && this.#host.get(key) === undefined;
    if (isQuick) {
      const stored = await this.#tryThroughScheduler(key, sent, options, deadline.signal);
      if (stored !== undefined) return stored;
    }
    if (isAnywhere(options) && (options.hash ?? true) && !isPython) {
      const known = await this.#find(key, deadline.signal);
      if (known !== undefined) return known;
    }
    for (let tries = 1;; tries++) {
      const future = tries < TRIES
        ? await this.#give(key, sent, options, deadline.signal)
        : await this.#giveLast(key, sent, options, deadline.signal);
      await this.#ended(future, deadline.signal);
      if (future.status !== "cancelled") return future;
      future.release();
      this.#host.checkOpen(); // closing cancels it, too
      if (tries === TRIES) throw this.#host.errorOf(stateOf(future));
      logger.debug(`Holders of "${key}" left or freed it before the scheduler knew of it; giving it again`);
      await this.#host.platform.clock.sleep(PAUSE_MS * 2 ** (tries - 1), deadline.signal);
    }
  }

  /** Returns the Future of a value that is already on the cluster, if it is. */
  async #find(key: Key, signal: AbortSignal | undefined): Promise<Future<unknown> | undefined> {
    const future = this.#host.future(this.#host.desire(key));
    await this.#ended(future, signal);
    if (future.status === "finished") return future;
    future.release();
    return undefined;
  }

  /**
   * Has the scheduler store a payload on workers of TypeScript, in one round trip. Returns undefined if that
   * did not work.
   */
  async #tryThroughScheduler(
    key: Key,
    payload: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown> | undefined> {
    const host = this.#host;
    const expected = host.future(host.expect(key));
    try {
      const keys = signal === undefined && options.workers === undefined
        ? await this.#toRelay.store(options.broadcast ?? false, key, payload)
        : await this.#relay({ [key]: payload }, options, signal);
      if (!keys.includes(key)) return undefined;
      // The report is about to come, unless the value overtook earlier messages: then only asking brings one.
      return await this.#find(key, signal);
    } catch (error) {
      this.#disown(key);
      const isRouteFailure = isLinkFailure(error) || error instanceof RpcError;
      if (!isRouteFailure || signal?.aborted === true) throw error;
      host.checkOpen();
      return undefined; // the usual way reaches other workers, and waits for a link that broke
    } finally {
      expected.release();
    }
  }

  /** Returns the keys that the cluster has now. New values need a worker of TypeScript. */
  #relay(
    data: Values,
    { workers, broadcast = false }: ScatterOptions,
    signal?: AbortSignal,
  ): Promise<readonly Key[]> {
    return this.#request({ data, workers: workers ?? null, broadcast, timeout: 0, typescript: true }, signal);
  }

  /** Asks the scheduler to store values. Returns their keys. */
  #request(fields: Pick<Scatter, "data"> & Partial<Scatter>, signal?: AbortSignal): Promise<readonly Key[]> {
    const { id: client, schedulerAddress, pool } = this.#host;
    const request = { workers: null, client, broadcast: false, timeout: PATIENCE_SECONDS, ...fields };
    return pool.call(schedulerAddress, SCHEDULER_OPERATIONS.scatter, request, signal);
  }

  /** Gives Dask's own scheduler a value with others. Returns undefined if it must be given alone. */
  async #tryJointly(
    key: Key,
    payload: Serialized,
    signal?: AbortSignal,
  ): Promise<Future<unknown> | undefined> {
    signal?.throwIfAborted();
    const storing = this.#toDask.store(this.#host.schedulerAddress, key, payload);
    try {
      return await orAborted(storing, signal) ? this.#host.future(this.#host.desire(key)) : undefined;
    } catch (error) {
      // The request goes on for the others. If the client has closed by its end, nothing is left to release.
      storing.then((isStored) => isStored && this.#onDask.release(key), () => this.#disown(key))
        .catch(() => {});
      if (error instanceof CommClosed) this.#host.checkOpen();
      throw error;
    }
  }

  /** Resolves to false if no worker runs, or if any of the values is refused. */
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
   * Releases a value that the scheduler may have stored though the request failed. It does so a round trip
   * later: by then the scheduler has seen the end of the request's link, and stores nothing more.
   */
  #disown(key: Key): void {
    const host = this.#host;
    if (host.isPython) return this.#onDask.disown(key); // no later call uses the key
    const asked = host.future(host.desire(key));
    const release = () => {
      host.future(host.desire(key)).release();
      asked.release();
    };
    host.waitFor([stateOf(asked)], undefined).then(release, release); // the end of the session ends it, too
  }

  /** Waits for the scheduler's report. */
  async #ended(future: Future<unknown>, signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.#host.waitFor([stateOf(future)], { signal });
    } catch (error) {
      if (this.#host.isPython) this.#onDask.release(stateOf(future).key); // another call may still store it
      future.release();
      throw error;
    }
  }

  /**
   * Chooses workers: those of TypeScript, if there are any. For Python's, which can't read all that this
   * package writes, the payload is converted. Returns whether they can be given it without the scheduler.
   *
   * @throws {SerializationError} If Python has no equivalent of a part.
   */
  async #place(
    payload: Serialized,
    names: readonly string[] | null,
    signal: AbortSignal | undefined,
  ): Promise<readonly [workers: readonly Address[], payload: Serialized, isDirect: boolean]> {
    const host = this.#host;
    if (host.isPython) return [await host.runningWorkers(1, names, { signal }), payload, false];
    const now = await this.#ofTypescript(names, signal);
    if (now !== null) return [now, payload, true];
    const all = await host.runningWorkers(1, names, { signal });
    const later = await this.#ofTypescript(names, signal);
    // Python's workers may be about to free the same key: the scheduler knows, and waits for that.
    return later === null ? [all, convertForPython(payload), false] : [later, payload, true];
  }

  /** Returns the workers of TypeScript that run now, of those with `names`; null if there are none. */
  #ofTypescript(
    names: readonly string[] | null,
    signal: AbortSignal | undefined,
  ): Promise<readonly Address[] | null> {
    const { pool, schedulerAddress } = this.#host;
    const request = { n: 1, workers: names, timeout: 0, typescript: true } as const;
    const ask = () => pool.call(schedulerAddress, SCHEDULER_OPERATIONS.wait_for_workers, request, signal);
    if (names !== null || signal !== undefined) return ask();
    return this.#asking ??= Promise.resolve().then(() => {
      this.#asking = undefined;
      return ask();
    });
  }

  /**
   * Stores the payload on workers, and tells the scheduler.
   *
   * @param mayChooseAgain Whether it turns to those that run now if chosen workers are gone. It does so
   * once: the value may be what kills them.
   */
  async #give(
    key: Key,
    value: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
    mayChooseAgain = true,
  ): Promise<Future<unknown>> {
    const { broadcast = false, workers: names = null, copy = true } = options;
    // Uncopied memory is the program's again after an abort, when a joint request may still read it.
    if (this.#host.isPython && isAnywhere(options) && copy && value.nbytes <= SMALL_BYTES) {
      const stored = await this.#tryJointly(key, value, signal);
      if (stored !== undefined) return stored;
    }
    const [candidates, payload, isDirect] = await this.#place(value, names, signal);
    this.#isForPython = !isDirect;
    if (!isDirect) return await this.#throughScheduler(key, payload, candidates, options, signal);
    const copies = copiesOf(broadcast, candidates.length);
    if (isPassedOn(copies, payload.nbytes)) {
      const few = { ...options, broadcast: COPIES_SENT };
      const future = await this.#give(key, value, few, signal, mayChooseAgain);
      if (await this.#passOn(future, payload, options, signal)) return future;
      future.release(); // the report of its loss may still be on its way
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

  /** Sends the payload to `copies` of the workers, and tells the scheduler. Undefined if none took it. */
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
    const give = async (worker: Address, values: Values) => {
      if (failure !== undefined || !routes.shouldDial(worker)) return false;
      try {
        // An abort ends the link of its request, and with it the values of others.
        const taken = await (signal === undefined
          ? this.#toWorkers.store(worker, key, payload)
          : this.#sendTo(worker, values, signal));
        if (taken?.frees !== undefined) {
          frees[worker] = taken.frees;
        }
        return taken !== undefined;
      } catch (error) {
        failure ??= error;
        return false;
      }
    };
    const whoHas = await scatterToWorkers({ [key]: payload }, candidates, copies, this.#turn++, give);
    const holders = whoHas.get(key) ?? [];
    if (holders.length > 0) {
      const announced = this.#host.announce({ key, workers: holders, nbytes: payload.nbytes, frees });
      const future = this.#host.future(announced);
      if (failure === undefined) return future;
      future.release(); // else the workers that took the value would keep it for ever
    }
    if (failure !== undefined) throw failure;
    return undefined;
  }

  /**
   * Has workers copy a value from each other until enough hold it. Those that fail to are sent it. Returns
   * false if it was lost with its first holders.
   */
  async #passOn(
    future: Future<unknown>,
    payload: Serialized,
    { broadcast = false, workers: names }: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    await this.#ended(future, signal); // the request must not overtake the announcement
    const { pool, schedulerAddress } = this.#host;
    const { replicate, who_has } = SCHEDULER_OPERATIONS;
    const { key } = stateOf(future);
    try {
      // The first copies took a while, and the request is refused if it names a worker that has left.
      const workers = await this.#ofTypescript(names ?? null, signal);
      if (workers === null) return true;
      const n = copiesOf(broadcast, workers.length);
      const request = { keys: [key], n, workers, delete: false };
      const reply = await pool.call(schedulerAddress, replicate, request, signal);
      const holders = new Set((await pool.call(schedulerAddress, who_has, { keys: [key] }, signal))[key]);
      if (holders.size === 0) return false; // Dask's scheduler replies as for success
      if (reply?.status !== "partial-fail") return true;
      const lacking = workers.filter((worker) => !holders.has(worker));
      const missing = Math.max(n - (workers.length - lacking.length), 0);
      (await this.#giveDirectly(key, payload, lacking, missing, signal))?.release(); // `future` keeps them
    } catch (error) {
      if (signal?.aborted === true || !(isLinkFailure(error) || error instanceof RpcError)) {
        future.release();
        throw error;
      }
      logger.debug(`Workers did not pass "${key}" on: ${messageOf(error)}`);
    }
    return true;
  }

  /** The last try. An order to free the value may be slow to reach a worker: the scheduler waits for that. */
  async #giveLast(
    key: Key,
    value: Serialized,
    options: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown>> {
    const [candidates, payload] = await this.#place(value, options.workers ?? null, signal);
    return await this.#throughScheduler(key, payload, candidates, options, signal);
  }

  /** Whether a large value takes the way through the scheduler. A small one has tried that before. */
  #shouldRelay({ nbytes }: Serialized, [worker]: readonly Address[], copies: number): boolean {
    const { routes } = this.#host;
    if (nbytes <= SMALL_BYTES) return false;
    // Of a broadcast from far away, one copy goes the long way, not one for each worker.
    if (routes.isCutOff || (routes.isFar && copies > 1)) return true;
    return worker !== undefined && routes.relaysWhileProbing(nbytes, worker);
  }

  /** Has the scheduler store the payload on `candidates`, as the last resort: a failure is thrown. */
  async #throughScheduler(
    key: Key,
    payload: Serialized,
    candidates: readonly Address[],
    { broadcast = false, workers: names }: ScatterOptions,
    signal: AbortSignal | undefined,
  ): Promise<Future<unknown>> {
    // Dask's own scheduler fails if a worker that is named has left since.
    const workers = this.#host.isPython && names === undefined ? null : candidates;
    try {
      await this.#request({ data: { [key]: payload }, workers, broadcast }, signal);
      return this.#host.future(this.#host.desire(key));
    } catch (error) {
      this.#disown(key);
      throw error;
    }
  }

  /** Returns the worker's answer; undefined if it did not take the values. */
  async #sendTo(
    worker: Address,
    data: Values,
    signal?: AbortSignal,
  ): Promise<UpdateWorkerDataReply | undefined> {
    const [key] = Object.keys(data);
    const { routes, pool, platform } = this.#host;
    const upload = async () => {
      using limit = timeToTake(worker, data, signal, pool, platform.clock);
      const values = { data, stimulus_id: `scatter-${key}` };
      return await routes.call(worker, WORKER_OPERATIONS.update_data, values, limit.signal, SCATTER_DIAL);
    };
    try {
      const nbytes = sum(Object.values(data), (value) => value.nbytes);
      return await this.#uploads.inTurn(worker, upload, signal, nbytes);
    } catch (error) {
      if (!(error instanceof CommClosed || error instanceof TimeoutError) || signal?.aborted) throw error;
      logger.debug(`Cannot give "${key}" to ${worker}: ${messageOf(error)}`);
      return undefined;
    }
  }
}

/**
 * Returns a payload that both languages read.
 *
 * @throws {SerializationError} If Python has no equivalent of a part.
 */
function serializeForBoth(value: unknown): Serialized {
  const payload = serializeWithoutColumns(value); // it refuses more than a pickle does, such as shared memory
  return payload.header["serializer"] === "dask" ? payload : pickleValue(value);
}
