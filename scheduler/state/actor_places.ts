/**
 * Where actors are. An actor stays where it is made, so they are spread, wherever their inputs are.
 *
 * @module
 */

import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Counts the actors of each worker, from their placement until they are forgotten. */
export class ActorPlaces {
  readonly #workers = new Map<TaskState, WorkerState>();
  readonly #counts = new WeakMap<WorkerState, number>();

  /** Returns the worker with the fewest actors; of equal ones the one with least to do. */
  fewest(candidates: Iterable<WorkerState>): WorkerState | null {
    let found: WorkerState | null = null;
    for (const ws of candidates) {
      if (found === null || (this.#countOf(ws) - this.#countOf(found) || ws.busy - found.busy) < 0) {
        found = ws;
      }
    }
    return found;
  }

  /** Notes that a worker is to make an actor, perhaps in place of another worker. */
  add(ts: TaskState, ws: WorkerState): void {
    this.delete(ts);
    this.#workers.set(ts, ws);
    this.#counts.set(ws, this.#countOf(ws) + 1);
  }

  /** Forgets an actor, if it was placed. */
  delete(ts: TaskState): void {
    const ws = this.#workers.get(ts);
    if (ws === undefined) return;
    this.#workers.delete(ts);
    this.#counts.set(ws, this.#countOf(ws) - 1);
  }

  #countOf(ws: WorkerState): number {
    return this.#counts.get(ws) ?? 0;
  }
}
