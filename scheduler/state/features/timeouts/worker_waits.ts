/**
 * Handles requests that wait until enough workers are running (`Client.wait_for_workers`, and the wait in
 * `Scheduler.scatter`), or until a worker has freed scattered values.
 */

import { assert } from "../../../../internal/assert.ts";
import { StringSet } from "../../../../internal/collections/string_map.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import type { FreeWait, SchedulerMachine, Wait } from "../../model/scheduler_machine.ts";
import { FREED_SECONDS, isFreeing } from "../../dispatch/worker_accounting.ts";
import type { WaitForWorkers, WaitUntilFreed } from "../../model/stimulus.ts";

/** Answers immediately if enough workers are running or the timeout is zero; otherwise starts to wait. */
export function waitForWorkers(m: SchedulerMachine, stimulus: WaitForWorkers, now: number): void {
  const { ask, count, among, timeout, runtime } = stimulus;
  assert(!m.waits.has(ask), () => `Two wait-for-workers requests have the id ${ask}`);
  assert(!m.freeWaits.has(ask), "A wait-for-workers request has the id of a wait-until-freed request");
  const deadline = timeout === null ? Infinity : now + timeout;
  const wait: Wait = { count, among: among === null ? null : new StringSet(among), runtime, deadline };
  if (!answered(m, ask, wait, now)) m.waits.set(ask, wait);
}

/** Answers when a worker has confirmed that it freed the values, or after `FREED_SECONDS`. */
export function waitUntilFreed(m: SchedulerMachine, stimulus: WaitUntilFreed, now: number): void {
  const { ask, worker, keys } = stimulus;
  assert(!m.freeWaits.has(ask), () => `Two wait-until-freed requests have the id ${ask}`);
  assert(!m.waits.has(ask), "A wait-until-freed request has the id of a wait-for-workers request");
  const wait: FreeWait = { worker, keys, deadline: now + FREED_SECONDS };
  if (!answeredFree(m, ask, wait, now)) m.freeWaits.set(ask, wait);
}

/** Earliest deadline of all waits; `Infinity` if there is none. */
export function waitDeadline(m: SchedulerMachine): number { // hot: per batch
  if (m.waits.size === 0 && m.freeWaits.size === 0) return Infinity;
  let next = Infinity;
  for (const { deadline } of m.waits.values()) next = Math.min(next, deadline);
  for (const { deadline } of m.freeWaits.values()) next = Math.min(next, deadline);
  assert(!Number.isNaN(next), "The deadline of a waiting request is NaN");
  return next;
}

/** Answers the waits whose condition is met or whose deadline has passed. */
export function answerWaits(m: SchedulerMachine, now: number): void { // hot: per batch
  if (m.freeWaits.size > 0) {
    for (const [ask, wait] of m.freeWaits) if (answeredFree(m, ask, wait, now)) m.freeWaits.delete(ask);
  }
  const hasChanged = m.hasNewRunningWorker;
  m.hasNewRunningWorker = false;
  if (m.waits.size === 0) return;
  for (const [ask, wait] of m.waits) {
    if ((hasChanged || now >= wait.deadline) && answered(m, ask, wait, now)) m.waits.delete(ask);
  }
}

function answered(m: SchedulerMachine, ask: number, wait: Wait, now: number): boolean {
  const workers = runningAmong(m, wait);
  const isEnough = workers.length >= wait.count;
  if (!isEnough && now < wait.deadline) return false;
  m.answer(ask, { op: "wait-for-workers", workers: isEnough ? workers.sort() : null });
  return true;
}

function answeredFree(
  m: SchedulerMachine,
  ask: number,
  { worker, keys, deadline }: FreeWait,
  now: number,
): boolean {
  const ws = m.workers.get(worker);
  if (ws !== undefined && now < deadline && keys.some((key) => isFreeing(m, ws, key))) return false;
  m.answer(ask, { op: "wait-until-freed" });
  return true;
}

function runningAmong(m: SchedulerMachine, { among, runtime }: Wait): Address[] {
  const found: Address[] = [];
  for (const ws of among === null ? m.workers.values() : m.workersByName.among(among)) {
    assert(!ws.hasLeft, "A worker lookup returned a removed worker");
    if (ws.pool.running.has(ws) && ws.pool.runtime === (runtime ?? ws.pool.runtime)) found.push(ws.address);
  }
  return found;
}
