/**
 * Polls the process's memory usage for one worker, and reacts by spilling, collecting garbage and pausing.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { onCollected } from "../../internal/v8/garbage_collection.ts";
import { addToProcessLimit, processMemoryLimit } from "../../internal/process_memory_limit.ts";
import { bytesText } from "../../internal/units.ts";
import { type MemoryThresholds, pressureResponse } from "./memory_pressure.ts";
import { ReadThrottle } from "./read_throttle.ts";

const logger = getLogger("distributed.worker.memory");

/** Number of memory checks after which a paused worker resumes if it has nothing left to free. */
const STUCK_CHECKS = 30;
/** Number of memory checks without any change after which a worker counts as idle. */
const SETTLING_CHECKS = 30;
/**
 * Number of memory checks between garbage collections on an idle worker. Collecting at every check would use
 * a third of a core.
 */
const QUIET_CHECKS = 100;
/** Maximum number of memory checks for which a garbage collection is delayed. */
const MAX_DELAY_CHECKS = 10;
/**
 * A garbage collection is no longer delayed once garbage amounts to this fraction of the memory that is left
 * below the `terminate` threshold.
 */
const GARBAGE_SHARE = 1 / 3;
/** Memory growth below this fraction of the memory limit counts as no change. */
const QUIET_GROWTH = 0.01;
/** New results totalling this fraction of the limit trigger an early memory check. */
const UNSEEN_SHARE = 0.02;

/** Summary of the results that a worker has in memory. */
export interface ResultsInMemory {
  /** Total size in bytes. */
  readonly nbytes: number;
  /** Whether any of them can still be spilled or freed while the worker is paused. */
  readonly mayLeave: boolean;
}

/** Dependencies and settings of a {@linkcode MemoryMonitor}. */
export interface MemoryMonitorParts {
  readonly clock: Clock;
  /** The worker's memory limit, in bytes. */
  readonly limit: number;
  /** The fractions of the limit at which to spill, pause and terminate. */
  readonly thresholds: MemoryThresholds;
  /** Milliseconds between checks. */
  readonly intervalMs: number;
  /** Returns the process's memory usage, in bytes. */
  readonly used: () => number;
  /**
   * Returns the bytes that `collect` would free: results dropped by any worker on this thread, plus this
   * worker's spare buffers.
   */
  readonly dropped: () => number;
  /** Triggers a garbage collection on this thread. */
  readonly collect: (isPaused: boolean) => void;
  /** Spills `nbytes` of results to disk; undefined if spilling is off. */
  readonly evict: ((nbytes: number) => void) | undefined;
  /** Whether any task is running. */
  readonly isBusy: () => boolean;
  /** Describes the results currently in memory. */
  readonly results: () => ResultsInMemory;
  /** Called when memory is low, to free memory in other threads. */
  readonly onLowMemory: () => void;
  /** Returns free heap memory to the OS. The process may grow by `room` bytes while doing so. */
  readonly trim: (room: number) => void;
  /** Called to pause or resume the worker. */
  readonly onPause: (isPaused: boolean) => void;
}

/** Checks memory usage periodically until it is disposed of. */
export class MemoryMonitor implements Disposable {
  /** Holds back disk reads while memory usage is at the pause threshold. */
  readonly reads: ReadThrottle;
  readonly #parts: MemoryMonitorParts;
  readonly #stops: readonly (() => void)[];
  /** Headroom in bytes before the nanny kills the process; undefined if no trimming is needed. */
  #trimRoom: number | undefined = undefined;
  #isPaused = false;
  /** Number of consecutive memory checks at which the worker was paused with nothing left to free. */
  #idleChecks = 0;
  /**
   * The memory usage, in bytes, at the time when the worker had nothing left to free. The system allocator
   * retains memory that JavaScript has freed, so this usage will not drop by waiting. Most of that memory can
   * be reused for new results.
   */
  #stuck = 0;
  /** Memory usage at the last check, and whether it was growing. */
  #last = { share: Infinity, wasGrowing: false };
  /** Memory usage and result bytes when the worker was last active, and the number of checks since. */
  #quiet = { share: 0, results: 0, checks: 0 };
  /** Number of checks since the last garbage collection. */
  #checksSinceCollection = Infinity;
  /** Bytes of new results since `noteResults` last read the memory usage. */
  #unseen = 0;

  /** Starts the periodic checks. */
  constructor(parts: MemoryMonitorParts) {
    this.#parts = parts;
    this.reads = new ReadThrottle((reading) => !this.#wouldPauseWith(reading), parts.intervalMs);
    this.#stops = [
      addToProcessLimit(parts.limit),
      parts.clock.every(parts.intervalMs, () => this.#check()),
      onCollected(() => this.#trimRoom !== undefined && parts.trim(this.#trimRoom)),
    ];
  }

  /**
   * Records the size of new results, and checks memory early if they may require a pause. The next periodic
   * check could be too late, because each thread can produce 1 GB/s.
   */
  noteResults(nbytes: number): void { // hot: per batch
    const { limit } = this.#parts;
    if (this.#isPaused || (this.#unseen += nbytes) < limit * UNSEEN_SHARE) return;
    this.#unseen = 0;
    if (this.#wouldPauseWith(0)) this.#check();
  }

  #wouldPauseWith(moreBytes: number): boolean {
    const { limit, thresholds } = this.#parts;
    return pressureResponse(this.#share() + moreBytes, limit, thresholds, this.#stuck).isPaused;
  }

  /** Returns this worker's share of `nbytes`, in proportion to the limits of all workers in the process. */
  #share(nbytes = this.#parts.used()): number {
    return nbytes * this.#parts.limit / (processMemoryLimit[0] as number);
  }

  #check(): void {
    const { limit, thresholds, evict, dropped, onLowMemory, onPause } = this.#parts;
    const share = this.#share();
    const isHigh = share > limit * thresholds.pause;
    if (isHigh) this.#countIdleCheck(share);
    else this.#stuck = Math.min(this.#stuck, share); // not 0, or a brief dip would cause another pause
    const relief = pressureResponse(share, limit, thresholds, this.#stuck, this.#growthTo(share));
    // Results that were already dropped will be freed by the next garbage collection, so subtract their size
    // from the amount to spill. If the worker is pausing, spill the full amount.
    const excess = relief.isPaused ? relief.evict : relief.evict - Math.floor(this.#share(dropped()));
    if (excess > 0) evict?.(excess);
    const isLow = relief.evict > 0 || relief.isPaused;
    this.#checksSinceCollection++;
    if (!isLow) this.#quiet.checks = 0;
    else if (this.#countLowMemoryCheck(share)) {
      if (relief.evict === 0 || !this.#mayDelayCollection(share)) this.#collect(relief.isPaused);
      onLowMemory();
    }
    const mayTrim = isLow && this.#quiet.checks <= QUIET_CHECKS;
    this.#trimRoom = mayTrim ? limit * thresholds.terminate - share : undefined;
    this.reads.recheck();
    if (relief.isPaused === this.#isPaused) return;
    this.#isPaused = relief.isPaused;
    const at = `Worker is at ${Math.round(100 * share / limit)}% memory usage`;
    const sizes = `Process memory: ${bytesText(share)} -- Worker memory limit: ${bytesText(limit)}`;
    if (relief.isPaused) {
      logger.warning(`${at}. Pausing worker.  ${sizes}${evict === undefined ? NO_DISK : ""}`);
    } else logger.warning(`${at}${isHigh ? NOTHING_TO_FREE : ""}. Resuming worker. ${sizes}`);
    onPause(relief.isPaused);
  }

  /** Returns the memory growth since the last check, in bytes; 0 for an isolated jump. */
  #growthTo(share: number): number {
    const { share: before, wasGrowing } = this.#last;
    const growth = Math.max(share - before, 0);
    // Memory stops growing during a pause, but will grow again afterwards, so it still counts as growing.
    const isGrowing = growth > this.#parts.limit * QUIET_GROWTH || (wasGrowing && this.#isPaused);
    this.#last = { share, wasGrowing: isGrowing };
    return wasGrowing ? growth : 0;
  }

  /**
   * Whether a garbage collection can be delayed until more results are spilled. Delaying saves time, because
   * a collection costs the same regardless of how much it frees.
   */
  #mayDelayCollection(share: number): boolean {
    const { limit, thresholds, evict, results, dropped } = this.#parts;
    if (evict === undefined || !results().mayLeave) return false;
    const room = limit * Math.min(thresholds.terminate, 1) - share;
    return this.#checksSinceCollection < MAX_DELAY_CHECKS && dropped() < room * GARBAGE_SHARE;
  }

  #collect(isPaused: boolean): void {
    this.#checksSinceCollection = 0;
    this.#parts.collect(isPaused);
  }

  #countIdleCheck(share: number): void {
    const { isBusy, results } = this.#parts;
    if (!this.#isPaused || isBusy() || results().mayLeave) this.#idleChecks = 0;
    else if (++this.#idleChecks >= STUCK_CHECKS) this.#stuck = share;
  }

  /** Records a check at which memory is low. Returns whether to collect garbage. */
  #countLowMemoryCheck(share: number): boolean {
    const { limit, isBusy, results } = this.#parts;
    const { nbytes } = results();
    if (isBusy() || nbytes !== this.#quiet.results || share > this.#quiet.share + limit * QUIET_GROWTH) {
      this.#quiet = { share, results: nbytes, checks: 0 };
    }
    const checks = this.#quiet.checks++;
    return checks < SETTLING_CHECKS || checks % QUIET_CHECKS === 0;
  }

  /** Stops the checks, and releases all waiting reads. */
  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop();
    this.reads[Symbol.dispose]();
  }
}

const NOTHING_TO_FREE = ", but has nothing left to free";
const NO_DISK =
  ". Results can't be written to disk: give --local-directory FOLDER, and Deno --allow-write=FOLDER";
