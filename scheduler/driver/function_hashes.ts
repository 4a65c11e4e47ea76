/** Verifies the hashes of the function bodies that clients send. */

import { createHash } from "node:crypto";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { MessageError } from "../../protocol/messages/types/field_validators.ts";

/**
 * Checks that the hash of each function body is correct. All clients share the stored bodies, so a body
 * stored under a wrong hash would run in place of another client's function.
 *
 * @throws {MessageError} If a hash is wrong.
 */
export function checkFunctions(messages: readonly ClientStreamMessage[]): void {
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
