/**
 * Decides whether programs can take turns in a thread. It belongs to a program, for the rest of its life,
 * once that has left something in it which another could see: a module or a package, a global, an environment
 * variable, its time zone, or a timer.
 */

import type { WorkTracker } from "../pending_work/work_tracker.ts";
import { PlatformSnapshot } from "./platform_snapshot.ts";
import type { Program } from "./program.ts";
import type { ThreadTimeZone } from "./time_zone.ts";

/** What programs leave in one thread. */
export class ThreadOwner {
  readonly #platform = new PlatformSnapshot();
  readonly #work: WorkTracker;
  readonly #zone: ThreadTimeZone;
  #isOwned = false;

  constructor(work: WorkTracker, zone: ThreadTimeZone) {
    this.#work = work;
    this.#zone = zone;
  }

  /** Records the state of the thread. Call it last before the first task runs. */
  record(): void {
    this.#platform.record();
  }

  /**
   * Whether the thread belongs to the program whose turn it is. A thread asks only once a second
   * program has come, so a single one pays nothing.
   *
   * @param mayHaveWritten Whether a task has run during this turn that does more than read its inputs.
   */
  isOwnedBy({ hasLoadedState, variables }: Program, mayHaveWritten: boolean): boolean {
    return this.#isOwned ||= hasLoadedState || variables.size > 0 || this.#zone.isReplaced ||
      (mayHaveWritten && (this.#work.hasLeftovers || !this.#platform.isIntact()));
  }
}
