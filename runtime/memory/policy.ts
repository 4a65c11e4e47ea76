/**
 * The memory policy of a worker process and of its threads, as pure functions of measurements. The thresholds
 * are those of `WorkerMemoryManager` in `distributed/worker_memory.py`. All sizes are in bytes, and all times
 * in milliseconds.
 */

const MIB = 2 ** 20;

/** Thresholds as fractions of the memory limit; `Infinity` disables one. */
export interface MemoryThresholds {
  /** Results are spilled to disk while their total size exceeds this fraction. */
  readonly target: number;
  /** When process memory exceeds this fraction, results are spilled until it drops to `target`. */
  readonly spill: number;
  /** When process memory exceeds this fraction, the worker starts no new tasks. */
  readonly pause: number;
  /** When process memory exceeds this fraction, the nanny kills the worker. `Infinity` without a nanny. */
  readonly terminate: number;
}

/** The limits of a process. Each is `Infinity` if it does not apply. */
export interface Limits {
  /** The sum of the memory limits of the workers in the process. */
  readonly limit: number;
  /** Memory usage above which the process starts no tasks. */
  readonly pauseBytes: number;
  /** Memory usage above which the process is killed. */
  readonly killBytes: number;
}

/** Less memory than this is never worth a garbage collection, which takes 25 ms or more. */
export const SIGNIFICANT_BYTES: number = 32 * MIB;
/** Memory usage is measured again after this much was allocated. A smaller change counts as no change. */
export const STEP_BYTES: number = SIGNIFICANT_BYTES / 4;
/**
 * Maximum size of one transfer, as a fraction of the memory limit. It also limits the bytes read from disk
 * for one transfer. It is small because transfers continue while the worker is paused.
 */
export const TRANSFER_SHARE = 0.01;
/** Time without activity after which a process or thread counts as idle. */
export const IDLE_MS = 1000;
/** A wait for memory ends when nothing was freed for this long. */
export const PATIENCE_MS = 2000;

/** Fraction of the limit that all caches may take together. */
const CACHE_SHARE = 1 / 4;
/** Fraction of the limit that garbage may take. */
const GARBAGE_SHARE = 1 / 8;
/** The limit from which a process without a limit derives its budgets. */
const NOMINAL_LIMIT = 4096 * MIB;
/** V8 collects a thread's own buffers by itself before they reach this size, and does so more cheaply. */
const SELF_COLLECTED_BYTES = 96 * MIB;
/** The garbage that a connection's buffers reach while a large message arrives, before V8 collects it. */
const RECEIVING_GARBAGE_BYTES = 64 * MIB;
/** Number of checks for which usage keeps growing after a pause, while running tasks finish. */
const PAUSE_LAG_CHECKS = 3;
/** A worker that resumed with nothing to free pauses again after growing by this fraction of its limit. */
const STUCK_MARGIN = 0.05;
/**
 * Multiple of the limit above which a worker without a nanny stays paused even if it has nothing to free. It
 * is high because nobody restarts such a worker, and the allocator reuses most of that memory.
 */
const HARD_LIMIT = 2;

/**
 * Memory of a worker's process besides the old generation of its only thread: its idle size, and the young
 * generation of that thread. With a full heap these take about 140 MiB; the rest is a margin.
 */
const BESIDE_HEAP_BYTES = 150 * MIB;
/** Memory of each further thread while it is idle. */
const IDLE_THREAD_BYTES = 23 * MIB;
/** The default heap is not larger, because V8 takes longer to report that a larger one is out of memory. */
const DEFAULT_HEAP_BYTES_MAX = 2048 * MIB;
/** Fraction of a thread's share of the limit that a task may spend on decoding ahead. */
const READ_AHEAD_SHARE = 1 / 16;
/** Fraction of a thread's share of the limit that a native library may take before it spills. */
const NATIVE_SHARE = 1 / 4;

/**
 * Returns the default limit of a heap in a process with `threads` threads that is killed at `killBytes`: as
 * much as one task can fill without getting it killed. V8 knows only this limit, and lets garbage fill much
 * of it before it collects.
 */
export function defaultHeapLimit(killBytes = Infinity, threads = 1): number {
  const room = killBytes - BESIDE_HEAP_BYTES - (threads - 1) * IDLE_THREAD_BYTES;
  return Math.min(Math.max(room, killBytes / 4), DEFAULT_HEAP_BYTES_MAX);
}

/** Returns how much a task in one of `threads` threads may decode at once, if it could do with less. */
export function readAheadBudget(limit: number, threads: number): number {
  return Math.min(limit / threads, NOMINAL_LIMIT) * READ_AHEAD_SHARE;
}

/** Returns how much a native library, such as DuckDB, may allocate in one of `threads` threads. */
export function nativeBudget(limit: number, threads: number): number {
  return (limit === Infinity ? NOMINAL_LIMIT : limit / threads) * NATIVE_SHARE;
}

/** Returns the budget that all caches of a process share. */
export function cacheBudget(limit: number): number {
  return (limit === Infinity ? NOMINAL_LIMIT : limit) * CACHE_SHARE;
}

/**
 * Returns how much each of `threads` threads may spend on garbage or on a temporary copy: together, half of
 * the room below the pause threshold.
 */
export function headroom({ limit, pauseBytes }: Limits, used: number, threads = 1): number {
  return Math.max((Math.min(pauseBytes, limit) - used) / 2 / threads, SIGNIFICANT_BYTES);
}

/**
 * Whether a thread should collect garbage to free `dropped` bytes of results and cache entries. V8 does not
 * count shared memory, and frees it only after every thread that saw it has collected.
 */
export function hasDroppedEnough(limits: Limits, used: number, dropped: number, isIdle: boolean): boolean {
  if (dropped < SIGNIFICANT_BYTES) return false;
  const budget = Math.min(limits.limit, NOMINAL_LIMIT) * GARBAGE_SHARE;
  return isIdle || dropped >= Math.min(budget, headroom(limits, used));
}

/** Returns by how much a collection shortens its cool-down. During a full one, garbage could fill memory. */
export function urgencyOf(dropped: number, isHeldUp: boolean): number {
  return isHeldUp && dropped >= SIGNIFICANT_BYTES ? Infinity : Math.max(dropped / SIGNIFICANT_BYTES, 1);
}

/**
 * Whether one of `threads` threads should collect garbage, because its heap and buffers have grown by
 * `growth` since it had a heap of `liveHeap`. V8 does not know the limit, and lets a heap grow fourfold.
 */
export function hasGrownEnough(
  limits: Limits,
  used: number,
  { growth, liveHeap, threads }: Readonly<Record<"growth" | "liveHeap" | "threads", number>>,
): boolean {
  const budget = Math.max(limits.limit * GARBAGE_SHARE / threads, SELF_COLLECTED_BYTES);
  // A collection takes longer the more is live, as in an actor, so the threshold grows with the heap.
  return growth > Math.max(Math.min(budget, headroom(limits, used, threads)), liveHeap / 2);
}

/**
 * Whether the pieces of a shuffle go to disk as they are made. Beyond half of the room they would soon be
 * spilled, which costs a copy and a collection more.
 */
export function prefersDisk({ limit, pauseBytes }: Limits, used: number): boolean {
  return used > Math.min(pauseBytes, limit) / 2;
}

/**
 * Whether the process would pause if each of its `threads` threads allocated a little more. A task that asks
 * the governor every few milliseconds forces no collection before that: V8's own cost a fraction as much.
 */
export function isAboutToPause({ limit, pauseBytes }: Limits, used: number, threads: number): boolean {
  return used + SIGNIFICANT_BYTES * threads > Math.min(pauseBytes, limit);
}

/**
 * Decides about an allocation that would bring the process to `demand`.
 *
 * @param mayFree Whether the process has results to spill or garbage to collect.
 * @param stalledMs How long the allocation has waited without memory being freed.
 */
export function admission(
  { pauseBytes, killBytes }: Limits,
  demand: number,
  mayFree: boolean,
  stalledMs: number,
): "admit" | "wait" | "refuse" {
  const isFatal = demand > killBytes;
  if (stalledMs < PATIENCE_MS && (isFatal || (mayFree && demand > pauseBytes))) return "wait";
  return isFatal ? "refuse" : "admit";
}

/** Returns the peak memory for receiving a message of `nbytes`. */
export function receivingBytes(nbytes: number): number {
  return nbytes + Math.min(nbytes, RECEIVING_GARBAGE_BYTES);
}

/** Measures for how long an allocation has waited without memory being freed. */
export class Stall {
  #since = 0;
  /** The lowest level so far. Only a new low counts, or other tasks could prolong a wait for ever. */
  #lowest = Infinity;

  /** Starts a new wait, or prolongs one because memory is certain to be freed. */
  restart(now: number, level: number): void {
    this.#since = now;
    this.#lowest = level;
  }

  /** Counts any fall from `level` as progress again, because an allocation has been admitted. */
  raise(level: number): void {
    this.#lowest = Math.max(this.#lowest, level);
  }

  /** Returns the milliseconds since `level`, a size that should fall, last reached a new low. */
  msAt(now: number, level: number): number {
    if (level < this.#lowest - STEP_BYTES) this.restart(now, level);
    return now - this.#since;
  }
}

/**
 * Decides when idle threads or processes are replaced, to free what tasks left in their modules and globals.
 * That is futile if the next task loads it all again, as with one large model. So after a replacement, the
 * next one waits until a task has ended without memory pressure, or memory has grown further.
 */
export class Renewal {
  /** The size at the last replacement, while that may have been futile; else 0. */
  #futile = 0;
  #hasRun = false;

  /** Whether to replace them, now that `size` is in use which nothing else can free. */
  isDue(size: number, threshold: number): boolean {
    if (this.#hasRun && size <= threshold) this.#futile = 0;
    return size > Math.max(threshold, this.#futile + SIGNIFICANT_BYTES);
  }

  /** Records a replacement at `size`. */
  noteDone(size: number): void {
    this.#futile = size;
    this.#hasRun = false;
  }

  /** Records that a task has ended. */
  noteTask(): void { // hot: per batch
    this.#hasRun = true;
  }
}

/** The state of a process at one check. */
export interface Reading {
  /** The time of the check. */
  readonly now: number;
  /** The limit of the process. */
  readonly limit: number;
  /** Resident memory. */
  readonly used: number;
  /** Size of the allocations that wait for room. */
  readonly wanted: number;
  /** Size of the caches, and of the results that were dropped since the last collection. */
  readonly reclaimable: number;
  /** Size of the results in memory. */
  readonly results: number;
  /** Whether any result in memory can still be spilled or released. */
  readonly mayLeave: boolean;
  /** Whether a task is running. */
  readonly isBusy: boolean;
}

/** What to do after a check, from the cheapest step to the most disruptive. */
export interface Steps {
  /** Whether memory is tight: caches are emptied, and each collection is followed by a trim. */
  readonly isTight: boolean;
  /** Size of the results to spill. */
  readonly spill: number;
  /** Whether to collect in all threads, to find garbage that nobody has counted. */
  readonly collect: boolean;
  /** Whether the worker must start no tasks. */
  readonly pause: boolean;
}

/** Decides how a worker responds to memory pressure. It remembers the recent readings. */
export class Ladder {
  readonly #thresholds: MemoryThresholds;
  #isPaused = false;
  /** The usage at the last check, and whether it was growing. */
  #last = { used: Infinity, wasGrowing: false };
  /** The last reading at which a task ran, results changed or memory grew. */
  #active = { now: 0, used: 0, results: NaN };
  #collectedAt = -Infinity;
  /**
   * The usage at which nothing was left to free. Waiting does not lower it: the allocator keeps memory that
   * JavaScript has freed, and reuses most of it for new results.
   */
  #stuck = 0;

  constructor(thresholds: MemoryThresholds) {
    this.#thresholds = thresholds;
  }

  /** Returns the steps for a new reading. */
  next(reading: Reading): Steps {
    const { now, limit, used, wanted, reclaimable, mayLeave } = reading;
    const { target, spill, pause, terminate } = this.#thresholds;
    const idleMs = this.#idleMs(reading);
    const growth = this.#growthTo(used);
    // Keep the value across a brief dip, which would otherwise cause another pause.
    if (used <= limit * pause) this.#stuck = Math.min(this.#stuck, used);
    else if (this.#isPaused && !mayLeave && idleMs >= IDLE_MS + PATIENCE_MS) this.#stuck = used;
    const stuckAt = Math.min(this.#stuck + limit * STUCK_MARGIN, limit * Math.min(terminate, HARD_LIMIT));
    const mustSpill = used + wanted > limit * spill;
    const isRacing = mustSpill && pause < Infinity && used + PAUSE_LAG_CHECKS * growth > limit * terminate;
    this.#isPaused = isRacing || used > Math.max(limit * pause, stuckAt);

    const isTight = mustSpill || used + wanted > limit * pause;
    // Collect at each check while work is held up, else once a second; less and less often while idle.
    const isHeldUp = this.#isPaused || wanted > 0;
    const collect = isTight && now - this.#collectedAt >= Math.max(isHeldUp ? 0 : IDLE_MS, idleMs / 2);
    if (collect) this.#collectedAt = now;
    const excess = used + wanted - limit * Math.min(target, spill) - (this.#isPaused ? 0 : reclaimable);
    return { isTight, spill: mustSpill ? Math.max(Math.ceil(excess), 0) : 0, collect, pause: this.#isPaused };
  }

  #idleMs({ now, used, wanted, results, isBusy }: Reading): number {
    const active = this.#active;
    if (isBusy || wanted > 0 || results !== active.results || used > active.used + STEP_BYTES) {
      this.#active = { now, used, results };
    }
    return now - this.#active.now;
  }

  /** Returns the growth since the last check; 0 for an isolated jump. */
  #growthTo(used: number): number {
    const { used: before, wasGrowing } = this.#last;
    const growth = Math.max(used - before, 0);
    // Memory stops growing during a pause, but will grow again afterwards.
    this.#last = { used, wasGrowing: growth > STEP_BYTES || (wasGrowing && this.#isPaused) };
    return wasGrowing ? growth : 0;
  }
}
