/**
 * Work stealing: moves tasks that wait on one worker to others that would start them clearly earlier
 * (`distributed/stealing.py`). The wait may be for a thread, for a resource, or for a running task of lower
 * priority; `placement/start_time.ts` covers all three.
 *
 * As in Dask, the tasks that are cheapest to move go first, and the worker has the last word: it gives back
 * only tasks that it has not started, so none runs twice. Unlike in Dask, the new worker is chosen when the
 * task is given back, because more is known then.
 */

import { assert } from "../../../../internal/assert.ts";
import type { Feature } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { poolOf } from "../../model/records/task_classification.ts";
import type { TaskGroup } from "../../model/records/task_group.ts";
import { secondsBetween, type TaskState, tickOf } from "../../model/records/task_state.ts";
import type { WorkerPool } from "../../model/records/worker_pool.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import {
  clearlyEarlier,
  holdersOfInputs,
  isPredictable,
  isTiny,
  LONG_WAIT_SECONDS,
  sample,
  someWorkers,
} from "../../placement/candidates.ts";
import { obstacleOf, possibleWorkers } from "../../placement/constraints.ts";
import { overtakes, Plan, startTime } from "../../placement/start_time.ts";
import { occupancy, threadsInUse } from "../../placement/worker_load.ts";
import { canRunElsewhere } from "../reachability/unreachable_inputs.ts";
import { COST_MULTIPLIERS, levelOf, MoveTotals } from "./stealing_costs.ts";
import { StealingSchedule } from "./stealing_schedule.ts";

/** A task is recalled only if it would wait this number of seconds, because a recall takes three messages. */
const WAIT_SECONDS_MIN = 0.005;
/** Maximum number of tasks that one scan examines on a worker, and that it recalls in all. */
const TASKS_MAX = 4096;
/** A scan skips the rest of a group's tasks on a worker after this number of them were not worth moving. */
const STAYS_MAX = 8;
/** Number of comparisons (of one worker, for one input) that cost as much as one of a scan's `steps`. */
const COMPARISONS_PER_STEP = 8;
/**
 * Number of periodic scans after which a worker is assumed to keep a recalled task. Python workers always
 * answer a recall; Deno workers answer only if they give the task back.
 */
const SCANS_UNTIL_KEPT = 3;

/** Runs a scan after a batch of stimuli, if the load is uneven and a scan is due. */
export class WorkStealing implements Feature {
  /** Totals of the tasks that were recalled so far. */
  readonly moves: MoveTotals = new MoveTotals();
  readonly #m: SchedulerMachine;
  readonly #schedule: StealingSchedule;

  constructor(m: SchedulerMachine) {
    this.#m = m;
    this.#schedule = new StealingSchedule(m.stealingInterval);
  }

  deadline(): number { // hot: per batch
    return this.#schedule.deadline;
  }

  tick(now: number): void { // hot: per batch
    const m = this.#m;
    const schedule = this.#schedule;
    if (m.stealingInterval === Infinity || !m.pools.some(isUneven)) return schedule.stop();
    const kind = schedule.begin(now);
    if (kind === null) return;
    m.begin(`steal-${now}`, now);
    const scan = new Scan(m, kind === "periodic", schedule.scans, this.moves);
    for (const pool of m.pools) if (isUneven(pool)) scan.run(pool);
    schedule.end(now, kind, scan.steps, scan.hasMovableTasks);
  }

  setBack(seconds: number): void {
    this.#schedule.setBack(seconds);
  }
}

/** Whether some tasks wait on a worker of this pool, and another worker might start them earlier. */
function isUneven({ crowded, idle, overclaimed, overtaken, running }: WorkerPool): boolean { // hot: per batch
  return (crowded.size > 0 && idle.size > 0) || overtaken.size > 0 ||
    (overclaimed.size > 0 && running.values().some((ws) => !overclaimed.has(ws)));
}

/** Returns the seconds that a task must be expected to wait on its worker before it may be recalled. */
function shortestWait(m: SchedulerMachine, ts: TaskState, ws: WorkerState): number {
  // An urgent task becomes more patient the longer it has waited. If durations are underestimated, it could
  // otherwise keep leaving each worker shortly before a thread becomes free there.
  if (overtakes(ts, ws)) return Math.max(secondsBetween(ts.readyAt, tickOf(m.now)) / 2, WAIT_SECONDS_MIN);
  // While tasks are queued, all workers have enough to do, and moving a task does not add to the throughput.
  return ws.pool.queued.size > 0 && ts.resources === null ? LONG_WAIT_SECONDS : WAIT_SECONDS_MIN;
}

/** One pass over the workers on which tasks wait. */
class Scan {
  /** Number of tasks and workers examined. */
  steps = 0;
  /** Whether some task may become worth moving just because time passes. */
  hasMovableTasks = false;
  readonly #m: SchedulerMachine;
  readonly #isPeriodic: boolean;
  /** Number of periodic scans so far. */
  readonly #scans: number;
  readonly #moves: MoveTotals;
  readonly #plan = new Plan();
  #recalls = 0;

  constructor(m: SchedulerMachine, isPeriodic: boolean, scans: number, moves: MoveTotals) {
    this.#m = m;
    this.#isPeriodic = isPeriodic;
    this.#scans = scans;
    this.#moves = moves;
  }

  /** Recalls tasks within one pool, first from the workers with the most work. */
  run({ crowded, idle, overclaimed, overtaken, runtime }: WorkerPool): void {
    if (!this.#isPeriodic && runtime !== "deno") return;
    const victims = Array.from(overclaimed.union(idle.size > 0 ? crowded : overtaken), (ws) => ({
      ws,
      load: occupancy(this.#m, ws) / Math.max(threadsInUse(ws), 1e-9),
    }));
    for (const { ws } of victims) this.#planRecentRecalls(ws);
    for (const { ws } of victims.sort((left, right) => right.load - left.load)) {
      if (this.#recalls < TASKS_MAX) this.#recall(ws, this.#chooseTasks(ws));
    }
  }

  /** Counts the tasks that a worker may still give back where they are expected to go. */
  #planRecentRecalls(victim: WorkerState): void {
    this.steps += 1 + victim.recalled.size;
    for (const [ts, move] of victim.recalled) {
      if (move === null) continue;
      if (victim.pool.runtime === "deno" && this.#scans - move.scan >= SCANS_UNTIL_KEPT) continue;
      this.#plan.remove(ts, victim);
      this.#plan.add(ts, move.to);
      this.hasMovableTasks = true;
    }
  }

  /** Returns the tasks that should leave a worker, and marks them as recalled. */
  #chooseTasks(victim: WorkerState): Set<TaskState> {
    const m = this.#m;
    const chosen = new Set<TaskState>();
    const stays = new Map<TaskGroup, number>();
    for (const ts of this.#cheapestFirst(victim)) {
      if (this.#recalls === TASKS_MAX) break;
      const stayed = stays.get(ts.group) ?? 0;
      const thieves = stayed < STAYS_MAX ? this.#thieves(ts, victim) : [];
      if (thieves.length === 0) continue;
      this.#plan.remove(ts, victim);
      const start = startTime(m, ts, victim, this.#plan);
      let thief = start < shortestWait(m, ts, victim)
        ? null
        : clearlyEarlier(m, ts, start, thieves, this.#plan);
      if (
        thief !== null && !m.features.reachability.isFullyConnected(m.now) && !canRunElsewhere(m, ts, victim)
      ) thief = null;
      this.#plan.add(ts, thief ?? victim);
      this.hasMovableTasks ||= start > 0;
      if (thief === null) {
        stays.set(ts.group, stayed + 1);
        continue;
      }
      victim.addRecalled(ts, { to: thief, scan: this.#scans });
      this.#moves.add(levelOf(m, ts), ts.group.prefix.duration);
      chosen.add(ts);
      this.#recalls++;
    }
    return chosen;
  }

  /**
   * Returns the tasks that may leave a worker, those that are cheapest to move first. Among equals the newest
   * come first, because older ones may have started.
   */
  #cheapestFirst(victim: WorkerState): TaskState[] {
    const { processing, recalled, longRunning, pool } = victim;
    const levels: TaskState[][] = COST_MULTIPLIERS.map(() => []);
    const tasks = processing.latest(TASKS_MAX + recalled.size + longRunning.size);
    this.steps += tasks.length;
    for (const ts of tasks) {
      if (recalled.has(ts) || longRunning.has(ts)) continue;
      if (!this.#isPeriodic && (!isPredictable(ts) || isTiny(ts) || ts.restrictions !== null)) continue;
      // While no worker is idle, an ordinary task would only wait on another worker instead.
      if (pool.idle.size === 0 && ts.resources === null && !overtakes(ts, victim)) continue;
      levels[levelOf(this.#m, ts)]?.push(ts);
    }
    return levels.flat();
  }

  /**
   * Returns some workers that could take a task. Those that can't fetch its inputs count, too, because the
   * inputs can often be recomputed within their reach (`../reachability/`).
   */
  #thieves(ts: TaskState, victim: WorkerState): WorkerState[] {
    const m = this.#m;
    const pool = poolOf(ts);
    const workers = someWorkers(pool, possibleWorkers(m, ts)).concat(sample(pool, holdersOfInputs(ts)));
    this.steps += workers.length * (1 + ts.dependencies.size) / COMPARISONS_PER_STEP;
    return workers.filter((ws) =>
      ws !== victim && (obstacleOf(m, ts, ws) ?? "unreachable") === "unreachable"
    );
  }

  /** Asks a worker to give tasks back, in the order in which it got them. */
  #recall(victim: WorkerState, tasks: ReadonlySet<TaskState>): void {
    if (tasks.size === 0) return;
    assert(!victim.hasLeft, "Cannot steal tasks from a removed worker");
    const { stimulusId: stimulus_id, outbox } = this.#m;
    const keys = [...tasks].sort((left, right) => left.runId - right.runId).map(({ key }) => key);
    if (victim.pool.runtime === "deno") {
      outbox.sendToWorker(victim, { op: "recall-tasks", keys, stimulus_id });
    } else for (const key of keys) outbox.sendToWorker(victim, { op: "steal-request", key, stimulus_id });
  }
}
