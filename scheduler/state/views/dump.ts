/**
 * Dumps the whole state in Dask's format (`distributed/scheduler.py`, `_to_dict`), for Dask's tools. Field
 * names and types are Dask's, and references to other objects are written as their Python `repr`.
 */

import { keyText, rawKey } from "../../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import type { ClientState } from "../model/records/client_state.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { isActorOf } from "../handlers/worker_membership.ts";
import { memoryOf } from "../model/records/worker_memory.ts";
import { occupancy } from "../placement/worker_load.ts";
import type { TaskFailure } from "../model/records/task_details.ts";
import type { TaskGroup } from "../model/records/task_group.ts";
import { State, STATE_NAMES, type TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/** Fields by name. */
type Fields = Readonly<Record<string, unknown>>;

/** Returns the dump. Fields named in `exclude` are left out at every level. */
export function dump(m: SchedulerMachine, exclude: ReadonlySet<string>): Fields {
  const without = (fields: Fields): Fields => {
    return Object.fromEntries(Object.entries(fields).filter(([name]) => !exclude.has(name)));
  };
  const all = <T>(items: Iterable<T>, name: (item: T) => string, fields: (item: T) => Fields): Fields => {
    return Object.fromEntries(Array.from(items, (item) => [name(item), without(fields(item))]));
  };
  const typenames = m.typenames();
  const stringsOf = errorTexts();
  const parts: Readonly<Record<string, () => unknown>> = {
    transition_log: () =>
      m.story.withRecommendations().map(({ key, start, finish, recommendations, stimulusId, time }) => {
        return [keyText(key), start, finish, byText(recommendations), stimulusId, time];
      }),
    transition_counter: () => m.transitionCounter,
    tasks: () =>
      all(m.tasks.values(), ({ key }) => keyText(key), (ts) => ({
        ...taskFields(ts),
        ...stringsOf(ts.failure),
        type: typenames.get(ts.type) ?? null,
      })),
    task_groups: () => all(m.groups.values(), ({ groupName }) => groupName, (group) => groupFields(m, group)),
    workers: () => all(m.workers.values(), ({ address }) => address, (ws) => workerFields(m, ws)),
    clients: () => all(m.clients.values(), ({ id }) => id, clientFields),
    memory: () => memoryOf(m.workers.values()),
  };
  const wanted = Object.entries(parts).filter(([name]) => !exclude.has(name));
  return Object.fromEntries(wanted.map(([name, part]) => [name, part()]));
}

function byText(byKey: Fields): Fields {
  return Object.fromEntries(Object.entries(byKey).map(([key, value]) => [keyText(key), value]));
}

function taskFields(ts: TaskState): Fields {
  return {
    key: rawKey(ts.key),
    state: ts.stateName,
    priority: [...ts.priority],
    group: groupText(ts.group),
    group_key: ts.group.groupName,
    prefix: ts.group.name,
    dependencies: Array.from(ts.dependencies, taskText),
    dependents: Array.from(ts.dependents, taskText),
    waiting_on: Array.from(ts.waitingOn, taskText),
    waiters: Array.from(ts.waiters, taskText),
    who_wants: Array.from(ts.whoWants, clientText),
    who_has: Array.from(ts.whoHas, workerText),
    processing_on: ts.processingOn === null ? null : workerText(ts.processingOn),
    run_id: ts.runId,
    nbytes: ts.nbytes,
    retries: ts.retries,
    suspicious: ts.suspicious,
    actor: ts.isActor,
    annotations: ts.annotations,
    worker_restrictions: ts.restrictions?.map(rawKey) ?? null,
    loose_restrictions: ts.looseRestrictions,
    resource_restrictions: ts.resources,
    has_lost_dependencies: ts.hasLostDependencies,
    erred_on: ts.erredOn,
    exception_blame: ts.failure === null ? null : keyText(ts.failure.culprit),
  };
}

/** Maximum number of distinct errors that are decoded for a dump, because decoding is slow. */
const ERRORS_READ = 1000;

/** Returns a memoized function that gives the exception and traceback strings of a failure. */
function errorTexts(): (failure: TaskFailure | null) => Fields {
  const none = { exception_text: null, traceback_text: null };
  const known = new Map<TaskFailure | null, Fields>([[null, none]]);
  return (failure) => {
    let texts = known.get(failure);
    if (texts !== undefined || failure === null || known.size > ERRORS_READ) return texts ?? none;
    const { name, message, stack = "" } = decodeError(failure.exception);
    texts = { exception_text: `${name}(${JSON.stringify(message)})`, traceback_text: stack };
    known.set(failure, texts);
    return texts;
  };
}

/** States of tasks that will have a result, or an error. */
const UNDONE: readonly State[] = [State.WAITING, State.NO_WORKER, State.QUEUED, State.PROCESSING];

function groupFields(m: SchedulerMachine, group: TaskGroup): Fields {
  return {
    name: group.groupName,
    prefix: group.name,
    states: countsOf(group),
    done: UNDONE.every((state) => (group.counts[state] ?? 0) === 0),
    nbytes_total: group.heldBytes,
    span_id: m.spans.ofGroup(group)?.id ?? null,
    dependencies: Array.from(group.dependencies, groupText),
    duration: Math.max(group.prefix.durationAverage, 0),
    last_worker: group.lastWorker === null ? null : workerText(group.lastWorker),
    last_worker_tasks_left: group.lastWorkerTasksLeft,
  };
}

function workerFields(m: SchedulerMachine, ws: WorkerState): Fields {
  const { info } = ws;
  const running = Array.from(ws.processing, (ts) => [taskText(ts), ws.executing[ts.key]] as const);
  return {
    address: ws.address,
    name: ws.name,
    host: ws.host,
    status: ws.status,
    nthreads: ws.nthreads,
    memory_limit: ws.memoryLimit,
    memory: memoryOf([ws]),
    metrics: ws.metrics,
    last_seen: ws.lastSeen,
    resources: ws.resources,
    local_directory: info.local_directory ?? "",
    services: info.services ?? {},
    nanny: info.nanny ?? null,
    pid: info.pid ?? 0,
    server_id: info.server_id ?? null,
    extra: info.extra ?? {},
    bandwidth: ws.metrics?.bandwidth.total ?? m.bandwidth,
    occupancy: occupancy(m, ws),
    nbytes: ws.nbytes,
    has_what: Array.from(ws.hasWhat, taskText),
    actors: Array.from(ws.hasWhat).filter((ts) => isActorOf(ts, ws)).map(taskText),
    processing: Array.from(ws.processing, taskText),
    executing: Object.fromEntries(running.filter(([, seconds]) => seconds !== undefined)),
    task_prefix_count: Object.fromEntries(Array.from(ws.prefixCounts, ([{ name }, count]) => [name, count])),
    long_running: Array.from(ws.longRunning, taskText),
    needs_what: Object.fromEntries(Array.from(ws.needsWhat, ([ts, count]) => [taskText(ts), count])),
  };
}

function clientFields(cs: ClientState): Fields {
  return { client_key: cs.id, last_seen: cs.lastSeen, wants_what: Array.from(cs.wantsWhat, taskText) };
}

function countsOf({ counts }: TaskGroup): Readonly<Record<string, number>> {
  const states = Object.values(State).filter((state) => state !== State.NONE);
  return Object.fromEntries(states.map((state) => [STATE_NAMES[state], counts[state] ?? 0]));
}

function taskText({ key, stateName }: TaskState): string {
  const shown = keyText(key);
  return `<TaskState ${shown === key ? `'${key}'` : shown} ${stateName}>`;
}

function groupText(group: TaskGroup): string {
  const counts = Object.entries(countsOf(group)).filter(([, count]) => count > 0);
  return `<${group.groupName}: ${counts.map(([state, count]) => `${state}: ${count}`).join(" ")}>`;
}

function workerText({ address, name, status, hasWhat, processing }: WorkerState): string {
  return `<WorkerState '${address}', name: ${name}, status: ${status}, memory: ${hasWhat.size}, ` +
    `processing: ${processing.size}>`;
}

function clientText({ id }: ClientState): string {
  return `<Client '${id}'>`;
}
