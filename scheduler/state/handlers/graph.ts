/**
 * Registers a client's graph (`distributed/scheduler.py`, `update_graph`).
 *
 * A message contains all tasks that the client submitted in one event-loop turn. So if a task can't run, only
 * that task and its dependents are refused. Dask refuses the whole message.
 */

import { assert } from "../../../internal/assert.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import {
  type GraphAnnotations,
  takesResults,
  type TaskGroupRows,
  type TaskRow,
  type UpdateGraph,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { EMPTY, type FunctionHash, type Key } from "../../../protocol/messages/types/field_validators.ts";
import type { RunSpec } from "../../../protocol/messages/types/run_spec.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import type { ClientState } from "../model/records/client_state.ts";
import { warnOfIgnoredOptions } from "./ignored_options.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { GraphRow, orderRows } from "./graph_order.ts";
import { reportTask } from "../dispatch/task_messages.ts";
import { limitSpecOf, TaskDetails } from "../model/records/task_details.ts";
import type { Admission, Place } from "../model/feature_hooks.ts";
import { bytesOfArguments, State, type TaskState, withDependents } from "../model/records/task_state.ts";
import { discardResult, stopDeferring } from "../transitions/lost_results.ts";
import { nameBeforeToken, taskName } from "../../../protocol/messages/types/key_split.ts";
import { CALL_LIMIT } from "../../../protocol/messages/types/task_limit.ts";
import { keyInUse } from "../../../protocol/messages/types/keys.ts";
import { refusalOfKey } from "../../../protocol/messages/types/part_ranges.ts";

/** Maximum number of worker names in the annotations that are sent with a task. */
const NAMES_SENT = 100;

/** The tasks of a graph. */
export interface GraphTasks {
  /** New tasks, in the order of their keys in the message. */
  readonly created: readonly TaskState[];
  /** Tasks that were known before; they keep their old definition. */
  readonly known: readonly TaskState[];
}

/** Handles `update-graph`: all keys are wanted by the sender. */
export function updateGraph(m: SchedulerMachine, cs: ClientState, message: UpdateGraph): void {
  const tasks = addTasks(m, cs, message);
  for (const ts of tasks.created) wantTask(m, cs, ts);
  for (const ts of tasks.known) wantTask(m, cs, ts);
  startTasks(m, cs, tasks);
  warnOfConcurrency(m, cs, message);
}

/** Records that a client wants the result of a task. */
export function wantTask(m: SchedulerMachine, cs: ClientState, ts: TaskState): void {
  assert(!cs.hasLeft, "A removed client wants a task");
  ts.addWanter(cs);
  cs.wantsWhat.add(ts);
  m.journal?.taskChanged(ts);
  m.promised.release(ts.key, cs); // or the client would want the task again when a waiting graph arrives
  m.features.holdBack.demandChanged(ts);
  if (ts.isDeferred && !cs.reportsReads) stopDeferring(m, ts);
}

/** Creates the tasks of a graph, in the state `released`. No client wants them yet. */
export function addTasks(m: SchedulerMachine, cs: ClientState, graph: UpdateGraph): GraphTasks {
  m.extensions.graphArrived(m, cs, graph);
  const refusal = m.features.jobs.refusal(cs);
  if (refusal !== undefined) {
    for (const { tasks } of graph.groups) for (const [key] of tasks) m.outbox.cancelKey(cs, key, refusal);
    return { created: [], known: [] };
  }
  const message = withoutConflicts(m, cs, graph);
  const tasks = takesResults(message) ? addLinked(m, cs, message) : addIndependent(m, cs, message);
  m.features.taskMemory.add(tasks.created);
  if (tasks.known.length > 0) {
    beginGeneration(m, message.fifo_timeout);
    warnOfIgnoredOptions(m, cs, message, tasks.known);
  }
  for (const ts of tasks.known) {
    if (ts.hasLostDependencies) relinkInputs(m, ts);
    // The result was freed, so this is a new call, and not the recovery of the earlier one.
    if (ts.state === State.RELEASED && !ts.isDeferred && !ts.hasOnlyCopy) discardResult(m, ts);
  }
  m.features.jobs.submitted(cs, tasks.created, tasks.known);
  return tasks;
}

/** Refuses to create a task. Its Future is cancelled, and its job counts a failure. */
function refuseRow(
  m: SchedulerMachine,
  cs: ClientState,
  rows: TaskGroupRows,
  key: Key,
  reason: string,
): void {
  m.outbox.cancelKey(cs, key, reason);
  const label = rows.label ?? m.extensions.functionLabel(rows.function, nameBeforeToken(key)) ??
    taskName(key);
  m.features.jobs.refused(cs, key, label, `The scheduler refused the task: ${reason}`);
}

/**
 * Returns a graph without the calls whose user-chosen key belongs to a different task, and without their
 * dependents, and reports those as cancelled. Dask keeps the first task, and gives its result to both
 * callers; Python clients keep that rule. A client itself compares the calls under the keys that it holds
 * (`client/submit/shared_tasks.ts`).
 */
// hot: per batch
function withoutConflicts(m: SchedulerMachine, cs: ClientState, message: UpdateGraph): UpdateGraph {
  const { annotations, variants = [] } = message;
  if (cs.refusedKeys.size === 0 && !annotations.named && !variants.some(({ named }) => named)) return message;
  const groups = message.groups.map((group) => {
    const { named: isNamed = false, rerun = true } = variants[group.variant ?? -1] ?? annotations;
    const tasks = group.tasks.filter((row) => {
      const reason = refusalOfInput(cs, row) ??
        (isNamed ? conflictOf(m, cs, group.function, row, rerun) : undefined);
      if (reason === undefined) cs.refusedKeys.delete(row[0]);
      else {
        cs.refusedKeys.set(row[0], reason);
        refuseRow(m, cs, group, row[0], reason);
      }
      return reason === undefined;
    });
    return { ...group, tasks };
  });
  return { ...message, groups };
}

function refusalOfInput({ refusedKeys }: ClientState, [, , references]: TaskRow): string | undefined {
  const refused = references.find(([key]) => refusedKeys.has(key));
  return refused && refusedKeys.get(refused[0]);
}

function conflictOf(
  m: SchedulerMachine,
  cs: ClientState,
  hash: FunctionHash,
  row: TaskRow,
  mayRerun: boolean,
): string | undefined {
  const ts = m.tasks.get(row[0]);
  if (ts === undefined || cs.wantsWhat.has(ts)) return undefined;
  return ts.isDefinedAs(hash, row) && ts.mayRerun === mayRerun ? undefined : keyInUse(ts.key);
}

/**
 * Creates the tasks of a graph without dependencies, such as those of a `map`. They need no linking, and keep
 * the order of the message.
 */
function addIndependent(m: SchedulerMachine, cs: ClientState, message: UpdateGraph): GraphTasks {
  const [created, known]: [TaskState[], TaskState[]] = [[], []];
  const { sequence } = m;
  // Created only when needed, so that a graph without new tasks does not advance `m.generation` here.
  let factory: TaskFactory | undefined;
  const admit = m.features.taskMemory.admission(cs);
  for (const group of message.groups) {
    const refusal = m.journal?.refusal ?? m.extensions.refusal(group.function);
    for (const row of group.tasks) { // hot: per task
      const ts = m.tasks.get(row[0]);
      if (ts !== undefined) {
        if (ts.sequence < sequence) known.push(resubmitted(m, ts, row)); // else a duplicate in this message
        continue;
      }
      const reason = refusal || refusalOfKey(row[0]) || admit(rowBytes(m, row), group.function, row[0]);
      if (reason === "") {
        factory ??= new TaskFactory(m, cs, message);
        created.push(factory.make(group, row, created.length));
      } else refuseRow(m, cs, group, row[0], reason);
    }
  }
  factory?.end(created);
  const first = created[0];
  if (first !== undefined && message.more === true && message.groups.length === 1) first.group.isLarge = true;
  return { created, known };
}

/** Notes that a row names a known task, and returns the task. */
function resubmitted(m: SchedulerMachine, ts: TaskState, row: TaskRow): TaskState {
  if (ts.mapIndex >= 0 && ts.mapIndex !== row[3]) {
    ts.mapIndex = -1; // it would mislead one of the callers
    m.journal?.inputsChanged(ts);
  }
  m.extensions.resultOutdated(m, ts);
  return ts;
}

function rowBytes(m: SchedulerMachine, row: TaskRow): number { // hot: per task
  return m.features.taskMemory.estimate(row[0], bytesOfArguments(row[1]), row[2].length);
}

function addLinked(m: SchedulerMachine, cs: ClientState, message: UpdateGraph): GraphTasks {
  const known: TaskState[] = [];
  const byKey = new StringMap<Key, GraphRow>();
  const ordered = collectRows(m, message, m.features.taskMemory.admission(cs), known, byKey);
  if (linkRows(m, cs, ordered, byKey)) {
    orderRows(ordered);
  } else {
    let order = 0;
    for (const row of ordered) row.order = order++;
  }
  const accepted = ordered.filter((row) => accept(m, cs, row));
  return { created: accepted.length > 0 ? createTasks(m, cs, accepted, message) : [], known };
}

/** Returns the rows of new tasks, and adds them to `byKey`. Adds the other tasks to `known`. */
function collectRows(
  m: SchedulerMachine,
  message: UpdateGraph,
  admit: Admission,
  known: TaskState[],
  byKey: Map<Key, GraphRow>,
): GraphRow[] {
  const rows: GraphRow[] = [];
  for (const group of message.groups) {
    const refusal = m.journal?.refusal ?? m.extensions.refusal(group.function);
    for (const row of group.tasks) {
      const ts = m.tasks.get(row[0]);
      if (ts !== undefined) known.push(resubmitted(m, ts, row));
      else if (!byKey.has(row[0])) {
        const reason = refusal || refusalOfKey(row[0]) || admit(rowBytes(m, row), group.function, row[0]);
        const made = new GraphRow(group, row, reason);
        byKey.set(row[0], made);
        rows.push(made);
      }
    }
  }
  return rows;
}

/** Links rows to the rows that they refer to. Returns whether rows have to be ordered or refused. */
function linkRows(
  m: SchedulerMachine,
  cs: ClientState,
  rows: readonly GraphRow[],
  byKey: Map<Key, GraphRow>,
): boolean {
  let linked = false;
  for (const row of rows) {
    for (const { 0: key } of row.row[2]) {
      const dependency = byKey.get(key);
      if (dependency !== undefined) {
        row.addDependency(dependency);
        linked = true;
      } else if (!m.tasks.has(key)) {
        row.refusal ||= m.lostValues.reasonFor(key) ?? reasonOfUnknownInput(m, cs);
      }
    }
  }
  return linked;
}

/** Returns the reason for refusing a task whose input the scheduler does not know. */
export function reasonOfUnknownInput(m: SchedulerMachine, cs: ClientState): string {
  const refusal = m.features.taskMemory.lastRefusal(cs);
  return refusal === undefined ? "lost dependencies" : `lost dependencies, probably because ${refusal}`;
}

function accept(m: SchedulerMachine, cs: ClientState, row: GraphRow): boolean {
  if (row.refusal === "") return true;
  refuseRow(m, cs, row.group, row.key, row.refusal);
  return false;
}

/**
 * Returns the generation of a new graph: a counter in task priorities that makes older graphs run first.
 * Graphs that arrive within `timeout` seconds share a generation.
 */
export function beginGeneration(m: SchedulerMachine, timeout: number): number {
  if (m.generationTime + timeout < m.now) {
    m.generation++;
    m.generationTime = m.now;
  }
  return m.generation;
}

/** Creates the task records of one graph. */
class TaskFactory {
  readonly #m: SchedulerMachine;
  readonly #place: Place;
  readonly #details: TaskDetails;
  readonly #variants: readonly TaskDetails[] | undefined;
  /** Number of positions that the tasks occupy in the order; refused tasks can leave gaps. */
  #count = 0;

  constructor(m: SchedulerMachine, cs: ClientState, message: UpdateGraph) {
    const { annotations, variants, fifo_timeout: timeout } = message;
    const { priority } = annotations;
    // Avoid negative zero, which V8 stores as a heap number.
    const urgency = priority === undefined
      ? m.features.fairShare.urgencyOf(cs)
      : priority === 0
      ? 0
      : -priority;
    const generation = beginGeneration(m, timeout);
    this.#m = m;
    this.#place = m.features.fairShare.place(cs, urgency, { generation, isJoined: false });
    this.#details = detailsOf(cs, annotations);
    this.#variants = variants?.map((variant) => detailsOf(cs, variant));
  }

  /** Creates the task at position `order` in the graph. */
  make(rows: TaskGroupRows, row: TaskRow, order: number): TaskState { // hot: per task
    const [key, args, references] = row;
    const { function: hash, variant, label } = rows;
    const details = variant === undefined ? this.#details : this.#variants?.[variant];
    assert(details !== undefined, "A task refers to an options variant that its graph lacks");
    assert(order >= 0, "A new task has no position in the order");
    if (order >= this.#count) this.#count = order + 1;
    const { groups } = this.#m;
    const isPython = args instanceof Pickled;
    const spec: RunSpec = isPython ? args : [hash, args, references];
    const group = isPython ? groups.ofName(key) : groups.ofFunction(hash, key, label);
    const ts = this.#m.addTask(key, spec, group, this.#place.priority(order), details);
    if (row.length === 4) ts.mapIndex = row[3] as number;
    return ts;
  }

  /**
   * Finishes the graph: reserves its positions in the scheduler's task order, and adds its tasks to their
   * spans.
   */
  end(created: readonly TaskState[]): void {
    this.#place.occupy(this.#count);
    const mayHaveSpans = this.#variants !== undefined || this.#details.annotations["span"] !== undefined;
    if (mayHaveSpans) this.#m.spans.join(created, [], this.#m.now);
  }
}

function createTasks(
  m: SchedulerMachine,
  cs: ClientState,
  rows: readonly GraphRow[],
  message: UpdateGraph,
): TaskState[] {
  const factory = new TaskFactory(m, cs, message);
  const created: TaskState[] = [];
  for (const row of rows) {
    assert(row.refusal === "", "A refused task is being created");
    created.push(row.task = factory.make(row.group, row.row, row.order));
  }
  factory.end(created);
  for (const { task, dependencies, row: [, , references] } of rows) {
    const isWithin = dependencies.length === references.length;
    for (let i = 0; i < references.length; i++) {
      const reference = references[i] as unknown as [Key];
      const key = reference[0];
      const dts = isWithin ? dependencies[i]?.task : m.tasks.get(key);
      assert(dts, "An input of a new task does not exist");
      task?.addDependency(dts);
      reference[0] = dts.key; // share one string for the key, to save memory
    }
  }
  return created;
}

/**
 * Relinks a finished task to inputs that were forgotten and are now known again. (A scattered value is kept
 * only while it is needed.) Once relinked, the task can be recomputed, and is cancelled with its inputs.
 */
function relinkInputs(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.lost !== null, "Cannot relink a task that has lost no inputs");
  if (ts.group.function === null) return;
  const inputs: TaskState[] = [];
  let dependents: ReadonlySet<TaskState> | undefined;
  for (const [key] of ts.references) {
    const dts = m.tasks.get(key);
    if (dts === undefined || dts === ts) return;
    // Make sure that relinking creates no cycle. The search is slow in a long chain, so it is done only for
    // an input that is not linked yet and has inputs of its own.
    const mayFollow = dts.dependencies.size > 0 && !ts.dependencies.has(dts);
    if (mayFollow && (dependents ??= withDependents([ts])).has(dts)) return;
    inputs.push(dts);
  }
  for (const dts of inputs) ts.addDependency(dts);
  ts.lost = null;
  m.journal?.inputsChanged(ts);
}

/**
 * Returns the annotations that are sent with each task. A long list of workers is left out, because it would
 * be larger than the tasks.
 */
function annotationsToSend(annotations: GraphAnnotations): Readonly<Record<string, unknown>> {
  const { workers, own, actor: _, retry_policy: __, limit: ___, pure: ____, named: _____, ...others } =
    annotations;
  const sent = {
    ...own,
    ...workers !== undefined && workers.length <= NAMES_SENT && { workers },
    ...others,
  };
  return isEmpty(sent) ? EMPTY : sent;
}

function isEmpty(record: object): boolean {
  for (const _ in record) return false;
  return true;
}

/** Returns the initial details that all tasks of a graph share. */
function detailsOf(cs: ClientState, annotations: GraphAnnotations): TaskDetails { // hot: per batch
  if (isEmpty(annotations)) return cs.plainDetails;
  const details = new TaskDetails(cs.id, annotationsToSend(annotations));
  details.submitterIdentity = cs.plainDetails.submitterIdentity;
  const { workers, resources } = annotations;
  details.retries = annotations.retries ?? 0;
  details.retryPolicy = annotations.retry_policy ?? null;
  if (annotations.limit !== undefined) details.limit = limitSpecOf(annotations.limit, cs.id);
  details.isActor = annotations.actor === true;
  details.isPure = annotations.pure === true;
  details.resources = resources ?? null;
  if (workers !== undefined && workers.length > 0) details.restrictions = workers;
  details.looseRestrictions = annotations.allow_other_workers ?? false;
  return details;
}

/** Starts the wanted tasks, and reports those that have already finished or failed. */
export function startTasks(m: SchedulerMachine, cs: ClientState, { created, known }: GraphTasks): void {
  const wanted: TaskState[] = [];
  for (const ts of created) {
    assert(ts.state === State.RELEASED, "A new task started before its graph was complete");
    if (ts.whoWants.size > 0) wanted.push(ts);
  }
  for (const ts of known) if (ts.state === State.RELEASED && ts.whoWants.size > 0) wanted.push(ts);
  m.recommendAll(wanted, State.WAITING);
  for (const ts of known) reportTask(m, ts, cs);
}

/**
 * Warns a client whose `concurrency` is more than the cluster can run at once. The job is then slower than
 * its author expects, and nothing else shows why. Warns once, and only if there are more tasks than slots.
 */
function warnOfConcurrency(m: SchedulerMachine, cs: ClientState, graph: UpdateGraph): void {
  const { annotations, variants } = graph; // hot: per batch
  const limited = limitsThreads(annotations) ? annotations : variants?.find(limitsThreads);
  const concurrency = limited?.limit?.concurrency;
  if (concurrency === undefined || cs.isWarnedOfConcurrency) return;
  const slots = m.pool("deno").nthreads;
  if (slots === 0 || concurrency <= slots || cs.wantsWhat.size <= slots) return;
  cs.isWarnedOfConcurrency = true;
  const text =
    `"concurrency" is ${concurrency}, but the workers run at most ${slots} at once. For tasks that ` +
    "mostly wait, raise tasksPerThread: an option of Client.connect and LocalCluster.start, and the " +
    "worker's flag --tasks-per-thread";
  m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [m.now, text] });
}

/** Whether tasks have a limit, and need a thread each. Those that borrow permits give theirs up. */
function limitsThreads({ limit, own }: GraphAnnotations): boolean { // hot: per batch
  return limit !== undefined && own?.[CALL_LIMIT] === undefined;
}
