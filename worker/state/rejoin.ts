/** Compares this worker's results and tasks with the lists of a restarted scheduler. Not in Dask. */

import { StringMap, StringSet } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { interruptAtOnce } from "./cancelled_runs.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import type { Rejoin } from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";
import { sendLongRunning, sendTaskFinished } from "./transitions_execute.ts";

/** Keeps what the scheduler lists, releases everything else, and reports what is missing or has finished. */
export function rejoin(m: WorkerMachine, { held, runs, frees, stimulus_id }: Rejoin): void {
  m.frees = frees;
  m.reportedThreads = -1; // the scheduler has lost the last report
  const [results, runIds] = [new StringSet(held), new StringMap<Key, number>(runs)];
  // A result may belong to an earlier assignment than the latest, and must not be reported as the latest's.
  const isAssigned = (ts: TaskState) =>
    ts.state === State.MEMORY
      ? runIds.get(ts.key) === ts.finishedRunId
      : runIds.get(ts.key) === ts.runId && ts.isProcessing();
  for (const key of held) {
    if (m.tasks.get(key)?.state !== State.MEMORY) {
      m.instructions.push({ op: "release-worker-data", key, stimulus_id });
    }
  }
  for (const [key, run_id] of runs) {
    const ts = m.tasks.get(key);
    if (ts === undefined || !isAssigned(ts)) {
      m.instructions.push({ op: "reschedule", key, run_id, stimulus_id });
    } else if (ts.state === State.MEMORY) {
      ts.runId = run_id;
      sendTaskFinished(m, ts, null);
    } else if (ts.state === State.LONG_RUNNING) sendLongRunning(m, ts, null);
  }
  const dropped: TaskState[] = [];
  for (const ts of m.tasks.values()) {
    const isResult = ts.state === State.MEMORY && results.has(ts.key);
    const isComingInput = ts.state >= State.FETCH && ts.state <= State.MISSING &&
      ts.waiters.list.some(isAssigned);
    if (isResult || isComingInput || isAssigned(ts)) continue;
    m.note(ts, "rejoin");
    m.recommend(ts, State.RELEASED);
    if (ts.executingRunId !== null) dropped.push(ts);
  }
  // The scheduler is about to send many of these tasks again. Their old runs would then continue to the end,
  // however long that takes, only for the scheduler to discard the results.
  interruptAtOnce(m, dropped);
}
