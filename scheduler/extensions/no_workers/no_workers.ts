/**
 * Tasks that no worker can run fail after a while, if the setting `no-workers-timeout` says so
 * (`distributed/scheduler.py`, `_check_no_workers`).
 *
 * @module
 */

import type { Key } from "../../../protocol/messages/types/common.ts";
import { NoWorkerError } from "../../state/model/errors.ts";
import { EVENT_KEYS_MAX, type Extension } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { poolOf } from "../../state/placement/placement.ts";
import { strandedTasks } from "../../state/model/stranded.ts";
import { State, type TaskState } from "../../state/model/task_state.ts";
import { transition } from "../../state/transitions/transitions.ts";

/** How often it looks at the tasks within their time. */
const LOOKS = 10;

/** Fails tasks that are ready, and that no worker could take for too long. */
export class NoWorkers implements Extension {
  readonly #timeout: number;
  /** Since when each task could not be placed, as far as it was noticed. */
  #since = new Map<TaskState, number>();
  /** Time of the next look, in seconds since the epoch. */
  deadline: number;

  /** @param timeout Seconds; `Infinity` lets them wait for ever. */
  constructor(timeout: number) {
    this.#timeout = timeout;
    this.deadline = timeout === Infinity ? Infinity : 0;
  }

  /** Looks at the tasks that wait for a worker. */
  tick(m: SchedulerMachine): void {
    this.deadline = m.now + Math.max(this.#timeout / LOOKS, 0.01);
    const since = new Map<TaskState, number>();
    const failed: Key[] = [];
    for (const ts of [...strandedTasks(m)]) {
      const begin = this.#since.get(ts) ?? m.now;
      if (m.now < begin + this.#timeout) since.set(ts, begin);
      else {
        failed.push(ts.key);
        fail(m, ts, this.#timeout);
      }
    }
    if (failed.length > 0) {
      const keys = failed.slice(0, EVENT_KEYS_MAX);
      m.extensions.logEvent(m, ["scheduler"], { action: "no-workers-timeout-exceeded", keys });
    }
    this.#since = since;
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.deadline -= seconds;
    for (const [ts, begin] of this.#since) this.#since.set(ts, begin - seconds);
  }
}

function fail(m: SchedulerMachine, ts: TaskState, timeout: number): void {
  const exception = m.encodeError(
    new NoWorkerError(ts.key, timeout, ts.restrictions, ts.resources, poolOf(ts).runtime),
  );
  transition(m, ts, State.RELEASED);
  ts.failure = { culprit: ts.key, exception, traceback: null };
  m.recommendations.add(ts, State.ERRED); // in place of another wait
}
