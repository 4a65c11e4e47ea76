/** Builds the messages about a task: `compute-task` for workers, and status reports for clients. */

import { type Address, EMPTY, type Key } from "../../../protocol/messages/types/field_validators.ts";
import type {
  Blame,
  ClientReport,
  KeyInMemory,
} from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ComputeTask, Input } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import { assert, assertTask } from "../../../internal/assert.ts";
import { Random, seedOf } from "../../../internal/random.ts";
import { inlineInputs, mayBeInlined } from "./inlined_inputs.ts";
import type { ClientState } from "../model/records/client_state.ts";
import { canDial, sourcesFor } from "../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { TaskFailure } from "../model/records/task_details.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { callerOfClient, failureFor } from "../model/ownership.ts";

const NO_INPUTS: readonly Input[] = [];

/**
 * Maximum number of holders that are listed for an input that the worker already has. They are listed only in
 * case the worker has just lost its replica.
 */
const SPARE_HOLDERS = 8;

/**
 * Tells a worker to run a task (`_task_to_msg`). If the worker does not have the task's function yet, the
 * function body is sent first.
 */
export function sendTask(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  const { runSpec } = ts;
  assertTask(runSpec !== null, ts, "is scattered data, and cannot run");
  const isFollower = ts.processingOn === null; // sent ahead: it stays `waiting` until its input is ready
  assert(
    isFollower ? ts.sentAheadTo === ws : ts.processingOn === ws,
    "A task is being sent to a worker that it is not assigned to",
  );
  assert(m.runId >= ts.runId, "A task's run id is above the latest run id");
  m.extensions.taskPlaced(m, ts, ws);
  ts.runId = ++m.runId;
  const inlined = inlineInputs(m, ts);
  const needed = inlined?.others ?? ts.dependencies.list;
  const command: ComputeTask = {
    op: "compute-task",
    key: ts.key,
    run_id: ts.runId,
    priority: ts.priority,
    stimulus_id: m.stimulusId,
    who_has: EMPTY,
    nbytes: EMPTY,
    run_spec: inlined?.spec ?? runSpec,
    resource_restrictions: ts.resources,
    actor: ts.isActor,
    annotations: ts.annotations,
    span_id: m.spans.of(ts)?.id ?? null,
    inputs: needed.length === 0 ? NO_INPUTS : inputsFor(m, ts, needed, ws),
    inline_result: ts.whoWants.size > 0 || mayBeInlined(m, ts),
    program: ts.submitter === null ? undefined : m.ticketOf(programOf(ts.submitter)),
  };
  if (ws.pool.runtime === "python") m.outbox.sendToWorker(ws, forPython(command, m.now));
  else m.outbox.sendToWorker(ws, withHistory(command, ts));
}

/** Adds the fields of a task that runs again. */
function withHistory(command: ComputeTask, { failures, skipRule }: TaskState): ComputeTask { // hot: per task
  if (failures === 0 && skipRule === null) return command;
  return {
    ...command,
    ...failures > 0 && { attempt: failures + 1 },
    ...skipRule !== null && { skip_rule: skipRule },
  };
}

// hot: per task
function inputsFor(
  m: SchedulerMachine,
  ts: TaskState,
  needed: readonly TaskState[],
  ws: WorkerState,
): Input[] {
  const isFullyConnected = m.features.reachability.isFullyConnected(m.now);
  return needed.map((dts) => {
    const nbytes = ts.bytesTakenOf(dts, dts.nbytes);
    if (dts.whoHas.size > SPARE_HOLDERS && dts.whoHas.has(ws)) {
      return [dts.key, nbytes, spare(m, dts, ws)];
    }
    if (dts.whoHas.size > 0) {
      const { list } = dts.whoHas;
      const reached = isFullyConnected
        ? list
        : list.filter((holder) => m.features.reachability.failure(ws, holder) === undefined);
      return [dts.key, nbytes, sourcesFor(ws, reached)];
    }
    assert(ts.processingOn === null, "An assigned task has an input that is not in memory");
    return [dts.key, nbytes, ws.addresses]; // the input is being computed on this worker
  });
}

/** Returns a few holders that `ws` can reach. Listing all would make each message grow with the cluster. */
function spare(m: SchedulerMachine, { whoHas }: TaskState, ws: WorkerState): Address[] { // hot: per task
  const addresses: Address[] = [];
  for (const holder of whoHas) {
    const isReached = canDial(ws, holder) && m.features.reachability.failure(ws, holder) === undefined;
    if (isReached) addresses.push(holder.address);
    if (addresses.length === SPARE_HOLDERS) break;
  }
  return addresses;
}

/** Returns the message with only Dask's fields, because an unknown field crashes a Python worker. */
function forPython(command: ComputeTask, now: number): ComputeTask {
  const { inputs = NO_INPUTS, inline_result: _, program: __, ...task } = command;
  // These objects have no prototype, because a task key can be any string, even `__proto__`.
  const whoHas: Record<string, readonly Address[]> = Object.create(null);
  const sizes: Record<string, number> = Object.create(null);
  for (const [key, nbytes, holders] of inputs) {
    whoHas[key] = holders;
    sizes[key] = nbytes;
  }
  // Python workers expect a stimulus id of this form.
  return { ...task, stimulus_id: `compute-task-${now}`, who_has: whoHas, nbytes: sizes };
}

/** Returns the addresses of the workers that hold the result. */
export function holders(ts: TaskState): readonly Address[] { // hot: per task
  if (ts.whoHas.size === 1) { for (const ws of ts.whoHas.list) return ws.addresses; }
  const addresses: Address[] = [];
  for (const ws of ts.whoHas.list) addresses.push(ws.address);
  return addresses;
}

/** Sends a report to all clients that want the task. */
export function reportToWanters(m: SchedulerMachine, ts: TaskState, report: ClientReport): void {
  for (const cs of ts.whoWants.list) m.outbox.sendToClient(cs, report);
}

/** Returns the `key-in-memory` report for a task, with the result if it is given, or else with its size. */
export function inMemoryReport(ts: TaskState, result?: Uint8Array): KeyInMemory { // hot: per task
  const workers = holders(ts);
  assert(workers.length > 0, "A result reported as in memory has no holder");
  const { key, type, parts } = ts;
  if (result !== undefined) return { op: "key-in-memory", key, type, workers, result };
  const report = { op: "key-in-memory", key, type, workers, nbytes: ts.size } as const;
  return parts === null ? report : { ...report, parts };
}

/**
 * Reports a task's new result to the clients that want it. With a journal, the checksums of the task and of
 * its inputs are committed first: otherwise a restart could change a value that a program has read.
 */
export function reportResult(m: SchedulerMachine, ts: TaskState, result?: Uint8Array): void { // hot: per task
  const { journal } = m;
  if (journal !== null && mayChange(ts)) journal.reportLater(ts, result);
  else if (ts.whoWants.size > 0) reportToWanters(m, ts, inMemoryReport(ts, result));
}

/** Whether another run of the task, or of its inputs, could give another result. */
function mayChange(ts: TaskState): boolean { // hot: per task
  return ts.checksum !== null || ts.dependencies.size > 0;
}

/** While commits fail, warns a client ahead of the report of a result that a restart could change. */
// hot: per task
export function markIfUncommitted(m: SchedulerMachine, ts: TaskState, cs: ClientState): void {
  const { journal } = m;
  if (journal?.refusal === undefined || cs.session?.isJournaled !== true || !mayChange(ts)) return;
  m.outbox.sendToClient(cs, { op: "uncommitted", key: ts.key, epoch: journal.epoch });
  journal.clientChanged(cs); // the client must learn of the next commit that succeeds
}

/** Returns the report that a task failed (`task-erred`), with the error if the client may read it. */
export function erredReport(m: SchedulerMachine, ts: TaskState, cs: ClientState): ClientReport {
  assertTask(ts.failure !== null, ts, "is erred, but has no recorded failure");
  const shown = failureFor(m, ts, callerOfClient(m, cs)) as TaskFailure;
  const { exception, traceback, worker = null, attempt = 1 } = shown;
  const index = culpritOf(m, ts.failure)?.mapIndex ?? -1;
  const blame: Blame = { path: pathFromCulprit(ts, ts.failure), worker, attempt, ...index >= 0 && { index } };
  return { op: "task-erred", key: ts.key, exception, traceback, blame };
}

/** Returns the task that raised an error, unless it was forgotten or retried. */
export function culpritOf(m: SchedulerMachine, { culprit }: TaskFailure): TaskState | undefined {
  const ts = m.tasks.get(culprit);
  return ts?.failure?.culprit === culprit ? ts : undefined;
}

/** Maximum number of keys in an error's dependency path. The middle of a longer path is left out. */
const PATH_MAX = 10;

/** Returns the keys on the dependency path from the task that raised an error to `ts`. */
function pathFromCulprit(ts: TaskState, failure: TaskFailure): readonly Key[] {
  const path = [ts.key];
  for (let at: TaskState | undefined = ts; at !== undefined && at.key !== failure.culprit;) {
    if (path.length === PATH_MAX) return [failure.culprit, ...path.toReversed()];
    at = failedDependency(at, failure);
    if (at !== undefined) path.push(at.key);
  }
  return path.reverse();
}

function failedDependency(ts: TaskState, failure: TaskFailure): TaskState | undefined {
  for (const dts of ts.dependencies) if (dts.failure === failure) return dts;
  return undefined;
}

/** Reports a task's result or error to a client, if it has one (`report_on_key`). */
export function reportTask(m: SchedulerMachine, ts: TaskState, cs: ClientState): void {
  if (ts.state === State.MEMORY) {
    if (m.journal?.isReportedLater(ts) === true) return;
    markIfUncommitted(m, ts, cs);
    const report = inMemoryReport(ts);
    // Reorder the holders only for ordinary results. An actor lives on its first holder, which must stay
    // first.
    const hasChoice = ts.whoHas.size > 1 && !ts.isActor;
    m.outbox.sendToClient(cs, hasChoice ? { ...report, workers: holdersFor(ts, cs) } : report);
  } else if (ts.state === State.ERRED) {
    m.outbox.sendToClient(cs, erredReport(m, ts, cs));
  } else if (ts.isDeferred) {
    m.outbox.sendToClient(cs, { op: "key-finished", key: ts.key });
  }
}

/**
 * Returns the addresses of a result's holders. Which holder is listed first depends on the client, so that
 * clients don't all fetch from the same worker. It is chosen among the workers with the same runtime as the
 * original holder, because a replica in the other runtime is a converted value. Relayed workers are the last
 * choice.
 */
function holdersFor(ts: TaskState, cs: ClientState): Address[] {
  const { list } = ts.whoHas;
  const alike = list.filter(({ pool }) => pool === list[0]?.pool);
  const direct = alike.filter(({ isRelayed }) => !isRelayed);
  const chosen = new Random(seedOf(cs.id)).pick(direct.length > 0 ? direct : alike);
  return [chosen, ...list.filter((ws) => ws !== chosen)].map(({ address }) => address);
}
