/** The task stream: a record of which tasks ran when and where (`distributed/diagnostics/task_stream.py`). */

import { isName, isString } from "../../../protocol/messages/types/field_validators.ts";
import type { Moment, TaskRecord } from "../../../protocol/messages/requests/diagnostics.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { StartStop } from "../../../protocol/messages/types/start_stop.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import { kept } from "../coordination/request_helpers.ts";
import { ADMINISTRATOR, mayAccess, type Owners, submittersOf } from "../../state/model/ownership.ts";

/** Maximum number of `startstops` entries per record. */
const STEPS_MAX = 100;
/** Maximum number of characters of an error message per record. */
const TEXT_MAX = 1000;

/** The reply to a poll for new task stream records. */
export interface NewRuns {
  /** The new records, oldest first. */
  readonly runs: readonly TaskRecord[];
  /** Number of new records that are left out, because there were too many or they were overwritten. */
  readonly missed: number;
  /** The value of `from` for the next poll. */
  readonly next: number;
}

/** A ring buffer of the latest task runs. As in Dask, recording starts with the first request. */
export class TaskStream implements Extension {
  readonly #capacity: number;
  /** The ring buffer: record number `i` is at index `i % capacity`. */
  readonly #records: TaskRecord[] = [];
  /** The owners of the error in each record that has one. */
  readonly #owners = new WeakMap<TaskRecord, Owners>();
  /** Number of records so far. */
  #count = 0;
  #isOn = false;

  /** @param capacity Maximum number of records. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    get_task_stream: (m, { start, stop, count, start_index: first, stop_index: end, caller }) => {
      this.#isOn = true;
      const between = (from: number, to: number) => this.#between(from, to, caller);
      if (first !== null) return between(first, end ?? this.#count);
      const from = start === null ? null : this.#after(timeOf(m, start));
      const to = stop === null ? null : this.#after(timeOf(m, stop));
      if (count === null || (from !== null && to !== null)) return between(from ?? 0, to ?? this.#count);
      return from === null
        ? between((to ?? this.#count) - count, to ?? this.#count)
        : between(from, from + count);
    },
    get_task_stream_index: () => {
      this.#isOn = true;
      return this.#count;
    },
    runs_since: (_m, { from, most, caller }): NewRuns => {
      this.#isOn = true;
      const next = this.#count;
      if (from === null) return { runs: [], missed: 0, next };
      const runs = this.#between(Math.max(from, next - (most ?? Infinity)), next, caller);
      return { runs, missed: Math.max(next - from, 0) - runs.length, next };
    },
  };

  /** Adds a record of a task run to the ring buffer, if recording is on. */
  taskRan(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished | TaskErred): void {
    if (!this.#isOn) return;
    const run = {
      key: ts.key,
      worker: ws.address,
      thread: typeof message.thread === "number" ? message.thread : null,
      startstops: message.startstops.slice(0, STEPS_MAX).map(stepOf),
      stimulus_id: m.stimulusId,
    };
    // Keep only the error's message: the error object can hold data that observers may not see.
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
    if (record.status === "error") this.#owners.set(record, submittersOf(m, ts).flat());
    this.#records[this.#count++ % this.#capacity] = record;
  }

  /** Returns the records from number `from` up to but excluding `to`, except those that were overwritten. */
  #between(from: number, to: number, caller = ADMINISTRATOR): TaskRecord[] {
    const found: TaskRecord[] = [];
    for (let i = Math.max(from, this.#count - this.#records.length); i < Math.min(to, this.#count); i++) {
      const record = this.#records[i % this.#capacity];
      if (record === undefined) continue;
      const owners = this.#owners.get(record);
      found.push(owners === undefined || mayAccess(caller, owners) ? record : withoutError(record));
    }
    return found;
  }

  /**
   * Returns the number of the first record that ended at `time` or later. Records are nearly sorted by time.
   */
  #after(time: number): number {
    let [left, right] = [this.#count - this.#records.length, this.#count];
    while (left < right) {
      const middle = Math.floor((left + right) / 2);
      const ends = this.#records[middle % this.#capacity]?.startstops.map(({ stop }) => stop) ?? [];
      if (Math.max(...ends) < time) left = middle + 1;
      else right = middle;
    }
    return left;
  }
}

function withoutError({ exception_text: _, ...run }: TaskRecord): TaskRecord {
  return run;
}

function textOf(text: unknown): string {
  return isString(text) ? text.slice(0, TEXT_MAX) : "";
}

function timeOf(m: SchedulerMachine, moment: Moment): number {
  return "at" in moment ? moment.at : m.now - moment.ago;
}

/**
 * Copies only the known fields of a `startstops` entry. A worker could send additional fields of any size,
 * and they would stay in memory as long as the record.
 */
function stepOf({ action, start, stop, source }: StartStop): StartStop {
  const name = isName(action) ? action : "compute";
  return isName(source) ? { action: name, start, stop, source } : { action: name, start, stop };
}
