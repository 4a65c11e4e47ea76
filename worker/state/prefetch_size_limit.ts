/**
 * Limits task prefetching (see `prefetch_depth.ts`) by input size. The inputs of all tasks in the executor
 * must be in memory at once, and may have to be read from disk, so few tasks with distinct large inputs are
 * queued.
 */

import type { TaskState } from "./task_state.ts";

/**
 * Size in bytes from which a task's inputs count as large, singly or in total. A task whose new inputs are
 * smaller than this may always be queued, because even a full queue of such tasks fits in memory.
 */
const LARGE = 1 << 18;
/**
 * Inputs smaller than this many bytes are never tracked: that would slow down tasks with thousands of inputs.
 */
const TINY = 1024;
/**
 * Maximum total bytes of large inputs in the executor. A task whose inputs would exceed it is not queued
 * ahead of time, but waits until a thread is free.
 */
const AHEAD_BYTES = 64 << 20;

/** The size and reference count of one large input. */
interface Use {
  readonly nbytes: number;
  /** Number of tasks in the executor that use the input. */
  count: number;
}

/** Tracks the large inputs of the tasks in the executor. */
export class PrefetchSizeLimit {
  readonly #uses = new Map<TaskState, Use>();
  readonly #byTask = new Map<TaskState, readonly TaskState[]>();
  #nbytes = 0;

  /**
   * Whether `ts` may join the tasks in the executor. Inputs that it shares with them are counted once.
   *
   * @param limit Maximum bytes of all their inputs. Default: the limit for a task that would be queued.
   */
  haveRoomFor(ts: TaskState, limit: number = AHEAD_BYTES): boolean { // hot: per task
    const least = largeThresholdOf(ts);
    let added = 0;
    for (const input of ts.dependencies) {
      if (input.nbytes < least || this.#uses.has(input)) continue;
      added += input.nbytes;
      if (added >= LARGE && this.#nbytes + added > limit) return false;
    }
    return true;
  }

  /** Tracks the inputs of a task that is sent to the executor. */
  add(ts: TaskState): void { // hot: per task
    const least = largeThresholdOf(ts);
    let large: TaskState[] | undefined;
    for (const input of ts.dependencies) {
      if (input.nbytes < least) continue;
      (large ??= []).push(input);
      const use = this.#uses.get(input);
      if (use !== undefined) {
        use.count++;
        continue;
      }
      this.#uses.set(input, { nbytes: input.nbytes, count: 1 });
      this.#nbytes += input.nbytes;
    }
    if (large !== undefined) this.#byTask.set(ts, large);
  }

  /** Stops tracking the inputs of a task that has left the executor or seceded. */
  delete(ts: TaskState): void { // hot: per task
    if (this.#byTask.size === 0) return;
    for (const input of this.#byTask.get(ts) ?? []) {
      const use = this.#uses.get(input);
      if (use === undefined || --use.count > 0) continue;
      this.#uses.delete(input);
      this.#nbytes -= use.nbytes;
    }
    this.#byTask.delete(ts);
  }
}

/** Returns the size from which one of a task's inputs counts as large; lower for tasks with many inputs. */
function largeThresholdOf({ dependencies: { length } }: TaskState): number { // hot: per task
  return length <= 1 ? LARGE : Math.max(LARGE / length, TINY);
}
