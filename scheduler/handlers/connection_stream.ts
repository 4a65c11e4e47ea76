/**
 * Messages of a link on which nobody registered (`distributed/core.py`, `connection_stream`). Each names the
 * client or the worker for which it speaks; only administrators may send them.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { PeerLog } from "../../comm/core/peer_log.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { parseClientStreamMessage } from "../../protocol/messages/streams/client_scheduler.ts";
import type { Address, ClientId, RawMessage } from "../../protocol/messages/types/common.ts";
import { parseWorkerStreamMessage } from "../../protocol/messages/streams/worker_scheduler.ts";
import { handleStream } from "../../comm/rpc/stream.ts";
import { checkFunctions } from "../driver/functions.ts";
import type { OperationHost } from "./operations.ts";
import { tellSkipped } from "../streams/stream_log.ts";

const peers = PeerLog.warnings(getLogger("distributed.scheduler"));

type StreamReceiver = Pick<OperationHost, "graphs" | "performer">;

/** Passes messages on until the link ends. */
export async function serveConnectionStream(comm: Comm, receiver: StreamReceiver): Promise<void> {
  const onSkipped = tellSkipped(peers, comm, comm.peerAddress);
  await handleStream(comm, (batch) => {
    for (const message of batch) if (!passOn(message, receiver)) onSkipped(String(message["op"]));
  });
}

/** Returns false if no client or worker is named, or the operation is unknown. */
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
  if (parsed !== undefined) receiver.performer.workerSays(worker as Address, [parsed]);
  return parsed !== undefined;
}
