/**
 * Chooses a worker for a task that waits on another one (`distributed/stealing.py`, `_get_thief`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { stuckSeconds } from "../model/moving_costs.ts";
import { MANY_WORKERS, occupancy, secondsForResources } from "./placement.ts";
import { Demand } from "../model/resource_demand.ts";
import type { TaskState } from "../model/task_state.ts";
import type { Move, WorkerState } from "../model/worker_state.ts";
import { poolOf } from "../model/task_traits.ts";
import { ConstraintCache, hardRestrictions, hasHardConstraints, possibleWorkers } from "./constraints.ts";

/** Shared by thieves that fetch nothing. */
const NOTHING: Set<TaskState> = new Set();

/**
 * Number of looks after which a worker is taken to keep a task that it was asked for. Python's workers answer
 * always; ours only if they give it back.
 */
const LOOKS_UNTIL_KEPT = 3;

/** Whether a worker may still give back a task that it was asked for. */
function isExpected(m: SchedulerMachine, ws: WorkerState, { look }: Move): boolean {
  return ws.pool.runtime !== "deno" || m.looks - look < LOOKS_UNTIL_KEPT;
}

/** A worker that could take over tasks, with those that it is to get. */
export class Thief implements HeapItem {
  /** Owned by {@linkcode Heap}. */
  heapIndex = -1;
  /** The worker. */
  readonly worker: WorkerState;
  /** Seconds until it could begin a task without inputs. */
  delay: number;
  #busy: number;
  #seconds: number;
  readonly #stuck: number;
  readonly #m: SchedulerMachine;
  /** Inputs that it will fetch for these tasks. */
  #fetches = NOTHING;
  /** What the worker's tasks need, plus those given here; undefined until one with resources is given. */
  #demand: Demand | undefined = undefined;

  constructor(m: SchedulerMachine, worker: WorkerState) {
    assert(worker.pool.running.has(worker), "A worker is to take over tasks, and takes none");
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

  /** Seconds until it could begin a task, if a thread is free after `delay` seconds. */
  startOf(ts: TaskState, delay: number = this.delay): number {
    let nbytes = 0;
    for (const dts of ts.dependencies.list) {
      if (this.worker.hasWhat.has(dts)) continue;
      // What it does before takes longer than to fetch an input that is on its way.
      if (this.#hasFreeThread || !this.#getsAnyway(dts)) nbytes += dts.size;
    }
    const wait = secondsForResources(this.#m, ts, this.worker, this.#demand);
    return Math.max(delay, wait) + nbytes / this.#m.bandwidth;
  }

  #getsAnyway(dts: TaskState): boolean {
    return this.#fetches.has(dts) || this.worker.needsWhat.has(dts);
  }

  /** It is to get a task. */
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

  /** Whether it could begin a task without inputs earlier than another one, or as early and holds less. */
  isBefore({ delay, worker }: Thief): boolean {
    return this.delay < delay || (this.delay === delay && this.worker.nbytes < worker.nbytes);
  }
}

/**
 * Workers of a pool that could take over tasks. If many could take a task, some of them are compared, and
 * others the next time.
 */
export class Thieves {
  /** A measure of the work so far: workers and inputs that were looked at for tasks. */
  steps = 0;
  readonly #m: SchedulerMachine;
  readonly #byWorker = new Map<WorkerState, Thief>();
  readonly #byDelay = new Heap<Thief>((left, right) => left.isBefore(right));
  /** Those that may run tasks with these restrictions and resources, which tasks of a graph share. */
  readonly #allowed = new ConstraintCache<Set<Thief>>();
  /** Those that hold a result, if many workers do. */
  readonly #holders = new Map<TaskState, Set<Thief>>();

  constructor(m: SchedulerMachine, workers: Iterable<WorkerState>) {
    this.#m = m;
    for (const ws of workers) {
      const thief = new Thief(m, ws);
      assert(!this.#byWorker.has(ws), "A worker counts twice among those that could take over tasks");
      this.#byWorker.set(ws, thief);
      this.#byDelay.push(thief);
    }
  }

  /** Seconds until the first of them could begin a task; `Infinity` if there is none. */
  get delay(): number {
    return this.#byDelay.peek()?.delay ?? Infinity;
  }

  /** Returns the one that could begin a task first; undefined if none may run it. */
  best(ts: TaskState): Thief | undefined {
    const candidates = this.#candidates(ts);
    this.steps += (1 + candidates.size) * (1 + ts.dependencies.size);
    return earliest(ts, candidates);
  }

  /** A task is to go to one of them. */
  give(thief: Thief, ts: TaskState): void {
    assert(ts.pool === thief.worker.pool, "A task is to move to a worker that can't run it");
    assert(this.#byDelay.remove(thief), "A task is to go to a worker that is not there");
    thief.give(ts);
    this.#byDelay.push(thief);
    toEnd(this.#thoseAllowed(ts), thief);
    for (const dts of ts.dependencies.list) toEnd(this.#holders.get(dts), thief);
  }

  /** Counts the tasks that `victim` was asked for just now where they will be. Returns these tasks. */
  expectFrom(victim: WorkerState): TaskState[] {
    const leaving: TaskState[] = [];
    for (const [ts, move] of victim.recalled) {
      assert(ts.processingOn === victim, "A task has left its worker, and is still recalled from it");
      if (move.to === null || !isExpected(this.#m, victim, move)) continue;
      const thief = this.#byWorker.get(move.to);
      if (thief !== undefined) this.give(thief, ts);
      leaving.push(ts);
    }
    return leaving;
  }

  /** The first, and those that hold an input: no other one could begin earlier. */
  #candidates(ts: TaskState): Set<Thief> {
    const allowed = this.#thoseAllowed(ts);
    const first = this.#byDelay.peek();
    const found = new Set(allowed?.values().take(MANY_WORKERS) ?? (first === undefined ? [] : [first]));
    const most = found.size + MANY_WORKERS;
    for (const dts of ts.dependencies.list) {
      for (const thief of this.#thoseWith(dts)) {
        if (found.size === most) return found;
        if (allowed?.has(thief) !== false) found.add(thief);
      }
    }
    return found;
  }

  #thoseWith(dts: TaskState): Iterable<Thief> {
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

  /** Returns those that may run a task; undefined for all. */
  #thoseAllowed(ts: TaskState): Set<Thief> | undefined {
    if (!hasHardConstraints(ts)) return undefined;
    let found = this.#allowed.get(ts);
    if (found === undefined) {
      const m = this.#m;
      const thieves = this.#among(possibleWorkers(m, ts) ?? []);
      this.steps += hardRestrictions(ts)?.length ?? poolOf(ts).running.size;
      // Only the first ones are compared, so these must be the ones with free resources.
      const isFree = ({ worker }: Thief) => secondsForResources(m, ts, worker) === 0;
      this.#allowed.set(ts, found = new Set([...thieves.filter(isFree), ...thieves]));
    }
    return found;
  }
}

/** The others come first next time. */
function toEnd(thieves: Set<Thief> | undefined, thief: Thief): void {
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
 * Returns the best worker for a task that `ws` has given back; `null` if no other one may run it, or no idle
 * one can have its inputs. Among busy ones it would go in a circle, so `detour.ts` decides then.
 */
export function decideOtherWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState): WorkerState | null {
  assert(ts.pool === ws.pool, "A task is given back by a worker that could not run it");
  assert(ts.processingOn === ws, "A task is given back by a worker that does not have it");
  const others = Array.from(othersFor(m, ts, ws), (other) => new Thief(m, other));
  return earliest(ts, others)?.worker ?? null;
}

/**
 * Returns some idle workers, or some that are not, if none is; the one that the task was expected to go to;
 * and some that hold an input.
 */
function othersFor(m: SchedulerMachine, ts: TaskState, ws: WorkerState): Set<WorkerState> {
  const { idle, running } = poolOf(ts);
  const allowed = possibleWorkers(m, ts);
  const isWhole = m.reach.isWhole(m.now);
  const found = new Set<WorkerState>();
  const add = (workers: Iterable<WorkerState>, most: number): void => {
    for (const other of workers) {
      if (found.size >= most) return;
      if (other === ws || !running.has(other) || allowed?.has(other) === false) continue;
      if (isWhole || canHaveInputs(m, ts, other)) found.add(other);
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

/** Whether a worker can fetch all that a task needs, and others its result, as far as known. */
function canHaveInputs(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (ts.shunned?.has(ws.address) === true) return false;
  for (const dts of ts.dependencies.list) if (!m.reach.canHave(ws, dts)) return false;
  return true;
}
