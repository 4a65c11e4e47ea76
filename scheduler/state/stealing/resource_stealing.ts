/**
 * Finds tasks that wait for an abstract resource on one worker while another has it to spare. Dask counts
 * only threads, so sixteen tasks that take one input may share the one GPU of its holder
 * (`docs/decisions/0120-resources-are-balanced.md`).
 *
 * @module
 */

import { canRunElsewhere } from "../placement/detour.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { noteRecall } from "../model/moving_costs.ts";
import { secondsForResources } from "../placement/placement.ts";
import type { Pool } from "../model/pool.ts";
import { Demand } from "../model/resource_demand.ts";
import type { TaskState } from "../model/task_state.ts";
import { type Thief, Thieves } from "../placement/thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Seconds that a task must begin earlier to be moved. Less would not pay for the messages. */
const GAIN_MIN = 0.05;
/** After this many tasks in a row that would gain too little, the look at a worker ends. */
const STAYS_MAX = 32;
/** Steps after which a look ends (see {@linkcode Thieves.steps}). Other workers come first in the next. */
const STEPS_MAX = 100_000;

/** One look at the workers of a pool that have more tasks than resources for them. */
export class ResourceLook {
  /** When a task that stayed may be worth moving, if nothing happens until then. */
  nextAt = Infinity;
  readonly #m: SchedulerMachine;
  /** Workers where no task waits for a resource. The others get theirs when they have caught up. */
  readonly #thieves: Thieves;
  /** What each of the others would keep. */
  readonly #kept = new Map<WorkerState, Demand>();

  constructor(m: SchedulerMachine, { running, overclaimed }: Pool) {
    this.#m = m;
    this.#thieves = new Thieves(m, running.values().filter((ws) => !overclaimed.has(ws)));
    for (const ws of overclaimed) this.#kept.set(ws, this.#foresee(ws));
  }

  /** The work that it took so far. */
  get steps(): number {
    return this.#thieves.steps;
  }

  /** Whether it has taken long enough. */
  get isOver(): boolean {
    return this.steps >= STEPS_MAX;
  }

  /** Counts tasks where they will be, if their worker was asked for them just now. */
  #foresee(ws: WorkerState): Demand {
    const kept = new Demand(ws.claims?.demand);
    for (const ts of this.#thieves.expectFrom(ws)) {
      kept.remove(ws.claims?.tasks.get(ts) ?? {});
      this.nextAt = this.#m.now;
    }
    return kept;
  }

  /** Returns up to `most` tasks that a worker is to give back, in their order, and notes them as recalled. */
  tasksToMove(ws: WorkerState, most: number): TaskState[] {
    const m = this.#m;
    const kept = this.#kept.get(ws);
    if (kept === undefined || ws.claims === null) return [];
    const chosen: TaskState[] = [];
    const tasks = [...ws.claims.tasks.keys()];
    // The last ones first: the others may have begun.
    for (let stays = 0, ts = tasks.pop(); ts !== undefined; ts = tasks.pop()) {
      if (stays === STAYS_MAX || chosen.length === most || this.isOver) break;
      const thief = ws.recalled.has(ts) || ws.longRunning.has(ts) ? undefined : this.#thieves.best(ts);
      if (thief === undefined) continue;
      const needs = ws.claims.tasks.get(ts) ?? {};
      kept.remove(needs);
      if (!this.#gains(ts, ws, kept, thief)) {
        kept.add(needs);
        stays++;
        continue;
      }
      noteRecall(m, ts, thief.worker);
      this.#thieves.give(thief, ts);
      chosen.push(ts);
      stays = 0;
    }
    return chosen.reverse();
  }

  /** Whether a task would begin well earlier at `thief` than behind the `others` on its own worker. */
  #gains(ts: TaskState, ws: WorkerState, others: Demand, thief: Thief): boolean {
    const m = this.#m;
    const wait = secondsForResources(m, ts, ws, others);
    if (wait === 0) return false;
    const lack = thief.startOf(ts) + GAIN_MIN - wait;
    if (lack < 0 && (m.reach.isWhole(m.now) || canRunElsewhere(m, ts, ws))) return true;
    // Its wait grows if the holder of the resource does not end, which may be waiting for this very task.
    if (Number.isFinite(lack)) this.nextAt = Math.min(this.nextAt, m.now + lack);
    return false;
  }
}
