/**
 * Messages that the shell sends for the state machine, in order for each receiver.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { CancelledKeys, ClientReport } from "../../../protocol/messages/streams/scheduler_client.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { FreeKeys, SchedulerCommand } from "../../../protocol/messages/streams/scheduler_worker.ts";
import type { ClientState } from "./client_state.ts";
import type { Effects } from "./effects.ts";
import type { WorkerState } from "./worker_state.ts";

/** No messages, and nobody who has any. */
const NOTHING: never[] = [];

/**
 * Key of a `steal-request` that is about no task. A worker never confirms an order that finds
 * nothing to free, but it answers this in turn, with its id: the number of orders before it.
 */
export const COUNT_OF_FREES = "(count of orders to free)" as Key;

/** Returns a list with one more at its end. The first makes a new list: `push` would take room for many. */
function added<Item>(list: Item[], item: Item): Item[] { // hot: per task
  if (list.length === 0) return [item];
  list.push(item);
  return list;
}

/** Collects messages until the shell takes them. */
export class OutboxBuilder {
  #workers: WorkerState[] = NOTHING;
  #clients: ClientState[] = NOTHING;

  /** Adds a message to a worker. */
  tellWorker(ws: WorkerState, command: SchedulerCommand): void {
    assert(!ws.hasLeft, "A worker is told something after it has left");
    if (ws.outbox.length === 0) this.#workers = added(this.#workers, ws);
    ws.outbox = added(ws.outbox, command);
  }

  /** Adds a message to a client. One that is away is told what it wants when it is back (`away.ts`). */
  tellClient(cs: ClientState, report: ClientReport): void { // hot: per task
    assert(!cs.hasLeft, "A client is told something after it has left");
    if (cs.awayUntil !== null) return;
    this.confirm(cs);
    if (cs.outbox.length === 0) this.#clients = added(this.#clients, cs);
    cs.outbox = added(cs.outbox, report);
  }

  /** Tells a client which of its messages were handled, unless it knows. */
  confirm(cs: ClientState): void { // hot: per task
    if (cs.told === cs.heard) return;
    cs.told = cs.heard;
    this.tellClient(cs, { op: "heard", number: cs.heard });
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
      this.tellWorker(ws, { op: "free-keys", keys: [key], stimulus_id: stimulusId, quiet: true });
    } else {
      this.tellWorker(ws, { op: "free-keys", keys: [key], stimulus_id: stimulusId });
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
      this.tellClient(cs, { op: "cancelled-keys", keys: [key], reason });
    }
  }

  /** Returns the collected messages, and clears them. */
  take(): Pick<Effects, "toWorker" | "toClient"> { // hot: per batch
    return { toWorker: this.#takeCommands(), toClient: this.#takeReports() };
  }

  #takeCommands(): Effects["toWorker"] {
    if (this.#workers.length === 0) return NOTHING;
    const taken = this.#workers.map(takeCommands);
    this.#workers = NOTHING;
    return taken;
  }

  #takeReports(): Effects["toClient"] {
    if (this.#clients.length === 0) return NOTHING;
    const taken = this.#clients.map(takeReports);
    this.#clients = NOTHING;
    return taken;
  }
}

function takeCommands(ws: WorkerState): [Address, SchedulerCommand[]] {
  assert(ws.outbox.length > 0, "A worker is said to have messages, and has none");
  const commands = ws.outbox;
  if (ws.isToCountFrees) {
    commands.push({ op: "steal-request", key: COUNT_OF_FREES, stimulus_id: `${ws.frees}` });
  }
  ws.isToCountFrees = false;
  ws.outbox = NOTHING;
  return [ws.address, commands];
}

function takeReports(cs: ClientState): [ClientId, ClientReport[]] {
  assert(cs.outbox.length > 0, "A client is said to have messages, and has none");
  const reports = cs.outbox;
  cs.outbox = NOTHING;
  return [cs.id, reports];
}
