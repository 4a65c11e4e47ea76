/**
 * Moves tasks that wait on one worker to others that could begin them earlier (`distributed/stealing.py`).
 *
 * As in Dask, a task moves if the time to fetch its inputs is worth it, those that are cheapest to move go
 * first, and the worker has the last word: it gives back only what it has not begun, so none runs twice. Two
 * things differ:
 *
 * - A worker that has begun and ended nothing for a while is expected to need as long again. So tasks also
 *   leave one that is stuck, whatever their usual duration.
 * - Where a task goes is decided when it is given back, as more is known then.
 *
 * Between two looks, `spreading.ts` moves tasks that are cheap to move. `resource_stealing.ts` chooses those
 * that wait for resources, and not for threads; `overtaking.ts` those that wait for less urgent ones.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { canRunElsewhere } from "../placement/detour.ts";
import {
  COST_MULTIPLIERS,
  levelOf,
  noteRecall,
  RECALL_SECONDS_MIN,
  secondsToFetch,
  stuckSeconds,
} from "../model/moving_costs.ts";
import { urgentTasksToMove } from "../placement/overtaking.ts";
import { occupancy, threadsInUse } from "../placement/placement.ts";
import type { Pool } from "../model/pool.ts";
import { ResourceLook } from "./resource_stealing.ts";
import type { TaskState } from "../model/task_state.ts";
import { Thieves } from "../placement/thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Maximum seconds until the first look for tasks to move, however rare further ones are. */
const FIRST_LOOK = 0.1;

/** Seconds of known work from which on tasks move although the worker makes progress. */
const LONG_BACKLOG = 0.5;
/** The same while a thread of another worker has nothing to do. */
const SHORT_BACKLOG = 0.05;
/** Highest level of tasks that leave such a backlog: a fetch may take a sixteenth of their time. */
const SHORT_BACKLOG_LEVEL = 2;

/** Maximum number of tasks of a worker that are looked at: the last ones, which would wait longest. */
const LOOKED_AT = 4096;

/** Number of tasks that can be looked at in each interval. After more, the next look is later. */
const LOOKED_AT_OFTEN = 10_000;

/** Steps of a look for resources that take as long as the look at one task. */
const STEPS_PER_TASK = 4;

/** Maximum number of tasks that are asked for in one look: to place them takes much longer than to ask. */
const MOVED_AT_ONCE = 4096;

/** Asks workers for tasks that others could run now, if it is time for that. */
export function stealTasks(m: SchedulerMachine, now: number): void { // hot: per batch
  let isUneven = false;
  for (const pool of m.pools) {
    isUneven ||= (pool.crowded.size > 0 && pool.idle.size > 0) || pool.overtaken.size > 0 ||
      hasUnevenClaims(pool);
  }
  if (!isUneven || m.stealingInterval === Infinity) {
    m.stealAt = Infinity;
    return;
  }
  // A look that is planned for much later was planned for the case that nothing happens until then.
  const soon = Math.max(now + Math.min(m.stealingInterval, FIRST_LOOK), m.stoleAt + m.stealingPause);
  m.stealAt = Math.min(m.stealAt, soon);
  if (now < m.stealAt) return;
  m.stoleAt = now;
  m.begin(`steal-${now}`, now);
  m.stealAt = Infinity; // the next stimulus may make another look worth it
  m.looks++;
  let seen = 0;
  for (const pool of m.pools) {
    for (const [ws, tasks] of urgentTasksToMove(m, pool)) askFor(m, ws, tasks.map(({ key }) => key));
    seen += stealWithin(m, pool) + stealForResources(m, pool);
  }
  m.stealingPause = m.stealingInterval * Math.max(seen / LOOKED_AT_OFTEN, 1);
  m.stealAt = Math.max(m.stealAt, now + m.stealingPause);
}

/** Something can be moved at the time `at`, if nothing happens until then. */
function lookAgain(m: SchedulerMachine, at: number): void {
  m.stealAt = Math.min(m.stealAt, Math.max(at, m.now + m.stealingInterval));
}

/** Returns the number of tasks that were looked at. */
function stealWithin(m: SchedulerMachine, pool: Pool): number {
  if (pool.crowded.size === 0 || pool.idle.size === 0) return 0;
  let [seen, left] = [0, MOVED_AT_ONCE];
  const thieves = new Thieves(m, pool.idle);
  const victims = Array.from(pool.crowded, (worker) => new Victim(m, worker));
  for (const victim of victims) foresee(m, victim, thieves);
  for (const victim of victims.sort(mostFirst)) {
    const { worker } = victim;
    const waitsUntil = worker.progressAt + m.stealingInterval;
    const isEarly = victim.threads > 0 && m.now < waitsUntil && victim.delay < LONG_BACKLOG;
    if (isEarly) {
      lookAgain(m, waitsUntil);
      if (thieves.delay > 0 || !victim.hasShortBacklog) continue;
    }
    if (left === 0 || thieves.delay >= victim.delay) break; // the others have less to do
    seen += Math.min(worker.processing.size, LOOKED_AT);
    const tasks = cheapestFirst(m, worker, isEarly ? SHORT_BACKLOG_LEVEL : Infinity);
    const keys = tasksToMove(m, tasks, victim, thieves, left);
    if (keys.length === 0) continue;
    left -= keys.length;
    assert(left >= 0, "More tasks are recalled in one look than may be");
    askFor(m, worker, keys);
  }
  return seen;
}

/** Whether tasks wait for resources on some workers, and not on others. */
function hasUnevenClaims({ overclaimed, running }: Pool): boolean { // hot: per batch
  return overclaimed.size > 0 && running.values().some((ws) => !overclaimed.has(ws));
}

/** Asks for tasks that wait for resources. Returns a number of tasks that would take as long to look at. */
function stealForResources(m: SchedulerMachine, pool: Pool): number {
  if (!hasUnevenClaims(pool)) return 0;
  const look = new ResourceLook(m, pool);
  let [listed, left] = [pool.running.size, MOVED_AT_ONCE];
  for (const worker of [...pool.overclaimed]) {
    if (left === 0 || look.isOver) {
      lookAgain(m, m.now);
      break;
    }
    pool.overclaimed.delete(worker); // the others come first next time
    pool.overclaimed.add(worker);
    listed += worker.processing.size;
    const keys = look.tasksToMove(worker, left).map(({ key }) => key);
    left -= keys.length;
    if (keys.length > 0) askFor(m, worker, keys);
  }
  lookAgain(m, look.nextAt);
  return (listed + look.steps) / STEPS_PER_TASK;
}

/** Asks a worker to give tasks back. */
function askFor(m: SchedulerMachine, worker: WorkerState, keys: Key[]): void {
  const { stimulusId: stimulus_id, outbox } = m;
  if (worker.pool.runtime === "deno") outbox.tellWorker(worker, { op: "recall-tasks", keys, stimulus_id });
  else for (const key of keys) outbox.tellWorker(worker, { op: "steal-request", key, stimulus_id });
  lookAgain(m, m.now);
}

/** Counts tasks where they will be, if their worker was asked for them just now. */
function foresee(m: SchedulerMachine, victim: Victim, thieves: Thieves): void {
  const { worker } = victim;
  for (const ts of thieves.expectFrom(worker)) {
    victim.give(ts.group.prefix.duration + secondsToFetch(m, ts, worker));
    lookAgain(m, m.now);
  }
}

/** A worker with more tasks than threads, and what it would keep. */
class Victim {
  readonly worker: WorkerState;
  /** Number of threads that begin tasks. */
  readonly threads: number;
  readonly #stuck: number;
  #seconds: number;
  #waiting: number;

  constructor(m: SchedulerMachine, worker: WorkerState) {
    assert(!worker.hasLeft, "Tasks are to be taken from a worker that has left");
    this.worker = worker;
    this.threads = threadsInUse(worker);
    this.#seconds = occupancy(m, worker);
    this.#stuck = stuckSeconds(m, worker, this.#seconds);
    this.#waiting = worker.busy - this.threads;
    assert(this.#waiting > 0, "A worker is crowded, and has a thread for each task");
  }

  /** Whether tasks wait there. */
  get isCrowded(): boolean {
    return this.#waiting > 0;
  }

  /** Seconds until it is done with what it has. */
  get delay(): number {
    return this.threads === 0 ? Infinity : this.#seconds / this.threads + this.#stuck;
  }

  /** Whether it has work enough for idle threads, in tasks that are long enough to be asked back. */
  get hasShortBacklog(): boolean {
    const { pool, busy } = this.worker;
    return pool.runtime === "deno" && this.delay >= SHORT_BACKLOG &&
      this.#seconds >= busy * RECALL_SECONDS_MIN;
  }

  /** A task that takes so long is to leave. */
  give(seconds: number): void {
    this.#waiting--;
    this.#seconds = Math.max(this.#seconds - seconds, 0);
  }
}

function mostFirst(left: Victim, right: Victim): number {
  return left.delay === right.delay ? 0 : right.delay - left.delay; // both can be infinite
}

/** Returns up to `most` of the `tasks` of a worker that others could begin earlier, in their order. */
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
    // Dask's rule. To move a task for less gain would mean to move it back soon.
    const gain = victim.delay - duration / Math.max(victim.threads, 1) - cost / 2 - thief.startOf(ts);
    if (gain < 0) {
      lookAgain(m, m.now - gain);
      continue;
    }
    if (!m.reach.isWhole(m.now) && !canRunElsewhere(m, ts, worker)) continue;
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
 * Returns tasks of a worker, and first those that are cheapest to move. Of equal ones the last are first: the
 * others may have begun.
 */
function cheapestFirst(
  m: SchedulerMachine,
  { processing, recalled, longRunning }: WorkerState,
  highestLevel: number,
): TaskState[] {
  const levels: TaskState[][] = COST_MULTIPLIERS.map(() => []);
  const tasks = Array.from(processing);
  let left = LOOKED_AT;
  for (let ts = tasks.pop(); ts !== undefined && left > 0; ts = tasks.pop()) {
    if (recalled.has(ts) || longRunning.has(ts)) continue;
    levels[levelOf(m, ts)]?.push(ts);
    left--;
  }
  return levels.slice(0, highestLevel + 1).flat();
}
