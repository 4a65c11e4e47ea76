/**
 * Large frames that a process keeps, because task after task takes them. They are piped no more, and lie in
 * shared memory there: so tasks read or copy them as in a thread. The worker decides what is kept.
 *
 * @module
 */

import { collectGarbage } from "../../../internal/v8/garbage.ts";
import { noteDropped } from "../../../internal/v8/shared_memory.ts";
import { shared } from "../channel/packing.ts";

/** A frame is kept when it is piped this often. To keep it costs a copy, and most are used once or twice. */
const PIPED_TIMES = 3;
/** Part of the memory limit that one process keeps at most, and that all of a worker do, … */
const PART_OF_ONE = 1 / 16;
const PART_OF_ALL = 1 / 4;
/** … unless that leaves each less than this. Also what each keeps without a limit. */
const USUAL_BYTES = 256 * 2 ** 20;
/** Looks after which a frame is dropped that no task took. None is dropped for another: it might be next. */
const UNUSED_LOOKS = 10;

/** In place of a frame that the process has. */
const NOT_PIPED = new Uint8Array(0);

/** What a batch of tasks says about kept frames. */
export interface Keeping {
  /** For each of its large frames, the number under which it is kept; 0 if it is not. */
  readonly numbers: readonly number[];
  /** Frames that are dropped before. */
  readonly dropped: readonly number[];
}

/** What the worker knows of a frame. It does not refer to it, or a result that is freed would stay. */
interface Piped {
  readonly bytes: number;
  times: number;
  number: number;
  unusedLooks: number;
}

/** Returns the bytes that each of `processes` may keep, given their memory limit; that is 0 for none. */
export function keptBytesOf(memoryBytes: number, processes: number): number {
  if (memoryBytes === 0) return USUAL_BYTES;
  return Math.min(memoryBytes * PART_OF_ONE, Math.max(memoryBytes * PART_OF_ALL / processes, USUAL_BYTES));
}

/** The worker's end: knows which frames one process keeps. */
export class PipedFrames {
  readonly #piped = new WeakMap<Uint8Array, Piped>();
  readonly #kept = new Set<Piped>();
  readonly #dropped: number[] = [];
  #room: number;
  #lastNumber = 0;

  /** @param keptBytes Bytes that the process may keep. */
  constructor(keptBytes: number) {
    this.#room = keptBytes;
  }

  /** Whether the process has frames that are dropped here. The next batch tells it. */
  get hasDropped(): boolean {
    return this.#dropped.length > 0;
  }

  /** Returns what is piped for the large frames of a batch, and what the batch says about them. */
  pipe(frames: readonly Uint8Array[]): [piped: readonly Uint8Array[], keeping?: Keeping] { // hot: per batch
    if (frames.length === 0 && !this.hasDropped) return [frames];
    const numbers: number[] = [];
    const piped = frames.map((frame) => {
      const known = this.#piped.get(frame) ?? { bytes: frame.length, times: 0, number: 0, unusedLooks: 0 };
      this.#piped.set(frame, known);
      known.unusedLooks = 0;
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

  /** Called at regular intervals: drops frames that no task took for a while. */
  look(): void {
    for (const known of this.#kept) {
      if (++known.unusedLooks < UNUSED_LOOKS) continue;
      this.#kept.delete(known);
      this.#dropped.push(known.number);
      this.#room += known.bytes;
      known.number = known.times = 0;
    }
  }
}

/** The end of the process. */
export class KeptFrames {
  readonly #kept = new Map<number, SharedArrayBuffer>();

  /** Returns the large frames of a batch, given what was piped for them. */
  complete(piped: readonly ArrayBuffer[], { numbers, dropped }: Keeping): ArrayBufferLike[] {
    for (const number of dropped) {
      noteDropped(this.#kept.get(number)?.byteLength ?? 0);
      this.#kept.delete(number);
    }
    if (dropped.length > 0) collectGarbage(); // it counts towards the limit of the process
    return piped.map((buffer, i) => {
      const number = numbers[i] ?? 0;
      const kept = this.#kept.get(number);
      if (kept === undefined && number > 0) this.#kept.set(number, shared(new Uint8Array(buffer)));
      return kept ?? buffer;
    });
  }
}
