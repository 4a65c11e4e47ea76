/**
 * Reads the name of a serialized function, for logs and errors (`docs/internals/wire.md`, "Function bodies").
 */

import { shortName } from "../../../internal/short_names.ts";
import { decodeMsgpack } from "../../msgpack/msgpack.ts";
import { isRecord } from "../types/field_validators.ts";

/** Caches function names by body. The profiler looks one up after every task that takes 1 ms or more. */
const names = new WeakMap<Uint8Array, string>();

/** Returns the name of a serialized function, or `"unknown"`. */
export function functionName(body: Uint8Array | undefined): string {
  if (body === undefined) return "unknown";
  let name = names.get(body);
  if (name === undefined) {
    const { name: given } = fieldsOfBody(body);
    names.set(body, name = shortName(given, "unknown"));
  }
  return name;
}

/** Returns the fields of a serialized function; none if its bytes are invalid. */
export function fieldsOfBody(body: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const fields = decodeMsgpack(body);
    return isRecord(fields) ? fields : {};
  } catch {
    return {};
  }
}
