/**
 * Routes each stimulus and message to its handler, in the core or in a feature. A handler only recommends
 * transitions. `settle` runs them, and then the callback that the handler returned, if any.
 */

import { assert, unreachable } from "../../internal/assert.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Features } from "./features/features.ts";
import { fetchFailed, handleUnreachable, refreshWhoHas } from "./features/reachability/fetch_failures.ts";
import { mustPause, noteCertificate } from "./handlers/expired_workers.ts";
import { updateGraph } from "./handlers/graph.ts";
import { failGraph, noteGraphs, updatePythonGraph } from "./handlers/python_graph.ts";
import { checkData, dropData, updateData } from "./handlers/scattered_data.ts";
import { addWorker, heartbeatInterval, heartbeatWorker, removeWorker } from "./handlers/worker_membership.ts";
import type { ClientState } from "./model/records/client_state.ts";
import type { Afterwards, SchedulerMachine } from "./model/scheduler_machine.ts";
import type {
  ClientMessage,
  ClientMessages,
  SchedulerStimulus,
  Tick,
  WorkerMessages,
} from "./model/stimulus.ts";
import type { WorkerState } from "./model/records/worker_state.ts";
import { needKeys } from "./transitions/lost_results.ts";
import { runTransitions, settle } from "./transitions/transitions.ts";
import * as clients from "./handlers/client_stimuli.ts";
import * as workers from "./handlers/worker_stimuli.ts";

/** Handles a stimulus, and runs the transitions that follow from it. */
export function applyStimulus(m: SchedulerMachine<Features>, stimulus: SchedulerStimulus, now: number): void {
  if (stimulus.op === "worker-messages") {
    const ws = m.workers.get(stimulus.worker);
    if (ws === undefined) return;
    const last = stimulus.messages.at(-1);
    for (const message of stimulus.messages) { // hot: per task
      ws.lastSeen = now;
      m.begin(stimulusIdOf(message), now);
      handleWorker(m, ws, message);
      // After a result in the middle of a batch, only run the transitions. Queued tasks are sent once after
      // consecutive results, which is faster than after each result.
      if (message.op === "task-finished" && message !== last) runTransitions(m);
      else settle(m);
    }
  } else if (stimulus.op === "client-messages") {
    m.clientBatches++;
    for (const message of clients.joinCancellations(stimulus.messages)) {
      const cs = m.clients.get(stimulus.client);
      if (cs === undefined) return;
      cs.lastSeen = now;
      m.begin(`${message.op}-${m.clientBatches}`, now);
      settle(m, handleClient(m, cs, message));
    }
  } else if (stimulus.op !== "tick") settle(m, handleStimulus(m, stimulus, now));
}

type SingleStimulus = Exclude<SchedulerStimulus, ClientMessages | WorkerMessages | Tick>;

/** Handles a stimulus that is not a batch of messages. */
export function handleStimulus(
  m: SchedulerMachine<Features>,
  stimulus: SingleStimulus,
  now: number,
): Afterwards {
  const { disconnectedClients, journal, retirements, workerWaits } = m.features;
  switch (stimulus.op) {
    case "add-client":
      m.begin(`add-client-${now}`, now);
      return clients.registerClient(m, stimulus);
    case "remove-client":
      m.begin(`remove-client-${now}`, now);
      return clients.removeClient(m, stimulus.client, stimulus.closedGracefully);
    case "client-disconnected":
      m.begin(`client-disconnected-${now}`, now);
      return disconnectedClients.disconnect(stimulus.client);
    case "resume-client":
      m.begin(`resume-client-${now}`, now);
      return disconnectedClients.resume(stimulus);
    case "add-worker":
      if (stimulus.isRejoining === true) {
        m.begin(`rejoin-worker-${now}`, now);
        return journal.rejoin(stimulus);
      }
      m.begin(`add-worker-${now}`, now);
      if (!journal.makeRoomFor(stimulus)) return;
      m.begin(`add-worker-${now}`, now); // making room is a stimulus of its own
      return addWorker(m, stimulus);
    case "remove-worker": {
      const ws = m.workers.get(stimulus.worker);
      if (ws === undefined) return;
      m.begin(stimulus.stimulusId, now);
      return removeWorker(m, ws, stimulus);
    }
    case "heartbeat": {
      m.begin(`heartbeat-${now}`, now);
      m.answer(stimulus.ask, { op: "heartbeat", reply: heartbeatWorker(m, stimulus) });
      const ws = m.workers.get(stimulus.worker);
      if (ws !== undefined && mustPause(m, ws)) workers.changeStatus(m, ws, "paused");
      return;
    }
    case "unwanted-data":
      m.begin(`unwanted-data-${now}`, now);
      return dropData(m, stimulus);
    case "lacking": {
      const ws = m.workers.get(stimulus.worker);
      if (ws === undefined) return;
      m.begin(`gather-lacking-${now}`, now);
      m.emit({ event: "worker-lacking", worker: ws.address, count: stimulus.keys.length });
      // Keep the replicas that the scheduler is still sending to this worker (`handedOver`). The failed
      // gather request may have reached the worker before they did.
      for (const key of stimulus.keys) if (!ws.handedOver.has(key)) workers.loseCopy(m, ws, key);
      return;
    }
    case "unreachable": {
      const ws = m.workers.get(stimulus.worker);
      if (ws === undefined) return;
      m.begin(`gather-unreachable-${now}`, now);
      return handleUnreachable(m, ws, stimulus);
    }
    case "cancel-all":
      m.begin(stimulus.stimulusId, now);
      return clients.cancelAll(m);
    case "unsendable":
      m.begin(`unsendable-${now}`, now);
      return workers.refuseTask(m, stimulus);
    case "retry":
      m.begin(`stimulus-retry-${now}`, now);
      return clients.retryKeys(m, stimulus);
    case "retire":
      m.begin(stimulus.stimulusId, now);
      return retirements.retire(stimulus);
    case "wait-for-workers":
      return workerWaits.waitForWorkers(stimulus, now);
    case "wait-until-freed":
      return workerWaits.waitUntilFreed(stimulus, now);
    case "request":
      m.begin(`${stimulus.request.op}-${now}`, now);
      if (journal.admits(stimulus)) m.extensions.ask(m, stimulus.request, stimulus.ask);
      return;
    case "clock-ahead":
      assert(stimulus.seconds > 0, "A forward clock jump must be positive");
      return m.setBack(-stimulus.seconds);
    case "graphs-wait":
      return noteGraphs(m, stimulus);
    case "making-graphs": {
      const ws = m.workers.get(stimulus.worker);
      if (ws !== undefined) ws.isMakingGraphs = stimulus.isMaking;
      return;
    }
    case "forget":
      workerWaits.forget(stimulus.ask);
      m.begin(`forget-${now}`, now);
      m.journal?.requestEnded(stimulus.ask);
      return m.requests.forget(stimulus.ask);
    case "open-journal":
      m.begin(`open-journal-${now}`, now);
      return journal.open(stimulus);
    case "commit-ended":
      m.begin(`commit-${now}`, now);
      return journal.commitEnded(stimulus.failure);
    case "wait-for-commit":
      return journal.answerAfterCommit(stimulus.ask);
    case "fact-changed":
      return m.journal?.record(stimulus.change.kind, stimulus.change.id, stimulus.change.value);
    case "python-refused":
      m.features.pythonRefusal.current = stimulus.refusal;
      return;
    case "close-journal":
      return journal.close(stimulus.keepsPeers);
    default:
      return unreachable(stimulus);
  }
}

/** Handles a client's message. */
export function handleClient(
  m: SchedulerMachine<Features>,
  cs: ClientState,
  message: ClientMessage,
): Afterwards {
  assert(!cs.hasLeft, "Received a message from a removed client");
  const { number, more } = message as { readonly number?: number; readonly more?: boolean };
  if (number !== undefined) m.journal?.clientChanged(cs);
  if (number !== undefined && message.op !== "cancel-keys") {
    cs.lastHandled = number;
    if (more !== true) cs.lastComplete = number;
  }
  switch (message.op) {
    case "update-graph":
      return updateGraph(m, cs, message);
    case "python-graph":
      return updatePythonGraph(m, cs, message);
    case "failed-graph":
      return failGraph(m, cs, message);
    case "update-data":
      return updateData(m, cs, message);
    case "client-desires-keys":
      return clients.desireKeys(m, cs, message.keys);
    case "client-releases-keys":
      return clients.releaseKeys(m, cs, message.keys, cs.reportsReads && message.read !== true);
    case "client-needs-keys":
      return needKeys(m, cs, message.keys);
    case "reads-checked":
      return m.features.changedResults.readsChecked(cs, message);
    case "cancel-keys":
      return clients.cancelKeys(m, cs, message);
    case "report-key":
      return clients.reportKey(m, cs, message.key);
    case "heartbeat-client":
      m.journal?.hurry(cs); // a client sends a heartbeat when it waits for an acknowledgement
      return m.outbox.sendToClient(cs, {
        op: "adjust-heartbeat-interval",
        interval: heartbeatInterval(m.clients.size) * 10,
      });
    case "exit-code":
      return m.features.jobs.noteExitCode(cs, message.code);
    case "close-client":
      return clients.removeClient(m, cs.id, true);
    case "close-stream":
      return;
    default:
      return m.extensions.handle(m, cs, message);
  }
}

/** Handles a message from a registered worker. */
export function handleWorker(
  m: SchedulerMachine<Features>,
  ws: WorkerState,
  message: WorkerStreamMessage,
): void {
  assert(!ws.hasLeft, "Received a message from a removed worker");
  switch (message.op) {
    case "task-finished":
      return workers.taskFinished(m, ws, message);
    case "task-erred":
      return workers.taskErred(m, ws, message);
    case "add-keys":
      return workers.addKeys(m, ws, message);
    case "check-data":
      return checkData(m, ws, message.keys);
    case "release-worker-data":
      return workers.releaseWorkerData(m, ws, message);
    case "reschedule":
      return workers.reschedule(m, ws, message);
    case "steal-response":
      return workers.stealResponse(m, ws, message);
    case "long-running":
      return workers.longRunning(m, ws, message);
    case "request-refresh-who-has":
      return refreshWhoHas(m, ws, message.keys, false);
    case "fetch-failed":
      return fetchFailed(m, ws, message);
    case "worker-status-change": {
      noteCertificate(m, ws, message);
      const status = ws.isExpired && message.status === "running" ? "paused" : message.status;
      if (!m.features.retirements.postponesStatus(ws, status)) workers.changeStatus(m, ws, status);
      return;
    }
    case "worker-threads":
      return workers.changeThreads(m, ws, message.nthreads);
    case "log-event":
      return workers.logEvent(m, ws, message);
    case "rows-counted":
      return m.features.jobs.rowsCounted(ws, message);
    case "permits-used":
      return m.features.limiters.permitsUsed(ws, message);
    case "retry-after":
      return m.features.holdBack.retryAfter(ws, message);
    case "pending-work":
      return m.extensions.pendingWorkChanged(m, ws, message);
    case "job-programs":
      return m.extensions.programsListed(m, ws, message);
    case "task-output":
    case "program-output":
      return m.extensions.outputArrived(m, ws, message);
    case "keep-alive":
    case "close-stream":
      return;
    default:
      return unreachable(message);
  }
}

/** Maximum length of a stimulus id, in characters. Ids from Deno workers have about fifty. */
const STIMULUS_ID_LENGTH_MAX = 256;

/**
 * Returns the stimulus id of a message. Its length is limited, because stories keep it after the task is
 * forgotten.
 */
function stimulusIdOf(message: WorkerStreamMessage): string {
  const cause: unknown = "stimulus_id" in message ? message.stimulus_id : undefined;
  return typeof cause === "string" && cause.length <= STIMULUS_ID_LENGTH_MAX ? cause : message.op;
}
