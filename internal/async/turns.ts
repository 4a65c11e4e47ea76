/**
 * Turns of the event loop. What awaits things that are always there, such as the bytes of a peer that never
 * stops sending, keeps everything else in the process waiting: timers, and all other links.
 *
 * While there is something to do, Deno looks at its sockets only once in 61 turns of its loop. So a pause is
 * some more turns than that, in which nothing of ours is done. Sleeping for a millisecond is not enough: V8
 * has things to do then, such as collecting garbage, and the loop goes on with them.
 *
 * Deno runs timers by the clock, also without a look at its sockets. So only a timer that is punctual shows
 * that the process has time to spare.
 *
 * @module
 */

import { setImmediate } from "node:timers";

/** Milliseconds that all who ask here may go on together without a pause. */
const BUSY_MS = 10;
const PAUSE_TURNS = 64;
/** Milliseconds after which a pause ends in any case. V8 can make one long: it works in each turn. */
const PAUSE_MS = 20;
/** Milliseconds within which a timer of one millisecond counts as punctual. */
const PUNCTUAL_MS = 3;
/** Microtasks in a row within which a small message is answered. */
const ANSWER_STEPS = 8;
/** A copy, because programs can replace the global function; that must not stop all links. */
const later = globalThis.setTimeout;

/** What somebody waits for: to begin with something new, or to go on with something long. */
export type Intent = "begin" | "go on";

/** Those who wait for their turn, in the order in which they asked. Both lines take turns. */
const waiting: Readonly<Record<Intent, (() => void)[]>> = { "begin": [], "go on": [] };
/** Milliseconds for which one line is served while the other waits. */
const LINE_MS = 5;
/** The line that had the last turn. */
let served: Intent = "go on";
/** When it got the first of its turns in a row. */
let servedSince = -Infinity;
/** Whether the next of them goes on after a pause that has begun. */
let isPausing = false;
/** Until when the process counts as busy: while a probe timer is set, and for a while after a late one. */
let busyUntil = -Infinity;
let since = -Infinity;

/**
 * A pause, if nothing else had its turn for long; else nothing, and there is nothing to wait for. Who waited
 * may go on, and asks again when it has done something. Others have their turn before it then: whoever has
 * much to do would always be the first otherwise. What is new waits for a few milliseconds of what is
 * long, or for one part of it, and the other way round. It does not wait for a part of each.
 *
 * @param began When the caller began something that never waits, by `performance.now()`. Without it nothing
 * is known to be busy while timers are punctual.
 */
export function pauseIfBusy(intent: Intent, began = Infinity): Promise<void> | undefined { // hot: per message
  if (isNobodyWaiting()) {
    const now = performance.now();
    if (now - since < BUSY_MS) return undefined;
    if (!isPausing && now >= busyUntil && now - began < BUSY_MS) {
      probe(now);
      return undefined;
    }
  }
  return new Promise((resolve) => {
    waiting[intent].push(resolve);
    if (!isPausing) rest();
  });
}

function probe(now: number): void {
  since = now;
  busyUntil = Infinity;
  void setProbeTimer();
}

/** To set a timer takes as long as to answer a small message. So the answer goes first. */
async function setProbeTimer(): Promise<void> {
  for (let i = 0; i < ANSWER_STEPS; i++) await undefined;
  const setAt = performance.now();
  later(() => {
    const now = performance.now();
    busyUntil = now - setAt > PUNCTUAL_MS ? now + BUSY_MS : now;
  }, 1);
}

function rest(): void {
  isPausing = true;
  lookAtSockets(() => {
    probe(performance.now());
    nextTurn();
  });
}

/** Calls `done` after a pause in which the process looks at all of its sockets, unless V8 has much to do. */
export function lookAtSockets(done: () => void): void {
  const began = performance.now();
  let turns = 0;
  const turn = (): void => {
    if (++turns < PAUSE_TURNS && performance.now() - began < PAUSE_MS) setImmediate(turn);
    else done();
  };
  setImmediate(turn);
}

function isNobodyWaiting(): boolean {
  return waiting.begin.length === 0 && waiting["go on"].length === 0;
}

function nextTurn(): void {
  const now = performance.now();
  const other = served === "begin" ? "go on" : "begin";
  const isOver = waiting[served].length === 0 || now - servedSince >= LINE_MS;
  if (isOver && waiting[other].length > 0) [served, servedSince] = [other, now];
  const goOn = waiting[served].shift();
  isPausing = goOn !== undefined;
  if (goOn === undefined) return;
  goOn();
  // What it does now, it does before that.
  setImmediate(() => isNobodyWaiting() || performance.now() - since < BUSY_MS ? nextTurn() : rest());
}
