/**
 * Requests inside the executor of threads.
 *
 * @module
 */

import { IndexedLine } from "../../../internal/collections/indexed_line.ts";
import type { ExecutionRequest, StopReason } from "../executor.ts";
import { SLOTS } from "../channel/packing.ts";
import type { ExecutorThread } from "./thread.ts";

const NO_BODY = new Uint8Array(0);

/** A request inside the executor. */
export class Entry {
  /** As it was given. */
  readonly request: ExecutionRequest;
  /** Body of its function when it was given; empty if there was none. */
  readonly body: Uint8Array;
  /** Thread that has it. */
  thread: ExecutorThread | undefined = undefined;
  /** Slot in that thread's flags. */
  slot = -1;
  /** Written by {@linkcode Entries}. */
  place = -1;
  /** Runs that ended, and whose thread ended before it could report them. */
  lostOutcomes = 0;
  /** Why it is to end, if it is. */
  stopReason: StopReason | undefined = undefined;
  /** Whether it runs without others beside it, because a thread ended under all of them. */
  isAlone = false;
  /** Whether it has seceded in its last run. It still tells when that has ended with its place. */
  hasSeceded = false;
  /** Written by `blame.ts`. */
  doubts = 0;
  /** Number of threads that have got it, without those from which it was taken back before it began. */
  handovers = 0;

  /** Keeps a request and the body of its function. */
  constructor(request: ExecutionRequest, body: Uint8Array | undefined) {
    this.request = request;
    this.body = body ?? NO_BODY;
  }
}

/** The entries of one thread, in the order in which they were added. */
export class Entries extends IndexedLine<Entry> {
  readonly #bySlot = new Array<Entry | undefined>(SLOTS).fill(undefined);

  /** Returns the entry that has a slot, if any. */
  inSlot(slot: number): Entry | undefined { // hot: per task
    return Number.isInteger(slot) ? this.#bySlot[slot] : undefined; // a task may have damaged the report
  }

  override add(entry: Entry): void { // hot: per task
    super.add(entry);
    this.#bySlot[entry.slot] = entry;
  }

  override delete(entry: Entry): boolean { // hot: per task
    if (!super.delete(entry)) return false;
    this.#bySlot[entry.slot] = undefined;
    return true;
  }

  protected override placeOf(entry: Entry): number { // hot: per task
    return entry.place;
  }

  protected override setPlace(entry: Entry, place: number): void { // hot: per task
    entry.place = place;
  }
}
