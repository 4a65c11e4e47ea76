/**
 * Rewrites the fields of a joined worker's messages that Python clients unpickle, although they are only
 * bytes on the wire. `protocol/values/untrusted_payloads.ts` does the same for payloads.
 */

import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { reencodeError } from "../../protocol/values/errors/remote_error.ts";

/** Returns a message of the worker's stream, with pickles that the scheduler has written. */
export function vettedReport(message: WorkerStreamMessage): WorkerStreamMessage { // hot: per task
  switch (message.op) {
    case "task-finished":
      return { ...message, type: encodePickle(String(message.typename ?? "")) };
    case "task-erred":
      return { ...message, exception: reencodeError(message.exception), traceback: null };
    case "log-event": // a warning that is a dict has pickles
      return message.topic.includes("warn") && typeof message.msg !== "string"
        ? { ...message, msg: "A worker that joined by token sent a warning that is not text" }
        : message;
    default:
      return message;
  }
}

/** The same for a reply that is forwarded. Python takes a reply of only bytes for an error. */
export function vettedReply(reply: unknown): unknown {
  if (isRecord(reply)) {
    if (reply["status"] !== "error" && reply["status"] !== "uncaught-error") return reply;
    return { ...reply, exception: reencodeError(reply["exception"]), traceback: null };
  }
  if (Array.isArray(reply) || typeof reply !== "object" || reply === null) return reply;
  return { status: "error", exception: reencodeError(reply), traceback: null };
}
