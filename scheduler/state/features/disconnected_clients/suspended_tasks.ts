/**
 * Tracks the unfinished tasks that only disconnected clients need, directly or through dependents. They are
 * called suspended. The set is updated incrementally, and costs nothing while all clients are connected.
 */

import { State, type TaskState } from "../../model/records/task_state.ts";

/** The suspended tasks. Whoever changes a task's state, clients or waiters must call `touch`. */
export class SuspendedTasks {
  readonly #disconnected: { readonly size: number };
  readonly #tasks = new Set<TaskState>();
  /** Tasks whose membership may be out of date. */
  readonly #touched = new Set<TaskState>();
  /** Tasks that joined or left since the last `takeChanged`. */
  #changed = new Set<TaskState>();

  constructor(disconnected: { readonly size: number }) {
    this.#disconnected = disconnected;
  }

  /** Whether any task is suspended or could be. */
  get isActive(): boolean { // hot: per transition
    return this.#disconnected.size > 0 || this.#tasks.size > 0;
  }

  /** Whether {@linkcode SuspendedTasks.takeChanged} may return tasks. */
  get hasChanges(): boolean { // hot: per task
    return this.#touched.size > 0 || this.#changed.size > 0;
  }

  /** Number of suspended tasks. */
  get size(): number {
    return this.#tasks.size;
  }

  /** Notes that a task's state, clients or waiters have changed. */
  touch(ts: TaskState): void { // hot: per task
    if (this.isActive) this.#touched.add(ts);
  }

  /** Whether a task is suspended. */
  has(ts: TaskState): boolean { // hot: per task
    if (this.#touched.size > 0) this.#update();
    return this.#tasks.size > 0 && this.#tasks.has(ts);
  }

  /** Whether a task should be suspended, given its clients and the membership of its waiters. */
  qualifies(ts: TaskState): boolean {
    // A released task that is needed is about to start again, and stands for its inputs meanwhile.
    const isUnfinished = ts.state === State.RELEASED ? ts.needed : ts.state < State.MEMORY;
    if (!isUnfinished) return false;
    for (const cs of ts.whoWants) if (cs.reconnectDeadline === null) return false;
    for (const dts of ts.waiters) if (!this.#tasks.has(dts)) return false;
    return true;
  }

  /** Returns the tasks that were suspended or resumed since the last call. */
  takeChanged(): ReadonlySet<TaskState> {
    this.#update();
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  #update(): void {
    for (const ts of this.#touched) { // also visits tasks added during the loop
      this.#touched.delete(ts);
      if (this.qualifies(ts) === this.#tasks.has(ts)) continue;
      if (!this.#tasks.delete(ts)) this.#tasks.add(ts);
      this.#changed.add(ts);
      for (const dts of ts.dependencies) this.#touched.add(dts);
    }
  }
}
