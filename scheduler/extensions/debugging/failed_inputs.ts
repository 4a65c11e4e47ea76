/**
 * Keeps the inputs of the first failures of each job, for as long as those tasks stay failed. Programs can't
 * tell: an input is given up before a retry or a new call could get it in place of a new result.
 *
 * They are kept because a replay must not run an impure input again. An input is also given up when it is
 * lost, when no worker can take it, and when a result that it was computed from changes.
 */

import { sum } from "../../../internal/sum.ts";
import { NO_PROGRAM, type ProgramId, programOf } from "../../../protocol/messages/types/programs.ts";
import { isExpendable, KEPT_INPUTS } from "../../state/model/records/kept_inputs.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { transition } from "../../state/transitions/transitions.ts";
import type { Holds } from "./holds.ts";

/** Maximum number of failed tasks of one program whose inputs are kept. */
export const FAILURES_MAX = 5;
/** Limits on the total size of those inputs: in bytes, and as a share of a worker's memory limit. */
const [BYTES_MAX, MEMORY_SHARE] = [2 ** 30, 0.1];

/** The failed tasks whose inputs are kept. Each is the holder of its inputs. */
export class FailedInputs {
  readonly #holds: Holds<object>;
  readonly #byProgram = new Map<ProgramId, Set<TaskState>>();
  readonly #givesWay: (holder: object) => boolean;

  /** @param givesWay Whether a holder gives up a result so that its function can be called again. */
  constructor(holds: Holds<object>, givesWay: (holder: object) => boolean) {
    this.#holds = holds;
    this.#givesWay = givesWay;
  }

  /** Keeps those inputs of a task that fit. Pure ones come last, because they can be recomputed. */
  keep(m: SchedulerMachine, ts: TaskState): void {
    if (ts.dependencies.size === 0 || ts.submitterIdentity === null || ts.group.function === null) return;
    const failures = this.#byProgram.get(ownerOf(ts)) ?? new Set();
    if (ts.isActor || failures.size >= FAILURES_MAX || failures.has(ts)) return;
    const kept = new Set(failures.values().flatMap((other) => this.#holds.heldBy(other)));
    let bytes = sum([...kept], ({ size }) => size);
    const inputs = ts.dependencies.list.filter(({ whoHas, isActor }) => whoHas.size > 0 && !isActor);
    for (const input of inputs.sort((a, b) => Number(a.isPure) - Number(b.isPure) || a.size - b.size)) {
      const added = kept.has(input) ? 0 : input.size;
      const limit = MEMORY_SHARE * (input.whoHas.list[0]?.memoryLimit || Infinity);
      if (bytes + added > Math.min(BYTES_MAX, limit)) continue;
      bytes += added;
      this.#holds.add(m, ts, input);
    }
    this.#byProgram.set(ownerOf(ts), failures.add(ts));
    m.extensions.watch(ts);
  }

  /** Gives up the inputs of a task, if they are kept. */
  drop(m: SchedulerMachine, ts: TaskState): void {
    const failures = this.#byProgram.size === 0 ? undefined : this.#byProgram.get(ownerOf(ts));
    if (failures?.delete(ts) !== true) return;
    if (failures.size === 0) this.#byProgram.delete(ownerOf(ts));
    m.extensions.unwatch(ts);
    this.#holds.removeAll(m, ts);
  }

  /**
   * Gives up the inputs of tasks that are retried, and what their runs would reuse of other tasks' inputs.
   */
  makeWayForRetry(m: SchedulerMachine, tasks: Iterable<TaskState>): void {
    const toRun = new Set(tasks);
    for (const ts of toRun) this.drop(m, ts);
    if (!m.clients.has(KEPT_INPUTS)) return;
    for (const ts of toRun) { // also visits tasks added during the loop
      for (const input of ts.dependencies) {
        this.makeWayFor(m, input);
        if (!input.needed) toRun.add(input);
      }
    }
  }

  /**
   * Frees a result that is only kept, so that its function is called again. A pure one is no exception,
   * because its own inputs may change.
   */
  makeWayFor(m: SchedulerMachine, ts: TaskState): void {
    if (ts.isData || ts.state !== State.MEMORY || !isExpendable(ts)) return;
    for (const holder of this.#holds.holdersOf(ts)) {
      if (this.#givesWay(holder)) this.#holds.remove(m, holder, ts);
    }
    if (!ts.needed) transition(m, ts, State.RELEASED);
  }
}

function ownerOf({ submitter }: TaskState): ProgramId {
  return submitter === null ? NO_PROGRAM : programOf(submitter);
}
