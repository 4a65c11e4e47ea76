/**
 * The registry of a scheduler's connected workers and clients, and the streams that send messages to them.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { CLIENT_REPORTS, type ClientReport } from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import {
  type ComputeTask,
  RESTART,
  type SchedulerCommand,
  WORKER_COMMANDS,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { VIA_SCHEDULER } from "../../protocol/messages/types/address.ts";
import { BatchedSend, type LingerPolicy } from "../../comm/rpc/batched.ts";
import type { SendQueueLimits } from "../../comm/rpc/fairness/send_queue_limits.ts";
import { lingerPolicyFor } from "../../comm/rpc/batch_delay_policy.ts";
import { splitting } from "../../comm/rpc/split_messages.ts";
import { reportForPython, runtimeOfPeer } from "../python/peer_adapter.ts";
import { ReportBatching } from "../python/report_batching.ts";

const logger = getLogger("distributed.scheduler");

/** A registered peer, and the stream of `Message`s to it. */
export interface Peer<Message> {
  /** The connection on which the peer registered. */
  readonly comm: Comm;
  /** Sends batches of messages to the peer. */
  readonly stream: BatchedSend<Message>;
}

/** A registered worker. */
export interface WorkerPeer extends Peer<SchedulerCommand> {
  /** Number of heartbeats received. They arrive on a separate connection. */
  heartbeats: number;
  /** Resolved when the worker's stream has ended. */
  readonly ended: PromiseWithResolvers<void>;
}

/** A registered client. */
export interface ClientPeer extends Peer<ClientReport | StreamStart> {
  /** Authenticates the heartbeats of the client's heartbeat thread. */
  readonly secret: string;
  /**
   * Connection of the client's heartbeat thread, which keeps sending while user code blocks the event loop.
   */
  heartbeatComm: Comm | undefined;
  /** Number of heartbeats received from the heartbeat thread. */
  threadHeartbeats: number;
  /** Whether the client may reconnect and resume its session if the connection breaks. */
  readonly mayReconnect: boolean;
  /** Whether the session survives a restart of the scheduler. */
  readonly isJournaled: boolean;
  /** Decides which reports are delayed for batching; only for Python clients. */
  readonly linger: ReportBatching | undefined;
}

/** Creates the record of a client that registers on `comm`. Large reports to it are split. */
export function clientPeer(
  comm: Comm,
  clock: Clock,
  backlogs: SendQueueLimits,
  secret: string,
  mayReconnect: boolean,
  isJournaled = false,
): ClientPeer {
  const replace = splitting<ClientReport | StreamStart>(CLIENT_REPORTS, logLost);
  const linger = isPython(comm.peerInfo) ? new ReportBatching(clock) : undefined;
  const stream = new BatchedSend<ClientReport | StreamStart>(comm, { backlogs, replace, linger });
  return {
    comm,
    stream,
    secret,
    heartbeatComm: undefined,
    threadHeartbeats: 0,
    mayReconnect,
    isJournaled,
    linger,
  };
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
  const linger = workerLingerPolicy(runtimeOfPeer(comm), clock);
  return {
    comm,
    stream: new BatchedSend(comm, { replace, linger }),
    heartbeats: 0,
    ended: Promise.withResolvers(),
  };
}

/**
 * Returns the policy that decides which commands to a worker may be delayed for batching. A `free-keys`
 * command is delayed only if its field `quiet` is set. Without that field, the command is urgent: it cancels
 * a task, or it frees a scattered value, which can't be scattered again until it is freed. Commands to Python
 * workers never have that field, so they use the default policy.
 */
export function workerLingerPolicy(runtime: Runtime, clock: Clock): LingerPolicy<SchedulerCommand> {
  const usual = lingerPolicyFor<SchedulerCommand>(WORKER_COMMANDS, clock);
  if (runtime === "python") return usual;
  return {
    clock,
    mayLinger: (command) => command.op === "free-keys" ? command.quiet === true : usual.mayLinger(command),
  };
}

function logLost({ op }: { readonly op: string }, error: Error): void {
  logger.error(`Cannot send "${op}": ${error.message}`);
}

/**
 * The registered peers. A peer that was replaced by a newer registration is not listed, although its stream
 * may stay open for a while.
 */
export class PeerRegistry {
  /** Workers by address. */
  readonly workers: Map<Address, WorkerPeer> = new StringMap();
  /** Clients by name. */
  readonly clients: Map<ClientId, ClientPeer> = new StringMap();

  /** Sends messages to a worker; ignored if it is not registered. */
  sendToWorker(address: Address, commands: readonly SchedulerCommand[]): void {
    sendAll(this.workers.get(address)?.stream, commands);
  }

  /** Flushes the delayed commands to a worker. Returns whether it is a connected Python worker. */
  hurry(address: Address): boolean {
    const peer = this.workers.get(address);
    if (peer === undefined || peer.stream.closed) return false;
    peer.stream.hurry();
    return isPython(peer.comm.peerInfo);
  }

  /** Whether `client` is a registered Python client. */
  isPythonClient(client: ClientId): boolean {
    const peer = this.clients.get(client);
    return peer !== undefined && isPython(peer.comm.peerInfo);
  }

  /**
   * Sends messages to a client; ignored if it is not registered. If the client reads slowly, results are left
   * out of the reports; it can fetch them later.
   */
  sendToClient(client: ClientId, reports: readonly ClientReport[]): void {
    const peer = this.clients.get(client);
    const stream = peer?.stream;
    const own = peer === undefined || isPython(peer.comm.peerInfo)
      ? reports.map(reportForPython)
      : peer.comm.tls?.peer.joined === undefined
      ? reports
      : reports.map((report) => this.#reportForJoined(report));
    sendAll(stream, stream?.isBehind === true ? own.map(withoutResult) : own);
  }

  /** Hides Python holders from the client of a task on a joined worker, whose certificate they refuse. */
  #reportForJoined(report: ClientReport): ClientReport {
    if (report.op !== "key-in-memory" || report.workers === undefined) return report;
    const workers = report.workers.filter((address) => {
      const comm = this.workers.get(address)?.comm;
      return comm === undefined || !isPython(comm.peerInfo);
    });
    return { ...report, workers: workers.length > 0 ? workers : [VIA_SCHEDULER] };
  }

  /**
   * Tells a Deno worker to restart. Returns a promise that resolves when it has disconnected; undefined if it
   * is not a connected Deno worker.
   */
  orderRestart(address: Address): Promise<void> | undefined {
    const peer = this.workers.get(address);
    if (peer === undefined || isPython(peer.comm.peerInfo)) return undefined;
    sendAll(peer.stream, [{ op: "close", reason: RESTART }]);
    return peer.ended.promise;
  }

  /**
   * Closes all connections without notice, as a crash would, so that the peers wait for the next scheduler.
   */
  abortAll(): void {
    for (const { stream } of [...this.workers.values(), ...this.clients.values()]) stream.abort();
  }

  /** Closes all peers' streams gracefully. Resolves when they are flushed, or when `signal` is aborted. */
  async closeAll(signal: AbortSignal | undefined): Promise<void> {
    for (const address of this.workers.keys()) {
      this.sendToWorker(address, [{ op: "close", reason: "scheduler-close" }]);
    }
    for (const [client, { comm }] of this.clients) {
      // Don't send `stream-closed` to Python clients: they would never try to reconnect to a restarted
      // scheduler.
      if (!isPython(comm.peerInfo)) this.sendToClient(client, [{ op: "stream-closed" }]);
    }
    const streams = [...this.workers.values(), ...this.clients.values()].map(({ stream }) => stream);
    await Promise.all(streams.map((stream) => stream.close(signal)));
  }
}

/** Sends messages on a peer's stream; drops them if the peer has disconnected. */
export function sendAll<Message>(
  stream: Pick<BatchedSend<Message>, "closed" | "send"> | undefined,
  messages: readonly Message[],
): void {
  if (stream === undefined || stream.closed) return;
  try {
    for (const message of messages) stream.send(message); // hot: per message
  } catch (error) {
    // Ignore `CommClosed`: the peer's send queue overflowed, and the stream has dropped the peer and logged
    // that.
    if (!(error instanceof CommClosed)) throw error;
  }
}

function withoutResult(report: ClientReport): ClientReport {
  if (report.op !== "key-in-memory" || report.result === undefined) return report;
  const { result: _, ...rest } = report;
  return rest;
}
