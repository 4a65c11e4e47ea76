/**
 * Shared memory between an executor and one thread, with each task's state, start time and stop request.
 * Unlike messages, it works while the thread is busy in a loop.
 */

/** State of a task in the shared `Slots`. Both threads change it with compare-and-exchange. */
export const SlotState = {
  /** Sent to the thread, and not started yet. */
  queued: 0,
  /** Running. */
  begun: 1,
  /** Finished, but the outcome may not have arrived yet. */
  finished: 2,
  /** Withdrawn before it started. */
  withdrawn: 3,
} as const;

/** Maximum number of tasks that a thread can hold at a time. */
export const SLOTS = 4096;

/** Maximum number of seceded tasks in a thread. The last slot stays free for the tasks that they wait for. */
export const SECEDED_MAX = SLOTS - 1;

/** A request to stop a task, with its reason. */
export const StopRequest = {
  /** The task may continue. */
  none: 0,
  /** The task was cancelled. */
  cancelled: 1,
  /** The task timed out. */
  timeout: 2,
  /** Flag that is combined with a reason once the grace period has expired. */
  now: 4,
} as const;

/**
 * Flag in a stop request: the task has read its abort signal, so it gets a grace period to stop by itself.
 */
export const HAS_SIGNAL = 8;

/** Commands to a thread's `TaskSampler`. A later one replaces one that the thread has not taken yet. */
export const SamplerCommand = {
  none: 0,
  /** Report the samples. */
  stop: -1,
  /** Plus the slot of the task whose end also ends the sampling, or plus {@linkcode NOBODY}. */
  start: 1,
} as const;

/** Index in `Slots.stops` of the {@linkcode SamplerCommand}. */
export const SAMPLER_COMMAND = 3;

/** Index in `Slots.stops` of the stop request for slot 0. */
export const FIRST_REQUEST = 4;

/** Sentinel for the number of tasks to stop: the whole thread must stop. */
export const ALL = -1;

/** Sentinel for the running slot: no task is running, or several may be interleaved. */
export const NOBODY = SLOTS;

/** Sentinel for the running slot: running loops must throw. */
export const STOP = -1;

/** Sentinel for the running slot: running loops must let the sampler take its command, and go on. */
export const YIELD = -2;

/** A thread's shared task table, with one slot per task that the thread can hold. */
export class Slots {
  /** The underlying shared memory. */
  readonly memory: SharedArrayBuffer;
  /** A `SlotState` per slot. */
  readonly states: Int32Array;
  /** Start time of the task in each slot, in milliseconds since the thread's time origin. */
  readonly begins: Float64Array;
  /**
   * The integers that are read by stop checks, the code inserted into tasks' loops to interrupt them:
   *
   * - Index 0: the slot of the running task, {@linkcode NOBODY}, {@linkcode STOP} or {@linkcode YIELD}.
   * - Index 1: the number of tasks with a stop request, or {@linkcode ALL}.
   * - Index 2: nonzero if loops should give V8 a chance to check the heap.
   * - {@linkcode SAMPLER_COMMAND}: the command that the sampler has not taken yet.
   * - From {@linkcode FIRST_REQUEST}: the {@linkcode StopRequest} of each slot.
   */
  readonly stops: Int32Array;

  /** Allocates the shared memory, or attaches to the other thread's. */
  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(16 * SLOTS + 4 * FIRST_REQUEST)) {
    this.memory = memory;
    this.states = new Int32Array(memory, 0, SLOTS);
    this.begins = new Float64Array(memory, 4 * SLOTS, SLOTS);
    this.stops = new Int32Array(memory, 12 * SLOTS, FIRST_REQUEST + SLOTS);
  }

  /** Whether any task, or the whole thread, must stop. */
  get hasStopRequests(): boolean { // hot: per task
    return this.stops[1] !== 0;
  }

  /** Whether the whole thread must stop. */
  get isClosing(): boolean {
    return this.stops[1] === ALL;
  }

  /**
   * Sets the number of tasks to stop, or {@linkcode ALL}, which is final. Call it before
   * {@linkcode Slots.order}.
   */
  setCount(tasks: number): void {
    Atomics.store(this.stops, 1, tasks);
    if (tasks !== ALL) return;
    Atomics.store(this.stops, 0, STOP);
    Atomics.notify(this.stops, 1);
  }

  /**
   * Publishes the slot of the task that is running now, or {@linkcode NOBODY} or {@linkcode STOP}. Only the
   * executor thread calls this. A stop request interrupts the running loop only if the published slot is that
   * of the task to stop, so it can't hit the next task by mistake.
   */
  setRunner(slot: number): void { // hot: per task
    Atomics.store(this.stops, 0, slot);
    if (slot >= 0 && Atomics.load(this.stops, SAMPLER_COMMAND) !== SamplerCommand.none) {
      Atomics.store(this.stops, 0, YIELD);
    }
    const count = Atomics.load(this.stops, 1);
    if (count === 0) return;
    if (count === ALL || (slot >= 0 && slot < SLOTS && this.isDue(slot))) Atomics.store(this.stops, 0, STOP);
  }

  /**
   * Calls `act` when the thread must stop. Unlike a message, this works even if tasks have broken built-ins.
   */
  async onClosing(act: () => void): Promise<void> {
    const { waitAsync, load } = Atomics; // tasks may replace them
    for (let count; (count = load(this.stops, 1)) !== ALL;) await waitAsync(this.stops, 1, count).value;
    act();
  }

  /**
   * Calls `act` with the stop checks disarmed, so that a closing thread can run its modules' exit listeners.
   * A further request to close stops those too.
   */
  withoutStops(act: () => void): void {
    const [runner, count] = [Atomics.exchange(this.stops, 0, NOBODY), Atomics.exchange(this.stops, 1, 0)];
    try {
      act();
    } finally {
      Atomics.compareExchange(this.stops, 1, 0, count);
      Atomics.compareExchange(this.stops, 0, NOBODY, runner);
    }
  }

  /** Sets whether loops should make a function call, which is where V8 checks whether the heap is full. */
  setHeapCheck(isWanted: boolean): void {
    Atomics.store(this.stops, 2, isWanted ? 1 : 0);
  }

  /**
   * Leaves a {@linkcode SamplerCommand}, and makes the running loop look for it.
   * `processes/control_thread.ts` has a copy of this logic.
   */
  commandSampler(command: number): void {
    Atomics.store(this.stops, SAMPLER_COMMAND, command);
    const runner = Atomics.load(this.stops, 0);
    if (runner >= 0) Atomics.compareExchange(this.stops, 0, runner, YIELD);
    this.setHeapCheck(true); // the checks in expressions read only this
  }

  /** Removes and returns the pending {@linkcode SamplerCommand}. */
  takeSamplerCommand(): number { // hot: per task
    const { none } = SamplerCommand;
    return this.stops[SAMPLER_COMMAND] === none ? none : Atomics.exchange(this.stops, SAMPLER_COMMAND, none);
  }

  /** The {@linkcode StopRequest} for the task in a slot. */
  stopRequestFor(slot: number): number {
    return Atomics.load(this.stops, FIRST_REQUEST + slot) & ~HAS_SIGNAL;
  }

  /** Clears the stop request that a slot's previous task left. */
  clearStopRequest(slot: number): void { // hot: per task
    Atomics.store(this.stops, FIRST_REQUEST + slot, StopRequest.none);
  }

  /**
   * Requests that the task in a slot stop. `processes/control_thread.ts` has a copy of this logic, because it
   * can't import modules.
   */
  order(slot: number, order: number): void {
    Atomics.or(this.stops, FIRST_REQUEST + slot, order);
    if (this.isDue(slot)) Atomics.compareExchange(this.stops, 0, slot, STOP);
  }

  /** Records that the task in a slot has read its abort signal, and so gets a grace period. */
  setHasSignal(slot: number): void {
    Atomics.or(this.stops, FIRST_REQUEST + slot, HAS_SIGNAL);
  }

  /** Whether the task in a slot, or the whole thread, has been asked to stop. */
  mustStop(slot: number): boolean { // hot: per task
    return this.hasStopRequests && (this.isClosing || this.stopRequestFor(slot) !== StopRequest.none);
  }

  /**
   * Whether the task in a slot must stop now: its grace period has expired, or it never read its abort
   * signal.
   */
  isDue(slot: number): boolean {
    const value = Atomics.load(this.stops, FIRST_REQUEST + slot);
    return (value & ~HAS_SIGNAL) !== StopRequest.none &&
      ((value & StopRequest.now) !== 0 || (value & HAS_SIGNAL) === 0);
  }
}
