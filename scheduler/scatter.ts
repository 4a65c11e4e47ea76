/**
 * Stores values on workers for clients that are far from them, or can't reach them (`Scheduler.scatter`).
 *
 * @module
 */

import type { Clock } from "../internal/clock.ts";
import { TimeoutError } from "../internal/errors.ts";
import { type Address, type ClientId, type Key, MessageError } from "../messages/common.ts";
import type { Scatter } from "../messages/results.ts";
import { WORKER_OPERATIONS } from "../messages/worker_operations.ts";
import { keyText } from "../protocol/keys.ts";
import type { ConnectionPool } from "../rpc/pool.ts";
import {
  copiesOf,
  pick,
  SCATTER_DIAL,
  scatterToWorkers,
  timeToTake,
  type Values,
} from "../rpc/scatter_to_workers.ts";
import type { Peers } from "./peers.ts";
import type { Performer } from "./performer.ts";
import type { SchedulerState } from "./state/scheduler_state.ts";

/** How often a worker is given values that it frees at once, because they were released before. */
const TRIES = 5;

/** Maximum seconds for which a request waits for workers. */
const WAIT_MAX = 3600;

/** What a {@linkcode ScatterRelay} needs from its scheduler. */
export interface ScatterHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Time. */
  readonly clock: Clock;
  /** Aborted when the scheduler closes. */
  readonly closing: AbortSignal;
  /** The state machine, which is only read. */
  readonly state: SchedulerState;
  /** Runs the state machine. */
  readonly performer: Performer;
  /** Registered workers. */
  readonly peers: Pick<Peers, "hurry">;
}

/** Stores values on workers. */
export class ScatterRelay {
  readonly #host: ScatterHost;
  /** Number of requests so far: each begins with the next worker. */
  #turn = 0;

  constructor(host: ScatterHost) {
    this.#host = host;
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
    const { performer, state } = this.#host;
    const keys = Object.keys(data) as Key[];
    const isAnywhere = typescript && workers === null && broadcast === false;
    if (isAnywhere && keys.every((key) => state.holdersOf(key).length > 0)) {
      this.#checkClient(client);
      performer.clientSays(client, [{ op: "client-desires-keys", keys }]);
      return keys;
    }
    const turn = this.#turn++;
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
    const frees: Record<Address, number> = Object.create(null);
    let failure: unknown;
    const give = async (worker: Address, values: Values, isAgain = false) => {
      if (signal.aborted || (failure !== undefined && !typescript)) return false;
      try {
        frees[worker] = await this.#give(worker, values, typescript === true, isAgain);
        return true;
      } catch (error) {
        failure ??= error;
        return false;
      }
    };
    const holders = await scatterToWorkers(data, running, copiesOf(broadcast, running.length), turn, give);
    // Meanwhile a worker may have been told to free one of its values: an equal one was released.
    const keeps = (worker: Address, key: Key) => !state.willFree(worker, key, frees[worker] ?? 0);
    for (let tries = 1; tries < TRIES; tries++) {
      const shares = sharesToRepeat(holders, keeps);
      if (shares.size === 0) break;
      await Promise.all(Array.from(shares, async ([worker, share]) => {
        const isTaken = await give(worker, pick(data, share), true);
        if (!isTaken) keepOnly(holders, (other, key) => other !== worker || keeps(worker, key));
      }));
    }
    keepOnly(holders, keeps);
    const whoHas: Record<Key, Address[]> = Object.fromEntries(holders);
    const nbytes = Object.fromEntries(Object.entries(data).map(([key, value]) => [key, value.nbytes]));
    const stored = { who_has: whoHas, nbytes, frees };
    const isEnough = typescript === true && holders.values().every(({ length }) => length > 0);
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

  #checkClient(client: ClientId): void {
    if (this.#host.state.hasClient(client)) return;
    throw new MessageError(`Cannot take values for client "${client}": it is not connected`);
  }

  /**
   * Stores values on a worker. Returns after how many orders to free a key it took them. It goes on when the
   * client has given up: else nobody would know whether the worker has the values.
   */
  async #give(worker: Address, values: Values, isImpatient: boolean, isAgain: boolean): Promise<number> {
    const { pool, state, clock, closing } = this.#host;
    using limit = isImpatient ? timeToTake(worker, values, closing, clock) : undefined;
    const [signal, dial] = limit === undefined ? [closing] : [limit.signal ?? closing, SCATTER_DIAL];
    await this.#settle(worker, values, isAgain, signal);
    const before = state.freesOf(worker);
    const taken = await pool.call(worker, WORKER_OPERATIONS.update_data, { data: values }, signal, dial);
    return taken.frees ?? before;
  }

  /**
   * Waits until a worker has confirmed that it freed a key, before it is given the same key again. One of
   * Python is always waited for, as it does not say how many orders it had carried out. One of this package
   * says so, and is waited for only after a try in vain (`isAgain`).
   */
  async #settle(worker: Address, values: Values, isAgain: boolean, signal: AbortSignal): Promise<void> {
    const { performer, state, peers } = this.#host;
    const keys = Object.keys(values) as Key[];
    if (!keys.some((key) => state.wasToldToFree(worker, key))) return;
    const isPython = peers.hurry(worker);
    if (isPython || isAgain) await performer.waitUntilFreed(worker, keys, signal);
  }
}

function keepOnly(holders: Map<Key, Address[]>, keeps: (worker: Address, key: Key) => boolean): void {
  for (const [key, workers] of holders) holders.set(key, workers.filter((worker) => keeps(worker, key)));
}

/** Returns all keys of each worker that does not keep one: one number of orders stands for them all. */
function sharesToRepeat(
  holders: ReadonlyMap<Key, readonly Address[]>,
  keeps: (worker: Address, key: Key) => boolean,
): Map<Address, Key[]> {
  const shares = new Map<Address, Key[]>();
  for (const [key, workers] of holders) {
    for (const worker of workers) if (!keeps(worker, key)) shares.set(worker, []);
  }
  for (const [key, workers] of holders) for (const worker of workers) shares.get(worker)?.push(key);
  return shares;
}
