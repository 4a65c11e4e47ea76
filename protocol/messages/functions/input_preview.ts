/**
 * The call with which the scheduler has a worker's thread describe the arguments of a failed task. Decoding
 * them could block the scheduler or the worker's main thread.
 */

import { Serialized, type SerializedHeader } from "../../msgpack/serialized.ts";
import type { InputPosition, TaskCall } from "../requests/debugging.ts";
import type { CallLayout } from "./call_layout.ts";

/**
 * The `kind` of the function's body. The function takes a {@linkcode PreviewRequest}, and returns a string.
 */
export const PREVIEW = "preview";

/** A serialized value as plain data, which can be nested in arguments. */
export interface NestedPayload {
  readonly header: SerializedHeader;
  readonly frames: readonly Uint8Array[];
}

/** The serialized arguments of a task. */
export interface PreviewRequest {
  readonly layout: CallLayout;
  readonly args: Uint8Array | NestedPayload;
  readonly positions: readonly InputPosition[];
  /** The value of each input, or the text to show in its place. */
  readonly inputs: readonly (NestedPayload | string)[];
}

/** The arguments and inputs of a call, as plain data. */
export interface NestedValues extends Pick<PreviewRequest, "args"> {
  readonly inputs: readonly NestedPayload[];
}

/** Returns a serialized value as plain data. */
export function nested({ header, frames }: Serialized): NestedPayload {
  return { header, frames };
}

/** Reverses {@linkcode nested}. */
export function payloadOf({ header, frames }: NestedPayload): Serialized {
  return new Serialized(header, frames);
}

/** Returns the values of a call as plain data. */
export function nestedValues({ args, inputs }: Pick<TaskCall, "args" | "inputs">): NestedValues {
  return { args: args instanceof Uint8Array ? args : nested(args), inputs: inputs.map(nested) };
}
