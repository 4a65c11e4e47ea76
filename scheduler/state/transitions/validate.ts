/**
 * Invariants that hold between two stimuli (`distributed/scheduler.py`, `validate_*`).
 *
 * @module
 */

import { AssertionError } from "../../../internal/assert.ts";
import { sum } from "../../../internal/sum.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import type { Check } from "../model/extension.ts";
import { isWorkerFull } from "../placement/placement.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { TaskGroup } from "../model/task_group.ts";
import { State, STATE_NAMES, type TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { hasResources } from "../placement/constraints.ts";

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
  check(m.tasks.get(ts.key) === ts, "is not known");
  check(ts.recommended === State.NONE, "has a recommendation left");
  checkHolders(check, m, ts);
  checkLinks(check, ts);
  checkState(check, m, ts);
}

function isPending(ts: TaskState): boolean {
  return ts.state === State.WAITING || ts.state === State.QUEUED || ts.state === State.PROCESSING ||
    ts.state === State.NO_WORKER;
}

function checkHolders(check: Check, m: SchedulerMachine, ts: TaskState): void {
  check((ts.processingOn !== null) === (ts.state === State.PROCESSING), "processing means having a worker");
  check(ts.whoHas.size > 0 === (ts.state === State.MEMORY), "memory means having holders");
  check(ts.smallResult === null || ts.state === State.MEMORY, "keeps a result that no worker has");
  check(
    (ts.pool?.queued.has(ts) ?? false) === (ts.state === State.QUEUED),
    "queued means being in the queue",
  );
  check(
    (ts.pool?.unrunnable.has(ts) ?? false) === (ts.state === State.NO_WORKER),
    "no-worker means being unrunnable",
  );
  check(ts.processingOn === null || ts.processingOn.processing.has(ts), "its worker does not know of it");
  for (const ws of ts.whoHas) {
    check(ws.hasWhat.has(ts) && m.workers.get(ws.address) === ws, `holder ${ws.address} does not have it`);
  }
  for (const cs of ts.whoWants) {
    check(cs.wantsWhat.has(ts) && m.clients.get(cs.id) === cs, `client ${cs.id} does not want it`);
  }
}

function checkLinks(check: Check, ts: TaskState): void {
  for (const dts of ts.waitingOn) {
    check(ts.dependencies.has(dts), `waits for "${dts.key}", which is not a dependency`);
  }
  for (const dts of ts.waiters) {
    check(ts.dependents.has(dts) && isPending(dts), `waiter "${dts.key}" is ${dts.stateName}`);
  }
  for (const dts of ts.dependencies) {
    check(
      dts.dependents.has(ts) && dts.state !== State.FORGOTTEN,
      `dependency "${dts.key}" does not know it`,
    );
    if (!isPending(ts)) continue;
    check(dts.waiters.has(ts), `dependency "${dts.key}" does not know that it waits`);
    check(ts.waitingOn.has(dts) === (dts.whoHas.size === 0), `waits wrongly for "${dts.key}"`);
    check(
      dts.state !== State.RELEASED && dts.state !== State.ERRED,
      `dependency "${dts.key}" is ${dts.stateName}`,
    );
  }
  for (const dts of ts.dependents) {
    check(
      dts.dependencies.has(ts) && dts.state !== State.FORGOTTEN,
      `dependent "${dts.key}" does not know it`,
    );
    check(ts.waiters.has(dts) === isPending(dts), `dependent "${dts.key}" is ${dts.stateName}`);
  }
}

function checkState(check: Check, m: SchedulerMachine, ts: TaskState): void {
  const isReady = ts.state === State.QUEUED || ts.state === State.PROCESSING || ts.state === State.NO_WORKER;
  check(isReady ? ts.waitingOn.size === 0 : true, "is ready, but waits for inputs");
  check(
    ts.state === State.WAITING ? ts.waitingOn.size > 0 || m.pauses.has(ts) : ts.waitingOn.size === 0,
    "waiting means having a missing input or a retry delay",
  );
  check((ts.failure !== null) === (ts.state === State.ERRED), "erred means having a failure");
  if (ts.state === State.RELEASED) check(ts.waiters.size === 0, "is released, and has waiters");
  if (ts.state === State.QUEUED) check(ts.restrictions === null, "is queued, and restricted");
  if (ts.state === State.RELEASED) check(ts.whoWants.size === 0, "is released, but a client wants it");
  if (isPending(ts) || ts.state === State.MEMORY) check(ts.needed, "is not needed");
  if (isPending(ts)) check(!ts.hasLostDependencies, "is pending, but has lost dependencies");
  check(ts.dependents.size > 0 || ts.whoWants.size > 0, "should be forgotten");
}

/** Checks the whole state. The time grows with the number of tasks and workers. */
export function validateMachine(m: SchedulerMachine): void {
  const check: Check = (condition, what) => {
    if (!condition) throw new AssertionError(`Scheduler state is wrong: ${what}`);
  };
  check(m.recommendations.pop() === undefined, "recommendations are left");
  for (const ts of m.tasks.values()) validateTask(m, ts);
  for (const ws of m.workers.values()) checkWorker(check, ws);
  for (const pool of m.pools) checkPool(check, m, pool);
  checkGroups(check, m);
  checkIncomingBytes(check, m);
  checkFollowers(check, m);
  m.extensions.validate(m, check);
  for (const cs of m.away) {
    check(m.clients.get(cs.id) === cs, `client ${cs.id} is disconnected, but not registered`);
  }
  for (const cs of m.clients.values()) {
    for (const ts of cs.wantsWhat) check(ts.whoWants.has(cs), `"${ts.key}" does not know client ${cs.id}`);
    check(
      m.away.has(cs) === (cs.reconnectDeadline !== null),
      `client ${cs.id} has an inconsistent disconnected state`,
    );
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
  check(ts.state === State.WAITING, `"${ts.key}" was sent ahead, and is ${ts.stateName}`);
  check(m.workers.get(ws.address) === ws, `"${ts.key}" was sent ahead to an unregistered worker`);
  for (const dts of ts.waitingOn) {
    const isThere = dts.processingOn === ws || dts.sentAheadTo === ws;
    check(isThere, `"${ts.key}" was sent ahead to ${ws.address}, which does not make "${dts.key}"`);
  }
}

function checkWorker(check: Check, ws: WorkerState): void {
  const name = ws.address;
  const { pool } = ws;
  check(pool.workers.includes(ws), `${name} is in no pool`);
  check((ws.status === "running") === pool.running.has(ws), `${name} is ${ws.status}`);
  for (const ts of ws.fetchingFollowers) check(ts.state === State.WAITING, `${name} awaits "${ts.key}"`);
  for (const ts of ws.longRunning) check(ws.processing.has(ts), `${name} does not run "${ts.key}"`);
  if (pool.running.has(ws) && ws.processing.size < ws.nthreads) check(pool.idle.has(ws), `${name} is idle`);
  for (const ts of ws.claims?.tasks.keys() ?? []) {
    check(ws.processing.has(ts), `"${ts.key}" has left ${name}`);
  }
  const isOverclaimed = ws.claims?.demand.exceeds(ws.resources) === true;
  check(isOverclaimed === pool.overclaimed.has(ws), `${name} is wrongly in, or missing from, "overclaimed"`);
  const needs = new Map<TaskState, number>();
  for (const ts of ws.processing) {
    check(ts.processingOn === ws && ts.pool === pool, `"${ts.key}" is not with ${name}`);
    for (const dts of ts.dependencies) {
      if (!ws.hasWhat.has(dts)) needs.set(dts, (needs.get(dts) ?? 0) + 1);
    }
  }
  check(needs.size === ws.needsWhat.size, `${name} needs ${needs.size} results, not ${ws.needsWhat.size}`);
  for (const [ts, count] of needs) check(ws.needsWhat.get(ts) === count, `${name} needs "${ts.key}"`);
  check(ws.needsWhat.size > 0 || ws.networkBytes === 0, `${name} has nothing to fetch`);
  let nbytes = 0;
  for (const ts of ws.hasWhat) {
    check(ts.whoHas.has(ws), `"${ts.key}" is not held by ${name}`);
    nbytes += ts.size;
  }
  check(nbytes === ws.nbytes, `${name} holds ${nbytes} bytes, not ${ws.nbytes}`);
  for (const ts of ws.actors) check(ws.hasWhat.has(ts) || ws.processing.has(ts), `${name} lacks "${ts.key}"`);
  let counted = 0;
  for (const [prefix, count] of ws.prefixCounts) {
    check(count > 0 && pool.prefixCounts.of(prefix) > 0, `${name} runs tasks of ${prefix.name}`);
    counted += count;
  }
  check(counted === ws.busy, `${name} is busy with ${counted} tasks, not ${ws.busy}`);
  const byUrgency = ws.urgencyCounts.countUpTo(Infinity);
  check(byUrgency === ws.busy, `${name} is busy with ${byUrgency} tasks by urgency, not ${ws.busy}`);
}

function checkIncomingBytes(check: Check, m: SchedulerMachine): void {
  const coming = new Map<WorkerState, number>();
  for (const { asked } of m.retirements.values()) {
    for (const [, { receiver, bytes }] of asked) coming.set(receiver, (coming.get(receiver) ?? 0) + bytes);
  }
  for (const ws of m.workers.values()) {
    const bytes = coming.get(ws) ?? 0;
    check(bytes === ws.incomingBytes, `${ws.address} takes over ${bytes} bytes, not ${ws.incomingBytes}`);
  }
}

function checkPool(check: Check, m: SchedulerMachine, pool: Pool): void {
  const { workers, running, idle, saturated, notFull, queued, unrunnable } = pool;
  for (const ws of workers) check(m.workers.get(ws.address) === ws, `${ws.address} is unknown`);
  for (const ws of running) check(workers.includes(ws), `${ws.address} is running, but not in its pool`);
  for (const ws of idle) check(running.has(ws) && !saturated.has(ws), `${ws.address} is not idle`);
  const { resourceWorkersCache: cached } = pool;
  if (cached !== null) {
    const now = new Set(running.values().filter((ws) => hasResources(ws, cached.needed)));
    check(now.symmetricDifference(cached.workers).size === 0, "the cache of workers with resources is stale");
  }
  for (const ws of saturated) check(running.has(ws), `${ws.address} is not saturated`);
  for (const ws of notFull) check(running.has(ws), `${ws.address} takes no tasks`);
  for (const ts of queued.values()) check(ts.state === State.QUEUED, `"${ts.key}" is in a queue`);
  for (const ts of unrunnable) check(ts.state === State.NO_WORKER, `"${ts.key}" has no worker`);
  if (queued.size > 0) {
    for (const ws of running) {
      if (ws.busy >= Math.ceil(m.workerSaturation * ws.nthreads)) continue;
      // The worker may have been left without a queued task so that a lagging fold can catch up
      // (`lagging_folds.ts`). It is checked again when one of its tasks ends.
      const mayFold = ws.busy >= ws.nthreads && [...ws.processing].some((ts) => ts.dependencies.size > 0);
      check(mayFold || isWorkerFull(m, ws), `${ws.address} has room, and tasks are queued`);
    }
  }
  const threads = sum(workers, (ws) => ws.nthreads);
  const network = sum(workers, (ws) => ws.networkBytes);
  check(threads === pool.nthreads, `${threads} threads, not ${pool.nthreads}`);
  check(network === pool.networkBytes, `${network} bytes to fetch, not ${pool.networkBytes}`);
  for (const [prefix, count] of pool.prefixCounts) {
    const processing = sum(workers, (ws) => ws.prefixCounts.of(prefix));
    check(
      processing > 0 && processing === count && processing === prefix.processing,
      `${processing} of ${prefix.name} run, not ${prefix.processing}`,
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
  check(counted.size === m.groups.size, `${counted.size} groups have tasks, ${m.groups.size} are known`);
  for (const group of m.groups.values()) {
    const { name, counts, prefix, taskCount } = group;
    const expected = counted.get(group) ?? [];
    const known = sum(expected, (count) => count);
    check(known === taskCount, `${name} has ${known} tasks, not ${taskCount}`);
    for (const [state, count] of expected.entries()) {
      check(
        state === State.FORGOTTEN || counts[state] === count,
        `${count} of ${name} are in state ${state}`,
      );
    }
    const [bytes, waitedFor] = held.get(group) ?? [0, 0];
    check(group.heldBytes === bytes, `${name} has results of ${bytes} bytes, not ${group.heldBytes}`);
    check(group.waitedFor === waitedFor, `${waitedFor} of ${name} are waited for, not ${group.waitedFor}`);
    const isActive = m.pools.some((pool) => pool.prefixCounts.of(prefix) > 0);
    check((prefix.processing > 0) === isActive, `${name} is active`);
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
