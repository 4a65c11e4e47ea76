/**
 * Triggers garbage collection between tasks. V8 does not know the worker's memory limit, and lets a heap grow
 * to four times its live size, so tasks that each fit in memory could exceed the limit in sequence. V8 also
 * frees one task's large buffers only after the next task has allocated its own.
 *
 * @module
 */

import { collectGarbageSync } from "../../../../internal/v8/garbage_collection.ts";
import { droppedBytes } from "../../../../internal/v8/shared_memory.ts";
import type { TaskSettings } from "../../task_settings.ts";

/** A task shorter than 10 ms is assumed to need little memory. */
const SHORT_MS = 10;
/**
 * Minimum growth of off-heap buffers, in bytes, that triggers a collection. V8 frees buffers by itself from
 * about 64 MiB. Collecting sooner would slow down tasks that use arrays of a few MB.
 */
const BUFFER_BYTES_MIN = 96 * 2 ** 20;
/** Minimum growth in bytes that justifies a collection, even under memory pressure. */
const SCARCE_BYTES_MIN = 32 * 2 ** 20;
/** Fraction of the memory limit that the process should stay below. By default, a worker pauses there. */
const SCARCE_SHARE = 0.8;

/** Captured at load time, because tasks can replace it. */
const { memoryUsage } = Deno;

type Settings = Pick<TaskSettings, "garbageBytes" | "nthreads">;

/** Bytes used by the thread's heap, by its off-heap buffers, and by the whole process. */
type Sizes = Record<"heap" | "buffers" | "process", number>;

/** Watches the memory of one thread, and decides when to collect garbage. */
export class GcTrigger {
  readonly #settings: Settings;
  readonly #processLimit: ArrayLike<number>;
  readonly #measure: () => Sizes;
  /** The smallest sizes since the last collection between two tasks. */
  #least: Sizes = { heap: 0, buffers: 0, process: 0 };

  /**
   * @param processLimit See `processMemoryLimit`. Default: none.
   * @param measure Returns the sizes now.
   */
  constructor(
    settings: Settings,
    processLimit: ArrayLike<number> = [0],
    measure: () => Sizes = measureSizes,
  ) {
    this.#settings = settings;
    this.#processLimit = processLimit;
    this.#measure = measure;
  }

  /**
   * Collects garbage before a task if there is a lot. `longestMs` is the longest recent run of its function.
   */
  beforeTask(longestMs: number): void { // hot: per task
    const { garbageBytes } = this.#settings;
    if (longestMs < SHORT_MS || garbageBytes === 0) return;
    const growth = this.#growth();
    // A collection takes longer the more data is live, as in an actor, so the threshold grows with the heap.
    const most = Math.max(garbageBytes, this.#least.heap / 2);
    const hasMuch = growth.heap > most || growth.buffers > Math.max(most, BUFFER_BYTES_MIN);
    if (!hasMuch && !this.#wouldBeScarce(growth, droppedBytes())) return;
    collectGarbageSync();
    this.#least = this.#measure();
  }

  /**
   * Collects garbage to free a task's arguments, if its serialized result may not fit in memory beside them.
   * `ms` is the time that it took to decode the arguments.
   */
  beforeResult(ms: number): void { // hot: per task
    if (ms < SHORT_MS || this.#settings.garbageBytes === 0) return;
    if (this.#wouldBeScarce(this.#growth())) collectGarbageSync();
  }

  #growth(): Sizes {
    const sizes = this.#measure();
    for (const name of ["heap", "buffers", "process"] as const) {
      this.#least[name] = Math.min(this.#least[name], sizes[name]);
      sizes[name] -= this.#least[name];
    }
    return sizes;
  }

  /**
   * Whether the process would come close to its memory limit if every thread of this worker grew by half of
   * `growth`, which is this thread's own memory growth.
   *
   * @param dropped Bytes of shared memory that this thread has dropped. They alone never trigger a
   * collection, as the worker may still hold them.
   */
  #wouldBeScarce(growth: Sizes, dropped = 0): boolean {
    const own = growth.heap + growth.buffers;
    if (own <= Math.max(SCARCE_BYTES_MIN, this.#least.heap / 2)) return false;
    const expected = this.#settings.nthreads * (own + Math.min(dropped, growth.process)) / 2;
    const used = this.#least.process + growth.process;
    return used + expected > (this.#processLimit[0] || Infinity) * SCARCE_SHARE;
  }
}

function measureSizes(): Sizes {
  const { heapUsed, external, rss } = memoryUsage();
  return { heap: heapUsed, buffers: external, process: rss };
}
