/**
 * Handles workers whose certificate has expired. Their stream stays open, but no new connection to them
 * succeeds, so their results would be out of reach. They are paused until the certificate is renewed.
 */

import type { WorkerStatusChange } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { CertificateExpired } from "../model/errors.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { poolOf } from "../model/records/task_classification.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { expiryText, type WorkerState } from "../model/records/worker_state.ts";
import { isPossibleWorker } from "../placement/constraints.ts";
import { failUnstarted } from "../transitions/transitions.ts";

/** Records what a Deno worker reports about its certificate. Such a worker pauses and resumes by itself. */
export function noteCertificate(
  m: SchedulerMachine,
  ws: WorkerState,
  { certificate }: WorkerStatusChange,
): void {
  if (certificate === undefined) return;
  if (ws.isExpired && !certificate.expired) m.features.reachability.forget(ws); // its transfers work again
  ws.certificateExpiry = certificate.expiry;
  ws.isExpired = certificate.expired;
}

/**
 * Checks the certificate of a Python worker, which neither reports nor reloads it. Returns whether the worker
 * must be paused.
 */
export function mustPause(m: SchedulerMachine, ws: WorkerState): boolean {
  if (ws.pool.runtime !== "python" || m.now <= (ws.certificateExpiry ?? Infinity)) return false;
  ws.isExpired = true;
  return ws.status === "running";
}

/** If all workers that may run a task have expired certificates, returns one of them. */
export function onlyExpired(m: SchedulerMachine, ts: TaskState): WorkerState | undefined {
  const { workers } = poolOf(ts);
  if (!workers.some((ws) => ws.isExpired)) return undefined; // saves testing the constraints
  let found: WorkerState | undefined;
  for (const ws of workers) {
    if (!isPossibleWorker(m, ts, ws)) continue;
    if (!ws.isExpired) return undefined;
    found ??= ws;
  }
  return found;
}

/**
 * Fails the stalled tasks that only workers with expired certificates may run, and places the others again.
 */
export function endExpiredStalls(m: SchedulerMachine, tasks: readonly TaskState[], now: number): void {
  m.begin(`certificate-expired-${now}`, now);
  for (const ts of tasks) {
    if (ts.processingOn?.longRunning.has(ts) === true) continue; // it has started
    const ws = onlyExpired(m, ts);
    if (ws === undefined) m.recommendations.add(ts, State.RELEASED);
    else failUnstarted(m, ts, new CertificateExpired(ts.key, expiryText(ws)));
  }
}
