/**
 * Finds tasks that wait for an abstract resource on one worker while another has it to spare. Dask counts
 * only threads, so sixteen tasks with the same input may all queue for the one GPU of the worker that holds
 * the input.
 *
 * @module
 */

import { canRunElsewhere } from "../placement/unreachable_inputs.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { noteRecall } from "../model/stealing_costs.ts";
import { secondsForResources } from "../placement/placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import { Demand } from "../model/load/resource_demand.ts";
import type { TaskState } from "../model/task_state.ts";
import { type Thief, Thieves } from "../placement/thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";

/**
 * A task moves only if it would start at least this number of seconds earlier. A smaller gain is not worth
 * the messages.
 */
const GAIN_MIN = 0.05;
/** The scan of a worker's tasks stops after this number of consecutive tasks that are not worth moving. */
const STAYS_MAX = 32;
/**
 * Maximum cost of one scan, in {@linkcode Thieves.steps}. The next scan starts with the remaining workers.
 */
const STEPS_MAX = 100_000;

/** One scan of the workers of a pool whose tasks need more resources than they have. */
export class ResourceScan {
  /** Time at which a task that was not moved may become worth moving, if nothing else happens. */
  nextAt = Infinity;
  readonly #m: SchedulerMachine;
  /** The workers on which no task waits for a resource. Only these may steal tasks in this scan. */
  readonly #thieves: Thieves;
  /** Resource demand that each overclaimed worker would have after the planned moves. */
  readonly #kept = new Map<WorkerState, Demand>();

  constructor(m: SchedulerMachine, { running, overclaimed }: Pool) {
    this.#m = m;
    this.#thieves = new Thieves(m, running.values().filter((ws) => !overclaimed.has(ws)));
    for (const ws of overclaimed) this.#kept.set(ws, this.#demandAfterRecalls(ws));
  }

  /** Cost of the scan so far. */
  get steps(): number {
    return this.#thieves.steps;
  }

  /** Whether the scan has used up its budget. */
  get isOver(): boolean {
    return this.steps >= STEPS_MAX;
  }

  /** Returns a worker's demand without its recently recalled tasks, which are counted for their thieves. */
  #demandAfterRecalls(ws: WorkerState): Demand {
    const kept = new Demand(ws.claims?.demand);
    for (const ts of this.#thieves.expectFrom(ws)) {
      kept.remove(ws.claims?.tasks.get(ts) ?? {});
      this.nextAt = this.#m.now;
    }
    return kept;
  }

  /**
   * Returns up to `most` tasks that a worker should give back, in their order, and marks them as recalled.
   */
  tasksToMove(ws: WorkerState, most: number): TaskState[] {
    const m = this.#m;
    const kept = this.#kept.get(ws);
    if (kept === undefined || ws.claims === null) return [];
    const chosen: TaskState[] = [];
    const tasks = [...ws.claims.tasks.keys()];
    // Newest first, because older tasks may have started.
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

  /** Whether a task would start clearly earlier on `thief` than behind the `others` on its own worker. */
  #gains(ts: TaskState, ws: WorkerState, others: Demand, thief: Thief): boolean {
    const m = this.#m;
    const wait = secondsForResources(m, ts, ws, others);
    if (wait === 0) return false;
    const lack = thief.startOf(ts) + GAIN_MIN - wait;
    if (lack < 0 && (m.reach.isFullyConnected(m.now) || canRunElsewhere(m, ts, ws))) return true;
    // Scan again later: the wait keeps growing if the task that holds the resource is waiting for this one.
    if (Number.isFinite(lack)) this.nextAt = Math.min(this.nextAt, m.now + lack);
    return false;
  }
}
