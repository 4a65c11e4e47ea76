/**
 * Copies payloads for in-process connections, which pass bytes by reference (`comm/core/inproc.ts`). User
 * code may mutate the arguments that it passed and the results that it received, so both are copied.
 */

import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import { isBorrowed, isolated } from "../../protocol/framing/payload_copies.ts";
import { PayloadKind, payloadOfKind } from "../../protocol/values/payload_kinds.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Whether payloads must be copied on connections to `address`. */
export function sharesMemory(address: Address): boolean {
  return address.startsWith("inproc://");
}

/**
 * Copies serialized arguments if they still refer to the user's buffers, which may change before the
 * message is sent. Large plain arguments are put into a separate frame, so that they are not copied into a
 * message body at every hop.
 *
 * @param mayAlias Whether they refer to such buffers. The default holds for freshly serialized arguments.
 */
// hot: per task
export function argumentsToSend(
  args: TaskArguments,
  sharesMemory: boolean,
  mayAlias: boolean = args instanceof Serialized && isBorrowed(args),
): TaskArguments {
  if (args instanceof Serialized) return sharesMemory || mayAlias ? isolated(args) : args;
  const own = sharesMemory ? isolated(args) : args;
  return own.byteLength >= BIG_FRAME_BYTES ? payloadOfKind(PayloadKind.plain, own) : own;
}
