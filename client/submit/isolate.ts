/**
 * Links inside one program pass bytes by reference (`comm/inproc.ts`). A program may change the arguments
 * that it passed and the results that it received, so both are copied here.
 *
 * @module
 */

import type { Address } from "../../messages/common.ts";
import type { TaskArguments } from "../../messages/run_spec.ts";
import { BIG_FRAME_BYTES } from "../../protocol/frames.ts";
import { PayloadKind, payloadOfKind } from "../../protocol/payload_kinds.ts";
import { Serialized } from "../../protocol/serialized.ts";

/** Whether payloads must be copied on links to `address`. */
export function sharesMemory(address: Address): boolean {
  return address.startsWith("inproc://");
}

/** Returns a copy of a payload. */
export function isolated<T extends Uint8Array | Serialized>(payload: T): T;
export function isolated(payload: Uint8Array | Serialized): Uint8Array | Serialized {
  if (payload instanceof Uint8Array) return payload.slice();
  return new Serialized(payload.header, payload.frames.map((frame) => frame.slice()));
}

/** Whether a payload that was just made may have memory of the program. An encoder's body is new memory. */
export function isBorrowed({ header, frames }: Serialized): boolean {
  return frames.length > 1 || header["serializer"] === "dask";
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
