/**
 * Memory that an executor shares with a thread: where each task is, since when, and whether it is to end. It
 * also tells while the thread runs a loop and reads no messages.
 *
 * @module
 */

import { SLOTS } from "./packing.ts";

/** Whether a task is to end, and why. */
export const StopOrder = {
  /** It may go on. */
  none: 0,
  /** It was cancelled. */
  cancelled: 1,
  /** Its time is over. */
  timeout: 2,
  /** Added to one of the others when its grace is over, too. */
  now: 4,
} as const;

/** Beside the order for a task: it has its signal, and may want to end by itself. */
export const PATIENT = 8;

/** Index of the order for the task in the first slot. */
export const FIRST_ORDER = 3;

/** In place of a number of tasks: the whole thread is to end. */
export const ALL = -1;

/** In place of the slot of the task that runs: none does, or the loops of several may take turns. */
export const NOBODY = SLOTS;

/** In place of that slot: loops are to end. It is the only negative value there. */
export const STOP = -1;

/** One slot per task that a thread can have. */
export class Slots {
  /** What both sides share. */
  readonly memory: SharedArrayBuffer;
  /** A `SlotState` per slot. */
  readonly states: Int32Array;
  /** When the task in a slot began, in milliseconds since the thread's time origin. */
  readonly begins: Float64Array;
  /**
   * The slot of the task that runs, or {@linkcode STOP}. The number of tasks that are to end, or
   * {@linkcode ALL}. Whether loops are to let V8 interrupt them. Then the order for the task in each slot.
   */
  readonly stops: Int32Array;

  /** Makes new memory, or takes that of the other side. */
  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(16 * SLOTS + 4 * FIRST_ORDER)) {
    this.memory = memory;
    this.states = new Int32Array(memory, 0, SLOTS);
    this.begins = new Float64Array(memory, 4 * SLOTS, SLOTS);
    this.stops = new Int32Array(memory, 12 * SLOTS, FIRST_ORDER + SLOTS);
  }

  /** Whether any task, or the thread, is to end. */
  get hasOrders(): boolean { // hot: per task
    return this.stops[1] !== 0;
  }

  /** Whether the thread is to end. */
  get isClosing(): boolean {
    return this.stops[1] === ALL;
  }

  /** Sets the number of tasks that are to end, before their orders; or {@linkcode ALL}, which is final. */
  setCount(tasks: number): void {
    Atomics.store(this.stops, 1, tasks);
    if (tasks !== ALL) return;
    Atomics.store(this.stops, 0, STOP);
    Atomics.notify(this.stops, 1);
  }

  /**
   * Says that all loops from now on are those of the task in a slot, or of {@linkcode NOBODY}, or are to
   * {@linkcode STOP}. Only the thread calls this. An order stops loops only if it finds its own slot there,
   * so it can't hit the next task.
   */
  setRunner(slot: number): void { // hot: per task
    Atomics.store(this.stops, 0, slot);
    const count = Atomics.load(this.stops, 1);
    if (count === 0) return;
    if (count === ALL || (slot >= 0 && slot < SLOTS && this.isDue(slot))) Atomics.store(this.stops, 0, STOP);
  }

  /** Calls `act` when the thread is to end. Unlike a message, that arrives whatever tasks did to objects. */
  async onClosing(act: () => void): Promise<void> {
    const { waitAsync, load } = Atomics; // tasks may replace them
    for (let count; (count = load(this.stops, 1)) !== ALL;) await waitAsync(this.stops, 1, count).value;
    act();
  }

  /** Has a loop call a function, or ends that wish: V8 looks there whether the heap is full. */
  setPause(isWanted: boolean): void {
    Atomics.store(this.stops, 2, isWanted ? 1 : 0);
  }

  /** The {@linkcode StopOrder} for the task in a slot. */
  orderFor(slot: number): number {
    return Atomics.load(this.stops, FIRST_ORDER + slot) & ~PATIENT;
  }

  /** Forgets the last task in a slot. */
  clearOrder(slot: number): void { // hot: per task
    Atomics.store(this.stops, FIRST_ORDER + slot, StopOrder.none);
  }

  /** Orders the task in a slot to end. `processes/relay.ts` has a copy, as it can import nothing. */
  order(slot: number, order: number): void {
    Atomics.or(this.stops, FIRST_ORDER + slot, order);
    if (this.isDue(slot)) Atomics.compareExchange(this.stops, 0, slot, STOP);
  }

  /** The task in a slot has its signal. */
  setPatient(slot: number): void {
    Atomics.or(this.stops, FIRST_ORDER + slot, PATIENT);
  }

  /** Whether the task in a slot was told to end, or may be cut short with its thread. */
  isToEnd(slot: number): boolean { // hot: per task
    return this.hasOrders && (this.isClosing || this.orderFor(slot) !== StopOrder.none);
  }

  /** Whether the task in a slot is to end, and has no grace, or no use for it. */
  isDue(slot: number): boolean {
    const value = Atomics.load(this.stops, FIRST_ORDER + slot);
    return (value & ~PATIENT) !== StopOrder.none &&
      ((value & StopOrder.now) !== 0 || (value & PATIENT) === 0);
  }
}
