/**
 * Dispatches each stimulus to its handler, then runs the recommended transitions. New tasks and transfers
 * start only after the whole batch; see `worker_state.ts`.
 */

import { unreachable } from "../../internal/assert.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { tick } from "./timers.ts";
import {
  changeThreads,
  executeFailure,
  executeReschedule,
  executeSuccess,
  executionWithdrawn,
  secede,
} from "./execution_stimuli.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import {
  acquireReplicas,
  cancelCompute,
  computeTask,
  dropResult,
  freeKeys,
  pause,
  recallTasks,
  removeReplicas,
  removeWorker,
  stealRequest,
  unpause,
} from "./scheduler_stimuli.ts";
import type { ExecuteSuccess, Stimulus } from "./stimulus.ts";
import { State, type TaskState } from "./task_state.ts";
import { executionAge } from "./task_timeouts.ts";
import {
  gatherBusy,
  gatherFailure,
  gatherNetworkFailure,
  gatherSuccess,
  updateData,
} from "./transfer_stimuli.ts";
import { runTransitions } from "./transitions.ts";
import { rejoin } from "./rejoin.ts";

/** Handles one stimulus. */
export function handleStimulus(m: WorkerMachine, stimulus: Stimulus): void { // hot: per task
  m.stimulusId = stimulus.stimulus_id;
  m.addedKeys = null;
  m.isQuiet = stimulus.op === "free-keys" && stimulus.quiet === true;
  if (stimulus.op === "execute-success") {
    const ts = executeSuccess(m, stimulus);
    runTransitions(m);
    return dropUnwanted(m, ts.key, ts);
  }
  recommend(m, stimulus);
  runTransitions(m);
  if (stimulus.op === "gather-success" || stimulus.op === "update-data") {
    for (const key of stimulus.data.keys()) dropUnwanted(m, key, m.tasks.get(key));
  }
}

/** Deletes a result that was not accepted. The driver stores results before it passes in the stimulus. */
function dropUnwanted(m: WorkerMachine, key: Key, ts: TaskState | undefined): void {
  if (ts?.state !== State.MEMORY) m.instructions.push({ op: "drop-data", key });
}

function recommend(m: WorkerMachine, stimulus: Exclude<Stimulus, ExecuteSuccess>): void { // hot: per task
  switch (stimulus.op) {
    case "compute-task":
      return computeTask(m, stimulus);
    case "execute-failure":
      return executeFailure(m, stimulus);
    case "execute-reschedule":
      return executeReschedule(m, stimulus);
    case "execution-withdrawn":
      return executionWithdrawn(m, stimulus);
    case "execution-age":
      return executionAge(m, stimulus);
    case "free-keys":
      return freeKeys(m, stimulus);
    case "gather-success":
      return gatherSuccess(m, stimulus);
    case "update-data":
      return updateData(m, stimulus);
    case "gather-busy":
      return gatherBusy(m, stimulus.worker);
    case "gather-network-failure":
      return gatherNetworkFailure(m, stimulus);
    case "gather-failure":
      return gatherFailure(m, stimulus);
    case "remove-replicas":
      return removeReplicas(m, stimulus);
    case "result-lost":
      return dropResult(m, stimulus.key);
    case "acquire-replicas":
      return acquireReplicas(m, stimulus);
    case "refresh-who-has":
      return m.updateWhoHas(stimulus.who_has);
    case "remove-worker":
      return removeWorker(m, stimulus.worker);
    case "recall-tasks":
      return recallTasks(m, stimulus);
    case "steal-request":
      return stealRequest(m, stimulus);
    case "cancel-compute":
      return cancelCompute(m, stimulus);
    case "secede":
      return secede(m, stimulus);
    case "threads-changed":
      return changeThreads(m, stimulus);
    case "rejoin":
      return rejoin(m, stimulus);
    case "pause":
      return pause(m);
    case "unpause":
      return unpause(m);
    case "tick":
      return tick(m);
    default:
      return unreachable(stimulus);
  }
}
