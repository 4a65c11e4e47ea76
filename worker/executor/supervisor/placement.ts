/**
 * Assigns queued tasks to runners. Threads get all tasks at once, because taking one back costs only an
 * atomic operation. Processes get tasks when they can start them, because inputs are copied through a pipe.
 */

import type { Needs, Runner, Task } from "./records.ts";

/** Limits on the tasks of one runner. */
export interface RunnerLimits {
  /** Number of asynchronous tasks that run concurrently. */
  readonly tasksPerThread: number;
  /** Number of tasks after which a process is replaced. */
  readonly tasksPerRunner: number;
}

/** Whether a runner may run further tasks with these needs. */
export function suits(runner: Runner, { sandbox, program }: Needs, limits: RunnerLimits): boolean { // hot
  return isUsable(runner, sandbox, limits) && runner.admits(program);
}

/** Whether a runner may run further tasks in a sandbox, of some program. */
export function isUsable(runner: Runner, sandbox: Needs["sandbox"], limits: RunnerLimits): boolean { // hot
  return runner.sandbox === sandbox && !runner.isSpent && runner.taskCount < limits.tasksPerRunner;
}

/** The load in a thread's place, plus 1 if seceded tasks occupy it, so that other threads get the work. */
export function weightOf(thread: Runner): number { // hot: per task
  return thread.load + thread.retiredLoad + (thread.isOccupied || thread.isFullOfSeceded ? 1 : 0);
}

/** How {@linkcode placeOnThreads} places one queue. */
export interface ThreadPlacement {
  readonly tasksPerThread: number;
  /** False while another program waits for a thread. It would starve if no thread ran out of tasks. */
  readonly mayQueue: boolean;
  /** The thread for crash suspects, in which no other task has run. */
  readonly replacement: Runner | undefined;
}

/**
 * Moves each task of `queue` to the least loaded thread that has room, if possible one that has run its
 * program, and a ready one.
 */
export function placeOnThreads(
  threads: readonly Runner[],
  queue: Task[],
  now: number,
  how: ThreadPlacement,
): void {
  const { replacement } = how;
  for (let i = 0; i < queue.length; i++) { // hot: per task
    const task = queue[i] as Task;
    const isTrial = task.isAlone && replacement !== undefined && hasRoom(replacement, task, how);
    const thread = isTrial ? replacement : leastLoaded(threads, task, how);
    if (thread === undefined) return void queue.splice(0, i);
    thread.add(task, now);
  }
  queue.length = 0;
}

function hasRoom(thread: Runner, { program }: Task, how: ThreadPlacement): boolean { // hot: per task
  const { room, load, retiredLoad } = thread;
  // A thread starts its queued tasks by itself, and does not know of the slots that retired ones use.
  return room > 0 && thread.admits(program) &&
    ((how.mayQueue && retiredLoad === 0) || load + retiredLoad < how.tasksPerThread);
}

// hot: per task
function leastLoaded(threads: readonly Runner[], task: Task, how: ThreadPlacement): Runner | undefined {
  let best: Runner | undefined;
  let least = Infinity;
  for (let i = 0; i < threads.length; i++) {
    const thread = threads[i] as Runner;
    const rank = 2 * weightOf(thread) + (thread.program === task.program ? 0 : 1);
    if (rank > least || (rank === least && best?.isReady) || !hasRoom(thread, task, how)) continue;
    best = thread;
    least = rank;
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
    const weight = weightOf(thread) - thread.retiredLoad;
    if (!thread.isWorking || weight <= most) continue;
    busiest = thread;
    most = weight;
  }
  return busiest === undefined
    ? []
    : [...busiest.tasks].filter((task) => !task.hasSeceded).slice(-(most >> 1));
}

/** Whether a process can start another task, if it runs up to `tasksPerThread` concurrently. */
export function canStartTask(runner: Runner, tasksPerThread: number): boolean {
  // Send nothing while a crash suspect runs. It is blamed for a crash only if it ran alone, and the worker
  // can't see which of a process's tasks have started.
  return runner.room > 0 && runner.load + runner.retiredLoad < tasksPerThread && !runner.isBlocked &&
    runner.suspect === undefined;
}

/** Moves equal shares of `queue` to the processes that can start a task. A crash suspect is sent alone. */
export function placeOnProcesses(
  processes: readonly Runner[],
  queue: Task[],
  now: number,
  limits: RunnerLimits,
): void {
  const { tasksPerThread, tasksPerRunner } = limits;
  const first = queue[0] as Task;
  const free = processes.filter((one) => suits(one, first, limits) && canStartTask(one, tasksPerThread));
  // Prefer processes that have run the program, and ready ones. But a crash suspect needs a new one.
  const rank = ({ program, isReady }: Runner) => (program === first.program ? 2 : 0) + Number(isReady);
  if (!first.isAlone) free.sort((a, b) => rank(a) - rank(b));
  for (let left = free.length; left > 0 && queue.length > 0; left--) {
    const runner = free[left - 1] as Runner; // the newest first; see `crash_attribution.ts`
    const suspect = queue.findIndex((task) => task.isAlone);
    if (suspect === 0 && runner.load > 0) continue;
    const count = Math.min(
      Math.ceil(queue.length / left),
      runner.room,
      runner.isIdle && runner.retiredLoad === 0
        ? Infinity
        : tasksPerThread - runner.load - runner.retiredLoad,
      tasksPerRunner - runner.taskCount,
      suspect < 0 ? Infinity : Math.max(suspect, 1),
    );
    for (const task of queue.splice(0, count)) runner.add(task, now);
  }
}
