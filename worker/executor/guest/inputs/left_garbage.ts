/**
 * Garbage that tasks leave in the heap of their thread. V8 knows nothing of the worker's memory limit, and
 * lets a heap grow to four times what was alive in it. So tasks that fit one by one would exceed the limit.
 * And it frees the large buffers of one task only when the next has made its own.
 *
 * @module
 */

import { collectAtOnce } from "../../../../internal/v8/garbage.ts";
import { droppedBytes } from "../../../../internal/v8/shared_memory.ts";
import type { TaskRules } from "../../channel/task_rules.ts";

/** Milliseconds below which a task is taken to need little memory. */
const SHORT_MS = 10;
/** V8 frees buffers by itself from some 64 MiB on. To do that sooner slows tasks with arrays of a few MB. */
const BUFFER_BYTES_MIN = 96 * 2 ** 20;
/** Fewer bytes are not worth a collection, however scarce memory is. */
const SCARCE_BYTES_MIN = 32 * 2 ** 20;
/** Part of the memory limit that the process is to stay below. By default its worker pauses there. */
const SCARCE_SHARE = 0.8;

/** A copy, because tasks can replace it. */
const { memoryUsage } = Deno;

type Rules = Pick<TaskRules, "garbageBytes" | "nthreads">;

/** Bytes of the thread's heap, of its buffers, which are outside of it, and of the whole process. */
type Sizes = Record<"heap" | "buffers" | "process", number>;

/** Watches the memory of one thread. */
export class LeftGarbage {
  readonly #rules: Rules;
  readonly #processLimit: ArrayLike<number>;
  readonly #measure: () => Sizes;
  /** The smallest sizes since the last collection between two tasks. */
  #least: Sizes = { heap: 0, buffers: 0, process: 0 };

  /**
   * @param processLimit See `processMemoryLimit`. Default: none.
   * @param measure Returns the sizes now.
   */
  constructor(rules: Rules, processLimit: ArrayLike<number> = [0], measure: () => Sizes = measureSizes) {
    this.#rules = rules;
    this.#processLimit = processLimit;
    this.#measure = measure;
  }

  /** Collects it, if there is much, before a task whose function has taken up to `longestMs`. */
  beforeTask(longestMs: number): void { // hot: per task
    const { garbageBytes } = this.#rules;
    if (longestMs < SHORT_MS || garbageBytes === 0) return;
    const growth = this.#growth();
    // A collection takes the longer the more is alive, as in an actor.
    const most = Math.max(garbageBytes, this.#least.heap / 2);
    const hasMuch = growth.heap > most || growth.buffers > Math.max(most, BUFFER_BYTES_MIN);
    if (!hasMuch && !this.#wouldBeScarce(growth, droppedBytes())) return;
    collectAtOnce();
    this.#least = this.#measure();
  }

  /** Frees arguments that took `ms` to decode, if a copy of the result may not fit beside them. */
  beforeResult(ms: number): void { // hot: per task
    if (ms < SHORT_MS || this.#rules.garbageBytes === 0) return;
    if (this.#wouldBeScarce(this.#growth())) collectAtOnce();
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
   * Whether memory would be scarce if each thread of this worker grew by half as much as this one has.
   *
   * @param dropped Bytes of shared memory. They alone are no reason: the worker may still have them.
   */
  #wouldBeScarce(growth: Sizes, dropped = 0): boolean {
    const own = growth.heap + growth.buffers;
    if (own <= Math.max(SCARCE_BYTES_MIN, this.#least.heap / 2)) return false;
    const expected = this.#rules.nthreads * (own + Math.min(dropped, growth.process)) / 2;
    const used = this.#least.process + growth.process;
    return used + expected > (this.#processLimit[0] || Infinity) * SCARCE_SHARE;
  }
}

function measureSizes(): Sizes {
  const { heapUsed, external, rss } = memoryUsage();
  return { heap: heapUsed, buffers: external, process: rss };
}
