/**
 * Turns task runs into the blocks of the dashboard's task stream chart, which has one lane per thread. Short
 * runs are merged to limit the number of blocks, because the chart has no room to draw thousands of tasks per
 * second separately.
 *
 * @module
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { ShownRun, ShownRuns } from "../../../protocol/messages/types/dashboard_data.ts";
import type { StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";

/** Maximum number of lanes in the chart, one per thread. With more lanes, each would be too thin to see. */
const LANES_MAX = 128;
/** Target number of blocks per second, across all lanes. */
const BLOCKS_PER_SECOND = 500;
/**
 * Maximum number of blocks between two polls. This hard limit is needed because tasks that overlap in one
 * thread can produce more than `BLOCKS_PER_SECOND`.
 */
const BLOCKS_MAX = 4000;
/** Maximum number of task names between two polls; further names become `OTHERS`. */
const NAMES_MAX = 200;
const OTHERS = "(others)";
/** Maximum number of `startstops` entries that are drawn per run. */
const STEPS_MAX = 10;
/**
 * Maximum plausible duration, in seconds, of one step of a task run (a transfer or the computation). The
 * durations that workers report are not trusted.
 */
const SECONDS_MAX = 1e6;

/**
 * If a task run is reported this number of seconds later than is usual for its worker, a clock is assumed to
 * have jumped.
 */
const LATE_SECONDS = 10;

/** Chart state of one worker. */
interface WorkerLanes {
  /** Lane index by thread id. */
  readonly lanes: Map<number | null, number>;
  /** Minimum seconds from the end of a run to its report: an estimate of the worker's clock offset. */
  lag: number;
}

/** One or more consecutive runs in a lane. Times are in seconds. */
interface Block {
  readonly lane: number;
  name: number;
  readonly start: number;
  stop: number;
  busy: number;
  /** Duration of the longest run, which gives the block its name. */
  longest: number;
  count: number;
}

/** Accumulates blocks between two polls. */
export class TaskStreamBlocks {
  readonly #workers = new Map<WorkerState, WorkerLanes>();
  /** Label of each lane; null for a free lane, whose worker has left. */
  readonly #labels: (string | null)[] = [];
  /** Number of nulls in `#labels`. */
  #freeLanes = 0;
  readonly #latest: (Block | undefined)[] = [];
  #names = new StringMap<string, number>();
  #blocks: Block[] = [];
  #hidden = 0;

  /**
   * Adds a task run that was reported at `now`.
   *
   * @param name Name of the task, prefixed with `!` if it failed.
   */
  add( // hot: per task
    ws: WorkerState,
    thread: number | null,
    name: string,
    steps: readonly StartStop[],
    now: number,
  ): void {
    let worker = this.#workers.get(ws);
    if (worker === undefined) this.#workers.set(ws, worker = { lanes: new Map(), lag: Infinity });
    const lane = worker.lanes.get(thread) ?? this.#newLane(ws, worker, thread);
    if (lane < 0 || this.#blocks.length >= BLOCKS_MAX) {
      this.#hidden++;
      return;
    }
    if (now - (steps.at(-1)?.stop ?? now) > worker.lag + LATE_SECONDS) worker.lag = Infinity;
    for (let i = 0; i < steps.length && i < STEPS_MAX; i++) {
      const { action, start = 0, stop = 0 } = steps[i] as StartStop;
      if (!(stop - start >= 0 && stop - start < SECONDS_MAX)) continue;
      if (now - stop < worker.lag) worker.lag = now - stop;
      this.#addStep(lane, action === "transfer" ? `>${name}` : name, start + worker.lag, stop + worker.lag);
    }
  }

  #addStep(lane: number, name: string, start: number, stop: number): void { // hot: per task
    const width = this.#labels.length / BLOCKS_PER_SECOND;
    const latest = this.#latest[lane];
    const seconds = stop - start;
    // Short runs share a block, which has the colour of the longest of them.
    if (latest !== undefined && seconds < width && start >= latest.start && stop < latest.start + width) {
      latest.stop = Math.max(latest.stop, stop);
      latest.busy += seconds;
      latest.count++;
      if (seconds <= latest.longest) return;
      latest.longest = seconds;
      latest.name = this.#nameOf(name);
      return;
    }
    const block = { lane, name: this.#nameOf(name), start, stop, busy: seconds, longest: seconds, count: 1 };
    this.#latest[lane] = block;
    this.#blocks.push(block);
  }

  /** Allocates a lane for a thread. Returns its index, or -1 if all lanes are taken. */
  #newLane(ws: WorkerState, { lanes }: WorkerLanes, thread: number | null): number { // hot: per hidden task
    if (this.#labels.length === LANES_MAX && this.#freeLanes === 0) return -1;
    const free = this.#labels.indexOf(null);
    const lane = free >= 0 ? free : this.#labels.length;
    if (lane >= LANES_MAX) return -1;
    if (free >= 0) this.#freeLanes--;
    lanes.set(thread, lane);
    this.#labels[lane] = `${ws.name} · ${lanes.size}`;
    return lane;
  }

  #nameOf(name: string): number { // hot: per task
    let index = this.#names.get(name);
    if (index !== undefined) return index;
    if (this.#names.size >= NAMES_MAX && name !== OTHERS) return this.#nameOf(OTHERS);
    this.#names.set(name, index = this.#names.size);
    return index;
  }

  /** Forgets the threads of a worker. */
  remove(ws: WorkerState): void {
    for (const lane of this.#workers.get(ws)?.lanes.values() ?? []) {
      this.#labels[lane] = null;
      this.#freeLanes++;
      this.#latest[lane] = undefined;
    }
    this.#workers.delete(ws);
  }

  /** Returns and clears the accumulated blocks. `now` is in seconds since the epoch. */
  take(now: number): ShownRuns {
    const blocks = this.#blocks;
    const column = (of: (block: Block) => number) => blocks.map(of);
    const milliseconds = (seconds: number) => Math.round(seconds * 1000);
    const columns: { readonly [Name in keyof ShownRun]: number[] } = {
      lane: column(({ lane }) => lane),
      name: column(({ name }) => name),
      start: column(({ start }) => milliseconds(start - now)),
      length: column(({ start, stop }) => milliseconds(stop - start)),
      busy: column(({ busy }) => milliseconds(busy)),
      count: column(({ count }) => count),
    };
    const taken = {
      ...columns,
      lanes: this.#labels.map((label) => label ?? ""),
      names: [...this.#names.keys()],
      hidden: this.#hidden,
    };
    this.#blocks = [];
    this.#latest.fill(undefined);
    this.#names = new StringMap();
    this.#hidden = 0;
    return taken;
  }

  /** Discards all lanes and blocks. */
  clear(): void {
    this.#workers.clear();
    this.#labels.length = 0;
    this.#freeLanes = 0;
    this.#latest.length = 0;
    this.take(0);
  }
}
