/**
 * Warns a client when its job can make no progress, which it could not otherwise tell from a slow job. A task
 * must be stalled at two consecutive checks, and a client gets one warning per reason while the stall lasts.
 * `stall_causes.ts` finds the tasks.
 */

import { assert } from "../../../../internal/assert.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { endExpiredStalls } from "../../handlers/expired_workers.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { Feature, StallWarningHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { settle } from "../../transitions/transitions.ts";
import {
  blockOf,
  type Cause,
  EXPIRED,
  interruptedAt,
  stalledTasks,
  START_WORKER,
  waiting,
} from "./stall_causes.ts";
import { EXAMINED_MAX, missingWorker } from "./unrunnable_tasks.ts";

/** Seconds between two checks. */
const CHECK_SECONDS = 3;
/** Maximum number of warnings to one client per check. */
const WARNINGS_MAX = 5;

/** Number of times that a task must lose its work with a worker before it counts as stalled. */
const INTERRUPTIONS_MIN = 2;

/** Searches for stalled tasks whenever a stall may have begun, and warns their clients. */
export class StallWarnings implements StallWarningHooks, Feature {
  /** Time of the next check, in seconds since the epoch; `Infinity` if nothing has changed. */
  #checkAt = Infinity;
  readonly #m: SchedulerMachine;
  /** Whether a stall may have begun since the last check. */
  #hasChanged = false;
  /** Stalled tasks that the last check found. */
  #tasks: ReadonlySet<TaskState> = new Set();
  /** How often each task has lost its work because a worker left. */
  readonly #interruptions = new WeakMap<TaskState, number>();
  /**
   * Tasks to which that happened repeatedly, each with the memory limit that its last worker exceeded, if it
   * did. The next check removes those that have ended.
   */
  readonly #interrupted = new Map<TaskState, number | undefined>();
  /** The reasons that the last check found, by client. */
  #warned: ReadonlyMap<ClientState, ReadonlySet<string>> = new Map();

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  scheduleCheck(): void {
    this.#hasChanged = true;
  }

  workerLeft(ws: WorkerState, assigned: readonly TaskState[], lost: readonly TaskState[]): void {
    const running = assigned.filter(({ key }) => Object.hasOwn(ws.executing, key));
    for (const ts of running.concat(lost.slice(0, EXAMINED_MAX))) {
      const count = (this.#interruptions.get(ts) ?? 0) + 1;
      this.#interruptions.set(ts, count);
      if (count < INTERRUPTIONS_MIN) continue;
      this.#interrupted.set(ts, ws.hasExceededMemory ? ws.info.memory_limit ?? 0 : undefined);
      this.scheduleCheck();
    }
  }

  deadline(): number { // hot: per batch
    return this.#checkAt;
  }

  tick(now: number): void { // hot: per batch
    if (this.#checkAt === Infinity ? this.#hasChanged : now >= this.#checkAt) this.#check(now);
  }

  #check(now: number): void {
    const m = this.#m;
    const isFirst = this.#checkAt === Infinity;
    const stalls = [...this.#stalls().take(EXAMINED_MAX)];
    const lasting = stalls.filter(([ts]) => this.#tasks.has(ts));
    if (isFirst) this.#forgetEnded(lasting);
    else this.#warn(lasting.filter(([, cause]) => cause !== EXPIRED), now);
    // Keep checking while a worker is blocked: nothing else reports that the other workers ran out of work.
    const isOpen = isFirst || lasting.length < stalls.length || m.workers.values().some(blockOf);
    this.#checkAt = isOpen ? now + CHECK_SECONDS : Infinity;
    this.#hasChanged = false;
    this.#tasks = new Set(stalls.map(([ts]) => ts));
    const expired = isFirst ? [] : lasting.flatMap(([ts, cause]) => cause === EXPIRED ? [ts] : []);
    if (expired.length > 0) settle(m, endExpiredStalls(m, expired, now));
  }

  *#stalls(): Generator<readonly [TaskState, Cause], void, undefined> {
    for (const [ts, limit] of this.#interrupted) {
      const isUnfinished = ts.state !== State.RELEASED && ts.state < State.MEMORY;
      if (isUnfinished) yield [ts, interruptedAt(limit)];
      else this.#interrupted.delete(ts);
    }
    yield* stalledTasks(this.#m);
  }

  /** Forgets the warnings to clients whose stalls ended while no checks were running. */
  #forgetEnded(lasting: Iterable<readonly [TaskState, Cause]>): void {
    const stalled = warningsOf(this.#m, lasting);
    this.#warned = new Map(this.#warned.entries().filter(([cs]) => stalled.has(cs)));
  }

  /** Sends the warnings whose reasons are new since the last check. */
  #warn(stalls: Iterable<readonly [TaskState, Cause]>, now: number): void {
    const m = this.#m;
    const warned = new Map<ClientState, ReadonlySet<string>>();
    for (const [cs, texts] of warningsOf(m, stalls)) {
      warned.set(cs, new Set(texts.keys()));
      const known = this.#warned.get(cs);
      for (const [, text] of texts.entries().filter(([reason]) => !known?.has(reason)).take(WARNINGS_MAX)) {
        m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [now, text] });
        m.emit({ event: "client-waits", client: cs.id, text });
      }
    }
    this.#warned = warned;
  }

  setBack(seconds: number): void {
    this.#checkAt -= seconds;
  }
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
  for (const [cs, count] of m.promised.graphs) {
    assert(!cs.hasLeft, "A removed client still has waiting graphs");
    const what = count === 1 ? "a graph has no tasks yet" : `${count} graphs have no tasks yet`;
    note(cs, what, waiting(missingWorker("python"), START_WORKER));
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
