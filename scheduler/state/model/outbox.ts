/**
 * Collects the state machine's outgoing messages, in order for each recipient. The scheduler's I/O layer
 * sends them.
 */

import { assert } from "../../../internal/assert.ts";
import type { CancelledKeys, ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { FreeKeys, SchedulerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { ClientState } from "./records/client_state.ts";
import type { Effects } from "./effects.ts";
import type { WorkerState } from "./records/worker_state.ts";

/** Shared empty list of messages or recipients. */
const NOTHING: never[] = [];

/**
 * Dummy task key for a `steal-request` that finds out how many orders to free keys a worker has processed.
 * The worker never confirms an order that finds nothing to free, but it always answers a `steal-request`, in
 * order. Its answer echoes the request's stimulus id, which is the number of orders that were sent before the
 * request.
 */
export const COUNT_OF_FREES = "(count of orders to free)" as Key;

/** Appends an item and returns the list. An empty list is replaced, because `push` would over-allocate. */
function added<Item>(list: Item[], item: Item): Item[] { // hot: per task
  if (list.length === 0) return [item];
  list.push(item);
  return list;
}

/** Returns true if it takes over sending a worker's messages. */
type KeepsCommands = (ws: WorkerState, commands: readonly SchedulerCommand[]) => boolean;

/** Collects outgoing messages until the scheduler's I/O layer takes them. */
export class Outbox {
  #workers: WorkerState[] = NOTHING;
  #clients: ClientState[] = NOTHING;

  /** Adds a message to a worker. */
  sendToWorker(ws: WorkerState, command: SchedulerCommand): void {
    assert(!ws.hasLeft, "Cannot send a message to a removed worker");
    if (ws.outbox.length === 0) this.#workers = added(this.#workers, ws);
    ws.outbox = added(ws.outbox, command);
  }

  /**
   * Adds a message to a client. If the client is disconnected, the message is dropped, because the client is
   * sent the status of its keys when it reconnects (`disconnected_clients.ts`).
   */
  sendToClient(cs: ClientState, report: ClientReport): void { // hot: per task
    assert(!cs.hasLeft, "Cannot send a message to a removed client");
    if (cs.reconnectDeadline !== null) return;
    this.confirm(cs);
    if (cs.outbox.length === 0) this.#clients = added(this.#clients, cs);
    cs.outbox = added(cs.outbox, report);
  }

  /** Acknowledges a client's handled messages, unless that was already done. */
  confirm(cs: ClientState): void { // hot: per task
    if (cs.lastAcknowledged === cs.lastHandled) return;
    cs.lastAcknowledged = cs.lastHandled;
    this.sendToClient(cs, { op: "heard", number: cs.lastHandled });
  }

  /**
   * Tells a worker to free a key. Consecutive keys of one stimulus share a message.
   *
   * @param isQuiet See {@linkcode FreeKeys.quiet}.
   */
  freeKey(ws: WorkerState, key: Key, stimulusId: string, isQuiet = false): void { // hot: per task
    ws.frees++;
    const last = ws.outbox.at(-1);
    if (last?.op === "free-keys" && last.stimulus_id === stimulusId && (last.quiet === true) === isQuiet) {
      (last as FreeKeys & { readonly keys: Key[] }).keys.push(key);
    } else if (isQuiet) {
      this.sendToWorker(ws, { op: "free-keys", keys: [key], stimulus_id: stimulusId, quiet: true });
    } else {
      this.sendToWorker(ws, { op: "free-keys", keys: [key], stimulus_id: stimulusId });
    }
  }

  /**
   * Tells a client that a key will never be computed. Consecutive keys with the same reason share a message.
   */
  cancelKey(cs: ClientState, key: Key, reason: string): void {
    this.confirm(cs);
    const last = cs.outbox.at(-1);
    if (last !== undefined && last.op === "cancelled-keys" && last.reason === reason) {
      (last as CancelledKeys & { readonly keys: Key[] }).keys.push(key);
    } else {
      this.sendToClient(cs, { op: "cancelled-keys", keys: [key], reason });
    }
  }

  /** Returns the collected messages, except those that `keeps` takes over, and clears them. */
  take(keeps?: KeepsCommands): Pick<Effects, "toWorker" | "toClient"> { // hot: per batch
    return { toWorker: this.#takeCommands(keeps), toClient: this.#takeReports() };
  }

  #takeCommands(keeps: KeepsCommands | undefined): Effects["toWorker"] {
    const workers = this.#workers;
    if (workers.length === 0) return NOTHING;
    this.#workers = NOTHING;
    const taken = workers.map(takeCommands);
    return keeps === undefined ? taken : taken.filter((one, i) => !keeps(workers[i] as WorkerState, one[1]));
  }

  #takeReports(): Effects["toClient"] {
    if (this.#clients.length === 0) return NOTHING;
    const taken = this.#clients.map(takeReports);
    this.#clients = NOTHING;
    return taken;
  }
}

function takeCommands(ws: WorkerState): [Address, SchedulerCommand[]] {
  assert(ws.outbox.length > 0, "A worker is listed in the outbox, but has no messages");
  const commands = ws.outbox;
  if (ws.needsFreeCount) {
    commands.push({ op: "steal-request", key: COUNT_OF_FREES, stimulus_id: `${ws.frees}` });
  }
  ws.needsFreeCount = false;
  ws.outbox = NOTHING;
  return [ws.address, commands];
}

function takeReports(cs: ClientState): [ClientId, ClientReport[]] {
  assert(cs.outbox.length > 0, "A client is listed in the outbox, but has no messages");
  const reports = cs.outbox;
  cs.outbox = NOTHING;
  return [cs.id, reports];
}
