/**
 * Watches the memory of this process for one worker.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { onCollected } from "../../internal/v8/garbage.ts";
import { addToProcessLimit, processMemoryLimit } from "../../internal/process_limit.ts";
import { bytesText } from "../../internal/units.ts";
import { type MemoryThresholds, reliefFor } from "./memory_pressure.ts";
import { ReadGate } from "./read_gate.ts";

const logger = getLogger("distributed.worker.memory");

/** Looks after which a paused worker that can free nothing more goes on. */
const PATIENCE = 30;
/** Looks without any change after which a worker is idle. */
const SETTLING_LOOKS = 30;
/** An idle worker collects garbage once in this many looks. At each look it would take a third of a core. */
const QUIET_LOOKS = 100;
/** Maximum number of looks for which a collection of garbage is put off. */
const MAX_DELAY_LOOKS = 10;
/** It is not put off if garbage takes this part of the room that is left until the worker's end. */
const GARBAGE_SHARE = 1 / 3;
/** Growth, as a part of the limit, that counts as no change. */
const QUIET_GROWTH = 0.01;
/** New results, as a part of the limit, after which the memory is read before the next look is due. */
const UNSEEN_SHARE = 0.02;

/** The results that a worker has in memory. */
export interface ResultsInMemory {
  /** Their bytes. */
  readonly nbytes: number;
  /** Whether some may leave it while the worker is paused. */
  readonly mayLeave: boolean;
}

/** What a {@linkcode MemoryGuard} is made with. */
export interface MemoryGuardParts {
  /** Time. */
  readonly clock: Clock;
  /** Bytes that the worker may use. */
  readonly limit: number;
  /** When something is to be done. */
  readonly thresholds: MemoryThresholds;
  /** Milliseconds between two looks. */
  readonly intervalMs: number;
  /** Bytes that the process uses. */
  readonly used: () => number;
  /** Bytes that `collect` would free: dropped results of all workers of this thread, and own spares. */
  readonly dropped: () => number;
  /** Has the garbage of this thread collected. */
  readonly collect: (isPaused: boolean) => void;
  /** Writes results to disk; absent if there is none. */
  readonly evict: ((nbytes: number) => void) | undefined;
  /** Whether tasks run. */
  readonly isBusy: () => boolean;
  /** What is in memory now. */
  readonly results: () => ResultsInMemory;
  /** Frees memory elsewhere. */
  readonly onScarce: () => void;
  /** Gives memory that is free back to the system. For that the process may grow by `room` bytes. */
  readonly trim: (room: number) => void;
  /** Stops beginning tasks, or goes on. */
  readonly onPause: (isPaused: boolean) => void;
}

/** Looks at the memory again and again, until it is disposed. */
export class MemoryGuard implements Disposable {
  /** Has reads from disk wait while memory is so scarce that the worker pauses. */
  readonly reads: ReadGate;
  readonly #parts: MemoryGuardParts;
  readonly #stops: readonly (() => void)[];
  /** Bytes until a nanny ends the process; undefined if there is no reason to trim. */
  #trimRoom: number | undefined = undefined;
  #isPaused = false;
  /** Looks since nothing was left that could be freed. */
  #idleLooks = 0;
  /**
   * Bytes that the process went on using then. Most of them are free for new results: the system's allocator
   * keeps what JavaScript gives back. So there is no use in waiting for them.
   */
  #stuck = 0;
  /** Bytes at the last look, and whether they had grown until then. */
  #last = { share: Infinity, wasGrowing: false };
  /** The sizes when the worker was last active, and the looks since. */
  #quiet = { share: 0, results: 0, looks: 0 };
  /** Looks since it last had garbage collected. */
  #looksSinceCollection = Infinity;
  /** Bytes of new results since `noteResults` last read the memory. */
  #unseen = 0;

  /** Begins to look. */
  constructor(parts: MemoryGuardParts) {
    this.#parts = parts;
    this.reads = new ReadGate((reading) => !this.#wouldPauseWith(reading), parts.intervalMs);
    this.#stops = [
      addToProcessLimit(parts.limit),
      parts.clock.every(parts.intervalMs, () => this.#look()),
      onCollected(() => this.#trimRoom !== undefined && parts.trim(this.#trimRoom)),
    ];
  }

  /** Notes bytes of new results, and pauses at once if that is due: threads can make a GB a second each. */
  noteResults(nbytes: number): void { // hot: per batch
    const { limit } = this.#parts;
    if (this.#isPaused || (this.#unseen += nbytes) < limit * UNSEEN_SHARE) return;
    this.#unseen = 0;
    if (this.#wouldPauseWith(0)) this.#look();
  }

  #wouldPauseWith(moreBytes: number): boolean {
    const { limit, thresholds } = this.#parts;
    return reliefFor(this.#share() + moreBytes, limit, thresholds, this.#stuck).isPaused;
  }

  /** Returns this worker's part of bytes of the whole process, by default of those that it uses. */
  #share(nbytes = this.#parts.used()): number {
    return nbytes * this.#parts.limit / (processMemoryLimit[0] as number);
  }

  #look(): void {
    const { limit, thresholds, evict, dropped, onScarce, onPause } = this.#parts;
    const share = this.#share();
    const isHigh = share > limit * thresholds.pause;
    if (isHigh) this.#countIdleLook(share);
    else this.#stuck = Math.min(this.#stuck, share); // not 0, or a short dip would cost another pause
    const relief = reliefFor(share, limit, thresholds, this.#stuck, this.#growthTo(share));
    // What was dropped goes with the next collection. In a pause there is no time to wait and see.
    const excess = relief.isPaused ? relief.evict : relief.evict - Math.floor(this.#share(dropped()));
    if (excess > 0) evict?.(excess);
    const isScarce = relief.evict > 0 || relief.isPaused;
    this.#looksSinceCollection++;
    if (!isScarce) this.#quiet.looks = 0;
    else if (this.#countScarceLook(share)) {
      if (relief.evict === 0 || !this.#mayDelayCollection(share)) this.#collect(relief.isPaused);
      onScarce();
    }
    const mayTrim = isScarce && this.#quiet.looks <= QUIET_LOOKS;
    this.#trimRoom = mayTrim ? limit * thresholds.terminate - share : undefined;
    this.reads.look();
    if (relief.isPaused === this.#isPaused) return;
    this.#isPaused = relief.isPaused;
    const at = `Worker is at ${Math.round(100 * share / limit)}% memory usage`;
    const sizes = `Process memory: ${bytesText(share)} -- Worker memory limit: ${bytesText(limit)}`;
    if (relief.isPaused) {
      logger.warning(`${at}. Pausing worker.  ${sizes}${evict === undefined ? NO_DISK : ""}`);
    } else logger.warning(`${at}${isHigh ? NOTHING_TO_FREE : ""}. Resuming worker. ${sizes}`);
    onPause(relief.isPaused);
  }

  /** Returns the bytes by which memory has grown since the last look; 0 for a single jump. */
  #growthTo(share: number): number {
    const { share: before, wasGrowing } = this.#last;
    const growth = Math.max(share - before, 0);
    // A pause does not end the trend: it only interrupts it.
    const isGrowing = growth > this.#parts.limit * QUIET_GROWTH || (wasGrowing && this.#isPaused);
    this.#last = { share, wasGrowing: isGrowing };
    return wasGrowing ? growth : 0;
  }

  /**
   * Whether garbage can wait for that of further results that go to disk. A collection costs the same,
   * however much it frees (`docs/decisions/0109-fewer-collections.md`).
   */
  #mayDelayCollection(share: number): boolean {
    const { limit, thresholds, evict, results, dropped } = this.#parts;
    if (evict === undefined || !results().mayLeave) return false;
    const room = limit * Math.min(thresholds.terminate, 1) - share;
    return this.#looksSinceCollection < MAX_DELAY_LOOKS && dropped() < room * GARBAGE_SHARE;
  }

  #collect(isPaused: boolean): void {
    this.#looksSinceCollection = 0;
    this.#parts.collect(isPaused);
  }

  #countIdleLook(share: number): void {
    const { isBusy, results } = this.#parts;
    if (!this.#isPaused || isBusy() || results().mayLeave) this.#idleLooks = 0;
    else if (++this.#idleLooks >= PATIENCE) this.#stuck = share;
  }

  /** Counts a look at scarce memory. Returns whether garbage is to be collected. */
  #countScarceLook(share: number): boolean {
    const { limit, isBusy, results } = this.#parts;
    const { nbytes } = results();
    if (isBusy() || nbytes !== this.#quiet.results || share > this.#quiet.share + limit * QUIET_GROWTH) {
      this.#quiet = { share, results: nbytes, looks: 0 };
    }
    const looks = this.#quiet.looks++;
    return looks < SETTLING_LOOKS || looks % QUIET_LOOKS === 0;
  }

  /** Looks no more. */
  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop();
    this.reads[Symbol.dispose]();
  }
}

const NOTHING_TO_FREE = ", and has nothing that it could free";
const NO_DISK =
  ". Results can't be written to disk: give --local-directory FOLDER, and Deno --allow-write=FOLDER";
