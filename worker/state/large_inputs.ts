/**
 * Large results that tasks with the executor take as inputs. They must be in memory together, and many of
 * them may come from disk. So few tasks that need others are handed out ahead, see `feed_ahead.ts`.
 *
 * @module
 */

import type { TaskState } from "./task_state.ts";

/**
 * Bytes from which inputs are large, one alone or those of a task together. A task that adds fewer always has
 * room: as many as are handed out at a time fit into memory.
 */
const LARGE = 1 << 18;
/** Smaller inputs never count: to note them would slow down merges of thousands. */
const TINY = 1024;
/** Beyond these bytes of large inputs, a task that adds more waits until a thread is free for it. */
const AHEAD_BYTES = 64 << 20;

/** What tasks hold of a result. */
interface Use {
  readonly nbytes: number;
  /** Number of tasks. */
  count: number;
}

/** The large inputs of the tasks that the executor has. */
export class LargeInputs {
  readonly #uses = new Map<TaskState, Use>();
  readonly #byTask = new Map<TaskState, readonly TaskState[]>();
  #nbytes = 0;

  /** Whether a thread's queue may have `ts`, too. What others in it take as well costs nothing more. */
  haveRoomFor(ts: TaskState): boolean { // hot: per task
    const least = leastOf(ts);
    let added = 0;
    for (const input of ts.dependencies) {
      if (input.nbytes < least || this.#uses.has(input)) continue;
      added += input.nbytes;
      if (added >= LARGE && this.#nbytes + added > AHEAD_BYTES) return false;
    }
    return true;
  }

  /** The executor gets `ts`. */
  add(ts: TaskState): void { // hot: per task
    const least = leastOf(ts);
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

  /** The executor has `ts` no more, or it goes on outside the slots. */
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

/** Returns the bytes from which an input of a task counts as large: the more it has, the fewer. */
function leastOf({ dependencies: { length } }: TaskState): number { // hot: per task
  return length <= 1 ? LARGE : Math.max(LARGE / length, TINY);
}
