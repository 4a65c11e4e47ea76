/**
 * Keeps results in memory for debugging, but never has one computed again after its loss.
 *
 * The scheduler holds and fetches the inputs of a replay, because a client's interest would restart a lost
 * task.
 */

import { releaseKeys } from "../../state/handlers/client_stimuli.ts";
import { KEPT_INPUTS } from "../../state/model/records/kept_inputs.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { holdAs } from "../coordination/pseudo_clients.ts";

/** The results that each holder keeps. Several holders may keep one result. */
export class Holds<Holder> {
  readonly #byTask = new Map<TaskState, Set<Holder>>();
  readonly #byHolder = new Map<Holder, Set<TaskState>>();

  /** Returns the holders of a result, as a copy. */
  holdersOf(ts: TaskState): Holder[] {
    return [...this.#byTask.get(ts) ?? []];
  }

  /** Returns the results that a holder keeps. */
  heldBy(holder: Holder): Iterable<TaskState> {
    return this.#byHolder.get(holder) ?? [];
  }

  /** Whether a result has a holder. */
  has(ts: TaskState): boolean { // hot: per transition of a watched task
    return this.#byTask.has(ts);
  }

  /** Keeps a result, and watches its task. A released task starts. */
  add(m: SchedulerMachine, holder: Holder, ts: TaskState): void {
    if (!this.#byTask.has(ts)) m.extensions.watch(ts);
    this.#byTask.getOrInsertComputed(ts, () => new Set()).add(holder);
    this.#byHolder.getOrInsertComputed(holder, () => new Set()).add(ts);
    holdAs(m, KEPT_INPUTS, [ts.key]);
  }

  /** Gives up one result. */
  remove(m: SchedulerMachine, holder: Holder, ts: TaskState): void {
    const [holders, held] = [this.#byTask.get(ts), this.#byHolder.get(holder)];
    if (holders?.delete(holder) !== true) return;
    held?.delete(ts);
    if (held?.size === 0) this.#byHolder.delete(holder);
    if (holders.size > 0) return;
    this.#byTask.delete(ts);
    m.extensions.unwatch(ts);
    const isLostForGood = ts.recommended === State.FORGOTTEN;
    const cs = m.clients.get(KEPT_INPUTS);
    if (cs !== undefined) releaseKeys(m, cs, [ts.key]);
    if (isLostForGood) m.recommendations.add(ts, State.FORGOTTEN); // the release has replaced that
    // Not by `removeClient`, because a cancellation that is under way may still send it a report.
    if (this.#byTask.size === 0) m.clients.delete(KEPT_INPUTS);
  }

  /** Gives up all results of a holder. */
  removeAll(m: SchedulerMachine, holder: Holder): void {
    for (const ts of [...this.heldBy(holder)]) this.remove(m, holder, ts);
  }
}
