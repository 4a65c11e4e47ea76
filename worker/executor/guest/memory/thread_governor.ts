/**
 * The memory governor's part in an executor thread or task process. Only a thread itself can collect its
 * garbage and drop its caches, so it applies the policy (`runtime/memory/policy.ts`) between tasks, before
 * it copies a large value, and when a long task asks for it.
 */

import { setTimeout } from "node:timers";
import type { Ledger } from "../../../../runtime/memory/ledger.ts";
import {
  admission,
  hasDroppedEnough,
  hasGrownEnough,
  headroom,
  IDLE_MS,
  isAboutToPause,
  nativeBudget,
  PATIENCE_MS,
  prefersDisk,
  readAheadBudget,
  Stall,
  STEP_BYTES,
  urgencyOf,
} from "../../../../runtime/memory/policy.ts";
import { doesNotFit } from "../../../../runtime/memory/does_not_fit.ts";
import type { DescribeNeed } from "../../../../runtime/memory/task_memory.ts";
import { bytesText } from "../../../../internal/units.ts";
import {
  collectGarbage,
  collectGarbageSync,
  onCollected,
} from "../../../../internal/v8/garbage_collection.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import type { Slots } from "../../channel/slots.ts";
import type { TaskRun } from "../task/task_run.ts";

/** Minimum milliseconds between two measurements of memory. Less work than that allocates little. */
export const MEASURE_MS = 10;
/** Room that a growing task must leave, for its next batch, and for what collecting and trimming allocate. */
const RESERVE_BYTES = 40 * 2 ** 20;

// Captured at load time, because tasks can replace them.
const { memoryUsage } = Deno;
const { wait } = Atomics;
const { min } = Math;
const now = performance.now.bind(performance);
const CAN_TRIM = Deno.build.os === "linux";
const sleeper = new Int32Array(new SharedArrayBuffer(4));

/** What a task needs memory for. */
export interface Need {
  /** A clause for the error, with the size. */
  readonly text: string;
  /** The bytes that the task would hold in an otherwise idle process, with the originals of its copies. */
  readonly totalBytes: number;
}

/** Governs the memory of one thread. */
export class ThreadGovernor {
  /** The accounts of the process. */
  readonly ledger: Ledger;
  readonly #threads: number;
  readonly #slots: Slots;
  /** The smallest sizes of the heap and of the buffers since the last collection between two tasks. */
  #least = { heap: 0, buffers: 0 };
  /** Those sizes after the last collection within the running task, if there was one. */
  #live: { heap: number; buffers: number } | undefined = undefined;
  /** The ledger's count of dropped bytes at the last collection. */
  #collected: number;
  #measuredAt = 0;
  #checkedAt = 0;
  /** Bytes that may still be copied without measuring again. */
  #allowed = 0;
  /** When the thread last ran out of tasks; undefined if no timer waits for it to stay idle. */
  #idleSince: number | undefined = undefined;

  /**
   * @param threads Number of threads that run tasks in this process.
   * @param slots Tells whether a task that waits for room must stop.
   */
  constructor(ledger: Ledger, threads: number, slots: Slots) {
    this.#slots = slots;
    this.ledger = ledger;
    this.#threads = threads;
    this.#collected = ledger.dropped;
    onCollected(() => this.#collected = ledger.dropped);
  }

  /** Collects the garbage of earlier tasks if there is a lot. `time` is `performance.now()`. */
  betweenTasks(time: number, isIdle = false): void { // hot: per task
    this.#live = undefined;
    if (time - this.#measuredAt < MEASURE_MS && !isIdle) return;
    this.#measuredAt = time;
    const { heapUsed, external, rss } = memoryUsage();
    this.#least = { heap: min(this.#least.heap, heapUsed), buffers: min(this.#least.buffers, external) };
    if (this.#hasGrown(heapUsed + external, rss)) {
      collectGarbageSync();
      const after = memoryUsage();
      this.#least = { heap: after.heapUsed, buffers: after.external };
    } else if (hasDroppedEnough(this.ledger, rss, this.#dropped, isIdle)) {
      collectGarbage(urgencyOf(this.#dropped, false));
    }
  }

  /** Bytes that the process has dropped since this thread's last collection. */
  get #dropped(): number {
    return this.ledger.dropped - this.#collected;
  }

  /** Frees the decoded arguments of a task if they are large, before its result is serialized. */
  afterCall(): void {
    const { heapUsed, external, rss } = memoryUsage();
    if (this.#hasGrown(heapUsed + external, rss)) collectGarbageSync();
  }

  get readAheadBytes(): number {
    return readAheadBudget(this.ledger.limit, this.#threads);
  }

  get prefersDisk(): boolean {
    return prefersDisk(this.ledger, memoryUsage().rss);
  }

  get nativeBytes(): number {
    return nativeBudget(this.ledger.limit, this.#threads);
  }

  /** See `TaskMemory.check`. `caller` returns the running task. */
  // hot: per batch
  duringTask(caller: () => TaskRun | undefined, nbytes: number, describe: DescribeNeed): void {
    if (nbytes < STEP_BYTES && now() - this.#checkedAt < MEASURE_MS) return;
    let { heapUsed, external, rss } = memoryUsage();
    const isTight = isAboutToPause(this.ledger, rss + nbytes, this.#threads);
    if (isTight && this.#hasGrown(heapUsed + external, rss, this.#live)) {
      collectGarbageSync();
      ({ heapUsed, external, rss } = memoryUsage());
      this.#live = { heap: heapUsed, buffers: external };
    }
    // A task with less than half of the memory may not be the cause, and would succeed if it ran alone.
    const totalBytes = heapUsed + external + nbytes;
    const isCause = rss + nbytes + RESERVE_BYTES > this.ledger.killBytes &&
      totalBytes > this.ledger.capacity / 2;
    const run = isCause ? caller() : undefined;
    if (run !== undefined) {
      this.#allowed = -1;
      this.makeRoom(run, nbytes + RESERVE_BYTES, () => ({ text: describe(totalBytes), totalBytes }));
    }
    this.#checkedAt = now();
  }

  #hasGrown(own: number, used: number, { heap, buffers } = this.#least): boolean {
    const thread = { growth: own - heap - buffers, liveHeap: heap, threads: this.#threads };
    return hasGrownEnough(this.ledger, used, thread);
  }

  /** Collects in a moment if the thread is still idle then, and results were dropped. */
  whenIdle(isIdle: () => boolean): void {
    const hasTimer = this.#idleSince !== undefined;
    this.#idleSince = now();
    const check = () => {
      const left = (this.#idleSince as number) + IDLE_MS - now();
      if (left > 0) return void setTimeout(check, left).unref();
      this.#idleSince = undefined;
      if (isIdle()) this.betweenTasks(now(), true);
    };
    if (!hasTimer) check();
  }

  /** Follows a collection of the main thread. Under memory pressure, also drops the caches. */
  onRequest(isTight: boolean): void {
    if (!isTight) return this.betweenTasks(now(), true);
    this.ledger.shed();
    collectGarbage(urgencyOf(this.#dropped, false));
  }

  /** Whether there is room to hold a copy of `nbytes` beside the original. */
  mayCopy(nbytes: number): boolean { // hot: per task
    return nbytes < STEP_BYTES || nbytes <= headroom(this.ledger, memoryUsage().rss, this.#threads);
  }

  /** Frees a result that was written to disk. `malloc` keeps the memory of small buffers until a trim. */
  afterWriting(): void {
    const before = memoryUsage();
    collectGarbageSync();
    const goal = before.rss - (before.external - memoryUsage().external) / 2;
    this.ledger.wantsTrim = CAN_TRIM && memoryUsage().rss > goal + STEP_BYTES;
    for (const until = now() + IDLE_MS; this.ledger.wantsTrim && now() < until;) {
      if (memoryUsage().rss <= goal) break;
      wait(sleeper, 0, 0, MEASURE_MS);
    }
    this.ledger.wantsTrim = false;
  }

  /**
   * Blocks until the process has room for `nbytes` more, or can free no more memory.
   *
   * @throws {RangeError} If the allocation would get the process killed.
   */
  makeRoom(run: TaskRun, nbytes: number, describe: () => Need): void { // hot: per input
    if ((this.#allowed -= nbytes) >= 0) return;
    const { ledger } = this;
    const wanted = nbytes + (this.#allowed = STEP_BYTES);
    const demand = memoryUsage().rss + wanted;
    if (demand <= ledger.killBytes && (demand <= ledger.pauseBytes || !ledger.mayFree)) return;
    const { text, totalBytes } = describe();
    ledger.addWanted(wanted);
    ledger.setBusy(false);
    const isAdmitted = this.#awaitRoom(run, wanted, totalBytes <= ledger.capacity);
    ledger.setBusy(true);
    ledger.addWanted(-wanted);
    if (isAdmitted) return;
    this.#allowed = 0;
    const need = `${text}, and its process already uses ${bytesText(memoryUsage().rss)}`;
    throw doesNotFit(`Task "${keyText(run.key)}"`, need, ledger.limit);
  }

  /**
   * Returns whether `wanted` bytes may be allocated. A task that `fitsAlone` is not refused while other tasks
   * or the disk are still at work, however long they take. No task is refused before the main thread has
   * collected its garbage, which a busy machine can delay.
   */
  #awaitRoom({ slot }: TaskRun, wanted: number, fitsAlone: boolean): boolean {
    const { ledger } = this;
    const stall = new Stall();
    let used = memoryUsage().rss;
    let collections = ledger.collections;
    for (let isFirst = true; !this.#slots.mustStop(slot); isFirst = false) {
      if (used + wanted > ledger.killBytes) ledger.shed();
      if (isFirst || this.#dropped > 0) collectGarbageSync();
      else wait(sleeper, 0, 0, MEASURE_MS);
      used = memoryUsage().rss;
      const awaitsOthers = fitsAlone && (ledger.isSpilling || ledger.busyThreads > 0);
      if (awaitsOthers && used + wanted > ledger.killBytes) stall.restart(now(), used);
      const stalledMs = stall.msAt(now(), used);
      if (stalledMs < PATIENCE_MS / 2) collections = ledger.collections;
      const verdict = admission(ledger, used + wanted, ledger.mayFree, stalledMs);
      if (verdict === "admit") return true;
      // The first collection may have begun too early.
      if (verdict === "refuse" && (collections === 0 || ledger.collections >= collections + 2)) return false;
    }
    return used + wanted <= ledger.killBytes;
  }
}
