/**
 * Decides which tasks of a graph can be skipped. A result is needed if user code requested it, or if a needed
 * task without an entry takes it.
 */

import type { GraphRow } from "../../../../protocol/messages/types/cached_tasks.ts";

/** What this thread has learned about one graph. It looks up each entry once, and only on demand. */
export class NeededTasks {
  readonly #rows: readonly GraphRow[];
  readonly #has: (entry: string) => Promise<boolean>;
  /** By row: whether the task's function must be called, so that the task needs its inputs. */
  readonly #runs = new Map<number, boolean>();

  /** @param has Whether the cache has an entry. */
  constructor(rows: readonly GraphRow[], has: (entry: string) => Promise<boolean>) {
    this.#rows = rows;
    this.#has = has;
  }

  /**
   * Whether one of these tasks needs its inputs. The search follows dependents without an entry until it
   * reaches a requested result. It uses an explicit stack, because chains can be very long.
   */
  async isNeededBy(dependents: readonly number[]): Promise<boolean> {
    const path = [{ row: -1, untried: dependents.values() }];
    for (let last = path.at(-1); last !== undefined; last = path.at(-1)) {
      const row = last.untried.next().value;
      if (row === undefined) {
        path.pop();
        if (path.length > 0) this.#runs.set(last.row, false);
        continue;
      }
      const [entry, next] = this.#rows[row] as GraphRow;
      if (!this.#runs.has(row)) {
        if (entry !== null && await this.#has(entry)) this.#runs.set(row, false);
        else if (next === null) this.#runs.set(row, true);
        else path.push({ row, untried: next.values() });
      }
      if (this.#runs.get(row) !== true) continue;
      for (const step of path.slice(1)) this.#runs.set(step.row, true);
      return true;
    }
    return false;
  }
}
