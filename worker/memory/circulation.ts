/**
 * Memory *circulates* while results go to disk, and new ones get their buffers
 * (`docs/decisions/0157-memory-circulates.md`). The process then keeps its size with few collections of
 * garbage, each of which takes those buffers away.
 *
 * @module
 */

import type { MemoryThresholds } from "./memory_pressure.ts";

/** It ends after so many looks without scarce memory, or without reuse. */
const LASTING_LOOKS = 10;
/** Maximum number of looks between two collections: nobody knows what garbage tasks have left. */
const UNCOLLECTED_LOOKS_MAX = 30;
/** After so many looks without reuse, garbage is collected as usual: the next task may need the room. */
const UNUSED_LOOKS_MAX = 3;
/** Part of the limit that must be left for results. With less, each new one would go to disk. */
const RESULTS_SHARE_MIN = 0.2;

/** Bytes of a worker at one look. */
export interface MemoryUse {
  /** Its part of the process. */
  readonly used: number;
  /** Of that, results. */
  readonly results: number;
  /** Of that, buffers that wait for new results. */
  readonly spares: number;
  /** Of that, results that only a collection frees. */
  readonly garbage: number;
  /** All spare buffers that were ever taken. */
  readonly reused: number;
}

/** Tells whether the memory of a worker circulates, and what keeps it doing so. */
export class Circulation {
  readonly #limit: number;
  readonly #thresholds: MemoryThresholds;
  readonly #looksSince = { scarce: Infinity, reuse: Infinity };
  #reused = 0;
  #reusedAtCollection = 0;
  #target = Infinity;

  /** For a worker that may use `limit` bytes. */
  constructor(limit: number, thresholds: MemoryThresholds) {
    this.#limit = limit;
    this.#thresholds = thresholds;
  }

  /** Whether memory circulates. */
  get isOn(): boolean {
    return this.#target < Infinity;
  }

  /** Bytes of results beyond which each new one sends an old one to disk; `Infinity` if none circulates. */
  get target(): number {
    return this.#target;
  }

  /** Whether scarce memory is no reason to collect garbage, so many looks after the last collection. */
  skipsCollection(looks: number): boolean {
    return this.isOn && this.#looksSince.reuse < UNUSED_LOOKS_MAX && looks < UNCOLLECTED_LOOKS_MAX;
  }

  /**
   * Whether work should wait for the disk if so many bytes are neither spare nor garbage. That wait ends
   * when results are written. One for the size of the process ends only with a collection.
   */
  isTooFull(liveBytes: number): boolean {
    const { spill, pause } = this.#thresholds;
    return this.isOn && liveBytes > this.#limit * (spill + pause) / 2;
  }

  /** Called at each look at the memory. */
  look({ used, results, spares, garbage, reused }: MemoryUse): void {
    const { target, spill } = this.#thresholds;
    const since = this.#looksSince;
    since.scarce = used > this.#limit * spill ? 0 : since.scarce + 1;
    since.reuse = reused > this.#reused ? 0 : since.reuse + 1;
    this.#reused = reused;
    const unmanaged = Math.max(used - results - spares - garbage, 0);
    // A worker whose memory does not circulate swings between these two. With less, more would go to disk.
    const room = (this.#limit * Math.min(target, spill) + this.#limit * spill) / 2 - unmanaged;
    const isRecent = Math.max(since.scarce, since.reuse) < LASTING_LOOKS;
    const isMostlyReused = garbage <= spares + reused - this.#reusedAtCollection;
    this.#target = isRecent && isMostlyReused && room >= this.#limit * RESULTS_SHARE_MIN ? room : Infinity;
  }

  /** Garbage is being collected, and the spare buffers with it. */
  noteCollection(): void {
    this.#reusedAtCollection = this.#reused;
  }
}
