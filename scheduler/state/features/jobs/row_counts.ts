/** Counts the rows that the steps of Bags report, by task and by job. */

import type { StepRows } from "../../../../protocol/messages/monitoring/jobs.ts";
import { type RowsCounted, STEPS_MAX } from "../../../../protocol/messages/streams/running_tasks.ts";
import { shortened } from "../../../../internal/shortened.ts";
import { type Job, NAME_MAX } from "../../model/jobs/job.ts";
import type { TaskState } from "../../model/records/task_state.ts";

/** The rows of a task's latest run. */
interface RunRows {
  readonly run: string;
  readonly steps: Map<string, StepRows>;
}

/** The rows of each task, so that those of a task that runs twice count once. */
export class RowCounts {
  readonly #byTask = new WeakMap<TaskState, RunRows>();

  /** Returns the rows of a task's latest run. */
  of(ts: TaskState): Iterable<StepRows> {
    return this.#byTask.get(ts)?.steps.values() ?? [];
  }

  /** Adds a report. Returns the changes of the task's counts, which are negative for an earlier run. */
  add(ts: TaskState, { run, steps }: RowsCounted): StepRows[] {
    const changes: StepRows[] = [];
    let rows = this.#byTask.get(ts);
    if (rows?.run !== run) {
      for (const { name, done, failed } of this.of(ts)) changes.push({ name, done: -done, failed: -failed });
      this.#byTask.set(ts, rows = { run, steps: new Map() });
    }
    for (const step of steps) {
      const change = { ...step, name: shortened(step.name, NAME_MAX) };
      if (addRows(rows.steps, change)) changes.push(change);
    }
    return changes;
  }
}

/** Adds rows to those of their step. Returns false if there is no room for another step. */
export function addRows(steps: Map<string, StepRows>, { name, done, failed }: StepRows): boolean {
  const before = steps.get(name);
  if (before === undefined && steps.size >= STEPS_MAX) return false;
  // A job that began to count a task late has not seen all rows that a new run takes back.
  const sum = (earlier = 0, change: number) => Math.max(earlier + change, 0);
  steps.set(name, { name, done: sum(before?.done, done), failed: sum(before?.failed, failed) });
  return true;
}

/** Adds the changes from a report to a job. Its steps were running in the `seconds` before `now`. */
export function addToJob(job: Job, changes: readonly StepRows[], seconds: number, now: number): void {
  for (const change of changes) {
    if (!addRows(job.steps, change)) continue;
    const time = job.stepTimes.get(change.name) ?? { seconds: 0, until: -Infinity };
    const added = Math.max(Math.min(seconds, now - time.until), 0); // tasks that overlap count once
    job.stepTimes.set(change.name, { seconds: time.seconds + added, until: now });
  }
}
