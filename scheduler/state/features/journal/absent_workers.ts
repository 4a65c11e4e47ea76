/**
 * Handles the workers that a journal lists, until they rejoin the restarted scheduler.
 *
 * Such a worker counts as registered, with its listed results and tasks, but gets no new tasks. When it
 * rejoins, it is sent these lists. It drops everything else, and reports what it lacks in the usual messages.
 * So a result counts only if the journal and the worker agree, and a worker can claim nothing.
 */

import type { SchedulerCommand } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import { removeWorker } from "../../handlers/worker_membership.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { AddWorker } from "../../model/stimulus.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import type { CommandGate } from "./command_gate.ts";

/** Seconds that the listed workers have to rejoin. They try at least every two seconds. */
export const REJOIN_SECONDS = 30;

/** Maximum number of keys in one message. */
const KEYS_PER_MESSAGE = 1000;

/**
 * Replaces a restored worker's messages by the lists of what it should have.
 *
 * @param frees The count of freed keys with which the worker continues. A value that it received under an
 * earlier count may be dropped now, so the client has to scatter it again.
 */
export function listExpectations(m: SchedulerMachine, ws: WorkerState, frees: number): void {
  const send = (command: SchedulerCommand) => m.outbox.sendToWorker(ws, command);
  ws.frees = ws.doubtfulBefore = frees;
  ws.freeing.clear();
  const [held, assigned] = [[...ws.hasWhat], [...ws.processing]];
  for (let i = 0; i < held.length; i += KEYS_PER_MESSAGE) {
    send({ op: "still-held", keys: held.slice(i, i + KEYS_PER_MESSAGE).map(({ key }) => key) });
  }
  for (const ts of assigned) m.extensions.taskPlaced(m, ts, ws); // sends the functions
  for (let i = 0; i < assigned.length; i += KEYS_PER_MESSAGE) {
    const runs = assigned.slice(i, i + KEYS_PER_MESSAGE).map(({ key, runId }) => [key, runId] as const);
    send({ op: "still-assigned", runs });
  }
  send({ op: "rejoined", frees, programs: m.programs.map(m.ticketOf) });
}

/**
 * Lets an absent worker rejoin. Any other worker is refused, and must register as a new one.
 *
 * @param gate Undefined if the scheduler has no journal.
 */
export function rejoinWorker(
  m: SchedulerMachine,
  { ask, worker }: AddWorker,
  gate: CommandGate | undefined,
): void {
  const ws = m.workers.get(worker.address);
  const isSame = ws?.info.server_id === worker.server_id && ws?.info.owner === (worker.owner ?? null);
  if (gate === undefined || ws === undefined || ws.backlog === null || !isSame) {
    return m.answer(ask, {
      op: "add-worker",
      refusal: "the scheduler does not expect this worker to rejoin: it has removed the worker, or was " +
        "started without its earlier journal",
    });
  }
  gate.add(ws, ws.backlog);
  ws.backlog = null;
  ws.lastSeen = m.now;
  m.answer(ask, { op: "add-worker" });
  m.emit({ event: "worker-added", worker: ws.address, name: ws.name });
}

/** Returns the workers that have not rejoined yet. */
export function absentWorkers(m: SchedulerMachine): WorkerState[] {
  return m.workers.values().filter(({ backlog }) => backlog !== null).toArray();
}

/**
 * Returns the absent workers whose address or name a new worker takes. If one of them is not the new worker's
 * to remove, refuses the new worker, and returns undefined.
 */
export function replacedWorkers(
  m: SchedulerMachine,
  { ask, worker }: AddWorker,
  rejoinDeadline: number,
): WorkerState[] | undefined {
  const replaced = [...new Set([m.workers.get(worker.address), m.workersByName.named(worker.name)])]
    .filter((ws): ws is WorkerState => ws !== undefined && ws.backlog !== null);
  const foreign = replaced.find(({ info: { owner = null } }) => owner !== null && owner !== worker.owner);
  if (foreign === undefined) return replaced;
  const [what, value] = foreign.address === worker.address
    ? ["address", worker.address]
    : ["name", worker.name];
  const seconds = Math.max(Math.ceil(rejoinDeadline - m.now), 1);
  m.answer(ask, {
    op: "add-worker",
    refusal:
      `${what} taken, ${value}: a worker that registered with another certificate has it, and may still ` +
      `rejoin after the scheduler's restart. Choose another ${what}, or wait ${seconds} s if that worker is gone`,
  });
  return undefined;
}

/** Removes a worker that will not rejoin. Its tasks are not blamed, since nobody saw how it ended. */
export function removeAbsent(m: SchedulerMachine, ws: WorkerState, now: number): Afterwards {
  m.begin(`worker-absent-${now}`, now);
  return removeWorker(m, ws, { expected: true, departure: "absent", close: false });
}
