/**
 * A scheduler's links to its workers and clients, one record for each.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import { CLIENT_REPORTS, type ClientReport } from "../../protocol/messages/streams/scheduler_client.ts";
import type { Address, ClientId } from "../../protocol/messages/types/common.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import {
  type ComputeTask,
  RESTART,
  type SchedulerCommand,
  WORKER_COMMANDS,
} from "../../protocol/messages/streams/scheduler_worker.ts";
import { BatchedSend, type Patience } from "../../comm/rpc/batched.ts";
import type { Backlogs } from "../../comm/rpc/fairness/backlog.ts";
import { patienceWith } from "../../comm/rpc/patience.ts";
import { splitting } from "../../comm/rpc/splitting.ts";
import { ReportPatience } from "../python/report_patience.ts";

const logger = getLogger("distributed.scheduler");

/** Returns the runtime of a peer. */
export function runtimeOfPeer({ peerInfo }: Pick<Comm, "peerInfo">): Runtime {
  return isPython(peerInfo) ? "python" : "deno";
}

/** A peer, and the stream of `Message`s to it. */
export interface Peer<Message> {
  /** The link on which it registered. */
  readonly comm: Comm;
  /** Sends messages to it. */
  readonly stream: BatchedSend<Message>;
}

/** A worker. */
export interface WorkerPeer extends Peer<SchedulerCommand> {
  /** Number of its heartbeats, which come over another link. */
  heartbeats: number;
}

/** A client. */
export interface ClientPeer extends Peer<ClientReport | StreamStart> {
  /** Proves that a sign of life is its own. */
  readonly secret: string;
  /** The link of its thread that gives signs of life while the program is busy. */
  pulse: Comm | undefined;
  /** Number of those signs of life. */
  pulses: number;
  /** Whether it is waited for if the link breaks. */
  readonly mayReturn: boolean;
  /** Says which reports wait for others; only clients of Python have one. */
  readonly patience: ReportPatience | undefined;
}

/** Creates the record of a client that registers on `comm`. Large reports to it are split. */
export function clientPeer(
  comm: Comm,
  clock: Clock,
  backlogs: Backlogs,
  secret: string,
  mayReturn: boolean,
): ClientPeer {
  const replace = splitting<ClientReport | StreamStart>(CLIENT_REPORTS, logLost);
  const patience = isPython(comm.peerInfo) ? new ReportPatience(clock) : undefined;
  const stream = new BatchedSend<ClientReport | StreamStart>(comm, { backlogs, replace, patience });
  return { comm, stream, secret, pulse: undefined, pulses: 0, mayReturn, patience };
}

/**
 * Creates the record of a worker that registers on `comm`. Large commands to it are split.
 *
 * @param onLostTask Called with a task that is too large for the worker, and with the reason.
 */
export function workerPeer(
  comm: Comm,
  clock: Clock,
  onLostTask: (command: ComputeTask, reason: string) => void,
): WorkerPeer {
  const replace = splitting<SchedulerCommand>(WORKER_COMMANDS, (command, error) => {
    if (command.op === "compute-task") onLostTask(command, error.message);
    else logLost(command, error);
  });
  const patience = workerPatience(runtimeOfPeer(comm), clock);
  return { comm, stream: new BatchedSend(comm, { replace, patience }), heartbeats: 0 };
}

/**
 * Only orders to free results wait for other messages; they have the field `quiet`. The others cancel a task,
 * or free a scattered value, which can't be given again before. Orders to Python's workers lack that field.
 */
export function workerPatience(runtime: Runtime, clock: Clock): Patience<SchedulerCommand> {
  const usual = patienceWith<SchedulerCommand>(WORKER_COMMANDS, clock);
  if (runtime === "python") return usual;
  return {
    clock,
    isPatient: (command) => command.op === "free-keys" ? command.quiet === true : usual.isPatient(command),
  };
}

function logLost({ op }: { readonly op: string }, error: Error): void {
  logger.error(`Cannot send "${op}": ${error.message}`);
}

/**
 * The registered peers. A peer that was replaced by another is not in it, although its stream may last for a
 * while.
 */
export class Peers {
  /** Workers by address. */
  readonly workers: Map<Address, WorkerPeer> = new TextMap();
  /** Clients by name. */
  readonly clients: Map<ClientId, ClientPeer> = new TextMap();

  /** Sends messages to a worker; ignored if it is not registered. */
  tellWorker(address: Address, commands: readonly SchedulerCommand[]): void {
    sendAll(this.workers.get(address)?.stream, commands);
  }

  /** Sends a worker at once what waits for other messages. Returns whether it is one of Python's. */
  hurry(address: Address): boolean {
    const peer = this.workers.get(address);
    if (peer === undefined || peer.stream.closed) return false;
    peer.stream.hurry();
    return isPython(peer.comm.peerInfo);
  }

  /** Whether a client is registered, and one of Python's. */
  isPythonClient(client: ClientId): boolean {
    const peer = this.clients.get(client);
    return peer !== undefined && isPython(peer.comm.peerInfo);
  }

  /**
   * Sends messages to a client; ignored if it is not registered. A client that reads slowly gets no results
   * in reports; it can fetch them later.
   */
  tellClient(client: ClientId, reports: readonly ClientReport[]): void {
    const peer = this.clients.get(client);
    const stream = peer?.stream;
    const own = peer === undefined || isPython(peer.comm.peerInfo) ? reports.map(forPython) : reports;
    sendAll(stream, stream?.isBehind === true ? own.map(withoutResult) : own);
  }

  /** Ends the link of a worker of this package, which registers again. */
  cutOff(address: Address): boolean {
    const peer = this.workers.get(address);
    if (peer === undefined || isPython(peer.comm.peerInfo)) return false;
    sendAll(peer.stream, [{ op: "close", reason: RESTART }]);
    void peer.stream.close();
    return true;
  }

  /** Says goodbye to all peers. Resolves when they have read it, or when `signal` is aborted. */
  async sayGoodbye(signal: AbortSignal | undefined): Promise<void> {
    for (const address of this.workers.keys()) {
      this.tellWorker(address, [{ op: "close", reason: "scheduler-close" }]);
    }
    for (const [client, { comm }] of this.clients) {
      // Python's would never look for the next scheduler if they were told.
      if (!isPython(comm.peerInfo)) this.tellClient(client, [{ op: "stream-closed" }]);
    }
    const streams = [...this.workers.values(), ...this.clients.values()].map(({ stream }) => stream);
    await Promise.all(streams.map((stream) => stream.close(signal)));
  }
}

function sendAll<Message>(stream: BatchedSend<Message> | undefined, messages: readonly Message[]): void {
  if (stream === undefined || stream.closed) return; // its end is being handled
  try {
    for (const message of messages) stream.send(message); // hot: per message
  } catch (error) {
    if (!(error instanceof CommClosed)) throw error; // too much waited: it was dropped and logged
  }
}

/** Returns a report with Dask's fields alone: Python's clients drop messages with others. */
function forPython(report: ClientReport): ClientReport {
  switch (report.op) {
    case "key-in-memory": {
      const { op, key, type } = report;
      return type instanceof Uint8Array ? { op, key, type } : { op, key };
    }
    case "task-erred": {
      const { blame: _, ...rest } = report;
      return rest;
    }
    default:
      return report;
  }
}

function withoutResult(report: ClientReport): ClientReport {
  if (report.op !== "key-in-memory" || report.result === undefined) return report;
  const { result: _, ...rest } = report;
  return rest;
}
