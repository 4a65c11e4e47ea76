/**
 * Parses the stream messages of clients and workers, and refuses invalid or forbidden ones, before they reach
 * the state machine.
 */

import { createHash } from "node:crypto";
import type { Refusals } from "../../security/live/refusals.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import {
  awaitedKeys,
  CLIENT_STREAM,
  type ClientStreamMessage,
  type GraphAnnotations,
  keysOfInvalid,
  parseClientStreamMessage,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import {
  type Address,
  type ClientId,
  MessageError,
  type RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import { mayUse, whyDenied } from "../../protocol/messages/types/operation_table.ts";
import { isTaskOutputTopic } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { parseWorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { type OnMessages, parseBatch } from "../../comm/rpc/handle_stream.ts";
import type { ClientPeer, PeerRegistry, WorkerPeer } from "../driver/peer_registry.ts";
import type { Driver } from "../driver/driver.ts";
import type { GraphQueue } from "../python/graph_queue.ts";
import { vettedReport } from "../python/joined_reports.ts";
import { extraFieldsFor, isAutomaticSubscription } from "../python/peer_adapter.ts";
import { unsupportedOpLogger } from "./unknown_message_log.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import { inheritedFrom, NO_PYTHON_IN_SANDBOX, wideningOf } from "../../protocol/messages/types/sandbox.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";

/** Before handling a worker's batch with more messages than this, the scheduler yields to the event loop. */
const QUICK_MESSAGES = 32;

/** What the handling of messages needs from the scheduler. */
export interface InboxHost {
  /** Logs misbehaviour of peers. */
  readonly log: RateLimitedLog;
  /** Records the messages that are denied for lack of permission; undefined without TLS. */
  readonly refusals: Refusals | undefined;
  /** The registered peers. Used to ignore messages from a stream whose peer is no longer registered. */
  readonly peers: PeerRegistry;
  /** Receives clients' messages. */
  readonly graphs: GraphQueue;
  /** Receives workers' messages. */
  readonly driver: Driver;
  /** Provides the clock. */
  readonly platform: Pick<Platform, "clock">;
}

/** Returns the handler of a client's batches. `onClose` is called when the client closes gracefully. */
export function clientInbox(
  client: ClientId,
  peer: ClientPeer,
  host: InboxHost,
  onClose: () => Promise<void>,
): OnMessages {
  const onSkipped = unsupportedOpLogger(host.log, peer.comm, `client ${client}`);
  const onInvalid = (raw: RawMessage, error: MessageError) => answerInvalid(raw, error, peer, host.log);
  const sandbox = peer.comm.peerInfo.javascript?.sandbox;
  const parse: typeof parseClientStreamMessage = sandbox === undefined ? parseClientStreamMessage : (raw) => {
    const message = parseClientStreamMessage(raw);
    return message && confined(message, sandbox);
  };
  return (batch) => {
    const parsed = parseBatch(batch, parse, onSkipped, onInvalid);
    const messages = permitted(parsed, peer, host);
    checkFunctions(messages);
    if (host.peers.clients.get(client) !== peer) return undefined;
    peer.linger?.onClientMessages(messages);
    const closeIndex = messages.findIndex(({ op }) => op === "close-client");
    host.graphs.receive(client, closeIndex < 0 ? messages : messages.slice(0, closeIndex));
    return closeIndex < 0 ? undefined : onClose();
  };
}

/** Returns the handler of a worker's batches. */
export function workerInbox(address: Address, peer: WorkerPeer, host: InboxHost): OnMessages {
  const onSkipped = unsupportedOpLogger(host.log, peer.comm, `worker ${address}`);
  const isJoined = peer.comm.tls?.peer.joined !== undefined;
  const handle = (batch: readonly RawMessage[]) => {
    const parsed = parseBatch(batch, parseWorkerStreamMessage, onSkipped);
    const messages = isJoined ? parsed.map(vettedReport) : parsed;
    if (host.peers.workers.get(address) === peer) host.driver.onWorkerMessages(address, messages);
  };
  return (batch) => {
    // Yield before a large batch. Otherwise, in a busy scheduler, heartbeats and requests would wait until
    // the batches of all workers were handled.
    const pause = batch.length > QUICK_MESSAGES ? peer.comm.pause() : undefined;
    return pause === undefined ? handle(batch) : pause.then(() => handle(batch));
  };
}

/**
 * Handles a message that can't be parsed: cancels the keys that the client waits for, with the reason, and
 * keeps the stream open.
 *
 * @throws The parse error, if those keys can't be determined.
 */
function answerInvalid(
  raw: RawMessage,
  error: MessageError,
  { comm, stream }: ClientPeer,
  log: RateLimitedLog,
): void {
  const keys = keysOfInvalid(raw);
  if (keys === undefined) throw error;
  const what = raw["op"] === "update-graph" ? "a graph" : "a message";
  log.about(comm.peerAddress, `Refused ${what} of ${comm.peerAddress}: ${error.message}`);
  confirm(raw, stream);
  if (keys.length > 0) stream.send({ op: "cancelled-keys", keys, reason: error.message, msg: null });
}

/**
 * Returns the messages that the client is allowed to send; without `authorization`, all of them. The tasks in
 * a denied message are cancelled, with the reason.
 */
function permitted(
  messages: ClientStreamMessage[],
  { comm, stream, isJournaled }: ClientPeer,
  { log, refusals, platform: { clock } }: InboxHost,
): ClientStreamMessage[] {
  const peer = comm.tls?.peer;
  const grant = peer?.grant;
  if (peer === undefined || grant === undefined || grant.access === "administer") return messages;
  return messages.filter((message) => {
    const op = ruleFor(message);
    if (mayUse(CLIENT_STREAM[op].access, grant)) return true;
    // Deny a subscription silently if the client made it automatically, without its user asking.
    if (message.op === "subscribe-topic" && isAutomaticSubscription(comm, message.topic)) return false;
    const reason = whyDenied(CLIENT_STREAM[op].access, peer.name, grant);
    refusals?.addOperation(comm.peerAddress, op, reason);
    log.about(comm.peerAddress, `Refused "${op}" of ${comm.peerAddress}: ${reason}`);
    if (message.op === "subscribe-topic") { // send the refusal first: an acknowledgement alone means success
      const event = [clock.time(), `Not subscribed: ${reason}`] as const;
      stream.send({
        op: "event",
        topic: message.topic,
        event,
        ...extraFieldsFor(comm, { refused: true } as const),
      });
    }
    confirm(message, stream);
    // The client was demoted to read-only, so it can't resume its session, and need not keep its messages.
    if (isJournaled) confirm(message, stream, "durable");
    const keys = awaitedKeys(message);
    if (keys.length > 0) stream.send({ op: "cancelled-keys", keys, reason, msg: null });
    return false;
  });
}

/** Returns the operation whose access rule applies to a message. */
function ruleFor(message: ClientStreamMessage): keyof typeof CLIENT_STREAM {
  switch (message.op) {
    case "pickled-graph":
      return "update-graph";
    case "fire-and-forget":
      return "client-desires-keys";
    case "subscribe-topic": // task output needs the same access as results
      return isTaskOutputTopic(message.topic) ? "client-desires-keys" : message.op;
    default:
      return message.op;
  }
}

/**
 * Acknowledges a client's message if it has a sequence number. The client uses the acknowledgement to tell
 * which reports were sent after the scheduler received that message.
 */
function confirm(message: object, stream: ClientPeer["stream"], op: "heard" | "durable" = "heard"): void {
  const { number } = message as { readonly number?: unknown };
  if (typeof number === "number" && Number.isSafeInteger(number)) stream.send({ op, number });
}

/**
 * Returns the message of a sandboxed task's client, with the `parent`'s permissions on tasks that name none.
 * The task's client keeps its subtasks in the sandbox too, but the task can change its client.
 *
 * @throws {MessageError} If it submits a task that would have more permissions.
 */
function confined(message: ClientStreamMessage, parent: Permissions): ClientStreamMessage {
  if (message.op === "pickled-graph") throw new MessageError(NO_PYTHON_IN_SANDBOX);
  if (message.op !== "update-graph") return message;
  const { groups, annotations, variants } = message;
  if (groups.some(({ tasks }) => tasks.some(([, args]) => args instanceof Pickled))) {
    throw new MessageError(NO_PYTHON_IN_SANDBOX);
  }
  const confine = (options: GraphAnnotations): GraphAnnotations => {
    const { permissions = inheritedFrom(parent) } = options;
    const widening = wideningOf(permissions, parent);
    if (widening !== undefined) throw new MessageError(`Cannot submit tasks: ${widening}`);
    return { ...options, permissions };
  };
  return {
    ...message,
    annotations: confine(annotations),
    ...variants && { variants: variants.map(confine) },
  };
}

/**
 * Checks that the hash of each function body is correct. All clients share the stored bodies, so a body
 * stored under a wrong hash would run in place of another client's function.
 *
 * @throws {MessageError} If a hash is wrong.
 */
function checkFunctions(messages: readonly ClientStreamMessage[]): void {
  for (const message of messages) { // hot: per message
    if (message.op !== "update-graph") continue;
    for (const [hash, body] of message.functions) {
      if (createHash("sha256").update(body).digest("hex") === hash) continue;
      throw new MessageError(
        `Cannot handle "update-graph": the body of function ${hash} does not match its hash`,
      );
    }
  }
}
