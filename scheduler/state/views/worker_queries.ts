/** Answers questions about workers. */

import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { Versions } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { mayHaveFreed, willFree } from "../dispatch/worker_accounting.ts";
import { workersToRetire } from "../features/retirement/workers_to_close.ts";
import { heartbeatInterval, isLate } from "../handlers/worker_membership.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { RetireOptions } from "../model/stimulus.ts";
import {
  describeWorker,
  expiryText,
  type WorkerDescription,
  type WorkerState,
} from "../model/records/worker_state.ts";
import { totalOccupancy } from "../placement/worker_load.ts";

/** Read-only access to the workers of a state machine. */
export class WorkerQueries {
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Number of registered workers. */
  get count(): number {
    return this.#m.workers.size;
  }

  /** Threads of all workers. */
  get totalNthreads(): number {
    let count = 0;
    for (const pool of this.#m.pools) count += pool.nthreads;
    return count;
  }

  /** Sum of the workers' memory limits, in bytes. */
  get totalMemory(): number {
    let bytes = 0;
    for (const ws of this.#m.workers.values()) bytes += ws.memoryLimit;
    return bytes;
  }

  /** Seconds of work that was assigned to workers. */
  get totalOccupancy(): number {
    let seconds = 0;
    for (const pool of this.#m.pools) seconds += totalOccupancy(this.#m, pool);
    return seconds;
  }

  /** Seconds between a worker's heartbeats. */
  get heartbeatInterval(): number {
    return heartbeatInterval(this.#m.workers.size);
  }

  /** Whether a worker with this address is registered. */
  has(address: Address): boolean {
    return this.#m.workers.has(address);
  }

  /** Whether a worker has this address, name or host. */
  isNamed(name: string): boolean {
    return this.#m.workersByName.has(name);
  }

  /** Returns the address of the worker with this address or name; `undefined` if there is none. */
  named(name: string): Address | undefined {
    const { workers, workersByName } = this.#m;
    return (workers.get(name as Address) ?? workersByName.named(name))?.address;
  }

  /** Whether the journal lists a worker with this address that has not rejoined since the restart. */
  isAbsent(address: Address): boolean {
    return (this.#m.workers.get(address)?.backlog ?? null) !== null;
  }

  /** Says that a worker's certificate has expired, and what to do; undefined if it has not. */
  whyExpired(address: Address): string | undefined {
    const ws = this.#m.workers.get(address);
    return ws?.isExpired === true ? expiryText(ws) : undefined;
  }

  /** Returns the identity in the certificate with which a worker registered; null if there is none. */
  ownerOf(address: Address): string | null {
    return this.#m.workers.get(address)?.info.owner ?? null;
  }

  /** Whether a worker has joined by token. False for an unknown one. */
  isJoined(address: Address): boolean {
    return this.#m.workers.get(address)?.isJoined === true;
  }

  /** Whether Python peers can dial a worker: it is neither relayed nor joined. False for an unknown one. */
  isOpenToPython(address: Address): boolean {
    return this.#m.workers.get(address)?.isOpenToPython === true;
  }

  /** Whether a worker's name is a number. Python distinguishes the name 7 from "7". */
  isNumbered(address: Address): boolean {
    return this.#m.workers.get(address)?.info.isNumbered === true;
  }

  /** Whether values may be scattered to a worker: it is registered, and has not been drained. */
  acceptsScatteredValues(worker: Address): boolean {
    const ws = this.#m.workers.get(worker);
    return ws !== undefined && !this.#m.features.retirements.isDrained(ws);
  }

  /**
   * Whether a `free-keys` message may delete a value that was scattered to a worker. `frees` is the number of
   * orders to free keys that the worker had processed when the value arrived.
   */
  willFree(worker: Address, key: Key, frees: number): boolean {
    const ws = this.#m.workers.get(worker);
    return ws !== undefined && (willFree(ws, key, frees) || mayHaveFreed(ws, frees));
  }

  /** Whether a worker was recently told to free a value. */
  wasToldToFree(worker: Address, key: Key): boolean {
    return this.#m.workers.get(worker)?.freeing.has(key) === true;
  }

  /** Returns how many keys a worker was told to free. */
  freesOf(worker: Address): number {
    return this.#m.workers.get(worker)?.frees ?? 0;
  }

  /** Returns the workers of a runtime, or of all, with the addresses of their nannies. */
  members(
    runtime?: Runtime,
  ): { readonly address: Address; readonly name: string; readonly nanny: Address | null }[] {
    const found = [];
    for (const { address, name, info, pool } of this.#m.workers.values()) {
      if (runtime === undefined || pool.runtime === runtime) {
        found.push({ address, name, nanny: info.nanny ?? null });
      }
    }
    return found;
  }

  /** Returns the software versions that the workers of a runtime reported, ordered by worker address. */
  versionsOf(runtime: Runtime): Versions[] {
    return this.ofRuntime(runtime).flatMap(({ info }) => info.versions ?? []);
  }

  /** Yields information about the first `most` workers, in the order of their registration. */
  *describe(most = Infinity): IterableIterator<WorkerDescription> {
    let yielded = 0;
    for (const ws of this.#m.workers.values()) {
      if (yielded++ >= most) return;
      yield describeWorker(ws);
    }
  }

  /** Returns the threads of each worker: of all, or of those with one of these addresses or names. */
  ncores(names?: readonly string[] | null): Map<Address, number> {
    const found = new StringMap<Address, number>();
    for (const [address, ws] of this.#workers(names)) if (ws !== undefined) found.set(address, ws.nthreads);
    return found;
  }

  /**
   * Returns the keys of the results that each worker holds. An unknown worker has none. Without addresses or
   * names: all workers.
   */
  hasWhat(names?: readonly string[] | null): Map<Address, Key[]> {
    const found = new StringMap<Address, Key[]>();
    for (const [address, ws] of this.#workers(names)) {
      found.set(address, Array.from(ws?.hasWhat ?? [], (ts) => ts.key));
    }
    return found;
  }

  /**
   * Returns the keys of the tasks that were assigned to each worker. An unknown worker has none. Without
   * addresses or names: all workers.
   */
  processing(names?: readonly string[] | null): Map<Address, Key[]> {
    const found = new StringMap<Address, Key[]>();
    for (const [address, ws] of this.#workers(names)) {
      found.set(address, Array.from(ws?.processing ?? [], (ts) => ts.key));
    }
    return found;
  }

  /**
   * Returns the addresses of the workers that {@linkcode Retire} would drain now.
   *
   * @throws {TypeError} If the options contradict each other.
   */
  toRetire(options: RetireOptions): Address[] {
    return workersToRetire(this.#m, options).map(({ address }) => address);
  }

  /** Returns the records of the workers of a runtime, in the order in which they joined. */
  ofRuntime(runtime: Runtime): readonly Readonly<WorkerState>[] {
    return [...this.#m.workers.values()].filter(({ pool }) => pool.runtime === runtime);
  }

  /** Returns the records of the workers that have one of these addresses, names or hosts. */
  among(names: readonly string[]): ReadonlySet<Readonly<WorkerState>> {
    return this.#m.workersByName.among(names);
  }

  /** Whether a worker's next heartbeat is overdue. */
  isLate(ws: Readonly<WorkerState>, now: number): boolean {
    return isLate(this.#m, ws, now);
  }

  /** Returns the bytes that a worker had left under its memory limit at its last heartbeat, or `Infinity`. */
  freeMemory(worker: Address): number {
    const ws = this.#m.workers.get(worker);
    return ws?.memoryLimit ? ws.memoryLimit - (ws.metrics?.memory ?? 0) : Infinity;
  }

  /**
   * Yields workers with their addresses: all, or those whose address, name or host is in `names`. An unknown
   * name yields no worker (`Scheduler.coerce_address`). Each worker is yielded once however often it is
   * named, because callers list all of its keys.
   */
  *#workers(names: readonly string[] | null = null): IterableIterator<[Address, WorkerState | undefined]> {
    const { workers, workersByName } = this.#m;
    if (names === null) return yield* workers;
    const yielded = new Set<WorkerState>();
    for (const name of new StringSet(names)) {
      const exact = workers.get(name as Address);
      const found = exact === undefined ? workersByName.get(name) : [exact];
      if (found === undefined) yield [name as Address, undefined];
      for (const ws of found ?? []) {
        if (yielded.has(ws)) continue;
        yielded.add(ws);
        yield [ws.address, ws];
      }
    }
  }
}
