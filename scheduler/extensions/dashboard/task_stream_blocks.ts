/**
 * Turns task runs into the blocks of the dashboard's task stream chart. A worker has one lane for each task
 * that it can run at once, and a run goes into a lane that was free when the run started. Lanes are not tied
 * to threads, because a thread can run several async tasks at once. Short runs are merged to limit the number
 * of blocks, because the chart has no room to draw thousands of tasks per second separately.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { OpenRun, ShownRuns } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { isPlausible, type StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import type { StartedTask } from "./running_tasks.ts";

/** Maximum number of lanes in the chart. With more lanes, each would be too thin to see. */
const LANES_MAX = 128;
/** Target number of blocks per second, across all lanes. */
const BLOCKS_PER_SECOND = 250;
/**
 * Maximum number of blocks between two samples. This hard limit is needed because overlapping runs, and rare
 * samples, can produce more than `BLOCKS_PER_SECOND`.
 */
const BLOCKS_MAX = 4000;
/** Maximum number of task names between two samples; further names become `OTHERS`. */
const NAMES_MAX = 200;
const OTHERS = "(others)";
/** Maximum number of `startstops` entries that are drawn per run. */
const STEPS_MAX = 10;

/**
 * If a task run is reported this number of seconds later than is usual for its worker, a clock is assumed to
 * have jumped.
 */
const LATE_SECONDS = 10;

/** What a block shows, as the mark before its name: a run that succeeded, one that failed, or a transfer. */
type Mark = "" | "!" | ">";

/** A row of the chart. */
interface Lane {
  readonly label: string;
  /** End of the lane's last run, on the worker's clock. */
  freeAt: number;
  /** The last block of each kind. Kinds are never merged, so that a short failure stays visible. */
  latest: { [Kind in Mark]?: Block };
}

/** Chart state of one worker. */
interface WorkerLanes {
  readonly lanes: Lane[];
  /** Minimum seconds from the end of a run to its report: an estimate of the worker's clock offset. */
  lag: number | undefined;
}

/** One or more consecutive runs in a lane. Times are in seconds. */
interface Block {
  readonly lane: Lane;
  name: number;
  readonly start: number;
  stop: number;
  busy: number;
  /** Duration of the longest run, which gives the block its name. */
  longest: number;
  count: number;
}

/** Accumulates blocks between two samples. */
export class TaskStreamBlocks {
  readonly #workers = new Map<WorkerState, WorkerLanes>();
  #laneCount = 0;
  #names = new StringMap<string, number>();
  #blocks: Block[] = [];
  #hidden = 0;

  /**
   * Adds a task run that was reported at `now`.
   *
   * @param computation On the worker's clock. A task that failed before it could start has none, and is drawn
   * as an instant.
   * @param steps All steps of the run, of which the transfers are drawn too.
   */
  add( // hot: per task
    ws: WorkerState,
    name: string,
    hasFailed: boolean,
    computation: StartStop | undefined,
    steps: readonly StartStop[],
    now: number,
  ): void {
    const worker = this.#lanesOf(ws);
    if (computation !== undefined) updateLag(worker, now - computation.stop);
    const { lanes, lag = 0 } = worker;
    const run = computation ?? { start: now - lag, stop: now - lag };
    // Runs overlap in a lane only if the worker runs more tasks than it has threads, as after `secede`.
    const lane = bestFit(lanes, run.start) ?? (lanes.length < ws.nthreads ? undefined : firstFree(lanes));
    if (lane === undefined || this.#blocks.length >= BLOCKS_MAX) {
      this.#hidden++;
      return;
    }
    lane.freeAt = Math.max(lane.freeAt, run.stop);
    for (let i = 0; i < steps.length && i < STEPS_MAX; i++) {
      const step = steps[i] as StartStop;
      if (step.action !== "transfer" || !isPlausible(step)) continue;
      this.#addStep(lane, ">", name, step.start + lag, step.stop + lag);
    }
    this.#addStep(lane, hasFailed ? "!" : "", name, run.start + lag, run.stop + lag);
  }

  #addStep(lane: Lane, mark: Mark, name: string, start: number, stop: number): void { // hot: per task
    const width = this.#laneCount / BLOCKS_PER_SECOND;
    const latest = lane.latest[mark];
    const seconds = stop - start;
    // Short runs share a block, which has the colour of the longest of them.
    if (latest !== undefined && start >= latest.start && stop < latest.start + width) {
      latest.stop = Math.max(latest.stop, stop);
      latest.busy += seconds;
      latest.count++;
      if (seconds <= latest.longest) return;
      latest.longest = seconds;
      latest.name = this.#indexOf(mark, name);
      return;
    }
    const index = this.#indexOf(mark, name);
    const block = { lane, name: index, start, stop, busy: seconds, longest: seconds, count: 1 };
    lane.latest[mark] = block;
    this.#blocks.push(block);
  }

  /** Returns a worker's lanes, after adding those that it lacks, as far as the chart has room. */
  #lanesOf(ws: WorkerState): WorkerLanes { // hot: per task
    let worker = this.#workers.get(ws);
    if (worker === undefined) this.#workers.set(ws, worker = { lanes: [], lag: undefined });
    const { lanes } = worker;
    for (; lanes.length < ws.nthreads && this.#laneCount < LANES_MAX; this.#laneCount++) {
      lanes.push({ label: `${ws.name} · ${lanes.length + 1}`, freeAt: -Infinity, latest: {} });
    }
    return worker;
  }

  #indexOf(mark: Mark, name: string): number { // hot: per block
    const isKnown = this.#names.size < NAMES_MAX || this.#names.has(mark + name);
    const marked = mark + (isKnown ? name : OTHERS);
    let index = this.#names.get(marked);
    if (index === undefined) this.#names.set(marked, index = this.#names.size);
    return index;
  }

  /** Frees the lanes of a worker. */
  remove(ws: WorkerState): void {
    this.#laneCount -= this.#workers.get(ws)?.lanes.length ?? 0;
    this.#workers.delete(ws);
  }

  /** Places a worker's unfinished runs in its lanes. Runs that have no lane are left out. */
  openRuns(ws: WorkerState, started: readonly StartedTask[], now: number): OpenRun[] {
    const { lanes, lag = 0 } = this.#lanesOf(ws);
    const unused = new Set(lanes);
    return started.toSorted((a, b) => b.seconds - a.seconds).flatMap(({ ts, seconds }) => {
      const lane = bestFit(unused, now - seconds - lag) ?? firstFree(unused);
      if (lane === undefined) return [];
      unused.delete(lane);
      return [{ lane: lane.label, name: ts.group.label, length: milliseconds(seconds) }];
    });
  }

  /** Returns and clears the accumulated blocks. Idle `workers` get lanes too. `now` is in epoch seconds. */
  take(workers: Iterable<WorkerState>, now: number): ShownRuns {
    const blocks = this.#blocks;
    const current = Array.from(workers).flatMap((ws) => this.#lanesOf(ws).lanes);
    // A block can be in the lane of a worker that has left since.
    const lanes = [...new Set([...current, ...blocks.map(({ lane }) => lane)])];
    const indexes = new Map(lanes.map((lane, i) => [lane, i]));
    const taken = {
      lane: blocks.map(({ lane }) => indexes.get(lane) ?? 0),
      name: blocks.map(({ name }) => name),
      start: blocks.map(({ start }) => milliseconds(start - now)),
      length: blocks.map(({ start, stop }) => milliseconds(stop - start)),
      busy: blocks.map(({ busy }) => milliseconds(busy)),
      count: blocks.map(({ count }) => count),
      lanes: lanes.map(({ label }) => label),
      names: [...this.#names.keys()],
      hidden: this.#hidden,
    };
    for (const lane of lanes) lane.latest = {};
    this.#blocks = [];
    this.#names = new StringMap();
    this.#hidden = 0;
    return taken;
  }
}

/** Notes that a worker reported a run `lag` seconds after its end. */
function updateLag(worker: WorkerLanes, lag: number): void { // hot: per task
  if (worker.lag !== undefined && lag <= worker.lag + LATE_SECONDS) worker.lag = Math.min(worker.lag, lag);
  else {
    worker.lag = lag;
    for (const lane of worker.lanes) lane.freeAt = -Infinity;
  }
}

/**
 * Returns the lane that became free last before `start`. Runs arrive in the order of their ends, and this
 * choice leaves the other lanes to runs that started earlier.
 */
function bestFit(lanes: Iterable<Lane>, start: number): Lane | undefined { // hot: per task
  let best: Lane | undefined;
  for (const lane of lanes) {
    if (lane.freeAt <= start && (best === undefined || lane.freeAt > best.freeAt)) best = lane;
  }
  return best;
}

/** Returns the lane whose last run ended first. */
function firstFree(lanes: Iterable<Lane>): Lane | undefined {
  let first: Lane | undefined;
  for (const lane of lanes) if (first === undefined || lane.freeAt < first.freeAt) first = lane;
  return first;
}

function milliseconds(seconds: number): number {
  return Math.round(seconds * 1000);
}
