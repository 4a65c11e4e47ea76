/**
 * Stores values on workers for clients that are far from them, or can't reach them (`Scheduler.scatter`).
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import { type Address, type ClientId, type Key, MessageError } from "../../protocol/messages/types/common.ts";
import type { Scatter } from "../../protocol/messages/requests/results.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import {
  copiesOf,
  isPassedOn,
  SCATTER_DIAL,
  scatterToWorkers,
  timeToTake,
  type Values,
} from "../../comm/rpc/scatter_to_workers.ts";
import type { Peers } from "../driver/peers.ts";
import type { Performer } from "../driver/performer.ts";
import { ScatterSources, type Source } from "./scatter_sources.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/** How often a worker is given values that it frees at once, because they were released before. */
const TRIES = 5;

/** Pauses between questions whether a worker has carried out orders, each twice as long as the one before. */
const PAUSE_MS = { first: 2, last: 2 ** 14 };

/** Milliseconds within which a client of Python has sent its releases. It sends its stream every 10 ms. */
const RELEASES_MS = 30;

/** Maximum seconds for which a request waits for workers. */
const WAIT_MAX = 3600;

/** The workers that took each value, and how many orders to free a key each had carried out by then. */
type Holders = ReadonlyMap<Key, Map<Address, number>>;

/**
 * Gives values to a worker, and resolves to whether it took them. They are not sent if `fetch` brings them
 * there.
 */
type Give = (worker: Address, values: Values, fetch?: () => Promise<boolean>) => Promise<boolean>;

/** What a {@linkcode ScatterRelay} needs from its scheduler. */
export interface ScatterHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
  /** Time. */
  readonly clock: Clock;
  /** Aborted when the scheduler closes. */
  readonly closing: AbortSignal;
  /** The state machine, which is only read. */
  readonly state: SchedulerState;
  /** Runs the state machine. */
  readonly performer: Performer;
  /** Registered workers and clients. */
  readonly peers: Pick<Peers, "hurry" | "isPythonClient">;
}

/** Stores values on workers. */
export class ScatterRelay {
  readonly #host: ScatterHost;
  /** Number of values so far: each begins with the next worker. */
  #turn = 0;
  /** For each worker that is being given values, whether it was retired meanwhile. */
  readonly #giving = new Set<{ readonly worker: Address; isRetired: boolean }>();

  constructor(host: ScatterHost) {
    this.#host = host;
  }

  /** A worker has left in good order. Its values go to others; if it died, they may be what killed it. */
  workerRetired(worker: Address): void {
    for (const giving of this.#giving) giving.isRetired ||= giving.worker === worker;
  }

  /**
   * Stores the values of a request, each on one worker or several, and notes that the client wants them.
   * Returns their keys.
   *
   * @throws {TimeoutError} If no worker runs in time.
   * @throws If a worker can't be reached; with `typescript`, if none can.
   */
  async scatter(request: Scatter, signal: AbortSignal): Promise<Key[]> {
    const { client, data, broadcast, workers, timeout, typescript } = request;
    const { performer, state, peers, clock } = this.#host;
    const keys = Object.keys(data) as Key[];
    // The request may have overtaken a release of the same key, which would then free the new value.
    if (peers.isPythonClient(client) && keys.some((key) => state.isWanted(key, client))) {
      await clock.sleep(RELEASES_MS, signal);
    }
    const isAnywhere = typescript && workers === null && broadcast === false;
    if (isAnywhere && keys.some((key) => this.#isHeld(key))) {
      return await this.#scatterWithHeld(request, signal);
    }
    const turn = this.#turn;
    this.#turn += keys.length;
    const runtime = typescript ? "deno" : undefined;
    const wanted = { count: 1, among: workers, timeout: Math.min(timeout, WAIT_MAX), runtime } as const;
    const running = await performer.waitForWorkers(wanted, signal);
    if (running === null) {
      if (typescript) return [];
      const which = workers === null
        ? ""
        : `: none of "${workers.slice(0, 10).map(keyText).join('", "')}" came in time`;
      throw new TimeoutError(`No valid workers found${which}`);
    }
    this.#checkClient(client);
    const holders: Holders = new Map(keys.map((key) => [key, new Map()]));
    const frees: Record<Address, number> = Object.create(null);
    let failure: unknown;
    const give: Give = async (worker, values, fetch) => {
      if (signal.aborted || (failure !== undefined && !typescript)) return false;
      const onTaken = (number: number) => {
        frees[worker] = number;
        for (const key in values) holders.get(key as Key)?.set(worker, number);
      };
      const giving = { worker, isRetired: false };
      this.#giving.add(giving);
      try {
        return await this.#give(worker, values, onTaken, typescript === true, fetch);
      } catch (error) {
        if (!giving.isRetired) failure ??= error;
        return false;
      } finally {
        this.#giving.delete(giving);
      }
    };
    const copies = copiesOf(broadcast, running.length);
    using atEnd = new DisposableStack();
    // While one worker took its values, another may have left, or been told to free an equal value.
    // `#give` can't see that. Its own tries come first, so that a worker that fails in them is passed over.
    for (let tries = 1; tries <= TRIES; tries++) {
      const passOn = this.#passingOn(data, running, copies, give, atEnd);
      await scatterToWorkers(data, running, copies, turn, passOn);
      if (!this.#dropFreed(holders) || failure !== undefined) break;
    }
    const whoHas = Object.fromEntries(Array.from(holders, ([key, taken]) => [key, [...taken.keys()]]));
    const nbytes = Object.fromEntries(Object.entries(data).map(([key, value]) => [key, value.nbytes]));
    const stored = { who_has: whoHas, nbytes, frees };
    const isEnough = typescript === true && holders.values().every(({ size }) => size > 0);
    try {
      signal.throwIfAborted();
      this.#checkClient(client);
      if (failure !== undefined && !isEnough) throw failure;
    } catch (error) {
      performer.handle([{ op: "unwanted-data", ...stored }]);
      throw error;
    }
    performer.clientSays(client, [{ op: "update-data", client, ...stored }]);
    return keys;
  }

  #isHeld(key: Key): boolean {
    return this.#host.state.holdersOf(key).length > 0;
  }

  /** Lets a client have the values that workers hold already, and stores only the others. */
  async #scatterWithHeld(request: Scatter, signal: AbortSignal): Promise<Key[]> {
    const { client, data } = request;
    const keys = Object.keys(data) as Key[];
    const held = keys.filter((key) => this.#isHeld(key));
    const others = Object.entries(data).filter(([key]) => !this.#isHeld(key as Key));
    this.#checkClient(client);
    this.#host.performer.clientSays(client, [{ op: "client-desires-keys", keys: held }]);
    if (others.length === 0) return held;
    return held.concat(await this.scatter({ ...request, data: Object.fromEntries(others) }, signal));
  }

  /** Returns `give`, with workers of Python that fetch a large broadcast from each other. */
  #passingOn(
    data: Values,
    running: readonly Address[],
    copies: number,
    give: Give,
    atEnd: DisposableStack,
  ): Give {
    const values = Object.values(data);
    const isSameForAll = values.length === 1 || copies === running.length;
    if (!isSameForAll || !isPassedOn(copies, sum(values, ({ nbytes }) => nbytes))) return give;
    const python = new Set(this.#host.state.members("python").map(({ address }) => address));
    const sources = new ScatterSources();
    const fetch = async (worker: Address, source: Source) => {
      if (source === null || !this.#host.state.takesValues(source)) return false;
      const hasFetched = await this.#fetch(worker, data, source, atEnd);
      if (!hasFetched) sources.giveUp();
      return hasFetched;
    };
    return (worker) =>
      python.has(worker)
        ? sources.inTurn(worker, (source) => give(worker, data, () => fetch(worker, source)))
        : give(worker, data);
  }

  /**
   * Has a worker of Python fetch values from another. Returns whether it has all of them in time. Unlike
   * `acquire-replicas`, `gather` stores them as `update_data` does: no transfer is left in its state machine,
   * where it would swallow the same value when that is given again.
   *
   * @param atEnd Disposed of when the state machine has been told who took the values.
   */
  async #fetch(worker: Address, values: Values, source: Address, atEnd: DisposableStack): Promise<boolean> {
    const { pool, clock, closing, performer } = this.#host;
    const keys = Object.keys(values) as Key[];
    const whoHas = Object.fromEntries(keys.map((key) => [key, [source]]));
    using limit = timeToTake(worker, values, closing, pool, clock);
    const fetching = pool.call(worker, WORKER_OPERATIONS.gather, { who_has: whoHas }, closing);
    try {
      return (await orAborted(fetching, limit.signal)).status === "OK";
    } catch (error) {
      if (error instanceof RpcError) return false;
      if (!(error instanceof TimeoutError)) throw error;
      // Nothing stops the worker. What it gets after a release would stay there for ever. It may get
      // nothing, so it does not count as a holder for that.
      const check = { op: "check-data", keys, stimulus_id: `late-gather-${clock.now()}` } as const;
      atEnd.defer(() => void fetching.then(() => performer.workerSays(worker, [check]), () => {}));
      return false;
    }
  }

  /** Takes out the workers that were told to free a value since. Returns whether a value is now lost. */
  #dropFreed(holders: Holders): boolean {
    const { state } = this.#host;
    let isAnyLost = false;
    for (const [key, taken] of holders) {
      if (taken.size === 0) continue;
      for (const [worker, frees] of taken) if (state.willFree(worker, key, frees)) taken.delete(worker);
      isAnyLost ||= !taken.keys().some((worker) => state.takesValues(worker));
    }
    return isAnyLost;
  }

  #checkClient(client: ClientId): void {
    if (this.#host.state.hasClient(client)) return;
    throw new MessageError(`Cannot take values for client "${client}": it is not connected`);
  }

  /**
   * Stores values on a worker. Returns false if it has left, or frees them at once. It goes on when the
   * client has given up: else nobody would know whether the worker has the values.
   *
   * @param onTaken Called after each try, with the number of orders that the worker had carried out.
   * @param fetch See {@linkcode Give}.
   */
  async #give(
    worker: Address,
    values: Values,
    onTaken: (frees: number) => void,
    isImpatient: boolean,
    fetch: (() => Promise<boolean>) | undefined,
  ): Promise<boolean> {
    const { pool, state, clock, closing } = this.#host;
    using limit = isImpatient ? timeToTake(worker, values, closing, pool, clock) : undefined;
    const [signal, dial] = limit === undefined ? [closing] : [limit.signal ?? closing, SCATTER_DIAL];
    for (let tries = 1; tries <= TRIES; tries++) {
      await this.#settle(worker, values, tries > 1, signal);
      if (!state.takesValues(worker)) return false; // if it has left, a dial would be tried for a long time
      const before = state.freesOf(worker);
      const taken = await fetch?.()
        ? undefined
        : await pool.call(worker, WORKER_OPERATIONS.update_data, { data: values }, signal, dial);
      const number = taken?.frees ?? before;
      onTaken(number);
      if (!Object.keys(values).some((key) => state.willFree(worker, key as Key, number))) return true;
    }
    return false;
  }

  /**
   * Waits until a worker has freed a key, before it is given the same key again. One of Python is always
   * waited for, as it does not say how many orders it had carried out. One of this package says so, and is
   * waited for only after a try in vain (`isAgain`).
   */
  async #settle(worker: Address, values: Values, isAgain: boolean, signal: AbortSignal): Promise<void> {
    const { performer, state, peers } = this.#host;
    const keys = Object.keys(values) as Key[];
    if (!keys.some((key) => state.wasToldToFree(worker, key))) return;
    const isPython = peers.hurry(worker);
    if (isPython) await performer.waitUntilFreed(worker, keys, signal);
    else if (isAgain) await this.#catchUp(worker, signal);
  }

  /**
   * Waits until a worker has carried out the orders so far, or has had long enough. It is asked for their
   * number, with no values: it would never confirm an order that finds nothing to free.
   */
  async #catchUp(worker: Address, signal: AbortSignal): Promise<void> {
    const { pool, state, clock } = this.#host;
    const orders = state.freesOf(worker);
    for (let pause = PAUSE_MS.first; pause <= PAUSE_MS.last && state.takesValues(worker); pause *= 2) {
      const { frees = orders } = await pool.call(worker, WORKER_OPERATIONS.update_data, { data: {} }, signal);
      if (frees >= orders) return;
      await clock.sleep(pause, signal);
    }
  }
}
