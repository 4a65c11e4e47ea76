/**
 * Handles requests that wait until enough workers are running (`Client.wait_for_workers`, and the wait in
 * `Scheduler.scatter`), or until a worker has freed scattered values.
 */

import { assert } from "../../../../internal/assert.ts";
import { StringSet } from "../../../../internal/collections/string_map.ts";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../../protocol/messages/types/run_spec.ts";
import { FREED_SECONDS, isFreeing } from "../../dispatch/worker_accounting.ts";
import type { Feature, WorkerWaitHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { WaitForWorkers, WaitUntilFreed } from "../../model/stimulus.ts";

/** A request that waits for workers. */
interface Wait {
  /** Number of running workers to wait for. */
  readonly count: number;
  /** Addresses, names or hosts of the workers that count; null for all. */
  readonly among: ReadonlySet<string> | null;
  /** Runtime of the workers that count; undefined for all. */
  readonly runtime: Runtime | undefined;
  /** Deadline, in seconds since the epoch; `Infinity` for none. */
  deadline: number;
}

/** A request that waits until a worker has freed values. */
interface FreeWait {
  /** Address of the worker. */
  readonly worker: Address;
  /** Keys of the values. */
  readonly keys: readonly Key[];
  /** Deadline, in seconds since the epoch. */
  deadline: number;
}

/** The waiting requests, by `ask` id. */
export class WorkerWaits implements WorkerWaitHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #waits = new Map<number, Wait>();
  readonly #freeWaits = new Map<number, FreeWait>();
  /** Whether a worker has started running since `#waits` was last checked. */
  #hasNewWorker = false;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  get isAnyWorkerAwaited(): boolean {
    return this.#waits.values().some(({ among }) => among === null);
  }

  workerStarted(): void {
    this.#hasNewWorker = true;
  }

  /** Answers immediately if enough workers are running or the timeout is zero; otherwise starts to wait. */
  waitForWorkers({ ask, count, among, timeout, runtime }: WaitForWorkers, now: number): void {
    this.#assertIsNew(ask);
    const deadline = timeout === null ? Infinity : now + timeout;
    const wait: Wait = { count, among: among === null ? null : new StringSet(among), runtime, deadline };
    if (!answered(this.#m, ask, wait, now)) this.#waits.set(ask, wait);
  }

  /** Answers when a worker has confirmed that it freed the values, or after `FREED_SECONDS`. */
  waitUntilFreed({ ask, worker, keys }: WaitUntilFreed, now: number): void {
    this.#assertIsNew(ask);
    const wait: FreeWait = { worker, keys, deadline: now + FREED_SECONDS };
    if (!answeredFree(this.#m, ask, wait, now)) this.#freeWaits.set(ask, wait);
  }

  #assertIsNew(ask: number): void {
    assert(
      !this.#waits.has(ask) && !this.#freeWaits.has(ask),
      () => `Two waiting requests have the id ${ask}`,
    );
  }

  /** Removes a request whose caller no longer waits for the answer. */
  forget(ask: number): void {
    this.#waits.delete(ask);
    this.#freeWaits.delete(ask);
  }

  deadline(): number { // hot: per batch
    if (this.#waits.size === 0 && this.#freeWaits.size === 0) return Infinity;
    let next = Infinity;
    for (const { deadline } of this.#waits.values()) next = Math.min(next, deadline);
    for (const { deadline } of this.#freeWaits.values()) next = Math.min(next, deadline);
    return next;
  }

  /** Answers the waits whose condition is met or whose deadline has passed. */
  tick(now: number): void { // hot: per batch
    const hasChanged = this.#hasNewWorker;
    this.#hasNewWorker = false;
    if (this.#waits.size === 0 && this.#freeWaits.size === 0) return;
    for (const [ask, wait] of this.#freeWaits) {
      if (answeredFree(this.#m, ask, wait, now)) this.#freeWaits.delete(ask);
    }
    for (const [ask, wait] of this.#waits) {
      if ((hasChanged || now >= wait.deadline) && answered(this.#m, ask, wait, now)) this.#waits.delete(ask);
    }
  }

  setBack(seconds: number): void {
    for (const wait of this.#waits.values()) wait.deadline -= seconds;
    for (const wait of this.#freeWaits.values()) wait.deadline -= seconds;
  }
}

function answered(m: SchedulerMachine, ask: number, wait: Wait, now: number): boolean {
  const workers = runningAmong(m, wait);
  const isEnough = workers.length >= wait.count;
  if (!isEnough && now < wait.deadline) return false;
  m.answer(ask, { op: "wait-for-workers", workers: isEnough ? workers.sort() : null });
  return true;
}

function answeredFree(
  m: SchedulerMachine,
  ask: number,
  { worker, keys, deadline }: FreeWait,
  now: number,
): boolean {
  const ws = m.workers.get(worker);
  if (ws !== undefined && now < deadline && keys.some((key) => isFreeing(m, ws, key))) return false;
  m.answer(ask, { op: "wait-until-freed" });
  return true;
}

function runningAmong(m: SchedulerMachine, { among, runtime }: Wait): Address[] {
  const found: Address[] = [];
  for (const ws of among === null ? m.workers.values() : m.workersByName.among(among)) {
    assert(!ws.hasLeft, "A worker lookup returned a removed worker");
    if (ws.pool.running.has(ws) && ws.pool.runtime === (runtime ?? ws.pool.runtime)) found.push(ws.address);
  }
  return found;
}
