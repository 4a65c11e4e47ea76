/**
 * Counts the tasks of jobs. A task refers to one counter for each job that has submitted it, and moves to
 * another when its outcome changes. So each task counts exactly once, also after it is forgotten.
 */

import type { Check } from "../../model/feature_hooks.ts";
import type { Counter, Job, Tally } from "../../model/jobs/job.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";

/**
 * Returns the counter for a task's present state, given the one that it had. A task counts as cancelled
 * whenever it is released without having ended. That is also its first state, and a step of many transitions.
 */
export function counterAfter(counter: Counter, ts: TaskState): Counter { // hot: per transition
  const { tally } = counter;
  switch (ts.state) {
    case State.MEMORY:
      return tally.done;
    case State.RELEASED:
    case State.FORGOTTEN:
      return counter === tally.pending ? tally.cancelled : counter;
    case State.ERRED:
      if (ts.failure?.culprit === ts.key) return tally.failed;
      return counter === tally.done ? counter : tally.skipped;
    default:
      return counter === tally.done ? counter : tally.pending; // recomputing a result undoes nothing
  }
}

/** Returns the counter with which a task joins a job, before `counterAfter` is applied. */
export function firstCounter(tally: Tally, ts: TaskState): Counter { // hot: per task
  return ts.hasResult ? tally.done : tally.cancelled;
}

/** Returns the counter in which a running job counts a task; undefined if it does not. */
export function counterIn(job: Job, ts: TaskState): Counter | undefined {
  return ts.counters.find(({ tally }) => tally.job === job);
}

/** Whether a task counts as done, also if its result has been freed since. */
export function isDone(ts: TaskState): boolean {
  return ts.hasResult || ts.counters.some(({ outcome }) => outcome === "done");
}

/** Returns the running jobs that count a task. */
export function jobsOf(ts: TaskState): Job[] {
  return ts.counters.flatMap(({ tally }) => tally.job ?? []);
}

/** Checks that the running jobs count each known task as its state demands, and no other task as pending. */
export function validateCounts(tasks: Iterable<TaskState>, running: Iterable<Job>, check: Check): void {
  const known = new Map<Counter, number>();
  for (const ts of tasks) {
    for (const counter of ts.counters) {
      const { job } = counter.tally;
      if (job === null) continue;
      known.set(counter, (known.get(counter) ?? 0) + 1);
      const isRight = counterAfter(counter, ts) === counter && counterIn(job, ts) === counter;
      if (!isRight) {
        check(false, `job ${job.id} counts the ${ts.stateName} task ${ts.key} as ${counter.outcome}`);
      }
    }
  }
  for (const job of running) {
    let sum = 0;
    for (const { name, pending, done, failed, skipped, cancelled } of job.tallies.values()) {
      const isRight = pending.size === (known.get(pending) ?? 0) &&
        [done, failed, skipped, cancelled].every((counter) => counter.size >= (known.get(counter) ?? 0));
      check(isRight, `job ${job.id} miscounts the tasks of ${name}`);
      sum += pending.size;
    }
    check(sum === job.pending, `job ${job.id} miscounts its pending tasks`);
  }
}
