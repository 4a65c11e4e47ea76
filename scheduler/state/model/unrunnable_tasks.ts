/**
 * Warns clients about tasks that no worker can run, and about Python graphs that no worker can turn into
 * tasks. These start as soon as a suitable worker joins, but until then a client can't tell them from slow
 * tasks.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { WaitingFacts } from "../../../protocol/messages/types/cluster_info.ts";
import { type Runtime, WORKER_FOR } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "./client_state.ts";
import type { SchedulerMachine } from "./state_machine_data.ts";
import type { Pool } from "./worker_pool.ts";
import type { GraphsWait } from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";

/** Seconds that a task must be unrunnable before its client is warned. */
const WARN_AFTER_SECONDS = 3;
/** Maximum number of unrunnable tasks that one check examines. */
const EXAMINED_MAX = 10_000;
/**
 * Approximate maximum number of an unrunnable task's dependents that are searched to find a client that waits
 * for the task.
 */
const DEPENDENTS_MAX = 10;

/** State of the warnings about unrunnable tasks and graphs. */
export class UnrunnableWarnings {
  /** Time of the next check, in seconds since the epoch; `Infinity` if nothing has changed. */
  checkAt = Infinity;
  /** Whether tasks or graphs became unrunnable since the last check was scheduled. */
  hasChanged = false;
  /** Unrunnable tasks that the last check found. */
  tasks: ReadonlySet<TaskState> = new Set();
  /** Number of waiting graphs, by client. */
  readonly graphs: Map<ClientState, number> = new Map();
  /** The reasons in the last warning to each client. */
  warned: ReadonlyMap<ClientState, string> = new Map();
}

/** Records how many of a client's graphs are waiting for a Python worker. */
export function noteGraphs(m: SchedulerMachine, { client, count }: GraphsWait): void {
  const cs = m.clients.get(client);
  if (cs === undefined) return;
  if (count === 0) {
    m.stranded.graphs.delete(cs);
  } else {
    assert(count > 0, "The number of waiting graphs is negative");
    m.stranded.graphs.set(cs, count);
    m.stranded.hasChanged = true;
  }
}

/** Yields the tasks that no worker may run, and the queued tasks of pools that have no workers. */
export function* unrunnableTasks(m: SchedulerMachine): Generator<TaskState, void, undefined> {
  for (const pool of m.pools) {
    yield* pool.unrunnable;
    if (pool.workers.length === 0) yield* pool.queued.values();
  }
}

/** Returns the number of {@linkcode unrunnableTasks}. */
export function unrunnableCount(m: SchedulerMachine): number {
  let count = 0;
  for (const pool of m.pools) {
    count += pool.unrunnable.size + (pool.workers.length === 0 ? pool.queued.size : 0);
  }
  return count;
}

/** Returns the numbers of unrunnable tasks and graphs, by reason. */
export function unrunnableByReason(m: SchedulerMachine): WaitingFacts[] {
  const counts = new StringMap<string, { tasks: number; graphs: number }>();
  const countOf = (reason: string) => {
    let found = counts.get(reason);
    if (found === undefined) counts.set(reason, found = { tasks: 0, graphs: 0 });
    return found;
  };
  for (const ts of unrunnableTasks(m).take(EXAMINED_MAX)) countOf(reasonOf(m, ts)).tasks++;
  for (const count of m.stranded.graphs.values()) countOf(missing("python")).graphs += count;
  return Array.from(counts, ([reason, found]) => ({ reason, ...found }));
}

/** Warns clients about tasks and graphs that have stayed unrunnable since the last check. */
export function warnOfUnrunnable(m: SchedulerMachine, now: number): void { // hot: per batch
  const { stranded } = m;
  if (stranded.checkAt === Infinity) {
    if (!stranded.hasChanged) return;
    stranded.hasChanged = false;
    stranded.tasks = new Set(unrunnableTasks(m).take(EXAMINED_MAX));
    stranded.checkAt = now + WARN_AFTER_SECONDS;
  }
  assert(!Number.isNaN(stranded.checkAt), "The time of the next check for unrunnable tasks is NaN");
  if (now < stranded.checkAt) return;
  const tasks = new Set(unrunnableTasks(m).take(EXAMINED_MAX));
  const warned = new Map<ClientState, string>();
  for (const [cs, notice] of noticesOf(m, tasks.intersection(stranded.tasks))) {
    const reasons = [...notice.keys()].join("; ");
    warned.set(cs, reasons);
    if (stranded.warned.get(cs) === reasons) continue;
    const text = `Waiting for a worker: ${
      Array.from(notice, ([reason, what]) => `${what}, as ${reason}`).join("; ")
    }`;
    m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [now, text] });
    m.emit({ event: "client-waits", client: cs.id, text });
  }
  stranded.warned = warned;
  stranded.checkAt = tasks.isSubsetOf(stranded.tasks) ? Infinity : now + WARN_AFTER_SECONDS;
  stranded.tasks = tasks;
}

/** Returns a description of the waiting tasks and graphs, by client and reason. */
function noticesOf(m: SchedulerMachine, tasks: Iterable<TaskState>): Map<ClientState, Map<string, string>> {
  const found = new Map<ClientState, Map<string, string>>();
  const note = (cs: ClientState, reason: string, what: string) => {
    // Skip clients that are not registered, because they can't be warned.
    if (m.clients.get(cs.id) !== cs) return;
    const notice = found.get(cs);
    if (notice === undefined) found.set(cs, new Map([[reason, what]]));
    else if (!notice.has(reason)) notice.set(reason, what);
  };
  for (const [cs, count] of m.stranded.graphs) {
    assert(!cs.hasLeft, "A removed client still has waiting graphs");
    note(
      cs,
      missing("python"),
      count === 1 ? "a graph has no tasks yet" : `${count} graphs have no tasks yet`,
    );
  }
  for (const ts of tasks) {
    const reason = reasonOf(m, ts);
    for (const cs of whoWaits(ts)) note(cs, reason, `task "${keyText(ts.key)}" can't run`);
  }
  return found;
}

/** Returns the clients that want a task, or else those that want its nearest wanted dependent. */
function whoWaits(ts: TaskState): Iterable<ClientState> {
  const tasks = new Set([ts]);
  for (const other of tasks) {
    if (other.whoWants.size > 0) return other.whoWants;
    if (tasks.size < DEPENDENTS_MAX) { for (const dts of other.dependents) tasks.add(dts); }
  }
  return [];
}

/** Returns the reason why no worker may run a task. */
export function reasonOf(m: SchedulerMachine, ts: TaskState): string {
  assert(
    ts.state === State.NO_WORKER || ts.state === State.QUEUED,
    "An unrunnable task is in neither the state `no-worker` nor `queued`",
  );
  const { pool, restrictions, resources, looseRestrictions } = ts;
  if (pool === null || pool.workers.length === 0) return missing(pool?.runtime);
  const only = restrictions === null || looseRestrictions ? [] : restrictions.slice(0, 5);
  const names = only.map(keyText).join(", ");
  const lack = (one: string, many: string) => {
    return only.length === 1 ? `the worker ${names} ${one}` : `none of the workers ${names} ${many}`;
  };
  const language = LANGUAGE[pool.runtime];
  if (areElsewhere(m, pool, only)) return lack(`does not run ${language}`, `runs ${language}`);
  const needed = resources === null ? "" : JSON.stringify(resources);
  if (names !== "" && needed !== "") {
    return lack(`is not connected, or lacks the resources ${needed}`, `has the resources ${needed}`);
  }
  if (names !== "") return lack("is not connected, or accepts no tasks", "takes tasks");
  return needed !== "" ? `no worker has the resources ${needed}` : "no worker takes tasks";
}

/** Whether all workers with these names are in other pools. A host name can match many workers. */
function areElsewhere(m: SchedulerMachine, pool: Pool, names: readonly string[]): boolean {
  let isKnown = false;
  for (const name of names) {
    for (const ws of m.workersByName.get(name) ?? []) {
      if (ws.pool === pool) return false;
      isKnown = true;
    }
  }
  return isKnown;
}

const LANGUAGE: Readonly<Record<Runtime, string>> = { python: "Python", deno: "TypeScript" };

function missing(runtime: Runtime | undefined): string {
  return `there is no ${WORKER_FOR[runtime ?? "deno"]}`;
}
