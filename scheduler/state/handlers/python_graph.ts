/**
 * Registers the graph of a Python client (`distributed/scheduler.py`, the part of `update_graph` that reads
 * the scheduler's state).
 */

import { assert } from "../../../internal/assert.ts";
import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { FailedGraph, PythonGraph, PythonRow } from "../../../protocol/messages/types/python_graph.ts";
import type { HashedBody } from "../../../protocol/messages/types/run_spec.ts";
import { keySplit } from "../../../protocol/messages/types/key_split.ts";
import { refusalOfKey } from "../../../protocol/messages/types/part_ranges.ts";
import { canonicalForm, keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import type { ClientState } from "../model/records/client_state.ts";
import { settlePromises } from "./client_stimuli.ts";
import { beginGeneration, reasonOfUnknownInput, startTasks, wantTask } from "./graph.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { type ErrorPayload, TaskDetails } from "../model/records/task_details.ts";
import { bytesOfArguments, type TaskState } from "../model/records/task_state.ts";
import type { Place } from "../model/feature_hooks.ts";
import type { GraphsWait } from "../model/stimulus.ts";
import { callerOfClient, mayAccess, ownersOfTask } from "../model/ownership.ts";

/** Records how many of a client's graphs are waiting for a Python worker, and their keys. */
export function noteGraphs(m: SchedulerMachine, stimulus: GraphsWait): void {
  const { client, count, keys = [], cancelled = [] } = stimulus;
  const cs = m.clients.get(client);
  if (cs === undefined) return;
  for (const key of cancelled) m.promised.cancel(key, cs);
  for (const key of keys) {
    if (m.tasks.has(key)) continue;
    m.promised.add(key, cs);
    m.extensions.noteKey(key);
  }
  if (count === 0) {
    m.promised.graphs.delete(cs);
  } else {
    assert(count > 0, "The number of waiting graphs is negative");
    m.promised.graphs.set(cs, count);
    m.features.stallWarnings.scheduleCheck();
  }
}

/** Registers the tasks that the client asked for, and their dependencies. */
export function updatePythonGraph(m: SchedulerMachine, cs: ClientState, given: PythonGraph): void {
  const graph = { ...given, submittingTask: parentOf(m, cs, given.submittingTask) };
  const rows = new StringMap(graph.rows.map((row) => [row.key, row]));
  const found = m.features.jobs.refusal(cs) ?? m.journal?.refusal ?? admittedKeys(m, cs, graph.keys, rows);
  if (typeof found === "string") {
    countRefused(m, cs, graph.keys, `The scheduler refused the graph: ${found}`, graph.submittingTask);
    m.outbox.sendToClient(cs, { op: "cancelled-keys", keys: graph.keys, reason: found });
    settlePromises(m, graph.keys);
    logGraph(m, cs, { status: "cancelled" });
    return;
  }
  // Pass null as the owner, so that only the tasks keep these functions alive. A Python client would never
  // release them.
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
  assert(
    created.length + known.length === found.size,
    "The created and known tasks don't add up to the graph's needed keys",
  );
  for (const ts of created) {
    for (const key of rowOf(rows, ts.key).dependencies) ts.addDependency(taskOf(m, key));
  }
  m.features.taskMemory.add(created);
  m.features.jobs.submitted(cs, created, known.filter(({ key }) => rows.has(key)), graph.submittingTask);
  m.spans.join(created, graph.collections ?? [], m.now);
  for (const key of new StringSet(graph.keys)) {
    const ts = taskOf(m, key);
    wantTask(m, cs, ts);
    if (graph.actors === true) ts.isActor = true;
  }
  if (typeof graph.actors === "object") markActors(m, graph.actors);
  startTasks(m, cs, { created, known });
  settlePromises(m, graph.keys);
  logGraph(m, cs, { status: "OK", metrics: { tasks: found.size, new_tasks: created.length } });
}

/**
 * Returns the task that a graph names as its parent, if the client may add to that task's job; else null.
 * Python has no tickets. A Python worker's own client shows the worker's certificate, so it connects only
 * without rules, as an administrator.
 */
function parentOf(m: SchedulerMachine, cs: ClientState, key: Key | null): Key | null {
  const ts = key === null ? undefined : m.tasks.get(key);
  if (ts === undefined) return key;
  return mayAccess(callerOfClient(m, cs), ownersOfTask(m, ts)) ? key : null;
}

/** Counts the results of a graph that gets no tasks as failures of its job. */
function countRefused(
  m: SchedulerMachine,
  cs: ClientState,
  keys: readonly Key[],
  error: ErrorPayload,
  parent: Key | null,
): void {
  for (const key of keys) m.features.jobs.refused(cs, key, keySplit(keyText(key)), error, parent);
}

/** Logs the outcome of a graph under the same topics as Dask's scheduler. */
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
  assert(row !== undefined, () => `The graph has no row for task "${key}"`);
  return row;
}

/** Returns a task that the graph needs; it must exist by now. */
function taskOf(m: SchedulerMachine, key: Key): TaskState {
  const ts = m.tasks.get(key);
  assert(ts !== undefined, () => `A graph needs task "${key}", which was not created`);
  return ts;
}

/** Marks the tasks that create actors. Unknown keys are ignored. */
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

/** Reports an error for all keys of a graph that could not be turned into tasks. */
export function failGraph(m: SchedulerMachine, cs: ClientState, graph: FailedGraph): void {
  const { exception, traceback } = graph;
  countRefused(m, cs, graph.keys, exception, null);
  for (const key of graph.keys) {
    for (const wanter of new Set([cs, ...m.promised.take(key)])) {
      m.outbox.sendToClient(wanter, { op: "task-erred", key, exception, traceback });
    }
  }
  logGraph(m, cs, { status: "error" });
}

/** Like {@linkcode neededKeys}, but also refuses the whole graph if its new tasks do not fit in memory. */
function admittedKeys(
  m: SchedulerMachine,
  cs: ClientState,
  keys: readonly Key[],
  rows: ReadonlyMap<Key, PythonRow>,
): Set<Key> | string {
  const found = neededKeys(m, cs, keys, rows);
  if (typeof found === "string") return found;
  let bytes = 0;
  const shared = new Set<Uint8Array>();
  for (const key of found) {
    if (m.tasks.has(key)) continue;
    const { task, buffers = [], dependencies } = rowOf(rows, key);
    bytes += m.features.taskMemory.estimate(
      key,
      bytesOfArguments(task instanceof Uint8Array ? task : task[1]),
      dependencies.length,
    );
    for (const buffer of buffers) shared.add(buffer);
  }
  for (const { byteLength } of shared) bytes += byteLength;
  return (bytes > 0 && m.features.taskMemory.admission(cs)(bytes)) || found;
}

/**
 * Returns `keys` and their transitive dependencies. If a key is unknown, reserved or in a cycle, returns the
 * reason for refusing the graph instead; no earlier step has checked this.
 */
function neededKeys(
  m: SchedulerMachine,
  cs: ClientState,
  keys: readonly Key[],
  rows: ReadonlyMap<Key, PythonRow>,
): Set<Key> | string {
  const found = new StringSet<Key>();
  const path = new StringSet<Key>(); // the keys on the current path of the depth-first search
  const stack = [...keys];
  for (let key = stack.at(-1); key !== undefined; key = stack.at(-1)) {
    if (found.has(key)) {
      path.delete(key);
      stack.pop();
      continue;
    }
    found.add(key);
    if (m.tasks.has(key)) continue; // an existing task keeps its definition
    const row = rows.get(key);
    if (row === undefined) return reasonOfUnknownInput(m, cs);
    const refusal = refusalOfKey(key);
    if (refusal !== "") return refusal;
    path.add(key);
    for (const dependency of row.dependencies) {
      if (path.has(dependency)) return "cyclic dependencies";
      stack.push(dependency);
    }
  }
  return found;
}

/**
 * Returns a function that gives the graph's position in the task order for each user priority (`urgency`).
 */
function placesOf(
  m: SchedulerMachine,
  cs: ClientState,
  { submittingTask, fifoTimeout, rows }: PythonGraph,
): (urgency: number) => Pick<Place, "priority"> {
  if (submittingTask !== null) {
    // Subtasks run before other tasks of their parent's generation, because the parent may be waiting for
    // them.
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
      places.set(urgency, place = m.features.fairShare.place(cs, urgency, { generation, isJoined: true }));
      place.occupy(count);
    }
    return place;
  };
}

function isFinite(value: unknown): value is number {
  return Number.isFinite(value);
}

/** Converts a worker name from Python, which can be a number. Other types match no worker. */
function nameOf(name: unknown): string {
  return canonicalForm(name) ?? "an object";
}

/**
 * Converts a resource amount, which can be a bigint. A non-number becomes `Infinity`, which no worker has.
 */
function amountOf(value: unknown): number {
  return typeof value === "number" || typeof value === "bigint" ? Number(value) : Infinity;
}

/**
 * Returns the initial details for tasks with these annotations. The tasks of a graph share them. They have no
 * `submitterIdentity`, because a worker has made the tasks.
 */
function detailsOf(
  cs: ClientState,
  annotations: PythonRow["annotations"],
  known: Map<PythonRow["annotations"], TaskDetails>,
): TaskDetails {
  let details = known.get(annotations);
  if (details !== undefined) return details;
  known.set(annotations, details = new TaskDetails(cs.id, annotations ?? undefined));
  if (annotations === null) return details;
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
  // If queuing is disabled, `producesData` is not set. Its only effect would be to place the task away from
  // its inputs.
  ts.producesData = row.isDataProducer === true && m.workerSaturation !== Infinity;
  return ts;
}

function pickledTask(pickle: Uint8Array, buffers: readonly Uint8Array[] = []): Pickled {
  return new Pickled({ "pickled-obj": pickle, "compression": buffers.map(() => null) }, buffers);
}
