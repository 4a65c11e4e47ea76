/**
 * Drops copies of results that nobody needs any more, and empties workers
 * (`distributed/active_memory_manager.py`, with its policies `ReduceReplicas` and `RetireWorker`). Workers
 * make copies when tasks need results of others.
 *
 * @module
 */

import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { memoryUsed } from "../../state/model/memory.ts";
import { dropReplicas, removeReplica } from "../../state/placement/replicas.ts";
import { emptyWorker, stays } from "../../state/handlers/retire.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";

/** Policies of the manager. */
export interface MemoryPolicies {
  /** Whether needless copies are dropped. */
  readonly reducesReplicas: boolean;
  /** Addresses, names or hosts of workers whose results move elsewhere, and which get no tasks. */
  readonly emptied: readonly string[];
}

/** Settings of the manager. */
export interface MemoryManagerOptions extends MemoryPolicies {
  /** Whether it looks from time to time (`active-memory-manager.start`). */
  readonly start: boolean;
  /** Seconds between two looks (`active-memory-manager.interval`). */
  readonly interval: number;
}

/** The active memory manager. */
export class MemoryManager implements Extension {
  readonly #interval: number;
  readonly #policies: MemoryPolicies;
  #isRunning: boolean;
  /** Time of the next look; `Infinity` while there are no copies. */
  #deadline = Infinity;

  constructor({ start, interval, ...policies }: MemoryManagerOptions) {
    this.#isRunning = start;
    this.#interval = interval;
    this.#policies = policies;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    amm_handler: (m, { method }) => {
      if (method === "running") return this.#isRunning;
      if (method === "run_once") this.#look(m);
      else this.#isRunning = method === "start";
      this.copiesChanged(m);
      return null;
    },
  };

  /** Time of the next look, in seconds since the epoch. */
  get deadline(): number {
    return this.#deadline;
  }

  /** Follows the policies. */
  tick(m: SchedulerMachine): void {
    this.#deadline = Infinity;
    this.#look(m);
    this.copiesChanged(m);
  }

  #look(m: SchedulerMachine): void {
    if (this.#policies.reducesReplicas) dropCopies(m);
    for (const ws of this.#workersToEmpty(m)) emptyWorker(m, ws, m.stimulusId);
  }

  /** Plans a look if there is something to do. */
  copiesChanged(m: SchedulerMachine): void {
    const isDue = (this.#policies.reducesReplicas && m.copied.size > 0) ||
      this.#workersToEmpty(m).next().done !== true;
    if (!this.#isRunning || !isDue) this.#deadline = Infinity;
    else if (this.#deadline === Infinity) this.#deadline = m.latest + this.#interval;
  }

  /** The last worker stays, as nobody could take its results. */
  *#workersToEmpty(m: SchedulerMachine): Generator<WorkerState, void, undefined> {
    for (const name of this.#policies.emptied) {
      for (const ws of m.workersByName.get(name) ?? []) {
        if (ws.pool.running.has(ws) && ws.pool.running.size > 1) yield ws;
      }
    }
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.#deadline -= seconds;
  }
}

function dropCopies(m: SchedulerMachine): void {
  const orders = new Map<WorkerState, TaskState[]>();
  // What is dropped counts at once: else the same worker would drop all its copies, and another keep all.
  const dropped = new Map<WorkerState, number>();
  const used = (ws: WorkerState) => memoryUsed(ws, m.memoryMeasure) - (dropped.get(ws) ?? 0);
  const copying = m.extensions.copying(); // their copies so far are the sources of the next ones
  for (const ts of m.copied) {
    if (ts.whoHas.size < 2) m.copied.delete(ts);
    for (const ws of ts.isActor || copying.has(ts) ? [] : needless(ts, used)) {
      dropped.set(ws, (dropped.get(ws) ?? 0) + ts.size);
      const own = orders.get(ws);
      if (own === undefined) orders.set(ws, [ts]);
      else own.push(ts);
    }
  }
  for (const [ws, tasks] of orders) {
    // Other copies stay, and no task on this worker needs these: nothing has to be fetched or computed again.
    for (const ts of tasks) removeReplica(ts, ws);
    m.hasReplicaNews = true;
    dropReplicas(m, ws, tasks.map(({ key }) => key));
  }
}

/** Returns the holders that can drop a result, those that use most memory first. */
function needless(ts: TaskState, used: (ws: WorkerState) => number): WorkerState[] {
  /** Workers that use it, and tasks that may yet be given to any worker. */
  const users = new Set<WorkerState | TaskState>();
  for (const dts of ts.waiters) {
    users.add(dts.processingOn ?? dts.sentAheadTo ?? dts);
    if (users.size >= ts.whoHas.size) break;
  }
  const count = ts.whoHas.size - Math.max(users.size, 1);
  if (count <= 0) return [];
  const free = [...ts.whoHas].filter((ws) => !users.has(ws));
  free.sort((a, b) =>
    Number(a.status === "running") - Number(b.status === "running") || used(b) - used(a) ||
    b.nbytes - a.nbytes
  );
  // The last copy on a worker that stays is kept: nobody would move those of an emptied worker again.
  const isUsedSafely = ts.whoHas.list.some((ws) => users.has(ws) && stays(ws));
  const kept = isUsedSafely ? undefined : free.findLast(stays);
  return free.filter((ws) => ws !== kept).slice(0, count);
}
