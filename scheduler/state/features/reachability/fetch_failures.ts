/** Handles the reports of workers, and of the scheduler itself, that they can't fetch results. */

import { assert } from "../../../../internal/assert.ts";
import type { FetchFailed } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { takeBack } from "../../dispatch/chain_pipelining.ts";
import { freeValue, isToFetch } from "../../dispatch/worker_accounting.ts";
import { isLate } from "../../handlers/worker_membership.ts";
import type { FeatureHooks } from "../../model/feature_hooks.ts";
import { allSourcesFor, canDial } from "../../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { Unreachable } from "../../model/stimulus.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import type { Reachability } from "./reachability.ts";
import { canComputeAgain, computeAgain } from "./unreachable_inputs.ts";

type Machine = SchedulerMachine<FeatureHooks & { readonly reachability: Reachability }>;

/** Handles results that the scheduler can't fetch from a worker, and so can't relay to clients either. */
export function handleUnreachable(m: Machine, ws: WorkerState, { keys, reason }: Unreachable): void {
  assert(!ws.hasLeft, "The scheduler reported a removed worker as unreachable");
  if (m.features.reachability.add(null, ws, reason, m.now)) {
    m.emit({ event: "worker-unreachable", worker: ws.address, reason });
  }
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined || ts.state !== State.MEMORY || m.features.reachability.canHave(null, ts)) continue;
    if (canComputeAgain(m, ts, null)) computeAgain(m, ts);
  }
}

/**
 * Handles a worker's report that it can't fetch results from a peer. The report counts only for results that
 * the worker was told to fetch, so that one worker can't mark all others as unreachable.
 */
export function fetchFailed(m: Machine, ws: WorkerState, { worker, keys, reason }: FetchFailed): void {
  const missing: Key[] = [];
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) continue;
    if (isToFetch(m, ts, ws)) missing.push(key);
    // Cancel an obsolete replica request, which would be retried forever. Skip scattered values: a client may
    // be sending one right now.
    else if (ts.state === State.MEMORY && !ts.isData && !ts.whoHas.has(ws)) {
      m.outbox.freeKey(ws, key, m.stimulusId);
    }
  }
  if (missing.length === 0) return;
  const asked = workersBehind(m, ws, worker, missing);
  // If the holder's heartbeat is overdue, or it has not rejoined after a restart, the holder is probably busy
  // or dead, so don't record a network fault. The fetching worker will report the failure again later.
  if (asked.some((holder) => holder.backlog !== null || isLate(m, holder, m.now))) return;
  for (const holder of asked) {
    const isHolder = missing.some((key) => m.tasks.get(key)?.whoHas.has(holder));
    if (isHolder && holder !== ws && m.features.reachability.add(ws, holder, reason, m.now)) {
      m.emit({ event: "worker-unreachable", worker: holder.address, reason });
    }
  }
  for (const key of missing) {
    const ts = m.tasks.get(key);
    if (ts !== undefined) m.extensions.notFetched(ts, ws);
  }
  m.replicasChanged = true;
  refreshWhoHas(m, ws, missing, true);
}

/** Returns the workers whose results `ws` asks for when it fetches `keys` from the address `source`. */
function workersBehind(m: Machine, ws: WorkerState, source: Address, keys: readonly Key[]): WorkerState[] {
  if (source !== ws.schedulerAddress) {
    const holder = m.workers.get(source);
    return holder === undefined ? [] : [holder];
  }
  const holders = new Set(keys.flatMap((key) => m.tasks.get(key)?.whoHas.list ?? []));
  return [...holders].filter((holder) => !canDial(ws, holder));
}

/**
 * Sends a worker the current holders of results. If it can reach no holder of a result, its tasks that need
 * the result are taken back.
 *
 * @param hasGivenUp Whether the worker has failed to fetch these specific results. If false, the worker may
 * keep trying to fetch a replica that it was asked to take, even from a holder that is recorded as
 * unreachable. That record may have been caused by a different result.
 */
export function refreshWhoHas(
  m: SchedulerMachine,
  ws: WorkerState,
  keys: readonly Key[],
  hasGivenUp: boolean,
): void {
  const whoHas: Record<string, readonly Address[]> = Object.create(null);
  m.features.reachability.isFullyConnected(m.now); // expires old records of failed fetches
  let known = false;
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      // Use `freeValue`, which records the order: the key may be a scattered value that a client sends again.
      freeValue(m, key, ws);
      continue;
    }
    const isCutOff = ts.whoHas.size > 0 && !m.features.reachability.canHave(ws, ts);
    if (isCutOff && (hasGivenUp || !m.extensions.isToFetch(ts, ws))) {
      moveDependents(m, ts, ws);
    } else {
      // Relayed holders are listed too, because the worker has not got the result from the direct ones.
      whoHas[key] = isCutOff ? allSourcesFor(ws, ts.whoHas.list) : m.features.reachability.sources(ws, ts);
      known = true;
    }
  }
  if (known) m.outbox.sendToWorker(ws, { op: "refresh-who-has", who_has: whoHas, stimulus_id: m.stimulusId });
}

/** Moves the tasks that need a result off a worker that can't fetch it, and cancels that worker's fetch. */
function moveDependents(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(!ts.whoHas.has(ws), "A result counts as unreachable for a worker that holds it");
  for (const dts of ts.waiters) {
    if (dts.processingOn === ws) m.recommendations.add(dts, State.RELEASED);
    else if (dts.sentAheadTo === ws) takeBack(m, dts);
  }
  m.outbox.freeKey(ws, ts.key, m.stimulusId);
  const isLeaving = [...ts.whoHas].every((holder) => m.features.retirements.has(holder));
  if (!isLeaving || [...ws.pool.running].some((other) => m.features.reachability.canHave(other, ts))) return;
  if (canComputeAgain(m, ts, ws)) computeAgain(m, ts);
}
