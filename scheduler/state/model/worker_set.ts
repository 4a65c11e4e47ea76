/**
 * Workers of a pool that have something in common.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Pool } from "./pool.ts";
import type { WorkerState } from "./worker_state.ts";

/**
 * A set of workers that is asked several times for each task. So each worker has a mark for each set that it
 * is in.
 */
export class WorkerSet extends Set<WorkerState> {
  readonly #pool: Pool;
  readonly #mark: number;

  /** @param mark A power of two, another one for each set of the pool. */
  constructor(pool: Pool, mark: number) {
    super();
    this.#pool = pool;
    this.#mark = mark;
  }

  override has(ws: WorkerState): boolean { // hot: per task
    return (ws.marks & this.#mark) !== 0 && ws.pool === this.#pool;
  }

  override add(ws: WorkerState): this { // hot: per task
    if (this.has(ws)) return this;
    assert(ws.pool === this.#pool, "A worker is of another pool");
    ws.marks |= this.#mark;
    return super.add(ws);
  }

  override delete(ws: WorkerState): boolean { // hot: per task
    if (!this.has(ws)) return false;
    ws.marks &= ~this.#mark;
    return super.delete(ws);
  }

  override clear(): void {
    for (const ws of this) this.delete(ws);
  }
}
