/**
 * Total run time and run counts by task prefix, for metrics. Counting starts when the totals are first
 * requested, because on many clusters nobody ever requests them.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";

/** Maximum number of prefixes that are counted separately. */
const NAMES_MAX = 4096;
/** The common name under which prefixes beyond `NAMES_MAX` are counted. */
const OTHERS = "(others)";
/**
 * Maximum plausible duration, in seconds, of one step of a task run (a transfer or the computation). The
 * durations that workers report are not trusted.
 */
const SECONDS_MAX = 1e9;

/** Totals of the tasks with one prefix. */
export interface RunTotal {
  /** Seconds spent running task functions. */
  compute: number;
  /** Seconds spent fetching inputs from other workers. */
  transfer: number;
  /** Number of runs that succeeded. */
  finished: number;
  /** Number of runs that failed with no retries left. */
  erred: number;
}

/** Accumulates run totals by task prefix. */
export class RunTotals implements Extension {
  readonly #byName = new StringMap<string, RunTotal>();
  #isOn = false;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    run_totals: (): ReadonlyMap<string, Readonly<RunTotal>> => {
      this.#isOn = true;
      return this.#byName;
    },
  };

  /** Adds a task run to the totals of the task's prefix. */
  taskRan(
    _m: SchedulerMachine,
    ts: TaskState,
    _ws: WorkerState,
    { op, startstops }: TaskFinished | TaskErred,
  ): void { // hot: per task
    if (!this.#isOn) return;
    const total = this.#of(ts.group.name);
    if (op === "task-finished") total.finished++;
    else total.erred++;
    for (let i = 0; i < startstops.length; i++) {
      const { action = "", start = 0, stop = 0 } = startstops[i] ?? {};
      const seconds = Math.min(Math.max(stop - start, 0), SECONDS_MAX);
      if (action === "compute") total.compute += seconds;
      else if (action === "transfer") total.transfer += seconds;
    }
  }

  #of(name: string): RunTotal {
    const known = this.#byName.has(name) || this.#byName.size < NAMES_MAX ? name : OTHERS;
    let total = this.#byName.get(known);
    if (total === undefined) {
      this.#byName.set(known, total = { compute: 0, transfer: 0, finished: 0, erred: 0 });
    }
    return total;
  }
}
