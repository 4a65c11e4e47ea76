/**
 * A clock that was set: what is due, and what was heard, stays as long ago or as far ahead as it was.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/machine.ts";

/** Notes the time, and moves all that is measured from a later one. */
export function noteTime(m: SchedulerMachine, now: number): void {
  assert(Number.isFinite(now), "It is no time");
  const back = m.latest - now;
  m.latest = now;
  if (back > 0) setBack(m, back);
  assert(m.stoleAt <= now, "The last look for tasks to move is yet to come");
  assert(m.generationTime <= now, "The last graph is yet to come");
}

/** Moves all that is measured. The time alone does not show such a step, so the shell tells of it. */
export function setAhead(m: SchedulerMachine, seconds: number): undefined {
  assert(seconds > 0, "The clock is set ahead to an earlier time");
  setBack(m, -seconds);
}

function setBack(m: SchedulerMachine, seconds: number): void {
  assert(Number.isFinite(seconds), "The clock is set to no time");
  m.lastSilenceLook -= seconds;
  m.generationTime = Math.min(m.generationTime - seconds, m.latest); // differences of times are rounded
  m.stealAt -= seconds;
  m.stranded.lookAt -= seconds;
  m.stoleAt = Math.min(m.stoleAt - seconds, m.latest);
  if (m.idleSince !== null) m.idleSince -= seconds;
  for (const ws of m.workers.values()) {
    ws.lastSeen -= seconds;
    ws.progressAt -= seconds;
    ws.overtakenAt -= seconds;
    ws.reportedAt -= seconds;
    ws.claims?.setBack(seconds);
    for (const order of ws.freeing.values()) order.time -= seconds;
  }
  for (const cs of m.clients.values()) cs.lastSeen -= seconds;
  m.reach.setBack(seconds);
  m.requests.setBack(seconds);
  m.pauses.setBack(seconds);
  m.extensions.setBack(seconds);
  for (const cs of m.away) {
    cs.awaySince -= seconds;
    if (cs.awayUntil !== null) cs.awayUntil -= seconds;
  }
  for (const wait of m.waits.values()) wait.deadline -= seconds;
  for (const wait of m.freeWaits.values()) wait.deadline -= seconds;
  for (const retirement of m.retirements.values()) {
    retirement.lookAt -= seconds;
    retirement.renewal.at -= seconds;
  }
}
