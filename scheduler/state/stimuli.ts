/**
 * Dispatches each stimulus to its handler. Handlers only recommend transitions. `scheduler_state.ts` runs the
 * transitions, and then the callback that the handler returned, if any.
 */

import { assert, unreachable } from "../../internal/assert.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { clientAway, resumeClient } from "./features/disconnected_clients/disconnected_clients.ts";
import type { ClientState } from "./model/client_state.ts";
import * as clients from "./handlers/client_stimuli.ts";
import { readsChecked } from "./features/changed_results/changed_results.ts";
import { needKeys } from "./transitions/lost_results.ts";
import { setAhead } from "./handlers/clock_jumps.ts";
import { dropData, updateData } from "./handlers/scattered_data.ts";
import { updateGraph } from "./handlers/graph.ts";
import { handleUnreachable } from "./features/reachability/unreachable_inputs.ts";
import type { Afterwards, SchedulerMachine } from "./model/scheduler_machine.ts";
import { addWorker, heartbeatInterval, heartbeatWorker, removeWorker } from "./handlers/worker_membership.ts";
import { cancelAll } from "./handlers/restart.ts";
import { retire } from "./features/retirement/retirements.ts";
import { failGraph, updatePythonGraph } from "./handlers/python_graph.ts";
import { noteGraphs } from "./features/stalls/unrunnable_tasks.ts";
import type { ClientMessage, JournalStimulus, SchedulerStimulus } from "./model/stimulus.ts";
import { waitForWorkers, waitUntilFreed } from "./features/timeouts/worker_waits.ts";
import { mustPause } from "./handlers/expired_workers.ts";
import { changeStatus, loseCopy, refuseTask } from "./handlers/worker_stimuli.ts";

/** All stimuli except message batches, those of the journal, and {@linkcode Tick}. */
export type SingleStimulus = Exclude<
  SchedulerStimulus,
  JournalStimulus | { readonly op: "client-messages" | "worker-messages" | "tick" }
>;

/** Handles a stimulus. */
export function handleStimulus(m: SchedulerMachine, stimulus: SingleStimulus, now: number): Afterwards {
  switch (stimulus.op) {
    case "add-client":
      m.begin(`add-client-${now}`, now);
      return clients.registerClient(m, stimulus);
    case "remove-client":
      m.begin(`remove-client-${now}`, now);
      return clients.removeClient(m, stimulus.client, stimulus.saidGoodbye);
    case "client-away":
      m.begin(`client-away-${now}`, now);
      return clientAway(m, stimulus);
    case "resume-client":
      m.begin(`resume-client-${now}`, now);
      return resumeClient(m, stimulus);
    case "add-worker":
      m.begin(`add-worker-${now}`, now);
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
      if (ws !== undefined && mustPause(m, ws)) changeStatus(m, ws, "paused");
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
      for (const key of stimulus.keys) if (!ws.handedOver.has(key)) loseCopy(m, ws, key);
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
      return cancelAll(m);
    case "unsendable":
      m.begin(`unsendable-${now}`, now);
      return refuseTask(m, stimulus);
    case "retry":
      m.begin(`stimulus-retry-${now}`, now);
      return clients.retryKeys(m, stimulus);
    case "retire":
      m.begin(stimulus.stimulusId, now);
      return retire(m, stimulus);
    case "wait-for-workers":
      return waitForWorkers(m, stimulus, now);
    case "wait-until-freed":
      return waitUntilFreed(m, stimulus, now);
    case "request":
      m.begin(`${stimulus.request.op}-${now}`, now);
      return m.extensions.ask(m, stimulus.request, stimulus.ask);
    case "clock-ahead":
      return setAhead(m, stimulus.seconds);
    case "graphs-wait":
      return noteGraphs(m, stimulus);
    case "making-graphs": {
      const ws = m.workers.get(stimulus.worker);
      if (ws !== undefined) ws.isMakingGraphs = stimulus.isMaking;
      return;
    }
    case "forget":
      m.waits.delete(stimulus.ask);
      m.freeWaits.delete(stimulus.ask);
      m.begin(`forget-${now}`, now);
      m.journal?.requestEnded(stimulus.ask);
      return m.requests.forget(stimulus.ask);
    default:
      return unreachable(stimulus);
  }
}

/** Handles a client's message. */
export function handleClient(m: SchedulerMachine, cs: ClientState, message: ClientMessage): Afterwards {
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
      return readsChecked(m, cs, message);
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
    case "close-client":
      return clients.removeClient(m, cs.id, true);
    case "close-stream":
      return;
    default:
      return m.extensions.handle(m, cs, message);
  }
}

/** Maximum length of a stimulus id, in characters. Ids from Deno workers have about fifty. */
const STIMULUS_ID_LENGTH_MAX = 256;

/**
 * Returns the stimulus id of a message. Its length is limited, because stories keep it after the task is
 * forgotten.
 */
export function causeOf(message: WorkerStreamMessage): string {
  const cause: unknown = "stimulus_id" in message ? message.stimulus_id : undefined;
  return typeof cause === "string" && cause.length <= STIMULUS_ID_LENGTH_MAX ? cause : message.op;
}
