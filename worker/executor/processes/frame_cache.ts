/**
 * A task process's cache of large frames that many tasks use. A cached frame is not piped again. It is held
 * in shared memory, so tasks read or copy it as they would in a thread. The worker decides what is cached.
 */

import { processLedger } from "../../../runtime/memory/ledger.ts";
import { cacheBudget } from "../../../runtime/memory/policy.ts";
import { shared } from "../channel/batch_format.ts";

/**
 * A frame is cached when it is piped for the third time. Caching costs a copy, and most frames are used only
 * once or twice.
 */
const PIPED_TIMES = 3;
/** The part of the worker's cache budget that one process may take, since it has a limit of its own. */
const PART_PER_PROCESS = 1 / 4;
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

/** Returns the cache size in bytes of a process whose limit is `memoryBytes`, or 0 for none. */
export function keptBytesOf(memoryBytes: number): number {
  return cacheBudget(memoryBytes || Infinity) * PART_PER_PROCESS;
}

/** The worker's side: tracks which frames one process has cached. */
export class PipedFrames {
  readonly #piped = new WeakMap<Uint8Array, Piped>();
  readonly #kept = new Set<Piped>();
  readonly #dropped: number[] = [];
  readonly #unregister = processLedger.register(this);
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
      if (
        !isThere && ++known.times >= PIPED_TIMES &&
        known.bytes <= Math.min(this.#room, processLedger.cacheRoom)
      ) {
        known.number = ++this.#lastNumber;
        this.#room -= known.bytes;
        processLedger.addCached(known.bytes);
        this.#kept.add(known);
      }
      numbers.push(known.number);
      return isThere ? NOT_PIPED : frame;
    });
    return [piped, { numbers, dropped: this.#dropped.splice(0) }];
  }

  /** Called periodically: drops frames that no task has used for a while. */
  poll(): void {
    for (const known of this.#kept) if (++known.unusedPolls >= UNUSED_POLLS) this.#drop(known);
  }

  /** Drops all frames. */
  shed(): void {
    for (const known of this.#kept) this.#drop(known);
  }

  /** Returns the cache's budget; called when the process has ended. */
  close(): void {
    this.shed();
    this.#unregister();
  }

  #drop(known: Piped): void {
    this.#kept.delete(known);
    this.#dropped.push(known.number);
    this.#room += known.bytes;
    processLedger.addCached(-known.bytes);
    known.number = known.times = 0;
  }
}

/** The task process's side: holds the cached frames. */
export class KeptFrames {
  readonly #kept = new Map<number, SharedArrayBuffer>();

  /** Applies the cache instructions, and returns the batch's large frames with placeholders filled in. */
  complete(piped: readonly ArrayBuffer[], { numbers, dropped }: CacheUpdate): ArrayBufferLike[] {
    for (const number of dropped) {
      processLedger.noteDropped(this.#kept.get(number)?.byteLength ?? 0);
      this.#kept.delete(number);
    }
    return piped.map((buffer, i) => {
      const number = numbers[i] ?? 0;
      const kept = this.#kept.get(number);
      if (kept === undefined && number > 0) this.#kept.set(number, shared(new Uint8Array(buffer)));
      return kept ?? buffer;
    });
  }
}
