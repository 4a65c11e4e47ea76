/** The checksum by which the scheduler compares a recomputed result with the lost one. */

import { crc32 } from "node:zlib";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";

/**
 * Returns the checksum that the result's header states (`compareBy`), or else the CRC-32 of its frames. It is
 * a signed 32-bit integer, which V8 stores without an allocation.
 */
export function checksumOf({ header, frames }: Serialized): number { // hot: per task
  const stated = header["checksum"];
  if (typeof stated === "number") return stated | 0;
  let sum = 0;
  // For an empty array, `crc32` may return 0 instead of its second argument.
  for (const frame of frames) if (frame.length > 0) sum = crc32(frame, sum);
  return sum | 0;
}
