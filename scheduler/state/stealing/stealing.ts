/**
 * Work stealing: moves tasks that wait on one worker to others that could start them earlier
 * (`distributed/stealing.py`).
 *
 * As in Dask, a task moves if the gain outweighs fetching its inputs, and the cheapest tasks move first. The
 * worker has the last word: it gives back only tasks that it has not started, so none runs twice. Two things
 * differ:
 *
 * - A worker that has started and finished nothing for a while is expected to stay stuck for as long again.
 *   So tasks also leave a stuck worker, whatever their usual duration.
 * - The new worker is chosen when the task is given back, as more is known then.
 *
 * Between two scans, `eager_load_balancing.ts` moves tasks that are cheap to move. `resource_stealing.ts`
 * chooses tasks that wait for resources rather than threads, and `high_priority_tasks.ts` those that wait
 * behind lower-priority tasks.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { canRunElsewhere } from "../placement/unreachable_inputs.ts";
import {
  COST_MULTIPLIERS,
  levelOf,
  noteRecall,
  RECALL_SECONDS_MIN,
  secondsToFetch,
  stuckSeconds,
} from "../model/stealing_costs.ts";
import { urgentTasksToMove } from "../placement/high_priority_tasks.ts";
import { occupancy, threadsInUse } from "../placement/placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import { ResourceScan } from "./resource_stealing.ts";
import type { TaskState } from "../model/task_state.ts";
import { Thieves } from "../placement/thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Maximum seconds from an imbalance to the first scan, however long the stealing interval is. */
const FIRST_SCAN_SECONDS = 0.1;

/**
 * Tasks are stolen even from a worker that is making progress, if it has at least this number of seconds of
 * work per thread.
 */
const LONG_BACKLOG = 0.5;
/**
 * A lower threshold than `LONG_BACKLOG`, in seconds, which applies while another worker has an idle thread.
 */
const SHORT_BACKLOG = 0.05;
/**
 * Highest cost level (see `COST_MULTIPLIERS`) of the tasks that are stolen from a worker with a short
 * backlog. At this level, fetching the inputs takes 1/16 of the task's duration.
 */
const SHORT_BACKLOG_LEVEL = 2;

/** Maximum number of tasks examined per worker: the newest ones, which would wait longest. */
const EXAMINED_MAX = 4096;

/** Budget of examined tasks per stealing interval. A scan that exceeds it delays the next one. */
const EXAMINED_PER_INTERVAL = 10_000;

/** Number of steps of a resource scan that cost as much as examining one task. */
const STEPS_PER_TASK = 4;

/**
 * Maximum number of tasks recalled in one scan, because placing them takes much longer than recalling them.
 */
const RECALLS_PER_SCAN = 4096;

/** Runs a work-stealing scan if one is due: recalls tasks that other workers could start earlier. */
export function stealTasks(m: SchedulerMachine, now: number): void { // hot: per batch
  let isUneven = false;
  for (const pool of m.pools) {
    isUneven ||= (pool.crowded.size > 0 && pool.idle.size > 0) || pool.overtaken.size > 0 ||
      hasUnevenClaims(pool);
  }
  if (!isUneven || m.stealingInterval === Infinity) {
    m.nextStealAt = Infinity;
    return;
  }
  // The load is uneven now, so schedule the next scan soon, even if it was planned for much later.
  const soon = Math.max(
    now + Math.min(m.stealingInterval, FIRST_SCAN_SECONDS),
    m.lastStealAt + m.stealingPause,
  );
  m.nextStealAt = Math.min(m.nextStealAt, soon);
  if (now < m.nextStealAt) return;
  m.lastStealAt = now;
  m.begin(`steal-${now}`, now);
  m.nextStealAt = Infinity; // the next stimulus may schedule another scan
  m.stealScans++;
  let seen = 0;
  for (const pool of m.pools) {
    for (const [ws, tasks] of urgentTasksToMove(m, pool)) {
      requestTasksBack(
        m,
        ws,
        tasks.map(({ key }) => key),
      );
    }
    seen += stealWithin(m, pool) + stealForResources(m, pool);
  }
  m.stealingPause = m.stealingInterval * Math.max(seen / EXAMINED_PER_INTERVAL, 1);
  m.nextStealAt = Math.max(m.nextStealAt, now + m.stealingPause);
}

/** Schedules another scan for the time `at`, when a task may become worth moving. */
function scheduleScan(m: SchedulerMachine, at: number): void {
  m.nextStealAt = Math.min(m.nextStealAt, Math.max(at, m.now + m.stealingInterval));
}

/** Steals tasks that wait for a thread within one pool. Returns the number of tasks examined. */
function stealWithin(m: SchedulerMachine, pool: Pool): number {
  if (pool.crowded.size === 0 || pool.idle.size === 0) return 0;
  let [seen, left] = [0, RECALLS_PER_SCAN];
  const thieves = new Thieves(m, pool.idle);
  const victims = Array.from(pool.crowded, (worker) => new Victim(m, worker));
  for (const victim of victims) applyRecentRecalls(m, victim, thieves);
  for (const victim of victims.sort(mostFirst)) {
    const { worker } = victim;
    const waitsUntil = worker.progressAt + m.stealingInterval;
    const isEarly = victim.threads > 0 && m.now < waitsUntil && victim.delay < LONG_BACKLOG;
    if (isEarly) {
      scheduleScan(m, waitsUntil);
      if (thieves.delay > 0 || !victim.hasShortBacklog) continue;
    }
    if (left === 0 || thieves.delay >= victim.delay) break; // the remaining victims have less work
    seen += Math.min(worker.processing.size, EXAMINED_MAX);
    const tasks = cheapestFirst(m, worker, isEarly ? SHORT_BACKLOG_LEVEL : Infinity);
    const keys = tasksToMove(m, tasks, victim, thieves, left);
    if (keys.length === 0) continue;
    left -= keys.length;
    assert(left >= 0, "A scan recalled more tasks than its limit");
    requestTasksBack(m, worker, keys);
  }
  return seen;
}

/** Whether tasks wait for resources on some workers, and not on others. */
function hasUnevenClaims({ overclaimed, running }: Pool): boolean { // hot: per batch
  return overclaimed.size > 0 && running.values().some((ws) => !overclaimed.has(ws));
}

/** Steals tasks that wait for resources. Returns the cost, as an equivalent number of examined tasks. */
function stealForResources(m: SchedulerMachine, pool: Pool): number {
  if (!hasUnevenClaims(pool)) return 0;
  const scan = new ResourceScan(m, pool);
  let [listed, left] = [pool.running.size, RECALLS_PER_SCAN];
  for (const worker of [...pool.overclaimed]) {
    if (left === 0 || scan.isOver) {
      scheduleScan(m, m.now);
      break;
    }
    pool.overclaimed.delete(worker); // move to the end, so that the next scan starts with the others
    pool.overclaimed.add(worker);
    listed += worker.processing.size;
    const keys = scan.tasksToMove(worker, left).map(({ key }) => key);
    left -= keys.length;
    if (keys.length > 0) requestTasksBack(m, worker, keys);
  }
  scheduleScan(m, scan.nextAt);
  return (listed + scan.steps) / STEPS_PER_TASK;
}

/** Asks a worker to give tasks back. */
function requestTasksBack(m: SchedulerMachine, worker: WorkerState, keys: Key[]): void {
  const { stimulusId: stimulus_id, outbox } = m;
  if (worker.pool.runtime === "deno") outbox.sendToWorker(worker, { op: "recall-tasks", keys, stimulus_id });
  else for (const key of keys) outbox.sendToWorker(worker, { op: "steal-request", key, stimulus_id });
  scheduleScan(m, m.now);
}

/** Moves the load of recently recalled tasks from the victim to their thieves. */
function applyRecentRecalls(m: SchedulerMachine, victim: Victim, thieves: Thieves): void {
  const { worker } = victim;
  for (const ts of thieves.expectFrom(worker)) {
    victim.give(ts.group.prefix.duration + secondsToFetch(m, ts, worker));
    scheduleScan(m, m.now);
  }
}

/** A worker with more tasks than threads, with the load that it would have after the planned moves. */
class Victim {
  readonly worker: WorkerState;
  /** Number of threads that start new tasks. */
  readonly threads: number;
  readonly #stuck: number;
  #seconds: number;
  #waiting: number;

  constructor(m: SchedulerMachine, worker: WorkerState) {
    assert(!worker.hasLeft, "Cannot steal tasks from a removed worker");
    this.worker = worker;
    this.threads = threadsInUse(worker);
    this.#seconds = occupancy(m, worker);
    this.#stuck = stuckSeconds(m, worker, this.#seconds);
    this.#waiting = worker.busy - this.threads;
    assert(this.#waiting > 0, "A worker is marked as crowded, but has a thread for each task");
  }

  /** Whether tasks are still waiting for a thread on this worker. */
  get isCrowded(): boolean {
    return this.#waiting > 0;
  }

  /** Seconds until the worker finishes its remaining tasks. */
  get delay(): number {
    return this.threads === 0 ? Infinity : this.#seconds / this.threads + this.#stuck;
  }

  /**
   * Whether the worker has enough backlog to share with idle threads, in tasks long enough to be recalled.
   */
  get hasShortBacklog(): boolean {
    const { pool, busy } = this.worker;
    return pool.runtime === "deno" && this.delay >= SHORT_BACKLOG &&
      this.#seconds >= busy * RECALL_SECONDS_MIN;
  }

  /** Subtracts a stolen task of `seconds` from the load. */
  give(seconds: number): void {
    this.#waiting--;
    this.#seconds = Math.max(this.#seconds - seconds, 0);
  }
}

function mostFirst(left: Victim, right: Victim): number {
  // Test for equality first, because subtracting two infinite delays would give NaN.
  return left.delay === right.delay ? 0 : right.delay - left.delay;
}

/** Returns up to `most` of the `tasks` of a worker that others could start earlier, in their order. */
function tasksToMove(
  m: SchedulerMachine,
  tasks: readonly TaskState[],
  victim: Victim,
  thieves: Thieves,
  most: number,
): Key[] {
  const { worker } = victim;
  const chosen = new Set<TaskState>();
  for (const ts of tasks) {
    if (chosen.size === most || !victim.isCrowded || thieves.delay >= victim.delay) break;
    const thief = thieves.best(ts);
    if (thief === undefined) continue;
    const { duration } = ts.group.prefix;
    const cost = duration + secondsToFetch(m, ts, worker);
    // As in Dask, the gain must exceed half of the task's cost. A task moved for less would soon be moved
    // back.
    const gain = victim.delay - duration / Math.max(victim.threads, 1) - cost / 2 - thief.startOf(ts);
    if (gain < 0) {
      scheduleScan(m, m.now - gain);
      continue;
    }
    if (!m.reach.isFullyConnected(m.now) && !canRunElsewhere(m, ts, worker)) continue;
    assert(ts.processingOn === worker, "A task is recalled from a worker that does not have it");
    assert(!worker.recalled.has(ts), "A task is recalled twice");
    noteRecall(m, ts, thief.worker, cost);
    chosen.add(ts);
    victim.give(cost);
    thieves.give(thief, ts);
  }
  if (chosen.size === 0) return [];
  return Array.from(worker.processing).filter((ts) => chosen.has(ts)).map(({ key }) => key);
}

/**
 * Returns a worker's tasks whose cost level is at most `highestLevel`, those that are cheapest to move first.
 * Within a level the newest come first, because older ones may have started.
 */
function cheapestFirst(
  m: SchedulerMachine,
  { processing, recalled, longRunning }: WorkerState,
  highestLevel: number,
): TaskState[] {
  const levels: TaskState[][] = COST_MULTIPLIERS.map(() => []);
  const tasks = Array.from(processing);
  let left = EXAMINED_MAX;
  for (let ts = tasks.pop(); ts !== undefined && left > 0; ts = tasks.pop()) {
    if (recalled.has(ts) || longRunning.has(ts)) continue;
    levels[levelOf(m, ts)]?.push(ts);
    left--;
  }
  return levels.slice(0, highestLevel + 1).flat();
}
