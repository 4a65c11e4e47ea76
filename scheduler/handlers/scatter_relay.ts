/**
 * Relays scattered values to workers, for clients that are far from the workers or can't reach them
 * (`Scheduler.scatter`).
 */

import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import {
  type Address,
  type ClientId,
  type Key,
  MessageError,
} from "../../protocol/messages/types/field_validators.ts";
import type { Scatter } from "../../protocol/messages/requests/data_transfer.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import {
  copiesOf,
  isRelayedByWorkers,
  roomRequest,
  SCATTER_DIAL,
  scatterDeadline,
  scatterToWorkers,
  type Values,
} from "../../comm/rpc/scatter_to_workers.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { Driver } from "../driver/driver.ts";
import { BroadcastTree, type Source } from "./broadcast_tree.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/**
 * Maximum number of attempts to store values on a worker. An attempt fails if a `free-keys` command that was
 * sent earlier for the same key arrives later, and deletes the new value.
 */
const TRIES = 5;

/** Exponential back-off, in milliseconds, for polling whether a worker has processed its `free-keys`. */
const PAUSE_MS = { first: 2, last: 2 ** 14 };

/** Milliseconds to wait for a Python client's pending releases. It flushes its stream every 10 ms. */
const RELEASES_MS = 30;

/** Maximum seconds for which a request waits for workers. */
const WAIT_MAX = 3600;

/**
 * Maps each key to the workers that stored its value. Each worker is mapped to the number of `free-keys`
 * commands that it had processed when it stored the value.
 */
type Holders = ReadonlyMap<Key, Map<Address, number>>;

/**
 * Stores values on a worker, and resolves to whether that succeeded. `fetch`, if given, is tried first: it
 * makes the worker fetch the values from another worker. The scheduler sends them only if that fails.
 */
type Give = (worker: Address, values: Values, fetch?: () => Promise<boolean>) => Promise<boolean>;

/** What a {@linkcode ScatterRelay} needs from its scheduler. */
export interface ScatterHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call" | "openComms">;
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Aborted when the scheduler closes. */
  readonly closing: AbortSignal;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Runs the state machine. */
  readonly driver: Driver;
  /** Registered workers and clients. */
  readonly peers: Pick<PeerRegistry, "hurry" | "isPythonClient">;
}

/** Stores values on workers. */
export class ScatterRelay {
  readonly #host: ScatterHost;
  /** Round-robin counter: the number of values scattered so far. */
  #roundRobin = 0;
  /** The transfers in progress, and whether their worker has retired meanwhile. */
  readonly #giving = new Set<{ readonly worker: Address; isRetired: boolean }>();

  constructor(host: ScatterHost) {
    this.#host = host;
  }

  /**
   * Marks the transfers to a retired worker as safe to retry on another worker. Transfers to a crashed worker
   * are not retried, because the values may have caused the crash.
   */
  workerRetired(worker: Address): void {
    for (const giving of this.#giving) giving.isRetired ||= giving.worker === worker;
  }

  /**
   * Stores the values of a request, each on one worker or several, and records that the client wants them.
   * Returns their keys.
   *
   * @throws {TimeoutError} If no worker is available in time.
   * @throws If a worker can't be reached. If `request.typescript` is set, only if no worker can store a
   * value.
   */
  async scatter(request: Scatter, signal: AbortSignal): Promise<Key[]> {
    const { client, data, broadcast, workers, timeout, typescript } = request;
    const { driver, state, peers, clock } = this.#host;
    const keys = Object.keys(data) as Key[];
    // If the client already holds one of these keys, wait briefly. Its release of that key may still be on
    // the way, and would free the new value if it arrived later.
    if (peers.isPythonClient(client) && keys.some((key) => state.clients.isWanted(key, client))) {
      await clock.sleep(RELEASES_MS, signal);
    }
    const isAnywhere = typescript && workers === null && broadcast === false;
    if (isAnywhere && keys.some((key) => this.#isHeld(key))) {
      return await this.#scatterWithHeld(request, signal);
    }
    const turn = this.#roundRobin;
    this.#roundRobin += keys.length;
    const runtime = typescript ? "deno" : undefined;
    const wanted = { count: 1, among: workers, timeout: Math.min(timeout, WAIT_MAX), runtime } as const;
    const running = await driver.waitForWorkers(wanted, signal);
    if (running === null) {
      if (typescript) return [];
      const which = workers === null
        ? ""
        : `: none of "${workers.slice(0, 10).map(keyText).join('", "')}" joined in time`;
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
    // Workers that Python workers can't dial get a Python value only if they must.
    const direct = running.filter((worker) => state.workers.isOpenToPython(worker));
    const targets = !typescript && direct.length >= copies ? direct : running;
    using atEnd = new DisposableStack();
    // Scatter again if a value was lost: while the scheduler waits for one worker, another worker that
    // already stored its values may leave, or be told to free the same key. `#give` retries only for the
    // single worker that it sends to, and a worker on which all those attempts fail is skipped.
    for (let tries = 1; tries <= TRIES; tries++) {
      const passOn = this.#withPeerFetches(data, targets, copies, give, atEnd);
      await scatterToWorkers(data, targets, copies, turn, passOn);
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
      driver.handle([{ op: "unwanted-data", ...stored }]);
      throw error;
    }
    driver.onClientMessages(client, [{ op: "update-data", client, ...stored }]);
    return keys;
  }

  #isHeld(key: Key): boolean {
    return this.#host.state.tasks.holdersOf(key).length > 0;
  }

  /** Reuses the values that workers already hold, and stores only the others. */
  async #scatterWithHeld(request: Scatter, signal: AbortSignal): Promise<Key[]> {
    const { client, data } = request;
    const keys = Object.keys(data) as Key[];
    const held = keys.filter((key) => this.#isHeld(key));
    const others = Object.entries(data).filter(([key]) => !this.#isHeld(key as Key));
    this.#checkClient(client);
    this.#host.driver.onClientMessages(client, [{ op: "client-desires-keys", keys: held }]);
    if (others.length === 0) return held;
    return held.concat(await this.scatter({ ...request, data: Object.fromEntries(others) }, signal));
  }

  /** Wraps `give` so that Python workers fetch a large broadcast from each other. */
  #withPeerFetches(
    data: Values,
    running: readonly Address[],
    copies: number,
    give: Give,
    atEnd: DisposableStack,
  ): Give {
    const values = Object.values(data);
    const isSameForAll = values.length === 1 || copies === running.length;
    if (!isSameForAll || !isRelayedByWorkers(copies, sum(values, ({ nbytes }) => nbytes))) return give;
    const python = new Set(this.#host.state.workers.members("python").map(({ address }) => address));
    const sources = new BroadcastTree();
    const fetch = async (worker: Address, source: Source) => {
      if (source === null || !this.#host.state.workers.acceptsScatteredValues(source)) return false;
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
   * Makes a Python worker fetch values from another worker. Returns whether it got all of them in time.
   *
   * This uses the `gather` operation, which stores the values directly, as `update_data` does.
   * `acquire-replicas` would create a transfer in the worker's state machine, and the worker would then
   * discard the same value if it were scattered again.
   *
   * @param atEnd Disposed of after the scheduler's state machine has learned which workers hold the values.
   */
  async #fetch(worker: Address, values: Values, source: Address, atEnd: DisposableStack): Promise<boolean> {
    const { pool, clock, closing, driver } = this.#host;
    const keys = Object.keys(values) as Key[];
    const whoHas = Object.fromEntries(keys.map((key) => [key, [source]]));
    using limit = scatterDeadline(worker, values, closing, pool, clock);
    const fetching = pool.call(worker, WORKER_OPERATIONS.gather, { who_has: whoHas }, closing);
    try {
      return (await orAborted(fetching, limit.signal)).status === "OK";
    } catch (error) {
      if (error instanceof RpcError) return false;
      if (!(error instanceof TimeoutError)) throw error;
      // The fetch timed out, but it can't be cancelled. It may still fail, so the worker is not recorded as a
      // holder. It may also still succeed, and then nothing would free the values. So check the worker's data
      // when the fetch finishes.
      const check = { op: "check-data", keys, stimulus_id: `late-gather-${clock.now()}` } as const;
      atEnd.defer(() => void fetching.then(() => driver.onWorkerMessages(worker, [check]), () => {}));
      return false;
    }
  }

  /**
   * Removes the holders that were told to free their value meanwhile. Returns whether a value is now lost.
   */
  #dropFreed(holders: Holders): boolean {
    const { state } = this.#host;
    let isAnyLost = false;
    for (const [key, taken] of holders) {
      if (taken.size === 0) continue;
      for (const [worker, frees] of taken) {
        if (state.workers.willFree(worker, key, frees)) taken.delete(worker);
      }
      isAnyLost ||= !taken.keys().some((worker) => state.workers.acceptsScatteredValues(worker));
    }
    return isAnyLost;
  }

  #checkClient(client: ClientId): void {
    if (this.#host.state.clients.has(client)) return;
    throw new MessageError(`Cannot store scattered values for client "${client}": it is not connected`);
  }

  /**
   * Stores values on a worker. Returns false if the worker has left, or if earlier `free-keys` commands
   * delete the values on every attempt. The transfer continues even if the client cancels, because otherwise
   * nobody would know whether the worker has the values.
   *
   * @param onTaken Called after each attempt, with the number of `free-keys` that the worker had processed.
   * @param fetch See {@linkcode Give}.
   */
  async #give(
    worker: Address,
    values: Values,
    onTaken: (frees: number) => void,
    hasTimeout: boolean,
    fetch: (() => Promise<boolean>) | undefined,
  ): Promise<boolean> {
    const { pool, state, clock, closing } = this.#host;
    using limit = hasTimeout ? scatterDeadline(worker, values, closing, pool, clock) : undefined;
    const [signal, dial] = limit === undefined ? [closing] : [limit.signal ?? closing, SCATTER_DIAL];
    const room = roomRequest(values);
    for (let tries = 1; tries <= TRIES; tries++) {
      await this.#awaitPendingFrees(worker, values, tries > 1, signal);
      // Dialling a departed worker would take long.
      if (!state.workers.acceptsScatteredValues(worker)) return false;
      if (room !== undefined && state.workers.members("deno").some(({ address }) => address === worker)) {
        await pool.call(worker, WORKER_OPERATIONS.update_data, room, signal, dial);
      }
      const before = state.workers.freesOf(worker);
      const taken = await fetch?.()
        ? undefined
        : await pool.call(worker, WORKER_OPERATIONS.update_data, { data: values }, signal, dial);
      const number = taken?.frees ?? before;
      onTaken(number);
      if (!Object.keys(values).some((key) => state.workers.willFree(worker, key as Key, number))) return true;
    }
    return false;
  }

  /**
   * Waits until a worker has freed a key, before the same key is stored there again. A Python worker is
   * always waited for, because it does not report how many `free-keys` it has processed. A Deno worker does,
   * so it is waited for only after a failed attempt (`isAgain`).
   */
  async #awaitPendingFrees(
    worker: Address,
    values: Values,
    isAgain: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { driver, state, peers } = this.#host;
    const keys = Object.keys(values) as Key[];
    if (!keys.some((key) => state.workers.wasToldToFree(worker, key))) return;
    const isPython = peers.hurry(worker);
    if (isPython) await driver.waitUntilFreed(worker, keys, signal);
    else if (isAgain) await this.#catchUp(worker, signal);
  }

  /**
   * Waits until a worker has processed all `free-keys` commands sent so far, or until the back-off runs out.
   * A worker does not confirm a command that finds nothing to free. So this polls the worker with an empty
   * `update_data` request, whose reply includes the worker's count of frees.
   */
  async #catchUp(worker: Address, signal: AbortSignal): Promise<void> {
    const { pool, state, clock } = this.#host;
    const sentFrees = state.workers.freesOf(worker);
    for (
      let pause = PAUSE_MS.first;
      pause <= PAUSE_MS.last && state.workers.acceptsScatteredValues(worker);
      pause *= 2
    ) {
      const { frees = sentFrees } = await pool.call(
        worker,
        WORKER_OPERATIONS.update_data,
        { data: {} },
        signal,
      );
      if (frees >= sentFrees) return;
      await clock.sleep(pause, signal);
    }
  }
}
