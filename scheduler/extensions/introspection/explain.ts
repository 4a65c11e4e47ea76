/**
 * Explains in words why a task is not running. Dask has no equivalent: its users inspect the scheduler's
 * state.
 */

import { durationText } from "../../../internal/units.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskExplanation, TaskReason } from "../../../protocol/messages/monitoring/cluster_info.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { isWorkerFull } from "../../state/placement/worker_load.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { causeOf } from "../../state/features/stalls/stall_causes.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { hasResources, isNamed, obstacleOf } from "../../state/placement/constraints.ts";

/** Maximum number of blocking tasks in an explanation. */
const BLOCKERS_MAX = 10;
/** Maximum number of tasks that are scanned to find blocking tasks. */
const SCANNED_MAX = 10_000;
/** Maximum number of workers in an explanation. */
const WORKERS_MAX = 100;

/** Maximum number of keys per request. Without a limit, a small request could cause a lot of work. */
const KEYS_MAX = 10;

/**
 * Explains why tasks are not running, and which workers could run them.
 *
 * @throws {RequestError} If there are more than ten keys.
 */
export function explain(m: SchedulerMachine, keys: readonly Key[]): TaskExplanation[] {
  if (keys.length <= KEYS_MAX) return keys.map((key) => explainOne(m, key));
  throw new RequestError(
    "ValueError",
    `Cannot explain ${keys.length} tasks at once: ask for ${KEYS_MAX} at most`,
  );
}

function explainOne(m: SchedulerMachine, key: Key): TaskExplanation {
  const ts = m.tasks.get(key);
  if (ts === undefined) {
    const reason = "the scheduler does not know this task: it was never submitted here, or has been released";
    return { key, state: null, reason, blockers: [], workers: {} };
  }
  const isReady = ts.state === State.NO_WORKER || ts.state === State.QUEUED;
  const workers = isReady ? Array.from(m.workers.values().take(WORKERS_MAX)) : [];
  return {
    ...facts(m, ts),
    blockers: blockersOf(ts).map((other) => facts(m, other)),
    workers: Object.fromEntries(workers.map((ws) => [ws.address, conditionsOf(m, ts, ws)])),
  };
}

/** Says why a task has not ended; if it waits for inputs, why the first task that blocks it has not. */
export function rootCauseOf(m: SchedulerMachine, ts: TaskState): TaskReason {
  const [blocker] = blockersOf(ts);
  if (blocker === undefined) return facts(m, ts);
  return { ...facts(m, ts), reason: `it waits for "${keyText(blocker.key)}": ${reasonFor(m, blocker)}` };
}

function facts(m: SchedulerMachine, ts: TaskState): TaskReason {
  return { key: ts.key, state: ts.stateName, reason: reasonFor(m, ts) };
}

/**
 * Returns the tasks that ultimately block a waiting task: unfinished ancestors that wait for no other task.
 */
function blockersOf(ts: TaskState): TaskState[] {
  const seen = new Set([ts]);
  const blockers: TaskState[] = [];
  for (const other of seen) {
    if (other !== ts && other.waitingOn.size === 0) blockers.push(other);
    if (blockers.length === BLOCKERS_MAX || seen.size > SCANNED_MAX) break;
    for (const dts of other.waitingOn) seen.add(dts);
  }
  return blockers;
}

function reasonFor(m: SchedulerMachine, ts: TaskState): string {
  switch (ts.state) {
    case State.WAITING:
      if (ts.waitingOn.size === 0) return heldBackReason(m, ts);
      return ts.waitingOn.size === 1
        ? "it needs 1 result that is not there yet"
        : `it needs ${ts.waitingOn.size} results that are not there yet`;
    case State.NO_WORKER:
      return causeOf(m, ts).reason;
    case State.QUEUED:
      if (ts.pool?.workers.length === 0) return causeOf(m, ts).reason;
      return `all workers are saturated, with ${count(ts.pool?.queued.size ?? 0, "task")} queued`;
    case State.PROCESSING:
      return processingReason(m, ts, ts.processingOn);
    case State.MEMORY:
      return `it is done; its result is on ${Array.from(ts.whoHas, ({ label }) => label).join(", ")}`;
    case State.ERRED:
      return ts.failure === null || ts.failure.culprit === ts.key
        ? "it failed"
        : `its dependency "${keyText(ts.failure.culprit)}" failed`;
    default:
      if (ts.hasOnlyCopy) {
        return "it is done; only the scheduler has its result, and sends it to a worker on demand";
      }
      if (ts.isDeferred) return "it is done; its result was lost, and is recomputed if it is needed";
      return m.clients.size === 0 ? "no client is connected" : "no client or task needs its result";
  }
}

function heldBackReason(m: SchedulerMachine, ts: TaskState): string {
  const cause = m.features.holdBack.causeOf(ts) ?? "retry-delay";
  if (cause === "suspended") return "only disconnected clients need it; it starts if one of them reconnects";
  if (cause === "retry-delay") return "it failed, and is waiting out its retry delay";
  if (cause === "journal") return "it has rerun: false, and its start can't be written to the journal now";
  if (cause === "direct-copies") {
    return "its inputs are being copied from relayed or joined workers, which Python workers can't dial";
  }
  const { concurrency, rates, inUse, waiting, pausedUntil } = cause;
  const limit = ts.limit?.name === undefined ? "its limit" : `its limit "${ts.limit.name}"`;
  if (pausedUntil > m.now) {
    return `${limit} is paused for another ${durationText(pausedUntil - m.now)}, as a server has asked`;
  }
  const allowed = inUse >= concurrency
    ? `${count(concurrency, "task")} at once`
    : rates.map(([starts, seconds]) => `${count(starts, "start")} per ${seconds} s`).join(" and ");
  return `${limit} allows ${allowed}, with ${count(waiting.size, "task")} waiting`;
}

function processingReason(m: SchedulerMachine, ts: TaskState, ws: WorkerState | null): string {
  if (ws === null) return "it is assigned to a worker";
  const where = `worker ${ws.label}`;
  const seconds = ws.executing[ts.key];
  if (typeof seconds === "number") {
    const seceded = ws.longRunning.has(ts) ? " (seceded)" : "";
    return `${where} has run it for ${durationText(seconds + m.now - ws.reportedAt)}${seceded}`;
  }
  if (ws.longRunning.has(ts)) return `${where} is running it (seceded)`;
  if (ws.nthreads === 0) {
    return `it is assigned to ${where}, whose threads are all blocked by cancelled tasks`;
  }
  if (ws.status !== "running") {
    return `it is assigned to ${where}, which starts no tasks while it is ${ws.status}`;
  }
  const missing = ts.dependencies.values().take(SCANNED_MAX).filter((dts) => !ws.hasWhat.has(dts));
  const needed = missing.reduce((sum) => sum + 1, 0);
  if (needed > 0) return `${where} must first fetch ${count(needed, "input")} from other workers`;
  const others = ws.busy - 1;
  return others < ws.nthreads
    ? `${where} is about to run it`
    : `it is assigned to ${where}, with ${count(others, "other task")} for ${count(ws.nthreads, "thread")}`;
}

/** Describes whether a worker could run a ready task now, or lists all reasons why not. */
function conditionsOf(m: SchedulerMachine, ts: TaskState, ws: WorkerState): string {
  const { pool, resources } = ts;
  if (ws.pool !== pool) return `can't run ${pool?.runtime === "python" ? "Python" : "TypeScript"} tasks`;
  const found: string[] = [];
  if (!isNamed(m, ts, ws)) found.push("is excluded by the task's worker restrictions");
  if (resources !== null && !hasResources(ws, resources)) {
    found.push(
      `lacks resources: it has ${JSON.stringify(ws.resources)}, but the task needs ${
        JSON.stringify(resources)
      }`,
    );
  }
  if (ws.isExpired) found.push("has an expired certificate");
  else if (ws.status !== "running") found.push(`accepts no tasks while it is ${ws.status}`);
  if (ws.nthreads === 0) found.push("has all its threads blocked by cancelled tasks");
  else if (isWorkerFull(m, ws)) found.push(`is saturated, with ${count(ws.busy, "task")}`);
  const obstacle = obstacleOf(m, ts, ws);
  if (obstacle === "memory") found.push("has too little memory for the task's inputs");
  else if (obstacle === "disk") found.push("has had no room on its disk for the task");
  else if (obstacle === "unreachable") found.push("can't fetch the task's inputs");
  else if (obstacle !== null && found.length === 0) found.push(`is excluded by the constraint "${obstacle}"`);
  return found.length === 0 ? "can run it" : found.join("; ");
}

function count(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? "" : "s"}`;
}
