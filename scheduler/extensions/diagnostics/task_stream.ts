/**
 * Remembers which tasks ran when and where (`distributed/diagnostics/task_stream.py`).
 *
 * @module
 */

import { isName, isText } from "../../../protocol/messages/types/common.ts";
import type { Moment, TaskRecord } from "../../../protocol/messages/requests/diagnostics.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_scheduler.ts";
import type { StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { kept } from "../coordination/waiters.ts";

/** Steps of a run that are remembered. */
const STEPS_MAX = 100;
/** Characters of an error that are remembered. */
const TEXT_MAX = 1000;

/** Runs of tasks, and the number of the next one. */
export interface NewRuns {
  /** The runs, the oldest first. */
  readonly runs: readonly TaskRecord[];
  /** Number of runs that were asked for and are left out: there were too many, or they are forgotten. */
  readonly missed: number;
  /** For the next question. */
  readonly next: number;
}

/** The runs of a scheduler's tasks, the latest ones. As in Dask, it begins when it is first asked. */
export class TaskStream implements Extension {
  readonly #most: number;
  /** The latest records: number `i` of all is at `i % most`. */
  readonly #records: TaskRecord[] = [];
  /** Number of records so far. */
  #count = 0;
  #isOn = false;

  /** @param most Number of runs that are remembered. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    get_task_stream: (m, { start, stop, count, start_index: first, stop_index: end }) => {
      this.#isOn = true;
      if (first !== null) return this.#between(first, end ?? this.#count);
      const from = start === null ? null : this.#after(timeOf(m, start));
      const to = stop === null ? null : this.#after(timeOf(m, stop));
      if (count === null || (from !== null && to !== null)) {
        return this.#between(from ?? 0, to ?? this.#count);
      }
      return from === null
        ? this.#between((to ?? this.#count) - count, to ?? this.#count)
        : this.#between(from, from + count);
    },
    get_task_stream_index: () => {
      this.#isOn = true;
      return this.#count;
    },
    runs_since: (_m, { from, most }): NewRuns => {
      this.#isOn = true;
      const next = this.#count;
      if (from === null) return { runs: [], missed: 0, next };
      const runs = this.#between(Math.max(from, next - (most ?? Infinity)), next);
      return { runs, missed: Math.max(next - from, 0) - runs.length, next };
    },
  };

  /** Remembers a run. */
  taskRan(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished | TaskErred): void {
    if (!this.#isOn) return;
    const run = {
      key: ts.key,
      worker: ws.address,
      thread: typeof message.thread === "number" ? message.thread : null,
      startstops: message.startstops.slice(0, STEPS_MAX).map(stepOf),
      stimulus_id: m.stimulusId,
    };
    // An error itself can have data in it, which is not for everybody who may watch.
    const record: TaskRecord = message.op === "task-finished"
      ? {
        ...run,
        status: "OK",
        nbytes: message.nbytes,
        typename: message.typename,
        type: ts.type,
        metadata: kept(message.metadata ?? {}),
      }
      : { ...run, status: "error", exception_text: textOf(message.exception_text) };
    this.#records[this.#count++ % this.#most] = record;
  }

  /** Returns the records from number `from` on, up to `to`, as far as they are remembered. */
  #between(from: number, to: number): TaskRecord[] {
    const found: TaskRecord[] = [];
    for (let i = Math.max(from, this.#count - this.#records.length); i < Math.min(to, this.#count); i++) {
      const record = this.#records[i % this.#most];
      if (record !== undefined) found.push(record);
    }
    return found;
  }

  /** Returns the number of the first record that ended at `time` or later. They are almost in order. */
  #after(time: number): number {
    let [left, right] = [this.#count - this.#records.length, this.#count];
    while (left < right) {
      const middle = Math.floor((left + right) / 2);
      const ends = this.#records[middle % this.#most]?.startstops.map(({ stop }) => stop) ?? [];
      if (Math.max(...ends) < time) left = middle + 1;
      else right = middle;
    }
    return left;
  }
}

function textOf(text: unknown): string {
  return isText(text) ? text.slice(0, TEXT_MAX) : "";
}

function timeOf(m: SchedulerMachine, moment: Moment): number {
  return "at" in moment ? moment.at : m.now - moment.ago;
}

/** Workers may write anything, and it is remembered for long. */
function stepOf({ action, start, stop, source }: StartStop): StartStop {
  const name = isName(action) ? action : "compute";
  return isName(source) ? { action: name, start, stop, source } : { action: name, start, stop };
}
