/**
 * The active memory manager: drops unneeded replicas, and drains workers
 * (`distributed/active_memory_manager.py`, with its policies `ReduceReplicas` and `RetireWorker`). Replicas
 * arise when workers fetch the inputs of their tasks from each other.
 */

import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { memoryUsed } from "../../state/model/records/worker_memory.ts";
import { dropReplicas, removeReplica } from "../../state/dispatch/worker_accounting.ts";
import { stays, type WorkerState } from "../../state/model/records/worker_state.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";

/** Policies of the manager. */
export interface MemoryPolicies {
  /** Whether unneeded replicas are dropped. */
  readonly reducesReplicas: boolean;
  /** Addresses, names or hosts of workers to drain: their results move elsewhere, and they get no tasks. */
  readonly emptied: readonly string[];
}

/** Settings of the manager. */
export interface MemoryManagerOptions extends MemoryPolicies {
  /** Whether the manager runs periodically (`active-memory-manager.start`). */
  readonly start: boolean;
  /** Seconds between two runs (`active-memory-manager.interval`). */
  readonly interval: number;
}

/** The active memory manager. */
export class MemoryManager implements Extension {
  readonly #interval: number;
  readonly #policies: MemoryPolicies;
  #isRunning: boolean;
  /** Time of the next run; `Infinity` while there is nothing to do. */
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
      if (method === "run_once") this.#applyPolicies(m);
      else this.#isRunning = method === "start";
      this.copiesChanged(m);
      return null;
    },
  };

  /** Time of the next run, in seconds since the epoch. */
  get deadline(): number {
    return this.#deadline;
  }

  /** Applies the policies. */
  tick(m: SchedulerMachine): void {
    this.#deadline = Infinity;
    this.#applyPolicies(m);
    this.copiesChanged(m);
  }

  #applyPolicies(m: SchedulerMachine): void {
    if (this.#policies.reducesReplicas) dropCopies(m);
    for (const ws of this.#workersToDrain(m)) m.features.retirements.drain(ws, m.stimulusId);
  }

  /** Schedules a run if there is something to do. */
  copiesChanged(m: SchedulerMachine): void {
    const isDue = (this.#policies.reducesReplicas && m.copied.size > 0) ||
      this.#workersToDrain(m).next().done !== true;
    if (!this.#isRunning || !isDue) this.#deadline = Infinity;
    else if (this.#deadline === Infinity) this.#deadline = m.latest + this.#interval;
  }

  /** Yields the workers to drain, except a runtime's last worker, whose results could go nowhere. */
  *#workersToDrain(m: SchedulerMachine): Generator<WorkerState, void, undefined> {
    for (const name of this.#policies.emptied) {
      for (const ws of m.workersByName.get(name) ?? []) {
        if (ws.pool.running.has(ws) && ws.pool.running.size > 1) yield ws;
      }
    }
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.#deadline -= seconds;
  }
}

function dropCopies(m: SchedulerMachine): void {
  const drops = new Map<WorkerState, TaskState[]>();
  // Count planned drops immediately. Otherwise one worker would drop all its replicas, and another none.
  const dropped = new Map<WorkerState, number>();
  const used = (ws: WorkerState) => memoryUsed(ws, m.memoryMeasure) - (dropped.get(ws) ?? 0);
  // Results that are being replicated are skipped below, because their replicas serve as sources.
  const copying = m.extensions.copying();
  for (const ts of m.copied) {
    if (ts.whoHas.size < 2) m.copied.delete(ts);
    for (const ws of ts.isActor || copying.has(ts) ? [] : surplusHolders(ts, used)) {
      dropped.set(ws, (dropped.get(ws) ?? 0) + ts.size);
      const own = drops.get(ws);
      if (own === undefined) drops.set(ws, [ts]);
      else own.push(ts);
    }
  }
  for (const [ws, tasks] of drops) {
    // Other replicas of these results remain, and no task on this worker needs them. So dropping them causes
    // no fetch and no recomputation.
    for (const ts of tasks) removeReplica(m, ts, ws);
    m.journal?.holdCommands(); // the journal must list the remaining replicas first
    m.replicasChanged = true;
    dropReplicas(m, ws, tasks.map(({ key }) => key));
  }
}

/** Returns the holders that can drop a result, those that use most memory first. */
function surplusHolders(ts: TaskState, used: (ws: WorkerState) => number): WorkerState[] {
  /** Workers that need the result, plus dependents that are not assigned to a worker yet. */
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
  // Keep the last replica on a worker that is staying: a drained worker's results would not be moved again.
  // If possible it is one that Python workers can dial, or at least one that is not relayed.
  const hasDirect = ts.whoHas.list.some((ws) => stays(ws) && !ws.isRelayed);
  const hasOpen = ts.whoHas.list.some((ws) => stays(ws) && ws.isOpenToPython);
  const isSafe = (ws: WorkerState) =>
    stays(ws) && (hasOpen ? ws.isOpenToPython : !(hasDirect && ws.isRelayed));
  const isUsedSafely = ts.whoHas.list.some((ws) => users.has(ws) && isSafe(ws));
  const kept = isUsedSafely ? undefined : free.findLast(isSafe);
  return free.filter((ws) => ws !== kept).slice(0, count);
}
