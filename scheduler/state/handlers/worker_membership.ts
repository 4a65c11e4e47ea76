/**
 * Handles workers that join, leave and send heartbeats (`distributed/scheduler.py`, `add_worker`,
 * `remove_worker`, `heartbeat_worker`).
 */

import { assert } from "../../../internal/assert.ts";
import { NotRerun } from "../../../protocol/messages/types/not_rerun.ts";
import { isAddressOf, looksLikeAddress } from "../../../protocol/messages/types/address.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { HeartbeatWorkerReply } from "../../../protocol/messages/requests/membership.ts";
import { NO_DIGESTS } from "../../../protocol/messages/monitoring/performance_metrics.ts";
import { MARK } from "../../../protocol/msgpack/canonical_keys.ts";
import { handOverInlined } from "../dispatch/inlined_inputs.ts";
import { KilledWorker } from "../model/errors.ts";
import { EVENT_KEYS_MAX } from "../model/extension.ts";
import type { Afterwards, SchedulerMachine } from "../model/scheduler_machine.ts";
import { checkIdleSaturated } from "../placement/worker_load.ts";
import { removeReplica } from "../dispatch/worker_accounting.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { transition } from "../transitions/transitions.ts";
import type { AddWorker, Heartbeat, RemoveWorker } from "../model/stimulus.ts";
import { type WorkerInfo, WorkerState } from "../model/records/worker_state.ts";
import { isLarger, mayBeRefused } from "../placement/memory_fit.ts";
import { haveSameConstraints, isPossibleWorker, mustRunAlone } from "../placement/constraints.ts";
import { isExpendable } from "../model/records/kept_inputs.ts";

/**
 * Range of bandwidths that are accepted from workers' reports, in bytes per second. A bandwidth near zero
 * would make the estimated transfer times practically infinite.
 */
const BANDWIDTH_MIN = 1;
const BANDWIDTH_MAX = 1e15;

/** Number of heartbeat intervals without a message after which a worker counts as late. */
const LATE_HEARTBEATS = 1.5;

/** Registers a worker, unless its address or name is taken. */
export function addWorker(m: SchedulerMachine, { ask, worker }: AddWorker): void {
  const refusal = refusalOf(m, worker);
  m.answer(ask, { op: "add-worker", ...refusal !== undefined && { refusal } });
  if (refusal !== undefined) return;
  const ws = enlistWorker(m, worker);
  m.journal?.workerChanged(ws);
  m.emit({ event: "worker-added", worker: ws.address, name: ws.name });
  m.extensions.logEvent(m, [ws.address], { action: "add-worker" });
  m.extensions.logEvent(m, ["all"], { action: "add-worker", worker: ws.address });
  if (ws.status === "paused") m.features.stallWarnings.scheduleCheck();
  if (ws.status !== "running") return;
  m.features.workerWaits.workerStarted();
  ws.pool.running.add(ws);
  checkIdleSaturated(m, ws);
  scheduleUnrunnable(m, ws);
}

/** Creates the record of a worker, and adds it to its pool and to the indexes. */
export function enlistWorker(m: SchedulerMachine, worker: WorkerInfo): WorkerState {
  const ws = new WorkerState(worker, m.pool(worker.runtime ?? "deno"), m.now);
  if (ws.metrics !== null) noteMemory(m, ws);
  m.workers.set(ws.address, ws);
  ws.pool.add(ws);
  assert(ws.pool.nthreads >= ws.nthreads, "A pool has fewer threads than the worker that just joined it");
  assert(ws.pool.workers.length <= m.workers.size, "A pool has more workers than are registered");
  m.workersByName.add(ws);
  m.replicasChanged = true;
  return ws;
}

/** Records the unmanaged memory from a worker's latest metrics. */
function noteMemory(m: SchedulerMachine, { metrics, nbytes, unmanaged }: WorkerState): void {
  const managed = nbytes - (metrics?.spilled_bytes?.memory ?? 0);
  unmanaged.add(m.now, Math.max((metrics?.memory ?? 0) - managed, 0), m.recentToOldTime);
}

function refusalOf(m: SchedulerMachine, worker: WorkerInfo): string | undefined {
  const { address, name } = worker;
  if (m.workers.has(address)) return `Worker already exists ${address}`;
  // The character `MARK` is reserved as the prefix of numeric names. A worker whose name starts with it would
  // be looked up by the rest of its name, which could be another worker's address.
  if (name.startsWith(MARK)) return "the worker's name begins with the reserved character U+0001";
  if (looksLikeAddress(name) && !isAddressOf(name, address)) {
    return `the worker's name "${name}" is an address other than its own, "${address}": ` +
      "it would get the tasks that are meant for the worker at that address. " +
      "Leave the name out, or choose one that is not an address";
  }
  if (!m.workersByName.isTaken(worker)) return undefined;
  return `name taken, ${name}: choose another worker name. ` +
    "If the worker with this name is gone, wait until it is removed";
}

/** Places the `no-worker` tasks that this worker may run. */
export function scheduleUnrunnable(m: SchedulerMachine, ws: WorkerState): void {
  assert(ws.pool.running.has(ws), "Cannot schedule tasks on a worker that is not running");
  const runnable: TaskState[] = [];
  let last: TaskState | undefined; // tasks of a graph share their constraints, so reuse the answer
  let isPossible = false;
  for (const ts of ws.pool.unrunnable) {
    if (last === undefined || !haveSameConstraints(ts, last)) isPossible = isPossibleWorker(m, ts, ws);
    if (isPossible) runnable.push(ts);
    last = ts;
  }
  // Recommendations are a stack, so suspects are placed first, while the worker is still empty.
  m.recommendAll(runnable.filter((ts) => !mustRunAlone(m, ts)), State.PROCESSING);
  m.recommendAll(runnable.filter((ts) => mustRunAlone(m, ts)), State.PROCESSING);
}

/** Places the `no-worker` tasks that may have waited for a worker that has left, because it was larger. */
function scheduleOnSmaller(m: SchedulerMachine, left: WorkerState): void {
  const { unrunnable, running } = left.pool;
  if (unrunnable.size === 0) return;
  const smaller = [...running].filter((ws) => isLarger(left, ws));
  m.recommendAll(
    [...unrunnable].filter((ts) => smaller.some((ws) => mayBeRefused(ts, ws))),
    State.PROCESSING,
  );
}

/** Removes a worker. Its tasks are placed again, and results that only it held are computed again. */
export function removeWorker(
  m: SchedulerMachine,
  ws: WorkerState,
  options: Pick<RemoveWorker, "expected" | "departure" | "close" | "announce">,
): Afterwards {
  assert(m.workers.get(ws.address) === ws, "The worker to remove is not the one registered at its address");
  const { stimulusId } = m;
  const { expected = false } = options;
  ws.departure = ws.hasExceededMemory
    ? "memory"
    : options.departure ?? (expected ? "closed" : "disconnected");
  const givenUp: { key: Key; deaths: number }[] = [];
  const unique: TaskState[] = [];
  if (options.close ?? true) m.outbox.sendToWorker(ws, { op: "close", reason: "scheduler-remove-worker" });
  unregister(m, ws);
  scheduleOnSmaller(m, ws); // first, so that the recommendations below replace these
  const processing = [...ws.processing];
  for (const ts of processing) {
    if (!expected) m.groups.totalsOf(ts.group).deaths++;
    if (ts.mayHaveStarted) {
      const what = `it may have started on worker ${ws.address}, which ${expected ? "has left" : "was lost"}`;
      failWithWorker(m, ts, ws, new NotRerun(ts.key, what));
    } else if (!expected && ++ts.suspicious > m.allowedFailures) {
      givenUp.push({ key: ts.key, deaths: ts.suspicious });
      failWithWorker(m, ts, ws, new KilledWorker(ts.key, ws.info, ts.suspicious, ws.hasExceededMemory));
    } else {
      m.recommendations.add(ts, State.RELEASED);
    }
  }
  const held = [...ws.hasWhat];
  handOverInlined(m, held.filter((ts) => ts.whoHas.size === 1));
  for (const ts of held) {
    const isActorLost = isActorOf(ts, ws);
    removeReplica(m, ts, ws);
    if (ts.whoHas.size > 0 && !isActorLost) continue;
    if (!isExpendable(ts)) unique.push(ts);
    m.recommendations.add(ts, ts.isData ? State.FORGOTTEN : State.RELEASED);
  }
  const loss = { recomputed: [] as Key[], lost: [] as Key[], cancelled: [] as Key[], givenUp };
  const { address: worker, name, departure } = ws;
  m.emit({ event: "worker-removed", worker, name, expected, departure, stimulusId, loss });
  return () => {
    assert(ws.processing.size === 0, "A removed worker still has assigned tasks");
    assert(ws.longRunning.size === 0, "A removed worker still has long-running tasks");
    assert(ws.recalled.size === 0, "A removed worker still has recalled tasks");
    assert(ws.hasWhat.size === 0, "A removed worker still holds results");
    assert(ws.networkBytes === 0, "A removed worker still has bytes to fetch");
    // Classify the lost results only now, because the transitions have shown which ones can be recomputed.
    sortLosses(unique, loss);
    m.features.stallWarnings.workerLeft(ws, processing, unique);
    m.extensions.logEvent(m, [ws.address, "all"], {
      "action": "remove-worker",
      "worker": ws.address,
      "processing-tasks": processing.slice(0, EVENT_KEYS_MAX).map(({ key }) => key),
      "lost-computed-tasks": [...loss.recomputed, ...loss.cancelled].slice(0, EVENT_KEYS_MAX),
      "lost-scattered-tasks": loss.lost.slice(0, EVENT_KEYS_MAX),
      "stimulus_id": stimulusId,
      expected,
    });
    if (options.announce ?? true) announceRemoval(m, ws, stimulusId);
  };
}

/**
 * Tells the other workers to stop fetching from a worker that has left. Workers that are leaving too and have
 * no tasks are skipped; otherwise removing n workers together would cost n² messages.
 */
function announceRemoval(m: SchedulerMachine, { address }: WorkerState, stimulusId: string): void {
  const command = { op: "remove-worker", worker: address, stimulus_id: stimulusId } as const;
  for (const ws of m.workers.values()) {
    const isLeaving = ws.status === "closing_gracefully" || ws.status === "closing";
    if (!isLeaving || ws.processing.size > 0) m.outbox.sendToWorker(ws, command);
  }
}

/** Whether a result is an actor that lives on this worker. Other holders have only a handle to it. */
export function isActorOf(ts: TaskState, ws: WorkerState): boolean {
  if (!ts.isActor) return false;
  const [maker] = ts.whoHas;
  return maker === ws;
}

/** Sorts the results that only the removed worker held into recomputed, lost and cancelled. */
function sortLosses(
  unique: readonly TaskState[],
  { recomputed, lost, cancelled }: Readonly<Record<"recomputed" | "lost" | "cancelled", Key[]>>,
): void {
  for (const ts of unique) {
    if (ts.isData) lost.push(ts.key);
    else if (ts.state === State.FORGOTTEN) cancelled.push(ts.key);
    else if (ts.state !== State.ERRED) recomputed.push(ts.key);
  }
}

function unregister(m: SchedulerMachine, ws: WorkerState): void {
  assert(m.workers.delete(ws.address), () => `Cannot remove worker ${ws.address}: it is not registered`);
  m.workersByName.remove(ws);
  ws.status = "closed";
  ws.hasLeft = true;
  m.journal?.workerChanged(ws);
  m.replicasChanged = true;
  ws.pool.running.delete(ws);
  ws.pool.remove(ws);
  checkIdleSaturated(m, ws);
  if (ws.pool.workers.length === 0 && ws.pool.queued.size > 0) m.features.stallWarnings.scheduleCheck();
  assert(!ws.pool.idle.has(ws), "A removed worker is still in the idle set");
  assert(!ws.pool.saturated.has(ws), "A removed worker is still in the saturated set");
  assert(!ws.pool.notFull.has(ws), "A removed worker is still in the `notFull` set");
  assert(!ws.pool.crowded.has(ws), "A removed worker is still in the crowded set");
  m.features.reachability.forget(ws);
  m.extensions.workerLeft(m, ws);
}

function failWithWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState, error: Error): void {
  assert(ts.processingOn === ws, () => `Task "${ts.key}" is not assigned to the worker that died`);
  ts.failure = { culprit: ts.key, exception: m.encodeError(error), traceback: null };
  // Fail the task immediately. If `erred` were only recommended, a later recommendation could replace it.
  transition(m, ts, State.ERRED);
  assert(ts.state === State.ERRED, "A task that must fail with its worker did not fail");
}

/** Handles a worker's heartbeat. An unknown worker gets the status `missing`. */
export function heartbeatWorker(
  m: SchedulerMachine,
  { worker, metrics, executing, digests = NO_DIGESTS }: Heartbeat,
): HeartbeatWorkerReply {
  const ws = m.workers.get(worker);
  if (ws === undefined) return { status: "missing" };
  // An absent worker that sends heartbeats has not noticed the restart yet.
  if (ws.backlog !== null) return { status: "missing", lost: true };
  const share = 1 / m.workers.size;
  // The message parser does not validate this field, so its type is checked here.
  const bandwidth: unknown = metrics.bandwidth.total;
  if (typeof bandwidth === "number" && bandwidth >= BANDWIDTH_MIN && bandwidth < BANDWIDTH_MAX) {
    m.bandwidth = m.bandwidth * (1 - share) + bandwidth * share;
  }
  assert(m.bandwidth > 0, "The estimated bandwidth must be positive");
  ws.lastSeen = m.now;
  ws.metrics = metrics;
  ws.executing = executing;
  ws.executingGroups = Object.keys(executing).flatMap((key) => m.tasks.get(key as Key)?.group ?? []);
  ws.reportedAt = m.now;
  noteMemory(m, ws);
  for (const key in executing) {
    const seconds = executing[key];
    const ts = m.tasks.get(key as Key);
    if (typeof seconds !== "number" || ts?.processingOn !== ws) continue;
    ts.group.prefix.addExecTime(seconds);
    m.features.holdBack.taskStarted(ts, m.now - Math.max(seconds, 0));
  }
  m.extensions.workerReported(m, ws, digests, executing);
  return { status: "OK", time: m.now, "heartbeat-interval": heartbeatInterval(m.workers.size) };
}

/** Whether a worker's next heartbeat is overdue. */
export function isLate(m: SchedulerMachine, { lastSeen }: WorkerState, now: number): boolean {
  return now - lastSeen > LATE_HEARTBEATS * heartbeatInterval(m.workers.size);
}

/**
 * Returns the seconds between two heartbeats of a peer, if there are `count` peers. All peers together send
 * at most 200 heartbeats per second.
 */
export function heartbeatInterval(count: number): number {
  if (count <= 10) return 0.5;
  if (count < 50) return 1;
  if (count < 200) return 2;
  return count / 200 + 1;
}
