/**
 * How long tasks took in all, by their names. Counting begins with the first request for it, as many clusters
 * get none.
 *
 * @module
 */

import { TextMap } from "../../../internal/collections/text_map.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_scheduler.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";

/** Names that are kept apart. */
const NAMES_MAX = 4096;
/** Stands for the others. */
const OTHERS = "(others)";
/** Seconds that one step can have taken; workers may write anything. */
const SECONDS_MAX = 1e9;

/** Totals of the tasks of one name. */
export interface RunTotal {
  /** Seconds that functions ran. */
  compute: number;
  /** Seconds that workers waited for inputs from others. */
  transfer: number;
  /** Number of runs that had a result. */
  finished: number;
  /** Number of runs that failed for good. */
  erred: number;
}

/** The totals of a scheduler. */
export class RunTotals implements Extension {
  readonly #byName = new TextMap<string, RunTotal>();
  #isOn = false;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    run_totals: (): ReadonlyMap<string, Readonly<RunTotal>> => {
      this.#isOn = true;
      return this.#byName;
    },
  };

  /** Adds a run. */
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
