/**
 * Introspection requests about tasks and workers, and the setters for their restrictions and resources
 * (`distributed/scheduler.py`, `get_nbytes`, `get_task_status`, `workers_to_close`, `adaptive_target`, …).
 */

import { sum } from "../../../internal/sum.ts";
import { StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { isNative } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { similarKeys } from "../../../protocol/messages/monitoring/similar_keys.ts";
import { Entries } from "../../../protocol/framing/incremental_encoding.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { scheduleUnrunnable } from "../../state/handlers/worker_membership.ts";
import { totalOccupancy, updateOverclaimed } from "../../state/placement/worker_load.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { workersToClose } from "../../state/features/retirement/workers_to_close.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { explain, rootCauseOf } from "./explain.ts";
import type { PendingWork } from "../../../protocol/messages/types/pending_work.ts";
import type { UnfinishedTasks } from "../../../protocol/messages/requests/closing.ts";
import { FIRE_AND_FORGET } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { poolOf } from "../../state/model/records/task_classification.ts";
import { unrunnableTasks } from "../../state/features/stalls/unrunnable_tasks.ts";
import { haveSameConstraints, isPossibleWorker } from "../../state/placement/constraints.ts";
import { ADMINISTRATOR, controlRefusal, mayAccess, ownersOfTask } from "../../state/model/ownership.ts";

/** Default `target_duration` of `adaptive_target`: seconds within which all work should be done. */
const TARGET_SECONDS = 5;
/** Fraction of the cluster's memory above which `adaptive_target` asks for more workers. */
const MEMORY_SHARE = 0.6;

/**
 * Yields the size of each result lazily while the reply is encoded, so that a pending request holds no list.
 */
function* sizesOfAll(m: SchedulerMachine): Generator<readonly [Key, number], undefined> {
  for (const [key, ts] of m.tasks) if (ts.nbytes >= 0) yield [key, ts.size];
}

/** Handles introspection requests. */
export class Introspection implements Extension {
  readonly #work: { readonly pending: PendingWork | null };
  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    ncores_running: (m, { workers }) => {
      const running: Record<string, number> = {};
      for (const ws of workers === null ? m.workers.values() : m.workersByName.among(workers)) {
        if (ws.pool.running.has(ws)) running[ws.address] = ws.nthreads;
      }
      return running;
    },
    nbytes: (m, { keys, summary }) => {
      if (keys === null) {
        return summary ? Object.fromEntries(m.groups.bytesByName()) : new Entries(sizesOfAll(m));
      }
      const sizes: Record<string, number> = Object.create(null);
      for (const key of keys) {
        const ts = m.tasks.get(key);
        if (ts === undefined) throw new RequestError("KeyError", keyText(key));
        const name = summary ? ts.group.prefix.name : key;
        sizes[name] = (sizes[name] ?? 0) + ts.size;
      }
      return sizes;
    },
    get_task_status: (m, { keys }) => {
      const states: Record<string, string | null> = Object.create(null);
      for (const key of keys) states[key] = m.tasks.get(key)?.stateName ?? null;
      return states;
    },
    get_story: (m, { keys_or_stimuli: names }) =>
      m.story.withRecommendations(new StringSet(names)).map(
        ({ key, start, finish, recommendations, stimulusId, time }) => {
          return [key, start, finish, recommendations, stimulusId, time];
        },
      ),
    explain: (m, { keys }) => explain(m, keys),
    unfinished_tasks: (m, { keys }) => {
      const { pending } = this.#work;
      return { ...unfinishedTasks(m, keys), ...pending && { pending_work: pending } };
    },
    wanted_by_others: (m, { keys, client }) =>
      keys.filter((key) => m.tasks.get(key)?.whoWants.values().some(({ id }) => id !== client)),
    similar_keys: (m, { text }) => similarKeys(m.tasks.keys(), text),
    get_error_cause: (m, { keys }) =>
      keys.map((key) => m.tasks.get(key)?.failure?.culprit).find(Boolean) ?? null,
    get_runspec: (m, { key, caller = ADMINISTRATOR }) => {
      const ts = m.tasks.get(key);
      const spec = ts?.runSpec ?? null;
      if (ts === undefined || spec === null) throw new RequestError("KeyError", keyText(key));
      if (!mayAccess(caller, ownersOfTask(m, ts))) {
        const text = `Only its owner and administrators may read the inputs of task ${keyText(key)}`;
        throw new RequestError("PermissionError", text);
      }
      if (!isNative(spec)) return spec;
      throw new RequestError("ValueError", `Task ${keyText(key)} is not a Python task`);
    },
    check_idle: (m) => m.isIdle ? m.features.idleTimeout.since ?? m.now : null,
    set_restrictions: (m, { worker: byKey, caller = ADMINISTRATOR }) => {
      for (const [key, names] of byKey) {
        const ts = m.tasks.get(key);
        if (ts === undefined) throw new RequestError("KeyError", keyText(key));
        const refusal = controlRefusal(m, ts, caller, "move");
        if (refusal !== undefined) throw new RequestError("PermissionError", refusal);
        ts.restrictions = names === null || names.length === 0 ? null : names;
      }
      return null;
    },
    set_resources: (m, { worker, resources }) => {
      const ws = m.workers.get(worker);
      if (ws === undefined) throw new RequestError("KeyError", worker);
      ws.resources = { ...ws.resources, ...resources };
      ws.pool.resourceWorkersCache = null;
      updateOverclaimed(ws);
      if (ws.pool.running.has(ws)) scheduleUnrunnable(m, ws);
      return "OK";
    },
    workers_to_close: (m, { attribute, memory_ratio: memoryRatio, ...options }) => {
      const addresses = workersToClose(m, { ...options, memoryRatio });
      if (attribute !== "name") return addresses;
      return addresses.map((address) => { // Python's clusters need numeric names as numbers
        const ws = m.workers.get(address);
        return ws?.info.isNumbered === true ? Number(ws.name) : ws?.name;
      });
    },
    adaptive_target: (m, { target_duration: seconds }) => wantedWorkers(m, seconds ?? TARGET_SECONDS),
  };

  /** `work` knows what tasks have left pending. */
  constructor(work: { readonly pending: PendingWork | null }) {
    this.#work = work;
  }
}

/** Returns the number of workers with which all work would be done within `seconds`. */
function wantedWorkers(m: SchedulerMachine, seconds: number): number {
  const workers = [...m.workers.values()];
  const threads = sum(workers, ({ nthreads }) => nthreads);
  // A graph that has no tasks yet counts as one task per output key, which is exact for `submit` and `map`.
  const waiting = m.queuedCount + m.promised.size;
  let work = sum(m.pools, (pool) => totalOccupancy(m, pool)) + laterWork(m, seconds);
  work += m.promised.size * m.groups.unknownDuration;
  for (const { counts, prefix } of m.groups.values()) {
    work += ((counts[State.QUEUED] ?? 0) + (counts[State.NO_WORKER] ?? 0)) * prefix.duration;
  }
  const tasks = waiting + sum(workers, ({ processing }) => processing.size);
  const cores = Math.min(Math.ceil(work / seconds), tasks);
  // If the cluster has no usable thread (cancelled tasks may hold them all), the existing workers do none of
  // the work, so ask for additional ones.
  const withoutThreads = cores > 0 ? workers.length + cores : 0;
  const byWork = threads === 0 ? withoutThreads : Math.ceil(cores / threads * workers.length);
  const limit = sum(workers, ({ memoryLimit }) => memoryLimit);
  const isFull = limit > 0 && sum(workers, ({ nbytes }) => nbytes) > MEMORY_SHARE * limit;
  const wanted = Math.max(
    // Ask for one more worker if graphs are waiting for a Python worker.
    m.promised.graphs.size > 0 ? workers.length + 1 : 0,
    isFull ? 2 * workers.length : 0,
    // A pending scatter needs a worker. Ask for only one worker, however many the request waits for.
    // Otherwise a read-only client could scale up the cluster by waiting for workers.
    m.features.workerWaits.isAnyWorkerAwaited ? 1 : 0,
    workers.length === 0 && waiting > 0 ? Math.max(byWork, 1) : byWork,
  );
  // Also keep the workers that can't be closed, such as one that is materializing a graph.
  return wanted >= workers.length ? wanted : workers.length - workersToClose(m, {}).length;
}

/**
 * Returns the seconds of work in tasks that wait for inputs, as far as it could be done within `seconds`.
 * Dask ignores this work, so its adaptive clusters hardly grow for chains or iterative jobs.
 */
function laterWork(m: SchedulerMachine, seconds: number): number {
  const running = Iterator.from(m.groups.values()).filter(({ prefix }) =>
    prefix.processing > 0 && prefix.hasLearned
  );
  return sum([...Map.groupBy(running, ({ prefix }) => prefix)], ([{ duration, processing }, groups]) => {
    const waiting = sum(groups, ({ counts }) => counts[State.WAITING] ?? 0);
    // Assume that no more tasks of a prefix will run in parallel than do now, because they may form a chain.
    return Math.min(waiting * duration, processing * seconds);
  });
}

/** Maximum number of tasks that a reply explains. */
const EXAMPLES_MAX = 3;

/**
 * Tells a closing client or cluster whether the tasks that it waits for can end, and why they have not. Those
 * are the tasks among `keys`, or the fire-and-forget tasks if it is null.
 */
function unfinishedTasks(m: SchedulerMachine, keys: readonly Key[] | null): UnfinishedTasks {
  const all = keys?.flatMap((key) => m.tasks.get(key) ?? []) ?? m.clients.get(FIRE_AND_FORGET)?.wantsWhat;
  const tasks = [...all ?? []].filter(({ state }) => state !== State.RELEASED && state < State.MEMORY);
  const stuck = tasks.length === 0 ? new Set<TaskState>() : withoutWorker(m);
  const unrunnable = tasks.filter((ts) => stuck.has(ts)).length;
  return {
    count: tasks.length,
    unrunnable,
    examples: tasks.slice(0, EXAMPLES_MAX).map((ts) => rootCauseOf(m, ts)),
    workers: unrunnable === 0 ? [] : Array.from(m.workers.values(), ({ name }) => name),
  };
}

/** Returns the tasks that no connected worker may run, whatever its status, and those that wait for them. */
function withoutWorker(m: SchedulerMachine): ReadonlySet<TaskState> {
  const found = new Set<TaskState>();
  let last: TaskState | undefined; // tasks of a graph share their constraints
  for (const ts of unrunnableTasks(m)) {
    const hasWorker = last !== undefined && haveSameConstraints(ts, last)
      ? !found.has(last)
      : poolOf(ts).workers.some((ws) => isPossibleWorker(m, ts, ws));
    if (!hasWorker) found.add(ts);
    last = ts;
  }
  for (const ts of found) for (const dts of ts.dependents) if (dts.waitingOn.has(ts)) found.add(dts);
  return found;
}
