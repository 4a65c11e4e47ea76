/**
 * Chooses the thief: the worker that takes over a task which is waiting on another worker
 * (`distributed/stealing.py`, `_get_thief`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { stuckSeconds } from "../model/stealing_costs.ts";
import { MANY_WORKERS, occupancy, secondsForResources } from "./placement.ts";
import { Demand } from "../model/load/resource_demand.ts";
import type { TaskState } from "../model/task_state.ts";
import type { Move, WorkerState } from "../model/worker_state.ts";
import { poolOf } from "../model/task_classification.ts";
import {
  ConstraintCache,
  hardRestrictions,
  hasHardConstraints,
  mayRun,
  possibleWorkers,
} from "./constraints.ts";

/** Shared empty set for thieves that fetch nothing. */
const NOTHING: Set<TaskState> = new Set();

/**
 * Number of scans after which a worker is assumed to keep a recalled task. Python workers always answer a
 * recall; Deno workers answer only if they give the task back.
 */
const SCANS_UNTIL_KEPT = 3;

/** Whether a worker may still give back a task that it was asked for. */
function isExpected(m: SchedulerMachine, ws: WorkerState, { scan }: Move): boolean {
  return ws.pool.runtime !== "deno" || m.stealScans - scan < SCANS_UNTIL_KEPT;
}

/** A worker that could steal tasks, with its load including the tasks planned for it in this scan. */
export class Thief implements HeapItem {
  /** Owned by {@linkcode Heap}. */
  heapIndex = -1;
  /** The worker. */
  readonly worker: WorkerState;
  /** Seconds until the worker could start a task without inputs. */
  delay: number;
  #busy: number;
  #seconds: number;
  readonly #stuck: number;
  readonly #m: SchedulerMachine;
  /** Inputs that the worker will fetch for the planned tasks. */
  #fetches = NOTHING;
  /** Resource demand of the assigned and planned tasks; undefined until a task with resources is planned. */
  #demand: Demand | undefined = undefined;

  constructor(m: SchedulerMachine, worker: WorkerState) {
    assert(worker.pool.running.has(worker), "A thief must be a running worker");
    this.worker = worker;
    this.#busy = worker.busy;
    this.#seconds = occupancy(m, worker);
    this.#stuck = stuckSeconds(m, worker, this.#seconds);
    this.#m = m;
    this.delay = this.#delayNow();
  }

  #delayNow(): number {
    if (this.#hasFreeThread) return 0;
    return this.worker.nthreads === 0 ? Infinity : this.#seconds / this.worker.nthreads + this.#stuck;
  }

  get #hasFreeThread(): boolean {
    return this.#busy < this.worker.nthreads;
  }

  /** Returns the seconds until the worker could start a task, if a thread is free after `delay` seconds. */
  startOf(ts: TaskState, delay: number = this.delay): number {
    let nbytes = 0;
    for (const dts of ts.dependencies.list) {
      if (this.worker.hasWhat.has(dts)) continue;
      // On a busy worker, don't count an input that is already being fetched: it arrives before a thread is
      // free.
      if (this.#hasFreeThread || !this.#getsAnyway(dts)) nbytes += dts.size;
    }
    const wait = secondsForResources(this.#m, ts, this.worker, this.#demand);
    return Math.max(delay, wait) + nbytes / this.#m.bandwidth;
  }

  #getsAnyway(dts: TaskState): boolean {
    return this.#fetches.has(dts) || this.worker.needsWhat.has(dts);
  }

  /** Adds a task to the worker's planned load. */
  give({ dependencies, group, resources }: TaskState): void {
    if (resources !== null) (this.#demand ??= new Demand(this.worker.claims?.demand)).add(resources);
    let nbytes = 0;
    for (const dts of dependencies.list) {
      if (this.worker.hasWhat.has(dts) || this.#getsAnyway(dts)) continue;
      if (this.#fetches === NOTHING) this.#fetches = new Set();
      this.#fetches.add(dts);
      nbytes += dts.size;
    }
    this.#busy++;
    this.#seconds += group.prefix.duration + nbytes / this.#m.bandwidth;
    this.delay = this.#delayNow();
  }

  /**
   * Whether this thief could start a task without inputs before the other. Ties go to the one with fewer
   * bytes.
   */
  isBefore({ delay, worker }: Thief): boolean {
    return this.delay < delay || (this.delay === delay && this.worker.nbytes < worker.nbytes);
  }
}

/** The workers of a pool that could steal tasks. If many could take a task, a rotating subset is compared. */
export class Thieves {
  /** Cost counter: the number of workers and inputs examined so far. */
  steps = 0;
  readonly #m: SchedulerMachine;
  readonly #byWorker = new Map<WorkerState, Thief>();
  readonly #byDelay = new Heap<Thief>((left, right) => left.isBefore(right));
  /** Thieves that may run tasks with given constraints, which the tasks of a graph share. */
  readonly #allowed = new ConstraintCache<Set<Thief>>();
  /** Thieves that hold a result, cached for results with many holders. */
  readonly #holders = new Map<TaskState, Set<Thief>>();

  constructor(m: SchedulerMachine, workers: Iterable<WorkerState>) {
    this.#m = m;
    for (const ws of workers) {
      const thief = new Thief(m, ws);
      assert(!this.#byWorker.has(ws), "A worker is listed twice as a thief");
      this.#byWorker.set(ws, thief);
      this.#byDelay.push(thief);
    }
  }

  /** Seconds until the earliest thief could start a task; `Infinity` if there is no thief. */
  get delay(): number {
    return this.#byDelay.peek()?.delay ?? Infinity;
  }

  /** Returns the thief that could start a task first; undefined if none may run it. */
  best(ts: TaskState): Thief | undefined {
    const candidates = this.#candidates(ts);
    this.steps += (1 + candidates.size) * (1 + ts.dependencies.size);
    return earliest(ts, candidates);
  }

  /** Plans to move a task to a thief. */
  give(thief: Thief, ts: TaskState): void {
    assert(ts.pool === thief.worker.pool, "A task's thief belongs to another pool");
    assert(this.#byDelay.remove(thief), "A task's thief is not in the heap of thieves");
    thief.give(ts);
    this.#byDelay.push(thief);
    moveToEnd(this.#allowedThieves(ts), thief);
    for (const dts of ts.dependencies.list) moveToEnd(this.#holders.get(dts), thief);
  }

  /** Adds the tasks recently recalled from `victim` to the load of their thieves, and returns these tasks. */
  expectFrom(victim: WorkerState): TaskState[] {
    const leaving: TaskState[] = [];
    for (const [ts, move] of victim.recalled) {
      assert(
        ts.processingOn === victim,
        "A task is still marked as recalled from a worker that no longer has it",
      );
      if (move.to === null || !isExpected(this.#m, victim, move)) continue;
      const thief = this.#byWorker.get(move.to);
      if (thief !== undefined) this.give(thief, ts);
      leaving.push(ts);
    }
    return leaving;
  }

  /** Returns the least loaded thief and the holders of the task's inputs; no other could start it earlier. */
  #candidates(ts: TaskState): Set<Thief> {
    const allowed = this.#allowedThieves(ts);
    const first = this.#byDelay.peek();
    const found = new Set(allowed?.values().take(MANY_WORKERS) ?? (first === undefined ? [] : [first]));
    const most = found.size + MANY_WORKERS;
    for (const dts of ts.dependencies.list) {
      for (const thief of this.#thievesHolding(dts)) {
        if (found.size === most) return found;
        if (allowed?.has(thief) !== false) found.add(thief);
      }
    }
    return found;
  }

  #thievesHolding(dts: TaskState): Iterable<Thief> {
    const { list } = dts.whoHas;
    if (list.length <= MANY_WORKERS) return this.#among(list);
    let found = this.#holders.get(dts);
    if (found === undefined) this.#holders.set(dts, found = new Set(this.#among(list)));
    return found;
  }

  #among(workers: Iterable<WorkerState>): Thief[] {
    const found: Thief[] = [];
    for (const ws of workers) {
      const thief = this.#byWorker.get(ws);
      if (thief !== undefined) found.push(thief);
    }
    return found;
  }

  /** Returns the thieves that may run a task; undefined for all. */
  #allowedThieves(ts: TaskState): Set<Thief> | undefined {
    if (!hasHardConstraints(ts)) return undefined;
    let found = this.#allowed.get(ts);
    if (found === undefined) {
      const m = this.#m;
      const thieves = this.#among(possibleWorkers(m, ts) ?? []);
      this.steps += hardRestrictions(ts)?.length ?? poolOf(ts).running.size;
      // Only the first few are compared, so put those with free resources first.
      const isFree = ({ worker }: Thief) => secondsForResources(m, ts, worker) === 0;
      this.#allowed.set(ts, found = new Set([...thieves.filter(isFree), ...thieves]));
    }
    return found;
  }
}

/** Moves a thief to the end of a set, so that the others are tried first next time. */
function moveToEnd(thieves: Set<Thief> | undefined, thief: Thief): void {
  if (thieves?.delete(thief) === true) thieves.add(thief);
}

function earliest(ts: TaskState, thieves: Iterable<Thief>): Thief | undefined {
  let found: Thief | undefined;
  let least = Infinity;
  for (const thief of thieves) {
    const start = thief.startOf(ts);
    if (found !== undefined && (start > least || (start === least && !thief.isBefore(found)))) continue;
    found = thief;
    least = start;
  }
  return found;
}

/**
 * Returns the best worker for a task that `ws` has given back. Returns `null` if no other worker may run the
 * task, or if workers are idle but none of them can fetch its inputs. In the latter case
 * `unreachable_inputs.ts` decides, because the task would otherwise keep moving from one busy worker to the
 * next.
 */
export function decideOtherWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState): WorkerState | null {
  assert(ts.pool === ws.pool, "A task was given back by a worker of another pool");
  assert(ts.processingOn === ws, "A task is given back by a worker that does not have it");
  const others = Array.from(othersFor(m, ts, ws), (other) => new Thief(m, other));
  return earliest(ts, others)?.worker ?? null;
}

/**
 * Returns the candidates for a task that was given back: some idle workers (busy ones if none is idle), the
 * thief that it was recalled for, and some holders of its inputs.
 */
function othersFor(m: SchedulerMachine, ts: TaskState, ws: WorkerState): Set<WorkerState> {
  const { idle, running } = poolOf(ts);
  const allowed = possibleWorkers(m, ts);
  const isFullyConnected = m.reach.isFullyConnected(m.now);
  const found = new Set<WorkerState>();
  const add = (workers: Iterable<WorkerState>, most: number): void => {
    for (const other of workers) {
      if (found.size >= most) return;
      if (other === ws || !mayRun(m, ts, other)) continue;
      if (isFullyConnected || ts.unreachableHolders?.has(other.address) !== true) found.add(other);
    }
  };
  const idlers = allowed?.intersection(idle) ?? idle;
  add(idlers, MANY_WORKERS);
  if (found.size === 0) {
    if (idlers.size > (idlers.has(ws) ? 1 : 0)) return found;
    add(allowed ?? running, MANY_WORKERS);
  }
  const expected = ws.recalled.get(ts)?.to ?? null;
  if (expected !== null) add([expected], Infinity);
  const most = found.size + MANY_WORKERS;
  for (const dts of ts.dependencies.list) add(dts.whoHas.list, most);
  return found;
}
