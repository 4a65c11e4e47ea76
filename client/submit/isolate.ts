/**
 * Links inside one program pass bytes by reference (`comm/inproc.ts`). A program may change the arguments
 * that it passed and the results that it received, so both are copied.
 *
 * @module
 */

import type { Address } from "../../messages/common.ts";
import type { TaskArguments } from "../../messages/run_spec.ts";
import { BIG_FRAME_BYTES } from "../../protocol/frames.ts";
import { isBorrowed, isolated } from "../../protocol/payload_copies.ts";
import { PayloadKind, payloadOfKind } from "../../protocol/payload_kinds.ts";
import { Serialized } from "../../protocol/serialized.ts";

/** Whether payloads must be copied on links to `address`. */
export function sharesMemory(address: Address): boolean {
  return address.startsWith("inproc://");
}

/**
 * Prepares arguments that were just serialized for a message, which is sent later: the program may change its
 * buffers meanwhile. Big plain ones become a frame, or each role would copy them into the body of a message.
 */
export function argumentsToSend(args: TaskArguments, sharesMemory: boolean): TaskArguments { // hot: per task
  if (args instanceof Serialized) return sharesMemory || isBorrowed(args) ? isolated(args) : args;
  const own = sharesMemory ? isolated(args) : args;
  return own.byteLength >= BIG_FRAME_BYTES ? payloadOfKind(PayloadKind.plain, own) : own;
}
