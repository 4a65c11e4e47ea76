/**
 * Shifts deadlines and last-seen times when the wall clock jumps, so that their distance from now is
 * preserved.
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";

/** Records the current time. If the clock went backwards, shifts all stored times by the same amount. */
export function noteTime(m: SchedulerMachine, now: number): void {
  assert(Number.isFinite(now), "The current time is not a finite number");
  const back = m.latest - now;
  m.latest = now;
  if (back > 0) setBack(m, back);
  assert(m.generationTime <= now, "The time of the last graph is in the future");
}

/**
 * Shifts all stored times after the clock jumped forward. The state machine can't tell such a jump from
 * elapsed time, so the scheduler's I/O layer detects and reports it.
 */
export function setAhead(m: SchedulerMachine, seconds: number): undefined {
  assert(seconds > 0, "A forward clock jump must be positive");
  setBack(m, -seconds);
}

function setBack(m: SchedulerMachine, seconds: number): void {
  assert(Number.isFinite(seconds), "The clock jump is not a finite number");
  m.lastTtlCheck -= seconds;
  // Clamp to the current time, because rounding in the subtraction could give a time in the future.
  m.generationTime = Math.min(m.generationTime - seconds, m.latest);
  m.stealing.setBack(seconds);
  m.stranded.checkAt -= seconds;
  m.rejoinDeadline -= seconds;
  m.journal?.setBack(seconds);
  if (m.idleSince !== null) m.idleSince -= seconds;
  for (const ws of m.workers.values()) {
    ws.lastSeen -= seconds;
    ws.progressAt -= seconds;
    ws.reportedAt -= seconds;
    ws.claims?.setBack(seconds);
    for (const order of ws.freeing.values()) order.time -= seconds;
  }
  for (const cs of m.clients.values()) cs.lastSeen -= seconds;
  for (const { isolation } of m.pools) isolation.setBack(seconds);
  m.reach.setBack(seconds);
  m.requests.setBack(seconds);
  m.pauses.setBack(seconds);
  m.limiters.setBack(seconds);
  m.extensions.setBack(seconds);
  for (const cs of m.away) {
    cs.disconnectedAt -= seconds;
    if (cs.reconnectDeadline !== null) cs.reconnectDeadline -= seconds;
  }
  for (const wait of m.waits.values()) wait.deadline -= seconds;
  for (const wait of m.freeWaits.values()) wait.deadline -= seconds;
  for (const retirement of m.retirements.values()) {
    retirement.checkAt -= seconds;
    retirement.renewal.at -= seconds;
  }
}
