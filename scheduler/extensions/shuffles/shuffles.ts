/**
 * P2P shuffles of dask.dataframe and dask.array, in which workers exchange data directly
 * (`distributed/shuffle/_scheduler_plugin.py`). The scheduler gives each run an id, chooses the participating
 * workers, sends each output task to the worker that has its data, and restarts the shuffle when a worker is
 * lost.
 *
 * Only Python can read how a shuffle partitions its data: that is in the pickle of its barrier, the task
 * between inputs and outputs. So each worker computes the assignment from that pickle. All get the same list
 * of workers, so they reach the same result.
 */

import { NO_STATE } from "../../../runtime/machine/recommendations.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import type { Check } from "../../state/model/feature_hooks.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { stays, type WorkerState } from "../../state/model/records/worker_state.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { type Distribution, inconsistent, pickleRun } from "./pickled_replies.ts";
import { poolOf } from "../../state/model/records/task_classification.ts";
import { possibleWorkers } from "../../state/placement/constraints.ts";

const BARRIER_PREFIX = "shuffle-barrier-";

/** Returns the key of the task that runs when a shuffle has all its inputs. */
export function barrierOf(id: string): Key {
  return `${BARRIER_PREFIX}${id}` as Key;
}

/**
 * Maximum number of shuffles that can share output tasks. The pickle of each run includes the specs of all
 * these shuffles.
 */
const SHARING_MAX = 100;

/** One attempt at a shuffle. */
interface Run {
  /** Id of the shuffle. */
  readonly id: string;
  /** Id of the run; increases across all shuffles. */
  readonly runId: number;
  /** The barrier task, which runs when all input tasks of the shuffle have finished. */
  readonly barrier: TaskState;
  /** Workers that send or receive data. */
  readonly participants: Set<WorkerState>;
  /** The partition assignment of this run, preceded by the assignments of the runs that it depends on. */
  readonly distributions: readonly Distribution[];
  /** Pickle of the run, for the workers. */
  readonly pickle: Uint8Array;
}

/** Running shuffles. */
export class Shuffles implements Extension {
  readonly #runs = new StringMap<string, Run>();
  /** Restrictions that output tasks had before they were sent to the worker with their data. */
  readonly #originals = new Map<TaskState, readonly string[] | null>();
  #count = 0;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    shuffle_get: (m, { id, worker }) => {
      const run = this.#runs.get(id);
      return run === undefined
        ? inconsistent(`No active shuffle with id='${id}' found`)
        : joinRun(run, m.workers.get(worker));
    },
    shuffle_get_or_create: (m, { shuffle_id: id, key, worker }) => {
      const run = this.#runs.get(id) ?? this.#start(m, id, key);
      return typeof run === "string" ? inconsistent(run) : joinRun(run, m.workers.get(worker));
    },
    shuffle_restrict_task: (m, { id, run_id: runId, key, worker }) => {
      const run = this.#runs.get(id);
      const ts = m.tasks.get(key);
      if (run?.runId !== runId || ts === undefined || !ts.dependencies.has(run.barrier)) {
        return inconsistent(`Run ${runId} of shuffle ${id} has ended, or "${key}" is not one of its outputs`);
      }
      // If the task is already recorded, another shuffle has restricted it; keep the original restrictions.
      if (!this.#originals.has(ts)) this.#originals.set(ts, ts.restrictions);
      ts.restrictions = [worker];
      return { status: "OK" };
    },
    shuffle_barrier: (m, { id, run_id: runId, consistent }) => {
      const run = this.#runs.get(id);
      if (run?.runId !== runId) {
        throw new RequestError("ValueError", `Run ${runId} of shuffle ${id} has already ended`);
      }
      if (consistent) return Array.from(run.participants, ({ address }) => address);
      // Some input tasks sent their data during an earlier run, so restart the shuffle.
      restartShuffle(m, run.barrier);
      return [];
    },
  };

  /** Ends a shuffle when its barrier is released, fails or is forgotten. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    if (ts.state !== State.RELEASED && ts.state !== State.ERRED && ts.state !== State.FORGOTTEN) return;
    const run = this.#runs.get(ts.key.slice(BARRIER_PREFIX.length));
    if (run?.barrier !== ts) return;
    this.#end(m, run, `Shuffle ${run.id} has ended`);
    if (ts.state !== State.RELEASED || !ts.needed) return;
    // The barrier will run again, and workers drop the data that its input tasks have sent. So the input
    // tasks must run again, too.
    for (const input of ts.dependencies) {
      const hasSent = input.state === State.MEMORY || input.state === State.PROCESSING;
      if (hasSent && input.recommended === NO_STATE) m.recommendations.add(input, State.RELEASED);
    }
  }

  /**
   * Whether a worker holds shuffle data. That data can't be moved, so the worker must not be closed even if
   * it is idle (`valid_workers_downscaling`).
   */
  needsWorker(ws: WorkerState): boolean {
    return this.#runs.values().some(({ participants }) => participants.has(ws));
  }

  /** Restarts the shuffles of a worker that left, because its data is lost. */
  workerLeft(m: SchedulerMachine, ws: WorkerState): void {
    for (const run of [...this.#runs.values()]) {
      if (!run.participants.has(ws)) continue;
      this.#end(m, run, `Worker ${ws.address} left during shuffle ${run.id}`);
      restartShuffle(m, run.barrier);
    }
  }

  /** Checks that no state remains of finished shuffles. */
  validate(m: SchedulerMachine, check: Check): void {
    const barriers = Array.from(this.#runs.values(), ({ barrier }) => barrier);
    check(
      barriers.every((ts) => m.extensions.watched.has(ts) && m.tasks.get(ts.key) === ts),
      "the barrier task of a running shuffle is unknown or not watched",
    );
    for (const ts of this.#originals.keys()) {
      check(
        barriers.some((barrier) => ts.dependencies.has(barrier)),
        `task ${ts.key} is still restricted by a shuffle that has ended`,
      );
    }
  }

  /** Starts a run. Returns it, or the reason why it can't start. */
  #start(m: SchedulerMachine, id: string, key: Key): Run | string {
    const barrier = m.tasks.get(barrierOf(id));
    const spec = barrier?.runSpec instanceof Pickled ? barrier.runSpec.header["pickled-obj"] : undefined;
    if (barrier === undefined || !(spec instanceof Uint8Array)) {
      return `The barrier task of shuffle ${id} is unknown`;
    }
    const asking = m.tasks.get(key);
    if (asking?.state !== State.PROCESSING) {
      return `Expected ${key} to be processing, is ${asking?.stateName}`;
    }
    const allowed = barrier.restrictions === null ? null : possibleWorkers(m, barrier);
    // Leave out workers that are about to leave, because they could not run the output tasks.
    const all = [...allowed ?? poolOf(barrier).workers].filter(stays);
    // If no other worker is left, use the worker of the task that sent this request.
    if (all.length === 0 && asking.processingOn !== null) all.push(asking.processingOn);
    const others = this.#sharing(barrier);
    if (others.length >= SHARING_MAX) {
      return `Shuffle ${id} shares output tasks with too many other shuffles (${others.length})`;
    }

    const runId = ++this.#count;
    const participants = new Set(enoughFor(barrier, rotated(all, runId)));
    const workers = Array.from(participants, ({ address }) => address);
    for (const address of others.flatMap((one) => one.workers)) { // they receive data of this run, too
      const ws = m.workers.get(address);
      if (ws !== undefined) participants.add(ws);
    }
    const distributions = [...others, {
      runId,
      barrier: spec,
      workers,
      others: others.map((one) => one.runId),
    }];
    const run = { id, runId, barrier, participants, distributions, pickle: pickleRun(distributions) };
    // Don't queue output tasks. Most of them end quickly the first time that they run, because they only find
    // out which worker has their data, and are rescheduled there.
    for (const ts of barrier.dependents) ts.isQueueable = false;
    this.#runs.set(id, run);
    m.extensions.watch(barrier);
    return run;
  }

  /**
   * Returns the earlier runs that share output tasks with a barrier, oldest first. Both sides of a join have
   * the same output tasks, so the second shuffle must follow the first one's assignment.
   */
  #sharing(barrier: TaskState): Distribution[] {
    const barriers = new Set([...barrier.dependents].flatMap((ts) => [...ts.dependencies]));
    const found = new Map<number, Distribution>();
    for (const run of this.#runs.values()) {
      if (barriers.has(run.barrier)) { for (const one of run.distributions) found.set(one.runId, one); }
    }
    return [...found.values()].sort((a, b) => a.runId - b.runId);
  }

  #end(m: SchedulerMachine, run: Run, message: string): void {
    const { id: shuffle_id, runId: run_id, barrier } = run;
    this.#runs.delete(shuffle_id);
    m.extensions.unwatch(barrier);
    for (const ws of run.participants) {
      if (m.workers.get(ws.address) !== ws) continue;
      m.outbox.sendToWorker(ws, { op: "shuffle-fail", shuffle_id, run_id, message });
    }
    for (const [ts, original] of this.#originals) {
      if (!ts.dependencies.has(barrier)) continue;
      ts.restrictions = original;
      this.#originals.delete(ts);
    }
  }
}

/** Rotates the list of workers, so that concurrent small shuffles don't all use the first workers. */
function rotated(workers: readonly WorkerState[], by: number): WorkerState[] {
  const first = by % Math.max(1, workers.length);
  return [...workers.slice(first), ...workers.slice(0, first)];
}

/**
 * Returns at most one worker for each partition, evenly spaced as Dask picks them. A rechunk can be hundreds
 * of small shuffles, and each worker of a run has to set it up, even if it gets no data.
 */
function enoughFor({ dependencies, dependents }: TaskState, workers: readonly WorkerState[]): WorkerState[] {
  // The number of input tasks is considered, too. Output partitions that were culled from the graph have no
  // task, but are still assigned to workers.
  const length = Math.min(Math.max(dependencies.size, dependents.size), workers.length);
  return Array.from({ length }, (_, i) => workers[Math.floor(i * workers.length / length)] as WorkerState);
}

/** Adds a worker to a run's participants. Returns the reply with the run's spec. */
function joinRun(run: Run, ws: WorkerState | undefined): unknown {
  if (ws === undefined || ws.pool !== run.barrier.pool) return inconsistent("This worker is not registered");
  run.participants.add(ws);
  return { status: "OK", run_spec: new Pickled({ "pickled-obj": run.pickle, "compression": [] }, []) };
}

/** Runs all tasks of a shuffle again, inputs first, unless it has failed. */
function restartShuffle(m: SchedulerMachine, barrier: TaskState): void {
  const outputs = [...barrier.dependents];
  if (outputs.some(({ state }) => state === State.ERRED)) return;
  for (const ts of [...outputs, barrier, ...barrier.dependencies]) m.recommendations.add(ts, State.RELEASED);
}
