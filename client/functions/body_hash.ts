/**
 * The content hash that identifies a serialized function.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { FunctionHash } from "../../protocol/messages/types/field_validators.ts";

/** Returns the SHA-256 of a serialized function, in hexadecimal. */
export function bodyHash(body: Uint8Array): FunctionHash {
  return createHash("sha256").update(body).digest("hex") as FunctionHash;
}
