/**
 * Tasks that no worker can run, and graphs of Python clients that no worker can turn into tasks. They begin
 * as soon as a worker comes that can. Until then they look like tasks that take long, so clients that wait
 * for them are told.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { WaitingFacts } from "../../../protocol/messages/types/facts.ts";
import { type Runtime, WORKER_FOR } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import type { ClientState } from "./client_state.ts";
import type { SchedulerMachine } from "./machine.ts";
import type { Pool } from "./pool.ts";
import type { GraphsWait } from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";

/** Seconds after which a client is told. */
const PATIENCE = 3;
/** Number of tasks that are looked at. */
const LOOKED_AT = 10_000;
/** Number of dependents that are looked at to find who waits for a task. */
const DEPENDENTS = 10;

/** What is known of what was stranded. */
export class Stranded {
  /** Time of the next look, in seconds since the epoch; `Infinity` if nothing is new. */
  lookAt = Infinity;
  /** Whether tasks or graphs found no worker since a look was last planned. */
  isNews = false;
  /** Tasks that the last look found. */
  tasks: ReadonlySet<TaskState> = new Set();
  /** Graphs that wait, by client. */
  readonly graphs: Map<ClientState, number> = new Map();
  /** What each client was told. */
  told: ReadonlyMap<ClientState, string> = new Map();
}

/** The graphs of a client wait for a Python worker, or no longer. */
export function noteGraphs(m: SchedulerMachine, { client, count }: GraphsWait): void {
  const cs = m.clients.get(client);
  if (cs === undefined) return;
  if (count === 0) {
    m.stranded.graphs.delete(cs);
  } else {
    assert(count > 0, "Fewer graphs wait than none");
    m.stranded.graphs.set(cs, count);
    m.stranded.isNews = true;
  }
}

/** Tasks that no worker may run; without any worker, also those that wait until one has room. */
export function* strandedTasks(m: SchedulerMachine): Generator<TaskState, void, undefined> {
  for (const pool of m.pools) {
    yield* pool.unrunnable;
    if (pool.workers.length === 0) yield* pool.queued.values();
  }
}

/** Returns the number of {@linkcode strandedTasks}. */
export function strandedCount(m: SchedulerMachine): number {
  let count = 0;
  for (const pool of m.pools) {
    count += pool.unrunnable.size + (pool.workers.length === 0 ? pool.queued.size : 0);
  }
  return count;
}

/** Returns what waits, by reason. */
export function strandedGroups(m: SchedulerMachine): WaitingFacts[] {
  const counts = new TextMap<string, { tasks: number; graphs: number }>();
  const countOf = (reason: string) => {
    let found = counts.get(reason);
    if (found === undefined) counts.set(reason, found = { tasks: 0, graphs: 0 });
    return found;
  };
  for (const ts of strandedTasks(m).take(LOOKED_AT)) countOf(reasonOf(m, ts)).tasks++;
  for (const count of m.stranded.graphs.values()) countOf(missing("python")).graphs += count;
  return Array.from(counts, ([reason, found]) => ({ reason, ...found }));
}

/** Tells clients what has waited since the last look. */
export function tellStranded(m: SchedulerMachine, now: number): void { // hot: per batch
  const { stranded } = m;
  if (stranded.lookAt === Infinity) {
    if (!stranded.isNews) return;
    stranded.isNews = false;
    stranded.tasks = new Set(strandedTasks(m).take(LOOKED_AT));
    stranded.lookAt = now + PATIENCE;
  }
  assert(!Number.isNaN(stranded.lookAt), "The next look at what waits is at no time");
  if (now < stranded.lookAt) return;
  const tasks = new Set(strandedTasks(m).take(LOOKED_AT));
  const told = new Map<ClientState, string>();
  for (const [cs, notice] of noticesOf(m, tasks.intersection(stranded.tasks))) {
    const reasons = [...notice.keys()].join("; ");
    told.set(cs, reasons);
    if (stranded.told.get(cs) === reasons) continue;
    const text = `Waiting for a worker: ${
      Array.from(notice, ([reason, what]) => `${what}, as ${reason}`).join("; ")
    }`;
    m.outbox.tellClient(cs, { op: "event", topic: "warn", event: [now, text] });
    m.tell({ event: "client-waits", client: cs.id, text });
  }
  stranded.told = told;
  stranded.lookAt = tasks.isSubsetOf(stranded.tasks) ? Infinity : now + PATIENCE;
  stranded.tasks = tasks;
}

/** Returns by client and reason what waits. */
function noticesOf(m: SchedulerMachine, tasks: Iterable<TaskState>): Map<ClientState, Map<string, string>> {
  const found = new Map<ClientState, Map<string, string>>();
  const note = (cs: ClientState, reason: string, what: string) => {
    if (m.clients.get(cs.id) !== cs) return; // an extension's own
    const notice = found.get(cs);
    if (notice === undefined) found.set(cs, new Map([[reason, what]]));
    else if (!notice.has(reason)) notice.set(reason, what);
  };
  for (const [cs, count] of m.stranded.graphs) {
    assert(!cs.hasLeft, "Graphs wait of a client that has left");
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

/** Returns the clients that want a task, or else those that want what needs it. */
function whoWaits(ts: TaskState): Iterable<ClientState> {
  const tasks = new Set([ts]);
  for (const other of tasks) {
    if (other.whoWants.size > 0) return other.whoWants;
    if (tasks.size < DEPENDENTS) { for (const dts of other.dependents) tasks.add(dts); }
  }
  return [];
}

/** Says why no worker may run a task. */
export function reasonOf(m: SchedulerMachine, ts: TaskState): string {
  assert(
    ts.state === State.NO_WORKER || ts.state === State.QUEUED,
    "A task is said to lack a worker, and waits for none",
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
    return lack(`is not there with the resources ${needed}`, `has the resources ${needed}`);
  }
  if (names !== "") return lack("is not there, or takes no tasks", "takes tasks");
  return needed !== "" ? `no worker has the resources ${needed}` : "no worker takes tasks";
}

/** Whether all workers with these names are in other pools. A name of a host can stand for many. */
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
