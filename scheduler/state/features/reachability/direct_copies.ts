/**
 * Copies results that only relayed or joined workers hold to a TypeScript worker that Python workers can
 * dial, for the Python tasks that need them. Such a task is held back until the copies have arrived. If no
 * worker can take a copy, the task is placed, and its worker fetches the input from the scheduler.
 */

import type { Check, DirectCopyHooks, Feature } from "../../model/feature_hooks.ts";
import { isClosedToPython, lacksDirectInput } from "../../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { memoryUsed } from "../../model/records/worker_memory.ts";
import { stays, type WorkerState } from "../../model/records/worker_state.ts";
import { AcquireReplicasBatch } from "../../replicas/acquire_replicas_batch.ts";
import { ReplicaRetrySchedule } from "../../replicas/replica_retry_schedule.ts";
import { settle } from "../../transitions/transitions.ts";
import { ReplicaRequests } from "../retirement/replica_requests.ts";

/** The copies that Python tasks wait for. */
export class DirectCopies implements DirectCopyHooks, Feature {
  /** The worker that was asked to fetch each result. */
  readonly asked: ReplicaRequests = new ReplicaRequests();
  readonly #m: SchedulerMachine;
  readonly #waiting = new Set<TaskState>();
  #renewal = new ReplicaRetrySchedule();

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Number of tasks that wait for copies. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Whether a task waits for copies. */
  has(ts: TaskState): boolean { // hot: per task
    return this.#waiting.size > 0 && this.#waiting.has(ts);
  }

  /** Asks for the copies that a ready task lacks. Returns whether the task must wait for them. */
  request(ts: TaskState): boolean {
    const requests = new AcquireReplicasBatch();
    if (this.deadline() === Infinity) this.#renewal = ReplicaRetrySchedule.after(this.#m.now);
    const waits = this.#assignInputs(ts, requests);
    requests.send(this.#m, this.#m.stimulusId);
    if (waits && ts.state === State.WAITING) this.#waiting.add(ts);
    return waits;
  }

  /** Forgets a task that has stopped waiting for copies. */
  remove(ts: TaskState): void { // hot: per transition
    if (this.#waiting.size > 0) this.#waiting.delete(ts);
  }

  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    return this.asked.receiverOf(ts) === ws;
  }

  fetched(ts: TaskState, ws: WorkerState): void { // hot: per copy
    if (this.asked.size === 0 || !ws.isOpenToPython) return;
    this.asked.delete(ts);
    const ready = ts.waiters.list.filter((dts) => this.has(dts) && !lacksDirectInput(dts));
    this.#m.recommendAll(ready, State.PROCESSING);
  }

  deadline(): number { // hot: per batch
    return this.asked.size + this.#waiting.size === 0 ? Infinity : this.#renewal.at;
  }

  /** Repeats the requests, replaces receivers that have left or failed, and gives up if there is none. */
  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    const m = this.#m;
    m.begin(`direct-copies-${now}`, now);
    const asksAgain = this.#renewal.renew(now, this.asked.size);
    const requests = new AcquireReplicasBatch();
    for (const [ts, { receiver }] of this.asked) {
      const isNeeded = isClosedToPython(ts) && ts.waiters.list.some((dts) => this.has(dts));
      if (!isNeeded || receiver.status !== "running" || !this.#canTake(receiver, ts)) this.asked.delete(ts);
      else if (asksAgain) requests.add(receiver, ts);
    }
    const ended = [...this.#waiting].filter((ts) => !this.#assignInputs(ts, requests));
    requests.send(m, m.stimulusId);
    m.recommendAll(ended, State.PROCESSING);
    settle(m);
  }

  setBack(seconds: number): void {
    this.#renewal.at -= seconds;
  }

  validate(check: Check): void {
    for (const ts of this.#waiting) {
      const isReady = ts.state === State.WAITING && ts.waitingOn.size === 0;
      check(isReady, `"${ts.key}" waits for copies of its inputs, but is not ready`);
    }
  }

  /** Finds a receiver for each input that lacks a direct holder. Returns whether any copy is under way. */
  #assignInputs(ts: TaskState, requests: AcquireReplicasBatch): boolean {
    let isAny = false;
    for (const dts of ts.dependencies.list) {
      if (!isClosedToPython(dts)) continue;
      if (this.asked.receiverOf(dts) === undefined) {
        const receiver = this.#chooseReceiver(dts);
        if (receiver === undefined) continue;
        this.asked.set(dts, receiver, dts.size);
        requests.add(receiver, dts);
      }
      isAny = true;
    }
    return isAny;
  }

  /** Returns the worker that uses the least memory; a paused one only if none is running. */
  #chooseReceiver(ts: TaskState): WorkerState | undefined {
    const m = this.#m;
    m.features.reachability.isFullyConnected(m.now); // expires old records of failed fetches
    const able = [...m.workers.values()].filter((ws) => this.#canTake(ws, ts));
    const running = able.filter(({ status }) => status === "running");
    const used = (ws: WorkerState) => memoryUsed(ws, m.memoryMeasure) + ws.incomingBytes;
    if (running.length === 0) return able[0];
    return running.reduce((least, ws) => used(ws) < used(least) ? ws : least);
  }

  #canTake(ws: WorkerState, ts: TaskState): boolean {
    const isBridge = ws.isOpenToPython && ws.pool.runtime !== "python";
    return isBridge && !ws.isExpired && stays(ws) && this.#m.features.reachability.canHave(ws, ts);
  }
}
