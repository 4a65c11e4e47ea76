/**
 * Finds stuck tasks and runners by periodic polls. The state of a thread's tasks is visible in shared memory.
 * That of a process's tasks is not, so the supervisor asks for them back, and sees what it gets.
 *
 * Time is counted in polls, so that a worker that was suspended does not mistake its runners for stuck.
 */

import { SlotState } from "../channel/slots.ts";
import type { Observation } from "./events.ts";
import type { Runner, Task } from "./records.ts";

/** Milliseconds between polls. */
export const POLL_MS = { thread: 1000, process: 100 } as const;

/** Number of polls after which a thread that neither reports nor runs anything is replaced. */
const THREAD_UNRESPONSIVE_POLLS = 5;
/** Number of polls without progress after which a process's finished tasks are taken back and rerun. */
const RERUN_POLLS = 10;
/** Number of polls after which a blocked process that has no tasks is killed. */
const PROCESS_UNRESPONSIVE_POLLS = 50;
/**
 * Number of polls after which a process that is still starting is killed. Task time-outs don't cover that.
 */
const START_POLLS = 1200;

/** Why a runner is unresponsive, after its name in a message. */
export const BLOCKED = "is blocked and starts no task, perhaps because of a timer that a task left behind";

/**
 * Polls a thread. Returns the finished tasks whose outcomes are stuck behind a synchronous call, or
 * `"unresponsive"` if no task is running and the thread has long sent nothing. A seceded task counts as
 * running, and may stay silent indefinitely.
 */
export function pollThread(
  thread: Runner,
  { states = [], reportCount = 0 }: Observation,
): Task[] | "unresponsive" {
  const { watch } = thread;
  const firstSlot = thread.tasks.first?.slot ?? -1;
  // A thread whose slots are all withdrawn gets no task, so it counts as if it had one.
  const hasWork = firstSlot >= 0 || (thread.isBlocked && thread.room === 0);
  const isSilent = hasWork && firstSlot === watch.firstSlot && reportCount === watch.progress;
  watch.firstSlot = firstSlot;
  watch.progress = reportCount;
  watch.stuckPolls = isSilent ? watch.stuckPolls + 1 : 0;
  if (!isSilent) return [];
  const finished: Task[] = [];
  let runsSeceded = false;
  for (const task of thread.tasks) {
    const state = states[task.slot];
    if (task.hasSeceded) {
      runsSeceded ||= state === SlotState.begun;
    } else if (state === SlotState.queued) {
      thread.isOccupied = runsSeceded;
      break;
    } else if (state === SlotState.begun) {
      return finished;
    } else {
      finished.push(task);
    }
  }
  if (runsSeceded) watch.stuckPolls = 0;
  return thread.isReady && watch.stuckPolls >= THREAD_UNRESPONSIVE_POLLS ? "unresponsive" : [];
}

/**
 * Polls a process for tasks that wait behind a long one. Returns which tasks to take back: the queued ones if
 * none has finished since the last poll, and later also finished ones whose outcomes are stuck.
 */
export function stalledTasks(runner: Runner, { isReceiving }: Observation): "none" | "queued" | "finished" {
  // Take nothing back if the process is still starting, is still receiving a batch, or has only ever had
  // one task. No other task is delaying its tasks then, so they would wait just as long in the next
  // process, and might never run.
  if (!runner.isReady || isReceiving || runner.taskCount === 1) return "none";
  const { watch, tasks, progressAt } = runner;
  watch.silentPolls = tasks.size > 0 && progressAt === watch.progress ? watch.silentPolls + 1 : 0;
  watch.progress = progressAt;
  const polls = watch.silentPolls / (runner.next?.backOff ?? 1);
  if (polls === RERUN_POLLS) return "finished";
  return polls === 1 && tasks.size > 1 ? "queued" : "none";
}

/**
 * Polls a process for a hang. Returns why it must be killed, if it hangs at start-up, or stays blocked
 * although it has no tasks, which means that code left running by a task is blocking it.
 */
export function faultOfProcess({ watch, isReady, isIdle, isBlocked }: Runner): string | undefined {
  watch.stuckPolls = !isReady || (isIdle && isBlocked) ? watch.stuckPolls + 1 : 0;
  if (!isReady) return watch.stuckPolls === START_POLLS ? "its process hung during start-up" : undefined;
  return watch.stuckPolls === PROCESS_UNRESPONSIVE_POLLS ? `its process ${BLOCKED}` : undefined;
}
