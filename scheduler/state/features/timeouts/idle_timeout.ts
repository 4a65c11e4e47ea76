/**
 * Detects that the scheduler has had no work for the idle timeout (`distributed/scheduler.py`, `check_idle`).
 */

import type { SchedulerMachine } from "../../model/scheduler_machine.ts";

/** Time at which the idle timeout expires; `Infinity` if it is not running. */
export function idleDeadline(m: SchedulerMachine): number {
  return m.idleSince === null ? Infinity : m.idleSince + m.idleTimeout;
}

/** Tracks since when no task is waiting or running, and emits one `idle` event when the timeout expires. */
export function checkIdle(m: SchedulerMachine, now: number): void {
  if (m.idleTimeout === Infinity) return;
  if (!m.isIdle) {
    m.idleSince = null;
    return;
  }
  m.idleSince ??= now;
  if (now < idleDeadline(m)) return;
  m.emit({ event: "idle", seconds: m.idleTimeout });
  // Disable the deadline, so that the event is emitted only once. New work resets `idleSince`.
  m.idleSince = Infinity;
}
