/** The thread executor's records of its requests. */

import { IntrusiveOrderedSet } from "../../../internal/collections/intrusive_ordered_set.ts";
import type { ExecutionRequest, StopReason } from "../executor.ts";
import { SLOTS } from "../channel/shared_task_status.ts";
import type { ExecutorThread } from "../threads/executor_thread.ts";

const NO_BODY = new Uint8Array(0);

/** The thread executor's record of a request. */
export class Entry {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
  /** Body of the task's function at the time of submission; empty if the executor had none. */
  readonly body: Uint8Array;
  /** The thread that the request is assigned to. */
  thread: ExecutorThread | undefined = undefined;
  /** Index in that thread's `Slots`. */
  slot = -1;
  /** Position in the thread's {@linkcode Entries}, which writes this field. */
  place = -1;
  /** Number of runs that finished, but whose thread exited before reporting the outcome. */
  lostOutcomes = 0;
  /** Why the task must stop, if it must. */
  stopReason: StopReason | undefined = undefined;
  /** Whether the task must run alone, because it is suspected of crashing a thread. */
  isAlone = false;
  /** Whether the task seceded in its latest run. Stays set after the thread exits, for crash attribution. */
  hasSeceded = false;
  /** Suspicion score for crash attribution; see `crash_attribution.ts`. */
  suspicion = 0;
  /**
   * Number of threads that the request was sent to, excluding those from which it was withdrawn before
   * starting.
   */
  sendCount = 0;

  /** Creates the record of an unassigned request. */
  constructor(request: ExecutionRequest, body: Uint8Array | undefined) {
    this.request = request;
    this.body = body ?? NO_BODY;
  }
}

/** The entries of one thread, in the order in which they were added. */
export class Entries extends IntrusiveOrderedSet<Entry> {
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
