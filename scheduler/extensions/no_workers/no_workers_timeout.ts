/**
 * Fails tasks that no worker can run, after the time in the setting `no-workers-timeout`
 * (`distributed/scheduler.py`, `_check_no_workers`).
 */

import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { NoWorkerError } from "../../state/model/errors.ts";
import { EVENT_KEYS_MAX, type Extension } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { unrunnableTasks } from "../../state/features/stalls/unrunnable_tasks.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import { waitsForIsolation } from "../../state/placement/suspects.ts";
import { failUnstarted } from "../../state/transitions/transitions.ts";
import { poolOf } from "../../state/model/records/task_classification.ts";

/** Number of checks per timeout period. */
const CHECKS_PER_TIMEOUT = 10;

/** Fails tasks that are ready to run, but have waited too long for a suitable worker. */
export class NoWorkersTimeout implements Extension {
  readonly #timeout: number;
  /** When each task was first found to be unrunnable. */
  #since = new Map<TaskState, number>();
  /** Time of the next check, in seconds since the epoch. */
  deadline: number;

  /** @param timeout Seconds that a task may wait; `Infinity` for no limit. */
  constructor(timeout: number) {
    this.#timeout = timeout;
    this.deadline = timeout === Infinity ? Infinity : 0;
  }

  /** Fails the unrunnable tasks whose timeout has passed. */
  tick(m: SchedulerMachine): void {
    this.deadline = m.now + Math.max(this.#timeout / CHECKS_PER_TIMEOUT, 0.01);
    const since = new Map<TaskState, number>();
    const failed: Key[] = [];
    for (const ts of [...unrunnableTasks(m)]) {
      if (waitsForIsolation(m, ts)) continue;
      const begin = this.#since.get(ts) ?? m.now;
      if (m.now < begin + this.#timeout) since.set(ts, begin);
      else {
        failed.push(ts.key);
        const { key, restrictions, resources } = ts;
        failUnstarted(
          m,
          ts,
          new NoWorkerError(key, this.#timeout, restrictions, resources, poolOf(ts).runtime),
        );
      }
    }
    if (failed.length > 0) {
      const keys = failed.slice(0, EVENT_KEYS_MAX);
      m.extensions.logEvent(m, ["scheduler"], { action: "no-workers-timeout-exceeded", keys });
    }
    this.#since = since;
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.deadline -= seconds;
    for (const [ts, begin] of this.#since) this.#since.set(ts, begin - seconds);
  }
}
