/**
 * Assigns queued tasks to runners. Threads get all tasks at once, because taking one back costs only an
 * atomic operation. Processes get tasks when they can start them, because inputs are copied through a pipe.
 */

import type { Runner, Task } from "./records.ts";

/** Limits on the tasks of one runner. */
export interface RunnerLimits {
  /** Number of asynchronous tasks that run concurrently. */
  readonly tasksPerThread: number;
  /** Number of tasks after which a process is replaced. */
  readonly tasksPerRunner: number;
}

/** A thread's load, plus 1 if seceded tasks occupy it, so that other threads get the work. */
export function weightOf(thread: Runner): number { // hot: per task
  return thread.load + (thread.isOccupied || thread.isFullOfSeceded ? 1 : 0);
}

/**
 * Moves each task of `queue` to the least loaded thread that has room, if possible a ready one. Crash
 * suspects go to `replacement`, in which no other task has run.
 */
export function placeOnThreads(
  threads: readonly Runner[],
  queue: Task[],
  now: number,
  replacement: Runner | undefined,
): void {
  for (let i = 0; i < queue.length; i++) { // hot: per task
    const task = queue[i] as Task;
    const thread = task.isAlone && replacement?.room ? replacement : leastLoaded(threads);
    if (thread === undefined) return void queue.splice(0, i);
    thread.add(task, now);
  }
  queue.length = 0;
}

function leastLoaded(threads: readonly Runner[]): Runner | undefined { // hot: per task
  let best: Runner | undefined;
  let least = Infinity;
  for (let i = 0; i < threads.length; i++) {
    const thread = threads[i] as Runner;
    const weight = weightOf(thread);
    if (thread.room === 0 || weight > least || (weight === least && best?.isReady)) continue;
    best = thread;
    least = weight;
  }
  return best;
}

/**
 * Work stealing: returns the second half of the busiest thread's tasks, for an idle thread, so that a long
 * task does not delay short ones.
 */
export function tasksToSteal(threads: readonly Runner[]): Task[] {
  let busiest: Runner | undefined;
  let most = 1;
  for (const thread of threads) {
    if (!thread.isWorking || weightOf(thread) <= most) continue;
    busiest = thread;
    most = weightOf(thread);
  }
  return busiest === undefined
    ? []
    : [...busiest.tasks].filter((task) => !task.hasSeceded).slice(-(most >> 1));
}

/** Whether a process can start another task, if it runs up to `tasksPerThread` concurrently. */
export function canStartTask(runner: Runner, tasksPerThread: number): boolean {
  // Send nothing while a crash suspect runs. It is blamed for a crash only if it ran alone, and the worker
  // can't see which of a process's tasks have started.
  return runner.room > 0 && runner.load < tasksPerThread && !runner.isBlocked && runner.suspect === undefined;
}

/** Moves equal shares of `queue` to the processes that can start a task. A crash suspect is sent alone. */
export function placeOnProcesses(
  processes: readonly Runner[],
  queue: Task[],
  now: number,
  { tasksPerThread, tasksPerRunner }: RunnerLimits,
): void {
  const { sandbox, isAlone } = queue[0] as Task;
  const free = processes.filter((one) => one.sandbox === sandbox && canStartTask(one, tasksPerThread));
  // Prefer processes that are ready, except for a crash suspect, which needs a new one.
  if (!isAlone) free.sort((a, b) => Number(a.isReady) - Number(b.isReady));
  for (let left = free.length; left > 0 && queue.length > 0; left--) {
    const runner = free[left - 1] as Runner; // the newest first; see `crash_attribution.ts`
    const suspect = queue.findIndex((task) => task.isAlone);
    if (suspect === 0 && runner.load > 0) continue;
    const count = Math.min(
      Math.ceil(queue.length / left),
      runner.room,
      runner.isIdle ? Infinity : tasksPerThread - runner.load,
      tasksPerRunner - runner.taskCount,
      suspect < 0 ? Infinity : Math.max(suspect, 1),
    );
    for (const task of queue.splice(0, count)) runner.add(task, now);
  }
}
