/**
 * Tracks threads whose task was abandoned. Most exit when asked to. Deno can't stop a thread that is in a
 * synchronous call, so such a thread counts as lost until the call returns.
 */

import { getLogger } from "../../../runtime/config/logging.ts";
import type { Entry } from "../supervisor/records.ts";
import type { ExecutorThread } from "./executor_thread.ts";

const logger = getLogger("distributed.worker.executor");

/**
 * Milliseconds after which a thread that was asked to exit, and has not, counts as lost. A thread that was
 * merely slow can still exit later.
 */
const END_MS = 500;

/** A thread whose task was abandoned. */
interface Abandoned {
  /** Describes the task for log lines, such as `task "x-1"`. */
  readonly task: string;
  readonly key: string;
  /** `performance.now()` when the task was cancelled or timed out. */
  readonly since: number;
  /** `performance.now()` when the thread was asked to end. */
  readonly askedAt: number;
  /** Fires when the thread counts as lost; undefined afterwards. */
  timer: ReturnType<typeof setTimeout> | undefined;
}

/** Threads that were asked to end, and threads that were lost. */
export class AbandonedThreads {
  readonly #threads = new Map<ExecutorThread, Abandoned>();
  readonly #onLost: (thread: ExecutorThread, task: string) => void;

  /** `onLost` is called when a thread does not exit in time. Its `task` describes what blocks the thread. */
  constructor(onLost: (thread: ExecutorThread, task: string) => void) {
    this.#onLost = onLost;
  }

  /** Number of threads that were asked to exit, and don't count as lost yet. */
  get leavingCount(): number {
    return this.#threads.size - this.lostCount;
  }

  /** Number of lost threads. */
  get lostCount(): number {
    let count = 0;
    for (const { timer } of this.#threads.values()) if (timer === undefined) count++;
    return count;
  }

  /** The tasks of lost threads. Maps each task's key to the seconds since it should have stopped. */
  get lost(): Map<string, number> {
    const lost = new Map<string, number>();
    const now = performance.now();
    for (const { key, since, timer } of this.#threads.values()) {
      if (timer === undefined) lost.set(key, (now - since) / 1000);
    }
    return lost;
  }

  /** Asks a thread to exit, because its task should have stopped `seconds` ago. */
  addTask(thread: ExecutorThread, { request: { key }, stopReason }: Entry, seconds: number): void {
    const what = `${stopReason === "timeout" ? "timed out" : "was cancelled"} ${seconds.toFixed(1)} s ago`;
    logger.warning(`Task "${key}" ${what} and still runs: replacing thread ${thread.number}`);
    this.#add(thread, `task "${key}"`, key, seconds);
  }

  /** Asks an unresponsive thread, which starts none of its tasks, to exit. */
  addUnresponsive(thread: ExecutorThread): void {
    logger.warning(
      `Thread ${thread.number} is blocked and starts no task, ` +
        `perhaps because of a timer that a task left behind: replacing it`,
    );
    this.#add(thread, "code left by a task", "(left behind by a task)", 0);
  }

  #add(thread: ExecutorThread, task: string, key: string, seconds: number): void {
    const timer = setTimeout(() => {
      abandoned.timer = undefined;
      this.#onLost(thread, task);
    }, END_MS);
    const askedAt = performance.now();
    const abandoned: Abandoned = { task, key, since: askedAt - seconds * 1000, askedAt, timer };
    this.#threads.set(thread, abandoned);
    thread.close();
  }

  /** Forgets a thread that has ended. Returns whether it was an abandoned thread. */
  remove(thread: ExecutorThread): boolean {
    const abandoned = this.#threads.get(thread);
    if (abandoned === undefined) return false;
    this.#threads.delete(thread);
    clearTimeout(abandoned.timer);
    if (abandoned.timer === undefined) {
      const seconds = (performance.now() - abandoned.askedAt) / 1000;
      logger.info(
        `Thread ${thread.number} has ended after all, ${
          seconds.toFixed(1)
        } s after ${abandoned.task} was abandoned`,
      );
    }
    return true;
  }

  /** Terminates all abandoned threads, as far as Deno can. */
  async close(): Promise<void> {
    const threads = [...this.#threads];
    this.#threads.clear();
    for (const [, { timer }] of threads) clearTimeout(timer);
    await Promise.all(threads.map(([thread]) => thread.terminate()));
  }
}
