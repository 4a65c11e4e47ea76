/** A set of workers with a fast membership test. */

import { assert } from "../../../internal/assert.ts";
import type { Pool } from "./worker_pool.ts";
import type { WorkerState } from "./worker_state.ts";

/**
 * A subset of a pool's workers. Membership is tested several times per task, so each worker has one bit for
 * each set that it is in.
 */
export class WorkerSet extends Set<WorkerState> {
  readonly #pool: Pool;
  readonly #mark: number;

  /** @param mark The bit for this set: a power of two that is unique within the pool. */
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
    assert(ws.pool === this.#pool, "Cannot add a worker to a set of another pool");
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
