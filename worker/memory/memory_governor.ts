/**
 * The owner of a worker process's memory. It measures the process, asks the policy
 * (`runtime/memory/policy.ts`) what to do, and does it: drop caches, spill, collect, trim, pause. Its part
 * in each executor thread is `worker/executor/guest/memory/thread_governor.ts`.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { type Ledger, processLedger } from "../../runtime/memory/ledger.ts";
import {
  admission,
  hasDroppedEnough,
  headroom,
  IDLE_MS,
  Ladder,
  type MemoryThresholds,
  Renewal,
  SIGNIFICANT_BYTES,
  Stall,
  STEP_BYTES,
  type Steps,
  urgencyOf,
} from "../../runtime/memory/policy.ts";
import { collectGarbage, onCollected } from "../../internal/v8/garbage_collection.ts";
import { sum } from "../../internal/sum.ts";
import { bytesText } from "../../internal/units.ts";
import { AdmissionQueue } from "./admission_queue.ts";
import { MallocTrimmer } from "./malloc_trimmer.ts";

const logger = getLogger("distributed.worker.memory");

const NOTHING_TO_FREE = ", but has nothing left to free";
const NO_DISK =
  ". Results can't be written to disk: give --local-directory FOLDER, and Deno --allow-write=FOLDER";

/** A worker, as the governor sees it. */
export interface GovernedWorker {
  readonly clock: Clock;
  /** Milliseconds between checks. */
  readonly intervalMs: number;
  /** The worker's memory limit in bytes; 0 for none. */
  readonly limit: number;
  /** The fractions of the limit at which to spill, pause and terminate. */
  readonly thresholds: MemoryThresholds;
  /**
   * Returns the size of the results in memory, whether any of them can still be spilled or released, and
   * whether some are being written to disk.
   */
  readonly results: () => {
    readonly nbytes: number;
    readonly mayLeave: boolean;
    readonly isSpilling?: boolean;
  };
  /** Spills `nbytes` of results to disk; undefined if spilling is off. */
  readonly evict: ((nbytes: number) => void) | undefined;
  /** Whether any task is running. */
  readonly isBusy: () => boolean;
  readonly askThreads: (isTight: boolean) => void;
  /** See `Executor.replaceIdle`. Default: the worker has no threads to replace. */
  readonly replaceIdle?: () => boolean;
  /** Called to pause or resume the worker. */
  readonly onPause: (isPaused: boolean) => void;
}

/** How a governor measures its process and frees its memory. */
export interface GovernedProcess {
  readonly ledger: Ledger;
  /** Returns the resident memory in bytes. */
  readonly used: () => number;
  readonly collect: (urgency: number) => void;
  readonly onCollected: (act: () => void) => () => void;
  /** Creates the trimmer. */
  readonly trimmer: (clock: Clock) => Pick<MallocTrimmer, "trim" | typeof Symbol.dispose>;
}

interface Member {
  readonly worker: GovernedWorker;
  readonly ladder: Ladder;
  isPaused: boolean;
}

/** Governs the memory of all workers in a process, which pool their limits. */
export class MemoryGovernor {
  /** Holds back large allocations until there is room for them. */
  readonly admissions: AdmissionQueue = new AdmissionQueue((nbytes) => this.#admits(nbytes));
  readonly #process: GovernedProcess;
  readonly #members = new Set<Member>();
  /** The clock of the checks, and their resources; undefined while the process has no worker. */
  #running: { readonly clock: Clock; readonly resources: DisposableStack } | undefined;
  /** The ledger's count of dropped bytes at the last collection. */
  #collected = 0;
  /** The ledger's count of dropped bytes at the last check, and the time when it last changed. */
  #dropped = { bytes: 0, at: 0 };
  /** The time since an allocation last found room, or since results last left memory. */
  readonly #stall = new Stall();
  readonly #renewal = new Renewal();
  /** Whether the last allocation found no room. */
  #isShort = false;
  /** Whether memory was tight at the last check. */
  #isTight = false;
  /** The smallest memory usage seen: the size of the idle process. */
  #leastUsed = Infinity;
  /** Bytes of new results since the memory usage was last measured. */
  #unseen = 0;

  constructor(process: GovernedProcess) {
    this.#process = process;
  }

  /** Bytes that the process can hold beyond its idle size before it is killed; `Infinity` without a nanny. */
  get capacity(): number {
    return this.#process.ledger.killBytes - (this.#leastUsed === Infinity ? 0 : this.#leastUsed);
  }

  /** Governs a worker until the result is disposed of. Dispose of it after the worker dropped its results. */
  add(worker: GovernedWorker): Disposable {
    const member = { worker, ladder: new Ladder(worker.thresholds), isPaused: false };
    this.#members.add(member);
    this.#leastUsed = Math.min(this.#leastUsed, this.#process.used());
    this.#configure();
    return { [Symbol.dispose]: () => this.#remove(member) };
  }

  #remove(member: Member): void {
    if (!this.#members.delete(member)) return;
    this.#configure();
    this.admissions.recheck();
    if (this.#garbage >= SIGNIFICANT_BYTES) this.#process.collect(Infinity); // there may be no further check
  }

  /** Publishes the limits, and restarts the checks at the shortest interval of any worker. */
  #configure(): void {
    const { ledger, used } = this.#process;
    const workers = Array.from(this.#members, ({ worker }) => worker);
    const total = (share: (thresholds: MemoryThresholds) => number) =>
      sum(workers, ({ limit, thresholds }) => limit && limit * share(thresholds)) || Infinity;
    ledger.publish({
      limit: total(() => 1),
      pauseBytes: total(({ pause }) => pause),
      killBytes: total(({ terminate }) => terminate),
    });
    this.#running?.resources.dispose();
    this.#running = undefined;
    const [quickest] = workers.sort((a, b) => a.intervalMs - b.intervalMs);
    if (quickest === undefined) return;
    const { clock, intervalMs } = quickest;
    const resources = new DisposableStack();
    const trimmer = resources.use(this.#process.trimmer(clock));
    const trim = () => trimmer.trim(ledger.killBytes - used());
    resources.defer(clock.every(intervalMs, () => {
      this.#check(clock.now());
      if (ledger.wantsTrim) trim();
    }));
    resources.defer(this.#process.onCollected(() => {
      this.#collected = ledger.dropped;
      ledger.collections++;
      if (this.#isTight) trim();
    }));
    ledger.collections++;
    this.#running = { clock, resources };
  }

  /** Size of the results that the workers with a limit have in memory. */
  get #results(): number {
    return sum([...this.#members], ({ worker }) => worker.limit > 0 ? worker.results().nbytes : 0);
  }

  /** Bytes that were dropped since the last collection. */
  get #garbage(): number {
    return this.#process.ledger.dropped - this.#collected;
  }

  /**
   * Records the size of new results, and checks early if they require a pause. The next periodic check could
   * be too late, because each thread can produce 1 GB/s.
   */
  noteResults(nbytes: number): void { // hot: per batch
    this.#renewal.noteTask();
    if ((this.#unseen += nbytes) < STEP_BYTES || this.#running === undefined) return;
    this.#unseen = 0;
    const isRunning = this.#members.values().some(({ isPaused }) => !isPaused);
    const { ledger, used } = this.#process;
    if (isRunning && used() > ledger.pauseBytes) this.#check(this.#running.clock.now());
  }

  /** Whether there is room to hold a copy of `nbytes` beside the original. */
  mayCopy(nbytes: number): boolean {
    return nbytes <= headroom(this.#process.ledger, this.#process.used());
  }

  /** Whether the main thread may allocate `nbytes`. It can't refuse, only wait while that helps. */
  #admits(nbytes: number): boolean {
    if (this.#running === undefined) return true;
    const { ledger, used } = this.#process;
    const [now, demand] = [this.#running.clock.now(), used() + nbytes];
    const awaitsDisk = demand > ledger.killBytes && ledger.isSpilling;
    if (!this.#isShort || awaitsDisk) this.#stall.restart(now, this.#results);
    this.#isShort = demand > ledger.pauseBytes;
    if (admission(ledger, demand, true, this.#stall.msAt(now, this.#results)) === "wait") return false;
    this.#stall.raise(this.#results);
    return true;
  }

  #check(now: number): void {
    const { ledger } = this.#process;
    const used = this.#process.used();
    this.#leastUsed = Math.min(this.#leastUsed, used);
    // Before the steps below, which lower the other terms but not `used`.
    const unmanaged = used - this.#results - ledger.cached - this.#garbage;
    const decided = this.#decide(now, used);
    const asks = (step: keyof Steps) => decided.some(([, steps]) => steps[step]);

    this.#isTight = asks("isTight");
    if (this.#isTight) ledger.shed();
    for (const [{ worker }, { spill }] of decided) {
      if (spill > 0) worker.evict?.(Math.ceil(spill * worker.limit / ledger.limit));
    }
    if (ledger.dropped !== this.#dropped.bytes) this.#dropped = { bytes: ledger.dropped, at: now };
    const isDue = hasDroppedEnough(ledger, used, this.#garbage, now - this.#dropped.at >= IDLE_MS);
    // The count of garbage misses what was still in use at the last collection, such as by a disk write.
    const mayRefuse = ledger.wanted > 0 && used + ledger.wanted > ledger.killBytes;
    if (isDue || mayRefuse || asks("collect")) {
      for (const { worker } of this.#members) worker.askThreads(this.#isTight);
      const isHeldUp = asks("pause") || ledger.wanted + this.admissions.wanted > 0;
      this.#process.collect(mayRefuse ? Infinity : urgencyOf(this.#garbage, isHeldUp));
    }
    // After a replacement, the next check shows whether a pause is still needed.
    const paused = this.#replaceIdle(unmanaged) ? [] : decided;
    for (const [member, { pause }] of paused) if (pause !== member.isPaused) this.#setPaused(member, used);

    ledger.mayFree = this.#garbage >= SIGNIFICANT_BYTES ||
      decided.some(([{ worker }]) => worker.evict !== undefined && worker.results().mayLeave);
    ledger.isSpilling = decided.some(([{ worker }]) => worker.results().isSpilling);
    ledger.capacity = this.capacity;
    if (used <= ledger.pauseBytes && this.admissions.wanted === 0) this.#isShort = false;
    this.admissions.recheck();
  }

  /** Replaces idle threads if spilling and collecting can't end the pressure. Returns whether it did. */
  #replaceIdle(unmanaged: number): boolean {
    const { limit } = this.#process.ledger;
    const workers = Array.from(this.#members, ({ worker }) => worker).filter((worker) => worker.limit > 0);
    const shares = workers.map(({ thresholds: { spill, pause, terminate } }) =>
      Math.min(spill, pause, terminate)
    );
    if (!this.#renewal.isDue(unmanaged, limit * Math.min(...shares))) return false;
    if (!workers.map((worker) => worker.replaceIdle?.()).includes(true)) return false;
    this.#renewal.noteDone(unmanaged);
    logger.info(`Replacing idle threads, because unmanaged memory has reached ${bytesText(unmanaged)}`);
    return true;
  }

  /** Returns the steps for each worker that has a limit. */
  #decide(now: number, used: number): (readonly [Member, Steps])[] {
    const { limit, wanted, cached } = this.#process.ledger;
    const limited = [...this.#members].filter(({ worker }) => worker.limit > 0);
    const process = {
      ...{ now, limit, used, results: this.#results },
      wanted: wanted + this.admissions.wanted,
      reclaimable: cached + this.#garbage,
    };
    return limited.map((member) => {
      const { results, isBusy } = member.worker;
      return [member, member.ladder.next({ ...process, mayLeave: results().mayLeave, isBusy: isBusy() })];
    });
  }

  /** Pauses a running worker, or resumes a paused one. */
  #setPaused(member: Member, used: number): void {
    const { limit, thresholds, evict, onPause } = member.worker;
    const share = used / this.#process.ledger.limit;
    const at = `Worker is at ${Math.round(100 * share)}% memory usage`;
    const sizes = `Process memory: ${bytesText(share * limit)} -- Worker memory limit: ${bytesText(limit)}`;
    member.isPaused = !member.isPaused;
    logger.warning(
      member.isPaused
        ? `${at}. Pausing worker.  ${sizes}${evict === undefined ? NO_DISK : ""}`
        : `${at}${share > thresholds.pause ? NOTHING_TO_FREE : ""}. Resuming worker. ${sizes}`,
    );
    onPause(member.isPaused);
  }
}

/** The governor of this process. */
export const processGovernor: MemoryGovernor = new MemoryGovernor({
  ledger: processLedger,
  used: () => Deno.memoryUsage().rss,
  collect: collectGarbage,
  onCollected,
  trimmer: (clock) => new MallocTrimmer(clock),
});
