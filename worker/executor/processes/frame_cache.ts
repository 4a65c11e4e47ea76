/**
 * A task process's cache of large frames that many tasks use. A cached frame is not piped again. It is held
 * in shared memory, so tasks read or copy it as they would in a thread. The worker decides what is cached.
 *
 * @module
 */

import { collectGarbage } from "../../../internal/v8/garbage_collection.ts";
import { noteDropped } from "../../../internal/v8/shared_memory.ts";
import { shared } from "../channel/batch_format.ts";

/**
 * A frame is cached when it is piped for the third time. Caching costs a copy, and most frames are used only
 * once or twice.
 */
const PIPED_TIMES = 3;
/**
 * Maximum cache size as a fraction of the memory limit: for one process, and for all processes of a worker.
 */
const FRACTION_PER_PROCESS = 1 / 16;
const FRACTION_PER_WORKER = 1 / 4;
/**
 * Cache size per process in bytes if there is no memory limit. With a limit, `FRACTION_PER_WORKER` never
 * reduces a process's cache below this size.
 */
const DEFAULT_BYTES = 256 * 2 ** 20;
/**
 * Number of polls after which an unused frame is dropped. A cached frame is never evicted to make room for
 * another, because the next task may need it.
 */
const UNUSED_POLLS = 10;

/** Placeholder for a frame that the process has cached. */
const NOT_PIPED = new Uint8Array(0);

/** The cache instructions that accompany a batch of tasks. */
export interface CacheUpdate {
  /** For each large frame of the batch, its cache id; 0 if it is not cached. */
  readonly numbers: readonly number[];
  /** Cache ids of the frames to drop first. */
  readonly dropped: readonly number[];
}

/**
 * The worker's record of a piped frame. It must not refer to the frame, or a released result would stay in
 * memory.
 */
interface Piped {
  readonly bytes: number;
  times: number;
  number: number;
  unusedPolls: number;
}

/**
 * Returns the cache size in bytes for each of `processes` processes. `memoryBytes` is their limit, or 0 for
 * none.
 */
export function keptBytesOf(memoryBytes: number, processes: number): number {
  if (memoryBytes === 0) return DEFAULT_BYTES;
  return Math.min(
    memoryBytes * FRACTION_PER_PROCESS,
    Math.max(memoryBytes * FRACTION_PER_WORKER / processes, DEFAULT_BYTES),
  );
}

/** The worker's side: tracks which frames one process has cached. */
export class PipedFrames {
  readonly #piped = new WeakMap<Uint8Array, Piped>();
  readonly #kept = new Set<Piped>();
  readonly #dropped: number[] = [];
  #room: number;
  #lastNumber = 0;

  /** @param keptBytes Cache size of the process, in bytes. */
  constructor(keptBytes: number) {
    this.#room = keptBytes;
  }

  /** Whether the process has yet to be notified of dropped frames. The next batch does that. */
  get hasDropped(): boolean {
    return this.#dropped.length > 0;
  }

  /**
   * Replaces a batch's cached frames by placeholders. Returns the frames to pipe, and the cache instructions.
   */
  // hot: per batch
  pipe(frames: readonly Uint8Array[]): [piped: readonly Uint8Array[], update?: CacheUpdate] {
    if (frames.length === 0 && !this.hasDropped) return [frames];
    const numbers: number[] = [];
    const piped = frames.map((frame) => {
      const known = this.#piped.get(frame) ?? { bytes: frame.length, times: 0, number: 0, unusedPolls: 0 };
      this.#piped.set(frame, known);
      known.unusedPolls = 0;
      const isThere = known.number > 0;
      if (!isThere && ++known.times >= PIPED_TIMES && known.bytes <= this.#room) {
        known.number = ++this.#lastNumber;
        this.#room -= known.bytes;
        this.#kept.add(known);
      }
      numbers.push(known.number);
      return isThere ? NOT_PIPED : frame;
    });
    return [piped, { numbers, dropped: this.#dropped.splice(0) }];
  }

  /** Called periodically: drops frames that no task has used for a while. */
  poll(): void {
    for (const known of this.#kept) {
      if (++known.unusedPolls < UNUSED_POLLS) continue;
      this.#kept.delete(known);
      this.#dropped.push(known.number);
      this.#room += known.bytes;
      known.number = known.times = 0;
    }
  }
}

/** The task process's side: holds the cached frames. */
export class KeptFrames {
  readonly #kept = new Map<number, SharedArrayBuffer>();

  /** Applies the cache instructions, and returns the batch's large frames with placeholders filled in. */
  complete(piped: readonly ArrayBuffer[], { numbers, dropped }: CacheUpdate): ArrayBufferLike[] {
    for (const number of dropped) {
      noteDropped(this.#kept.get(number)?.byteLength ?? 0);
      this.#kept.delete(number);
    }
    if (dropped.length > 0) collectGarbage(); // dropped frames count towards the memory limit
    return piped.map((buffer, i) => {
      const number = numbers[i] ?? 0;
      const kept = this.#kept.get(number);
      if (kept === undefined && number > 0) this.#kept.set(number, shared(new Uint8Array(buffer)));
      return kept ?? buffer;
    });
  }
}
