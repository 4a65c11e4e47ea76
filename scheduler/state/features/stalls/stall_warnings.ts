/**
 * Warns a client when its job can make no progress, which it could not otherwise tell from a slow job. A task
 * must be stalled at two consecutive checks, and a client hears each reason once while the stall lasts.
 * `stall_causes.ts` finds the tasks.
 */

import { assert } from "../../../../internal/assert.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "../../model/client_state.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { TaskState } from "../../model/task_state.ts";
import { EXAMINED_MAX, missingWorker } from "./unrunnable_tasks.ts";
import { blockOf, type Cause, EXPIRED, stalledTasks, waiting } from "./stall_causes.ts";

/** Seconds between two checks. */
const CHECK_SECONDS = 3;
/** Maximum number of warnings to one client per check. */
const WARNINGS_MAX = 5;

const NONE: readonly never[] = [];

/**
 * Schedules a check if a stall may have begun, and makes the check when it is due. Returns the tasks that are
 * stalled by expired certificates, for which the caller must do more than warn.
 */
export function warnOfStalls(m: SchedulerMachine, now: number): readonly TaskState[] { // hot: per batch
  const { stranded } = m;
  if (stranded.checkAt === Infinity ? !stranded.hasChanged : now < stranded.checkAt) return NONE;
  const isFirst = stranded.checkAt === Infinity;
  const stalls = [...stalledTasks(m).take(EXAMINED_MAX)];
  const lasting = stalls.filter(([ts]) => stranded.tasks.has(ts));
  if (isFirst) forgetEnded(m, lasting);
  else warn(m, lasting.filter(([, cause]) => cause !== EXPIRED), now);
  // Keep checking while a worker is blocked: nothing else reports that the other workers ran out of work.
  const isOpen = isFirst || lasting.length < stalls.length || m.workers.values().some(blockOf);
  stranded.checkAt = isOpen ? now + CHECK_SECONDS : Infinity;
  stranded.hasChanged = false;
  stranded.tasks = new Set(stalls.map(([ts]) => ts));
  return isFirst ? NONE : lasting.flatMap(([ts, cause]) => cause === EXPIRED ? [ts] : []);
}

/** Forgets the warnings to clients whose stalls ended while no checks were running. */
function forgetEnded(m: SchedulerMachine, lasting: Iterable<readonly [TaskState, Cause]>): void {
  const stalled = warningsOf(m, lasting);
  m.stranded.warned = new Map(m.stranded.warned.entries().filter(([cs]) => stalled.has(cs)));
}

/** Sends the warnings whose reasons are new since the last check. */
function warn(m: SchedulerMachine, stalls: Iterable<readonly [TaskState, Cause]>, now: number): void {
  const warned = new Map<ClientState, ReadonlySet<string>>();
  for (const [cs, texts] of warningsOf(m, stalls)) {
    warned.set(cs, new Set(texts.keys()));
    const known = m.stranded.warned.get(cs);
    for (const [, text] of texts.entries().filter(([reason]) => !known?.has(reason)).take(WARNINGS_MAX)) {
      m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [now, text] });
      m.emit({ event: "client-waits", client: cs.id, text });
    }
  }
  m.stranded.warned = warned;
}

/** Returns the texts of the warnings, by client and reason. */
function warningsOf(
  m: SchedulerMachine,
  stalls: Iterable<readonly [TaskState, Cause]>,
): Map<ClientState, Map<string, string>> {
  const found = new Map<ClientState, Map<string, string>>();
  const note = (cs: ClientState, what: string, { heading, reason, cure }: Cause) => {
    // Skip clients that are not registered, because they can't be warned.
    if (m.clients.get(cs.id) !== cs) return;
    const texts = found.get(cs) ?? new Map<string, string>();
    if (!texts.has(reason)) found.set(cs, texts.set(reason, `${heading}: ${what}, as ${reason}. ${cure}`));
  };
  for (const [cs, count] of m.stranded.graphs) {
    assert(!cs.hasLeft, "A removed client still has waiting graphs");
    const what = count === 1 ? "a graph has no tasks yet" : `${count} graphs have no tasks yet`;
    note(cs, what, waiting(missingWorker("python"), "Start one"));
  }
  const searched = new Map<Cause, Set<TaskState>>();
  for (const [ts, cause] of stalls) {
    const seen = searched.get(cause) ?? new Set<TaskState>();
    searched.set(cause, seen);
    for (const cs of whoWaits(ts, seen)) note(cs, `task "${keyText(ts.key)}" ${cause.effect}`, cause);
  }
  return found;
}

/**
 * Returns the clients that want a task, or else those that want a dependent. Every waiter leads to a wanted
 * task, so the search follows one path. It ends at a task in `seen`, and adds the tasks that it visits.
 */
function whoWaits(ts: TaskState, seen: Set<TaskState>): Iterable<ClientState> {
  for (let next: TaskState | undefined = ts; next !== undefined && !seen.has(next); [next] = next.waiters) {
    if (next.whoWants.size > 0) return next.whoWants;
    seen.add(next);
  }
  return [];
}
