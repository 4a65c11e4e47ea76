/**
 * Retries tasks whose inputs were skipped for a cache entry that then proved damaged or gone. The scheduler
 * frees the inputs of a failed task, so a retry runs them again, and this time they are needed.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { ClientReport } from "../../protocol/messages/streams/scheduler_to_client.ts";
import { LOST_ENTRY_CODE } from "../../protocol/messages/types/cached_tasks.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";

/**
 * Milliseconds before a retry. A skipped input stays in memory while other tasks wait for it, and until then
 * the retry fails in the same way.
 */
const DELAY_MS = 250;
/** Number of times that one input may be skipped in vain. More means that workers see different folders. */
const SKIPS_MAX = 3;

/** Hides such failures from a client's Futures, which stay pending, and retries the tasks. */
export class LostEntries implements Disposable {
  readonly #clock: Clock;
  readonly #retry: (keys: readonly Key[]) => Promise<unknown>;
  readonly #failed = new Set<Key>();
  /** The markers that each input of a failed task has returned. */
  readonly #markers = new Map<string, Set<unknown>>();
  #cancelTimer: (() => void) | undefined = undefined;
  #isClosed = false;

  /** @param retry Asks the scheduler to run failed tasks again. */
  constructor(clock: Clock, retry: (keys: readonly Key[]) => Promise<unknown>) {
    this.#clock = clock;
    this.#retry = retry;
  }

  /** Returns whether a report is of such a failure. If so, the task will be retried. */
  intercept(report: ClientReport): boolean { // hot: per task
    if (report.op !== "task-erred") return false;
    const { code, task, input, marker } = decodeError(report.exception).fields ?? {};
    // The keys differ if a task has only passed on the error of another one. A retry would not help then.
    if (code !== LOST_ENTRY_CODE || task !== (report.blame?.path[0] ?? report.key)) return false;
    const markers = this.#markers.get(`${input} ${task}`) ?? new Set();
    this.#markers.set(`${input} ${task}`, markers.add(marker));
    if (markers.size > SKIPS_MAX) return false;
    this.#schedule([report.key]);
    return true;
  }

  #schedule(keys: readonly Key[]): void {
    if (this.#isClosed) return;
    for (const key of keys) this.#failed.add(key);
    this.#cancelTimer ??= this.#clock.timer(DELAY_MS, () => {
      const due = [...this.#failed];
      this.#failed.clear();
      this.#cancelTimer = undefined;
      this.#retry(due).catch(() => this.#schedule(due)); // the connection broke
    });
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
  }
}
