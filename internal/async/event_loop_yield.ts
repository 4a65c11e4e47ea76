/**
 * Cooperative yielding to the event loop. A loop whose awaits always resolve at once, such as one that reads
 * from a peer that never stops sending, starves all timers and other connections of the process.
 *
 * While it has work, Deno polls its sockets only once in 61 event-loop turns. So a pause here lasts 64 turns,
 * in which this package does nothing. Sleeping for 1 ms is not enough: V8 uses that time for its own work,
 * such as garbage collection, and the sockets are still not polled.
 *
 * Deno fires timers without polling sockets. So the process counts as idle only if a probe timer fires on
 * time.
 */

import { setImmediate } from "node:timers";
import { monotonicNow, setTimeout } from "./real_time.ts";

/** Milliseconds for which all callers together may run between two pauses. */
const BUSY_MS = 10;
const PAUSE_TURNS = 64;
/** Maximum length of a pause in milliseconds. V8's own work in each turn could otherwise prolong it. */
const PAUSE_MS = 20;
/** A 1 ms probe timer counts as on time if it fires within 3 ms. */
const ON_TIME_MS = 3;
/** Number of consecutive microtasks that it takes to reply to a small message. */
const REPLY_MICROTASKS = 8;

/** Why a caller waits: to start new work (`"begin"`), or to continue long-running work (`"go on"`). */
export type Intent = "begin" | "go on";

/** One FIFO queue of paused callers per intent. The two queues are served alternately. */
const waiting: Readonly<Record<Intent, (() => void)[]>> = { "begin": [], "go on": [] };
/** Time slice of one queue, in milliseconds. */
const SLICE_MS = 5;
/** The queue that was served last. */
let served: Intent = "go on";
/** When the time slice of the `served` queue started. */
let servedSince = -Infinity;
/** Whether a pause is in progress, after which the next queued caller resumes. */
let isPausing = false;
/**
 * Time until which the process counts as busy. It counts as busy while a probe timer is pending, and for
 * `BUSY_MS` after a probe timer has fired late.
 */
let busyUntil = -Infinity;
let since = -Infinity;

/**
 * Returns a promise to await if the event loop has been busy for 10 ms, else undefined. A resumed caller does
 * one piece of work and calls again, which puts it at the back of its queue, so that a busy caller can't
 * starve others. New work waits for one time slice (or one piece) of long-running work, and vice versa,
 * however many callers the other queue has.
 *
 * @param began `monotonicNow()` when the caller started work that never waits for I/O. Without it, the
 * process counts as idle as long as timers fire on time.
 */
export function pauseIfBusy(intent: Intent, began = Infinity): Promise<void> | undefined { // hot: per message
  if (isNobodyWaiting()) {
    const now = monotonicNow();
    if (now - since < BUSY_MS) return undefined;
    if (!isPausing && now >= busyUntil && now - began < BUSY_MS) {
      probe(now);
      return undefined;
    }
  }
  return new Promise((resolve) => {
    waiting[intent].push(resolve);
    if (!isPausing) startPause();
  });
}

function probe(now: number): void {
  since = now;
  busyUntil = Infinity;
  void setProbeTimer();
}

/**
 * Sets the probe timer after a few microtasks. Setting a timer takes as long as replying to a small message,
 * so the delay lets such a reply be sent first.
 */
async function setProbeTimer(): Promise<void> {
  for (let i = 0; i < REPLY_MICROTASKS; i++) await undefined;
  const setAt = monotonicNow();
  setTimeout(() => {
    const now = monotonicNow();
    busyUntil = now - setAt > ON_TIME_MS ? now + BUSY_MS : now;
  }, 1);
}

function startPause(): void {
  isPausing = true;
  afterSocketPoll(() => {
    probe(monotonicNow());
    resumeNext();
  });
}

/** Calls `done` after enough event-loop turns for Deno to poll all sockets, or after `PAUSE_MS` at most. */
export function afterSocketPoll(done: () => void): void {
  const began = monotonicNow();
  let turns = 0;
  const turn = (): void => {
    if (++turns < PAUSE_TURNS && monotonicNow() - began < PAUSE_MS) setImmediate(turn);
    else done();
  };
  setImmediate(turn);
}

function isNobodyWaiting(): boolean {
  return waiting.begin.length === 0 && waiting["go on"].length === 0;
}

function resumeNext(): void {
  const now = monotonicNow();
  const other = served === "begin" ? "go on" : "begin";
  const isOver = waiting[served].length === 0 || now - servedSince >= SLICE_MS;
  if (isOver && waiting[other].length > 0) [served, servedSince] = [other, now];
  const resume = waiting[served].shift();
  isPausing = resume !== undefined;
  if (resume === undefined) return;
  resume();
  // The resumed caller runs in a microtask, before this callback.
  setImmediate(() => isNobodyWaiting() || monotonicNow() - since < BUSY_MS ? resumeNext() : startPause());
}
