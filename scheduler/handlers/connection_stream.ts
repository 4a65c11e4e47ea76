/**
 * Serves stream messages on a connection without a registration (`distributed/core.py`, `connection_stream`).
 * Each message names the client or worker on whose behalf it is sent, so only administrators may use this.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { parseClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { parseWorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { handleStream } from "../../comm/rpc/handle_stream.ts";
import { checkFunctions } from "../driver/function_hashes.ts";
import type { OperationHost } from "./operations.ts";
import { unsupportedOpLogger } from "../streams/unknown_message_log.ts";

const peers = RateLimitedLog.warnings(getLogger("distributed.scheduler"));

type StreamReceiver = Pick<OperationHost, "graphs" | "driver">;

/** Forwards messages to the state machine until the connection closes. */
export async function serveConnectionStream(comm: Comm, receiver: StreamReceiver): Promise<void> {
  const onSkipped = unsupportedOpLogger(peers, comm, comm.peerAddress);
  await handleStream(comm, (batch) => {
    for (const message of batch) if (!passOn(message, receiver)) onSkipped(String(message["op"]));
  });
}

/** Forwards one message. Returns false if it names no client or worker, or its operation is unknown. */
function passOn(message: RawMessage, receiver: StreamReceiver): boolean {
  const { client, worker } = message as Readonly<Record<"client" | "worker", unknown>>;
  if (typeof client === "string") {
    const parsed = parseClientStreamMessage(message);
    if (parsed === undefined) return false;
    checkFunctions([parsed]);
    receiver.graphs.receive(client as ClientId, [parsed]);
    return true;
  }
  if (typeof worker !== "string") return false;
  const parsed = parseWorkerStreamMessage(message);
  if (parsed !== undefined) receiver.driver.onWorkerMessages(worker as Address, [parsed]);
  return parsed !== undefined;
}
