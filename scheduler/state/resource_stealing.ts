/**
 * Finds tasks that wait for an abstract resource on one worker while another has it to spare. Dask counts
 * only threads, so sixteen tasks that take one input may share the one GPU of its holder
 * (`docs/decisions/0120-resources-are-balanced.md`).
 *
 * @module
 */

import { canRunElsewhere } from "./detour.ts";
import type { SchedulerMachine } from "./machine.ts";
import { levelOf } from "./moving_costs.ts";
import { possibleWorkers } from "./placement.ts";
import type { Pool } from "./pool.ts";
import { Demand } from "./resource_demand.ts";
import type { TaskState } from "./task_state.ts";
import { earliest, isExpected, Thief } from "./thieves.ts";
import type { WorkerState } from "./worker_state.ts";

/** Seconds that a task must begin earlier to be moved. Less would not pay for the messages. */
const GAIN_MIN = 0.05;
/** Tasks of a worker that may stay, in a row, before the earlier ones are not looked at. */
const STAYS_MAX = 32;
/** Maximum number of pairs of a task and a worker that are compared in one look. */
const PAIRS_MAX = 100_000;

/** One look at the workers of a pool that have more tasks than resources for them. */
export class ResourceLook {
  /** Number of pairs of a task and a worker that were compared. */
  pairs = 0;
  readonly #m: SchedulerMachine;
  /** Workers where no task waits for a resource. The others get theirs when they have caught up. */
  readonly #thieves = new Map<WorkerState, Thief>();
  /** What each of the others would keep. */
  readonly #kept = new Map<WorkerState, Demand>();

  constructor(m: SchedulerMachine, { running, overclaimed }: Pool) {
    this.#m = m;
    for (const ws of running) if (!overclaimed.has(ws)) this.#thieves.set(ws, new Thief(m, ws));
    for (const ws of overclaimed) this.#kept.set(ws, this.#foresee(ws));
  }

  /** Counts tasks where they will be, if their worker was asked for them just now. */
  #foresee(ws: WorkerState): Demand {
    const kept = new Demand(ws.claims?.demand);
    for (const [ts, move] of ws.recalled) {
      if (move.to === null || !isExpected(this.#m, ws, move)) continue;
      kept.remove(ws.claims?.tasks.get(ts) ?? {});
      this.#thieves.get(move.to)?.give(ts);
    }
    return kept;
  }

  /** Returns the tasks that a worker is to give back, in their order, and notes them as recalled. */
  tasksToMove(ws: WorkerState): TaskState[] {
    const m = this.#m;
    const kept = this.#kept.get(ws);
    if (kept === undefined || ws.claims === null || this.#thieves.size === 0) return [];
    const chosen: TaskState[] = [];
    let stays = 0;
    // The last ones first: the others may have begun.
    for (const [ts, needs] of [...ws.claims.tasks].reverse()) {
      if (stays === STAYS_MAX || this.pairs >= PAIRS_MAX) break;
      if (ws.recalled.has(ts) || ws.longRunning.has(ts)) continue;
      kept.remove(needs);
      const { duration } = ts.group.prefix;
      const thief = this.#thiefOf(ts, ws, kept.roundsBefore(needs, ws.resources) * duration);
      if (thief === undefined) {
        kept.add(needs);
        stays++;
        continue;
      }
      ws.addRecalled(ts, { to: thief.worker, look: m.looks });
      m.moves.add(levelOf(m, ts), duration);
      thief.give(ts);
      chosen.push(ts);
      stays = 0;
    }
    return chosen.reverse();
  }

  /** Returns a worker that would begin a task well before the `wait` on its own is over, in seconds. */
  #thiefOf(ts: TaskState, ws: WorkerState, wait: number): Thief | undefined {
    const m = this.#m;
    if (!(wait > GAIN_MIN)) return undefined;
    this.pairs += ws.pool.running.size;
    const allowed = possibleWorkers(m, ts);
    const thief = earliest(ts, this.#thieves.values().filter(({ worker }) => allowed?.has(worker) === true));
    if (thief === undefined || wait - thief.startOf(ts) <= GAIN_MIN) return undefined;
    return m.reach.isWhole(m.now) || canRunElsewhere(m, ts, ws) ? thief : undefined;
  }
}
