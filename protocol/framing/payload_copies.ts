/**
 * Payloads refer to the large buffers of their values. They are copied if a program may change those.
 *
 * @module
 */

import { Serialized } from "../msgpack/serialized.ts";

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
