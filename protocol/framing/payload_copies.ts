/**
 * Defensive copies of payloads. A payload aliases the large buffers of its value, so it must be copied if
 * user code may still modify them.
 */

import { Serialized } from "../msgpack/serialized.ts";

/** Returns a copy of a payload. */
export function isolated<T extends Uint8Array | Serialized>(payload: T): T;
export function isolated(payload: Uint8Array | Serialized): Uint8Array | Serialized {
  if (payload instanceof Uint8Array) return payload.slice();
  return new Serialized(payload.header, payload.frames.map((frame) => frame.slice()));
}

/**
 * Whether a newly serialized payload may share memory with the user's value. A payload that consists only of
 * an encoded body never does.
 */
export function isBorrowed({ header, frames }: Serialized): boolean {
  return frames.length > 1 || header["serializer"] === "dask";
}
