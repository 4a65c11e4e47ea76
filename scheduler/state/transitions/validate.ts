/** Invariants that hold between two stimuli (`distributed/scheduler.py`, `validate_*`). */

import { AssertionError } from "../../../internal/assert.ts";
import { sum } from "../../../internal/sum.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { Check } from "../model/feature_hooks.ts";
import { isWorkerFull } from "../placement/worker_load.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { TaskGroup } from "../model/records/task_group.ts";
import { State, STATE_NAMES, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { hasResources, mayRun } from "../placement/constraints.ts";

/**
 * Checks a task and its references to other records. Throws `AssertionError` with its story if an invariant
 * is broken.
 */
export function validateTask(m: SchedulerMachine, ts: TaskState): void {
  const check: Check = (condition, what) => {
    if (condition) return;
    throw new AssertionError(`Task "${ts.key}", ${ts.stateName}: ${what}. Story:\n${m.story.text(ts.key)}`);
  };
  if (ts.state === State.FORGOTTEN) {
    check(m.tasks.get(ts.key) !== ts, "is forgotten, but still in the task table");
    return;
  }
  check(m.tasks.get(ts.key) === ts, "is not in the task table");
  check(ts.recommended === State.NONE, "still has a recommended transition");
  checkHolders(check, m, ts);
  checkLinks(check, ts);
  checkState(check, m, ts);
}

function isPending(ts: TaskState): boolean {
  return ts.state === State.WAITING || ts.state === State.QUEUED || ts.state === State.PROCESSING ||
    ts.state === State.NO_WORKER;
}

function checkHolders(check: Check, m: SchedulerMachine, ts: TaskState): void {
  check(
    (ts.processingOn !== null) === (ts.state === State.PROCESSING),
    "must have a worker if and only if it is processing",
  );
  check(
    ts.whoHas.size > 0 === (ts.state === State.MEMORY),
    "must have holders if and only if it is in memory",
  );
  check(
    ts.smallResult === null || ts.state === State.MEMORY || (ts.hasOnlyCopy && ts.checksum !== null),
    "has a copy of a small result, but is neither in memory nor released with a checksum",
  );
  check(
    (ts.pool?.queued.has(ts) ?? false) === (ts.state === State.QUEUED),
    "must be in the queue if and only if its state is queued",
  );
  check(
    (ts.pool?.unrunnable.has(ts) ?? false) === (ts.state === State.NO_WORKER),
    "must be in the unrunnable set if and only if its state is no-worker",
  );
  check(
    ts.processingOn === null || ts.processingOn.processing.has(ts),
    "is missing from its worker's assigned tasks",
  );
  for (const ws of ts.whoHas) {
    check(
      ws.hasWhat.has(ts) && m.workers.get(ws.address) === ws,
      `its holder ${ws.address} is unregistered, or does not list it`,
    );
  }
  for (const cs of ts.whoWants) {
    check(
      cs.wantsWhat.has(ts) && m.clients.get(cs.id) === cs,
      `its client ${cs.id} is unregistered, or does not list it as wanted`,
    );
  }
}

function checkLinks(check: Check, ts: TaskState): void {
  for (const dts of ts.waitingOn) {
    check(ts.dependencies.has(dts), `waits for "${dts.key}", which is not a dependency`);
  }
  for (const dts of ts.waiters) {
    check(
      ts.dependents.has(dts) && isPending(dts),
      `its waiter "${dts.key}" (${dts.stateName}) is not a pending dependent`,
    );
  }
  for (const dts of ts.dependencies) {
    check(
      dts.dependents.has(ts) && dts.state !== State.FORGOTTEN,
      `its dependency "${dts.key}" is forgotten, or does not list it as a dependent`,
    );
    if (!isPending(ts)) continue;
    check(dts.waiters.has(ts), `its dependency "${dts.key}" does not list it as a waiter`);
    check(
      ts.waitingOn.has(dts) === (dts.whoHas.size === 0),
      `must wait for "${dts.key}" if and only if no worker holds that result`,
    );
    check(
      (dts.state !== State.RELEASED || dts.hasOnlyCopy) && dts.state !== State.ERRED,
      `is pending, but its dependency "${dts.key}" is ${dts.stateName}`,
    );
  }
  for (const dts of ts.dependents) {
    check(
      dts.dependencies.has(ts) && dts.state !== State.FORGOTTEN,
      `its dependent "${dts.key}" is forgotten, or does not list it as a dependency`,
    );
    check(
      ts.waiters.has(dts) === isPending(dts),
      `its dependent "${dts.key}" (${dts.stateName}) must be a waiter if and only if it is pending`,
    );
  }
}

function checkState(check: Check, m: SchedulerMachine, ts: TaskState): void {
  const isReady = ts.state === State.QUEUED || ts.state === State.PROCESSING || ts.state === State.NO_WORKER;
  check(isReady ? ts.waitingOn.size === 0 : true, "is ready, but waits for inputs");
  check(
    ts.state === State.WAITING
      ? ts.waitingOn.size > 0 || m.features.holdBack.causeOf(ts) !== undefined
      : ts.waitingOn.size === 0,
    "is waiting without a missing input or being held back, or lacks an input without being in the state waiting",
  );
  check(
    (ts.failure !== null) === (ts.state === State.ERRED),
    "must have a recorded failure if and only if it is erred",
  );
  if (ts.state === State.RELEASED) check(!ts.needed || ts.hasOnlyCopy, "is released, but is needed");
  check(
    !ts.mayHaveStarted || ts.state === State.RELEASED || ts.state >= State.PROCESSING,
    "waits for a second start, although it may not rerun",
  );
  check(!ts.isDeferred || ts.state < State.MEMORY, "is deferred, but has a result or an error");
  if (ts.state === State.QUEUED) check(ts.restrictions === null, "is queued, but has worker restrictions");
  if (isPending(ts) || ts.state === State.MEMORY) {
    check(ts.needed, "is pending or in memory, but no client or task needs it");
  }
  if (isPending(ts)) check(!ts.hasLostDependencies, "is pending, but has lost dependencies");
  check(
    ts.dependents.size > 0 || ts.whoWants.size > 0,
    "was not forgotten, although it has no dependents and no client wants it",
  );
}

/** Checks the whole state. The time grows with the number of tasks and workers. */
export function validateMachine(m: SchedulerMachine): void {
  const check: Check = (condition, what) => {
    if (!condition) throw new AssertionError(`Scheduler state is wrong: ${what}`);
  };
  check(m.recommendations.pop() === undefined, "recommended transitions are still pending");
  for (const ts of m.tasks.values()) validateTask(m, ts);
  for (const ws of m.workers.values()) checkWorker(check, ws);
  for (const pool of m.pools) checkPool(check, m, pool);
  checkGroups(check, m);
  checkFollowers(check, m);
  m.features.validate(check);
  for (const cs of m.clients.values()) {
    for (const ts of cs.wantsWhat) {
      check(ts.whoWants.has(cs), `task "${ts.key}" does not list client ${cs.id}, which wants it`);
    }
  }
}

function checkFollowers(check: Check, m: SchedulerMachine): void {
  let count = 0;
  for (const ts of m.tasks.values()) {
    if (ts.sentAheadTo === null) continue;
    checkFollower(check, m, ts, ts.sentAheadTo);
    count++;
  }
  check(count === m.followerCount, "the tasks that were sent ahead are miscounted");
}

function checkFollower(check: Check, m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  check(
    ts.state === State.WAITING,
    `task "${ts.key}" was sent ahead, but is ${ts.stateName} instead of waiting`,
  );
  check(m.workers.get(ws.address) === ws, `"${ts.key}" was sent ahead to an unregistered worker`);
  for (const dts of ts.waitingOn) {
    const isThere = dts.processingOn === ws || dts.sentAheadTo === ws;
    check(
      isThere,
      `"${ts.key}" was sent ahead to ${ws.address}, which is not computing its input "${dts.key}"`,
    );
  }
}

function checkWorker(check: Check, ws: WorkerState): void {
  const name = ws.address;
  const { pool } = ws;
  check(pool.workers.includes(ws), `worker ${name} is missing from its pool`);
  check(
    (ws.status === "running") === pool.running.has(ws),
    `worker ${name} is ${ws.status}, which disagrees with its pool's running set`,
  );
  for (const ts of ws.fetchingFollowers) {
    check(
      ts.state === State.WAITING,
      `worker ${name} lists task "${ts.key}" as sent ahead, but the task is not waiting`,
    );
  }
  for (const ts of ws.longRunning) {
    check(ws.processing.has(ts), `long-running task "${ts.key}" is not assigned to its worker ${name}`);
  }
  if (pool.running.has(ws) && ws.processing.size < ws.nthreads) {
    check(
      pool.idle.has(ws) || ws.pool.isolation.isIsolated(ws),
      `worker ${name} has a free thread, but is not in the idle set`,
    );
  }
  for (const ts of ws.claims?.tasks.keys() ?? []) {
    check(
      ws.processing.has(ts),
      `task "${ts.key}" claims resources on worker ${name}, but is not assigned to it`,
    );
  }
  const isOverclaimed = ws.claims?.demand.exceeds(ws.resources) === true;
  check(
    isOverclaimed === pool.overclaimed.has(ws),
    `the resource demand on worker ${name} disagrees with its pool's overclaimed set`,
  );
  const needs = new Map<TaskState, number>();
  for (const ts of ws.processing) {
    check(
      ts.processingOn === ws && ts.pool === pool,
      `worker ${name} lists task "${ts.key}", which belongs to another worker or pool`,
    );
    for (const dts of ts.dependencies) {
      if (!ws.hasWhat.has(dts)) needs.set(dts, (needs.get(dts) ?? 0) + 1);
    }
  }
  check(
    needs.size === ws.needsWhat.size,
    `worker ${name} must fetch ${needs.size} results, but ${ws.needsWhat.size} are recorded`,
  );
  for (const [ts, count] of needs) {
    check(
      ws.needsWhat.get(ts) === count,
      `worker ${name} has a wrong count of the tasks that need "${ts.key}"`,
    );
  }
  check(
    ws.needsWhat.size > 0 || ws.networkBytes === 0,
    `worker ${name} has no results to fetch, but its count of bytes to fetch is not zero`,
  );
  let nbytes = 0;
  for (const ts of ws.hasWhat) {
    check(ts.whoHas.has(ws), `task "${ts.key}" does not list its holder ${name}`);
    nbytes += ts.size;
  }
  check(nbytes === ws.nbytes, `worker ${name} holds ${nbytes} bytes, but ${ws.nbytes} are recorded`);
  for (const ts of ws.actors) {
    check(
      ws.hasWhat.has(ts) || ws.processing.has(ts),
      `worker ${name} lists actor "${ts.key}", but neither holds nor creates it`,
    );
  }
  let counted = 0;
  for (const [prefix, count] of ws.prefixCounts) {
    check(
      count > 0 && pool.prefixCounts.of(prefix) > 0,
      `worker ${name} counts prefix ${prefix.name}, but its own or its pool's count is not positive`,
    );
    counted += count;
  }
  check(
    counted === ws.busy,
    `worker ${name} has ${ws.busy} tasks, but its counts by prefix add up to ${counted}`,
  );
  const byUrgency = ws.urgencyCounts.countUpTo(Infinity);
  check(
    byUrgency === ws.busy,
    `worker ${name} has ${ws.busy} tasks, but its counts by priority add up to ${byUrgency}`,
  );
}

function checkPool(check: Check, m: SchedulerMachine, pool: WorkerPool): void {
  const { workers, running, idle, saturated, notFull, queued, unrunnable } = pool;
  for (const ws of workers) {
    check(m.workers.get(ws.address) === ws, `worker ${ws.address} is in a pool, but not registered`);
  }
  for (const ws of running) check(workers.includes(ws), `${ws.address} is running, but not in its pool`);
  for (const ws of idle) {
    check(
      running.has(ws) && !saturated.has(ws),
      `worker ${ws.address} is in the idle set, but is saturated or not running`,
    );
  }
  const { resourceWorkersCache: cached } = pool;
  if (cached !== null) {
    const now = new Set(running.values().filter((ws) => hasResources(ws, cached.needed)));
    check(now.symmetricDifference(cached.workers).size === 0, "the cache of workers with resources is stale");
  }
  for (const ws of saturated) {
    check(running.has(ws), `worker ${ws.address} is in the saturated set, but is not running`);
  }
  for (const ws of notFull) {
    check(running.has(ws), `worker ${ws.address} is listed as having room for tasks, but is not running`);
  }
  for (const ts of queued.values()) {
    check(ts.state === State.QUEUED, `task "${ts.key}" is in a queue, but its state is not queued`);
  }
  for (const ts of unrunnable) {
    check(
      ts.state === State.NO_WORKER,
      `task "${ts.key}" is in the unrunnable set, but its state is not no-worker`,
    );
  }
  const next = queued.peek();
  if (next !== undefined) {
    for (const ws of running) {
      if (ws.busy >= Math.ceil(m.workerSaturation * ws.nthreads) || !mayRun(m, next, ws)) continue;
      // The worker may have been left without a queued task so that a chain of accumulating tasks can catch
      // up with its inputs (`delaysFold`). The worker is checked again when one of its tasks ends.
      const mayFold = ws.busy >= ws.nthreads && [...ws.processing].some((ts) => ts.dependencies.size > 0);
      check(mayFold || isWorkerFull(m, ws), `tasks are queued, although worker ${ws.address} has room`);
    }
  }
  const threads = sum(workers, (ws) => ws.nthreads);
  const network = sum(workers, (ws) => ws.networkBytes);
  check(threads === pool.nthreads, `a pool has ${threads} threads, but ${pool.nthreads} are recorded`);
  check(
    network === pool.networkBytes,
    `a pool has ${network} bytes to fetch, but ${pool.networkBytes} are recorded`,
  );
  for (const [prefix, count] of pool.prefixCounts) {
    const processing = sum(workers, (ws) => ws.prefixCounts.of(prefix));
    check(
      processing > 0 && processing === count && processing === prefix.processing,
      `workers have ${processing} tasks of prefix ${prefix.name}, but ${prefix.processing} are recorded`,
    );
  }
}

function checkGroups(check: Check, m: SchedulerMachine): void {
  const counted = countTasks(m);
  const held = new Map<TaskGroup, readonly [bytes: number, waitedFor: number]>();
  for (const { group, whoHas, waiters, nbytes } of m.tasks.values()) {
    const [bytes, waitedFor] = held.get(group) ?? [0, 0];
    const own = whoHas.size > 0 ? Math.max(nbytes, 0) : 0;
    held.set(group, [bytes + own, waitedFor + (waiters.size > 0 ? 1 : 0)]);
  }
  check(
    counted.size === m.groups.size,
    `${counted.size} task groups have tasks, but ${m.groups.size} are recorded`,
  );
  for (const group of m.groups.values()) {
    const { name, counts, prefix, taskCount } = group;
    const expected = counted.get(group) ?? [];
    const known = sum(expected, (count) => count);
    check(known === taskCount, `group ${name} has ${known} tasks, but ${taskCount} are recorded`);
    for (const [state, count] of expected.entries()) {
      check(
        state === State.FORGOTTEN || counts[state] === count,
        `group ${name} has ${count} tasks in state ${state}, but a different number is recorded`,
      );
    }
    const [bytes, waitedFor] = held.get(group) ?? [0, 0];
    check(
      group.heldBytes === bytes,
      `group ${name} has ${bytes} bytes of results, but ${group.heldBytes} are recorded`,
    );
    check(
      group.waitedFor === waitedFor,
      `group ${name} has ${waitedFor} tasks with waiters, but ${group.waitedFor} are recorded`,
    );
    const isActive = m.pools.some((pool) => pool.prefixCounts.of(prefix) > 0);
    check(
      (prefix.processing > 0) === isActive,
      `the prefix of group ${name} and the pools disagree on whether it has processing tasks`,
    );
  }
}

/** Counts the known tasks of each group, by state. */
function countTasks(m: SchedulerMachine): Map<TaskGroup, number[]> {
  const counted = new Map<TaskGroup, number[]>();
  for (const { group, state } of m.tasks.values()) {
    const counts = counted.get(group) ?? STATE_NAMES.map(() => 0);
    counts[state] = (counts[state] ?? 0) + 1;
    counted.set(group, counts);
  }
  return counted;
}
