/**
 * Registers the graph of a Python client (`distributed/scheduler.py`, `update_graph`, from where it looks at
 * the scheduler's state).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextMap, TextSet } from "../../../internal/collections/text_map.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/common.ts";
import type { FailedGraph, PythonGraph, PythonRow } from "../../../protocol/messages/types/python_graph.ts";
import type { HashedBody } from "../../../protocol/messages/types/run_spec.ts";
import { canonicalForm } from "../../../protocol/msgpack/keys.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import type { ClientState } from "../model/client_state.ts";
import { beginGeneration, startTasks, wantTask } from "./graph.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { joinSpans } from "../model/spans.ts";
import { TaskDetails } from "../model/task_details.ts";
import type { TaskState } from "../model/task_state.ts";
import type { Place } from "../model/turns.ts";

/** Registers the tasks that the client asked for, and those that they need. */
export function updatePythonGraph(m: SchedulerMachine, cs: ClientState, graph: PythonGraph): void {
  const rows = new TextMap(graph.rows.map((row) => [row.key, row]));
  const found = neededKeys(m, graph.keys, rows);
  if (typeof found === "string") {
    m.outbox.tellClient(cs, { op: "cancelled-keys", keys: graph.keys, reason: found });
    logGraph(m, cs, { status: "cancelled" });
    return;
  }
  // Python's clients never say that they need a function no longer: the tasks alone keep it.
  m.extensions.graphArrived(m, null, { functions: newFunctions(m, graph, found) });
  const placeOf = placesOf(m, cs, graph);
  const details = new Map<PythonRow["annotations"], TaskDetails>();
  const created: TaskState[] = [];
  const known: TaskState[] = [];
  for (const key of found) {
    const ts = m.tasks.get(key);
    if (ts !== undefined) {
      known.push(ts);
      continue;
    }
    const row = rowOf(rows, key);
    created.push(createTask(m, row, placeOf, detailsOf(cs, row.annotations, details)));
  }
  assert(created.length + known.length === found.size, "A graph has other tasks than it needs");
  for (const ts of created) {
    for (const key of rowOf(rows, ts.key).dependencies) ts.addDependency(taskOf(m, key));
  }
  joinSpans(m, created, graph.collections ?? []);
  for (const key of new TextSet(graph.keys)) {
    const ts = taskOf(m, key);
    wantTask(cs, ts);
    if (graph.actors === true) ts.isActor = true;
  }
  if (typeof graph.actors === "object") markActors(m, graph.actors);
  startTasks(m, cs, { created, known });
  logGraph(m, cs, { status: "OK", metrics: { tasks: found.size, new_tasks: created.length } });
}

/** Notes what became of a graph, where Dask's scheduler does. */
function logGraph(
  m: SchedulerMachine,
  { id }: ClientState,
  outcome: Readonly<Record<string, unknown>>,
): void {
  m.extensions.logEvent(m, ["scheduler", id], {
    action: "update-graph",
    stimulus_id: m.stimulusId,
    ...outcome,
  });
}

function rowOf(rows: ReadonlyMap<Key, PythonRow>, key: Key): PythonRow {
  const row = rows.get(key);
  assert(row !== undefined, () => `Task "${key}" is to be made of nothing`);
  return row;
}

/** Returns a task that a graph needs, which is known by now. */
function taskOf(m: SchedulerMachine, key: Key): TaskState {
  const ts = m.tasks.get(key);
  assert(ts !== undefined, () => `A graph needs task "${key}", which was not made`);
  return ts;
}

/** Notes which tasks make actors. A client may name keys that are unknown. */
function markActors(m: SchedulerMachine, keys: readonly Key[]): void {
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts !== undefined) ts.isActor = true;
  }
}

/** Returns the bodies of the functions that new tasks of a graph call. */
function newFunctions(
  m: SchedulerMachine,
  { rows, functions }: PythonGraph,
  found: ReadonlySet<Key>,
): HashedBody[] {
  const needed = new Map<FunctionHash, Uint8Array>();
  for (const { key, task } of rows) {
    if (task instanceof Uint8Array || !found.has(key) || m.tasks.has(key)) continue;
    const body = functions[task[0]];
    if (body !== undefined) needed.set(task[0], body);
  }
  return [...needed];
}

/** Tells a client that none of the tasks of a graph can be made. */
export function failGraph(m: SchedulerMachine, cs: ClientState, graph: FailedGraph): void {
  const { exception, traceback } = graph;
  for (const key of graph.keys) m.outbox.tellClient(cs, { op: "task-erred", key, exception, traceback });
  logGraph(m, cs, { status: "error" });
}

/**
 * Returns `keys`, and all that they depend on. If one of these is neither in the graph nor known, or depends
 * on itself, returns that as a reason: nobody has checked it before.
 */
function neededKeys(
  m: SchedulerMachine,
  keys: readonly Key[],
  rows: ReadonlyMap<Key, PythonRow>,
): Set<Key> | string {
  const found = new TextSet<Key>();
  const path = new TextSet<Key>(); // those that need the last key of the stack
  const stack = [...keys];
  for (let key = stack.at(-1); key !== undefined; key = stack.at(-1)) {
    if (found.has(key)) {
      path.delete(key);
      stack.pop();
      continue;
    }
    found.add(key);
    if (m.tasks.has(key)) continue; // it keeps its definition
    const row = rows.get(key);
    if (row === undefined) return "lost dependencies";
    path.add(key);
    for (const dependency of row.dependencies) {
      if (path.has(dependency)) return "cyclic dependencies";
      stack.push(dependency);
    }
  }
  return found;
}

/** Returns the place of the tasks of a graph that have the same first number in their priority. */
function placesOf(
  m: SchedulerMachine,
  cs: ClientState,
  { submittingTask, fifoTimeout, rows }: PythonGraph,
): (urgency: number) => Pick<Place, "priority"> {
  if (submittingTask !== null) {
    // What a task submits runs before the others of its time: the task may wait for it.
    const parent = m.tasks.get(submittingTask);
    const generation = parent === undefined ? m.generation : parent.urgency - 0.01;
    return (urgency) => ({ priority: (order) => [urgency, generation, order] });
  }
  const generation = beginGeneration(m, fifoTimeout);
  const count = rows.reduce((most, { order }) => Math.max(most, order + 1), 0);
  const places = new Map<number, Place>();
  return (urgency) => {
    let place = places.get(urgency);
    if (place === undefined) {
      places.set(urgency, place = m.turns.place(cs, urgency, { generation, isJoined: true }));
      place.occupy(count);
    }
    return place;
  };
}

function isFinite(value: unknown): value is number {
  return Number.isFinite(value);
}

/** Returns the name of a worker. Names in Python can be numbers; no worker has anything else. */
function nameOf(name: unknown): string {
  return canonicalForm(name) ?? "an object";
}

/** Returns the amount of a resource. Python's integers can be large; no worker has what is no number. */
function amountOf(value: unknown): number {
  return typeof value === "number" || typeof value === "bigint" ? Number(value) : Infinity;
}

/** Returns what all tasks with these annotations begin with. Tasks of a graph share them. */
function detailsOf(
  cs: ClientState,
  annotations: PythonRow["annotations"],
  known: Map<PythonRow["annotations"], TaskDetails>,
): TaskDetails {
  if (annotations === null) return cs.plainDetails;
  let details = known.get(annotations);
  if (details !== undefined) return details;
  known.set(annotations, details = new TaskDetails(cs.id, annotations));
  const { retries, workers, allow_other_workers: isLoose, resources } = annotations;
  if (typeof retries === "number") details.retries = retries;
  const names: readonly unknown[] = Array.isArray(workers) ? workers : [workers];
  if (workers !== undefined && workers !== null && names.length > 0) details.restrictions = names.map(nameOf);
  details.looseRestrictions = isLoose === true;
  if (typeof resources === "object" && resources !== null) {
    details.resources = Object.fromEntries(
      Object.entries(resources).map(([name, value]) => [name, amountOf(value)]),
    );
  }
  return details;
}

function createTask(
  m: SchedulerMachine,
  row: PythonRow,
  placeOf: (urgency: number) => Pick<Place, "priority">,
  details: TaskDetails,
): TaskState {
  const priority = row.annotations?.["priority"];
  const rank = placeOf(isFinite(priority) ? -priority + 0 : 0).priority(row.order);
  const isPickle = row.task instanceof Uint8Array;
  const spec = isPickle ? pickledTask(row.task, row.buffers) : row.task;
  const group = isPickle ? m.groups.ofName(row.key) : m.groups.ofFunction(row.task[0], row.key);
  const ts = m.addTask(row.key, spec, group, rank, details);
  // Without a queue, the mark would only part it from its inputs.
  ts.producesData = row.isDataProducer === true && m.workerSaturation !== Infinity;
  return ts;
}

function pickledTask(pickle: Uint8Array, buffers: readonly Uint8Array[] = []): Pickled {
  return new Pickled({ "pickled-obj": pickle, "compression": buffers.map(() => null) }, buffers);
}
