/**
 * Handles commands of the scheduler: updates tasks and recommends transitions. Mirrors `_handle_*` of
 * distributed/worker_state_machine.py.
 */

import { assert } from "../../internal/assert.ts";
import { type Address, isSize, type Key } from "../../protocol/messages/types/field_validators.ts";
import {
  type AcquireReplicas,
  type CancelCompute,
  type ComputeTask,
  type FreeKeys,
  inputsOf,
  type RecallTasks,
  type RemoveReplicas,
  type StealRequest,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { requestedFrom } from "../../protocol/messages/types/sandbox.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { type Run, State, stateName, type TaskState } from "./task_state.ts";
import { timeoutOf } from "./task_timeouts.ts";
import { sendTaskFinished } from "./transitions_execute.ts";
import { sendAddKeys } from "./transitions_gather.ts";
import { addRange, rangeKeysOf } from "./ranges.ts";
import type { Assignment } from "./stimulus.ts";

// Replicas rank below tasks of default priority, and above those of low priority; see Dask's
// `_handle_acquire_replicas`.
const REPLICA_PRIORITY = [1] as const;

/** Stops starting tasks and transfers. Unlike Dask, also withdraws tasks that are queued in the executor. */
export function pause(m: WorkerMachine): void {
  if (!m.running) return;
  m.running = false;
  let threads = m.prefetchDepth.atOnce;
  for (const ts of m.executing) {
    // Leave one task that has inputs in each thread. Reading its inputs from disk may be what caused the
    // pause. If the task were withdrawn, it would repeat that read and pause the worker again, and never run.
    if (threads-- > 0 && ts.dependencies.length > 0) continue;
    if (ts.state === State.EXECUTING) m.instructions.push({ op: "withdraw", key: ts.key });
  }
}

/** Resumes after {@linkcode pause}. */
export function unpause(m: WorkerMachine): void {
  m.running = true;
}

/** Handles `compute-task`: the scheduler assigns a task to this worker. */
export function computeTask(m: WorkerMachine, stimulus: Assignment): void { // hot: per task
  const generation = m.generation;
  const ts = m.ensureTask(stimulus.key, stimulus.priority, generation);
  m.note(ts, "compute-task");
  ts.runId = stimulus.run_id;
  if (ts.isProcessing()) {
    ts.inlineResult ||= stimulus.inline_result === true;
    return;
  }
  ts.inlineResult = stimulus.inline_result === true;
  if (ts.state === State.MEMORY) {
    sendTaskFinished(m, ts, null);
    return;
  }
  m.generation--;
  ts.run = runOf(stimulus);
  ts.priority = stimulus.priority;
  ts.generation = generation;
  // A task that is still running keeps its old requirements, so that it releases what it reserved.
  if (!ts.holdsResources) ts.resources = restrictionsOf(stimulus);
  ts.ranges = rangeKeysOf(stimulus);
  for (const input of inputsOf(stimulus)) {
    const range = ts.ranges?.get(input[0]);
    if (range !== undefined) {
      addRange(m, ts, input, range);
      continue;
    }
    const dependency = m.ensureTask(input[0], stimulus.priority, generation);
    if (dependency.state !== State.MEMORY) dependency.nbytes = input[1];
    ts.addDependency(dependency);
    m.updateHolders(dependency, input[2]);
  }
  m.recommend(ts, State.WAITING);
}

function runOf(stimulus: ComputeTask): Run { // hot: per task
  const { annotations } = stimulus;
  const { permissions } = annotations;
  return {
    spec: stimulus.run_spec,
    attempt: stimulus.attempt ?? 1,
    skipRule: stimulus.skip_rule,
    isActor: stimulus.actor,
    timeout: timeoutOf(stimulus),
    permissions: permissions === undefined ? null : requestedFrom(permissions) ?? {},
    program: stimulus.program,
    annotations,
  };
}

function restrictionsOf(stimulus: ComputeTask): Readonly<Record<string, number>> | null {
  for (const _name in stimulus.resource_restrictions) return stimulus.resource_restrictions;
  return null;
}

/** Frees tasks and their results. */
export function freeKeys(m: WorkerMachine, stimulus: FreeKeys): void { // hot: per task
  const { keys } = stimulus;
  m.frees += keys.length;
  for (let i = 0; i < keys.length; i++) {
    const ts = m.tasks.get(keys[i] as Key);
    if (ts === undefined) continue;
    m.note(ts, "free-keys");
    m.recommend(ts, State.RELEASED);
  }
}

/** Gives back tasks that have not started, because another worker has an idle thread. Not in Dask. */
export function recallTasks(m: WorkerMachine, { keys }: RecallTasks): void {
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined || !ts.isProcessing() || ts.state === State.LONG_RUNNING) continue;
    m.note(ts, "recall");
    if (ts.state === State.EXECUTING) {
      ts.isRecalled = true;
      m.instructions.push({ op: "withdraw", key });
    } else {
      const { runId: run_id } = ts;
      m.instructions.push({ op: "reschedule", key, run_id, recalled: true, stimulus_id: m.stimulusId });
      m.recommend(ts, State.RELEASED);
    }
  }
}

/** Handles work stealing by Dask's Python scheduler: gives up the task unless it is in the executor. */
export function stealRequest(m: WorkerMachine, { key }: StealRequest): void {
  const ts = m.tasks.get(key);
  const state = ts === undefined ? null : stateName(ts.state);
  m.instructions.push({ op: "steal-response", key, state, stimulus_id: m.stimulusId });
  if (ts !== undefined && isQueued(ts)) m.recommend(ts, State.RELEASED);
}

/** Handles `cancel-compute` from Dask's Python scheduler: releases the task unless it is in the executor. */
export function cancelCompute(m: WorkerMachine, { key }: CancelCompute): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || !isQueued(ts)) return;
  m.note(ts, "cancel-compute");
  m.recommend(ts, State.RELEASED);
}

function isQueued(ts: TaskState): boolean {
  return ts.isReady() || ts.state === State.WAITING;
}

/** Drops results, if this worker has them. */
export function removeReplicas(m: WorkerMachine, stimulus: RemoveReplicas): void {
  m.frees += stimulus.keys.length;
  for (const key of stimulus.keys) dropResult(m, key);
}

/** Drops a result, if this worker has it. */
export function dropResult(m: WorkerMachine, key: Key): void {
  const ts = m.tasks.get(key);
  // Drop the result even if a running task needs it. Dask refuses to, but here running tasks already hold
  // their own references to their inputs.
  if (ts === undefined || ts.state !== State.MEMORY) return;
  m.note(ts, "remove-replica");
  m.recommend(ts, State.RELEASED);
}

/** Fetches replicas of results from their holders. */
export function acquireReplicas(m: WorkerMachine, stimulus: AcquireReplicas): void {
  for (const name in stimulus.who_has) {
    const nbytes = stimulus.nbytes[name];
    const ts = m.ensureTask(name as Key, REPLICA_PRIORITY);
    if (ts.state === State.MEMORY) { // already here: tell the scheduler, which may not know
      sendAddKeys(m, ts);
      continue;
    }
    ts.nbytes = isSize(nbytes) ? nbytes : -1;
    m.recommend(ts, State.FETCH);
  }
  m.updateWhoHas(stimulus.who_has);
}

/** Forgets a peer that left, and the results that it held. */
export function removeWorker(m: WorkerMachine, worker: Address): void {
  const held = m.hasWhat.get(worker);
  if (held === undefined) return;
  for (const ts of [...held]) {
    m.removeHolder(ts, worker);
    if (ts.state === State.FETCH && ts.whoHas.size === 0) m.recommend(ts, State.MISSING);
  }
  assert(!m.hasWhat.has(worker), () => `"${worker}" was removed, but is still listed as a holder`);
  m.dataNeeded.delete(worker);
}
