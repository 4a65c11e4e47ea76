/**
 * Requests that wait until enough workers run (`Client.wait_for_workers`, and the wait of
 * `Scheduler.scatter`), or until one of them has freed values.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextSet } from "../../../internal/collections/text_map.ts";
import type { Address } from "../../../protocol/messages/types/common.ts";
import type { FreeWait, SchedulerMachine, Wait } from "../model/machine.ts";
import { FREED_SECONDS, isFreeing } from "../placement/replicas.ts";
import type { WaitForWorkers, WaitUntilFreed } from "../model/stimulus.ts";

/** Answers at once if there are enough workers or there is no time; else begins to wait. */
export function waitForWorkers(m: SchedulerMachine, stimulus: WaitForWorkers, now: number): void {
  const { ask, count, among, timeout, runtime } = stimulus;
  assert(!m.waits.has(ask), () => `Two wait for workers under the number ${ask}`);
  assert(!m.freeWaits.has(ask), "A wait for workers has the number of a wait for values to be freed");
  const deadline = timeout === null ? Infinity : now + timeout;
  const wait: Wait = { count, among: among === null ? null : new TextSet(among), runtime, deadline };
  if (!answered(m, ask, wait, now)) m.waits.set(ask, wait);
}

/** Answers when a worker has confirmed that it freed values, or has had long enough. */
export function waitUntilFreed(m: SchedulerMachine, stimulus: WaitUntilFreed, now: number): void {
  const { ask, worker, keys } = stimulus;
  assert(!m.freeWaits.has(ask), () => `Two wait for values to be freed under the number ${ask}`);
  assert(!m.waits.has(ask), "A wait for values to be freed has the number of a wait for workers");
  const wait: FreeWait = { worker, keys, deadline: now + FREED_SECONDS };
  if (!answeredFree(m, ask, wait, now)) m.freeWaits.set(ask, wait);
}

/** Earliest deadline of all waits; `Infinity` if there is none. */
export function waitDeadline(m: SchedulerMachine): number { // hot: per batch
  if (m.waits.size === 0 && m.freeWaits.size === 0) return Infinity;
  let next = Infinity;
  for (const { deadline } of m.waits.values()) next = Math.min(next, deadline);
  for (const { deadline } of m.freeWaits.values()) next = Math.min(next, deadline);
  assert(!Number.isNaN(next), "A request waits for workers until no time");
  return next;
}

/** Answers waits whose end has come, or whose deadline has passed. */
export function answerWaits(m: SchedulerMachine, now: number): void { // hot: per batch
  if (m.freeWaits.size > 0) {
    for (const [ask, wait] of m.freeWaits) if (answeredFree(m, ask, wait, now)) m.freeWaits.delete(ask);
  }
  const isNews = m.hasWorkerNews;
  m.hasWorkerNews = false;
  if (m.waits.size === 0) return;
  for (const [ask, wait] of m.waits) {
    if ((isNews || now >= wait.deadline) && answered(m, ask, wait, now)) m.waits.delete(ask);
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
    assert(!ws.hasLeft, "A worker is found after it has left");
    if (ws.pool.running.has(ws) && ws.pool.runtime === (runtime ?? ws.pool.runtime)) found.push(ws.address);
  }
  return found;
}
