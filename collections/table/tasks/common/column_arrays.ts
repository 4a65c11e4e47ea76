/** The values of one column in JavaScript. Tasks join those of their chunks, the client those of tasks. */

import { sum } from "../../../../internal/sum.ts";

/** A typed array if it can hold all values exactly, and otherwise an ordinary one. */
export type ColumnArray = Float64Array | BigInt64Array | unknown[];

/** Joins at least one part. Its typed arrays must be of one class. */
export function joinedArrays(parts: readonly ColumnArray[]): ColumnArray {
  const length = sum(parts, (part) => part.length);
  let offset = 0;
  if (parts.some((part) => Array.isArray(part))) {
    const all = new Array<unknown>(length);
    for (const part of parts) for (let i = 0; i < part.length; i++) all[offset++] = part[i]; // hot: per value
    return all;
  }
  const all = parts[0] instanceof Float64Array ? new Float64Array(length) : new BigInt64Array(length);
  for (const part of parts) {
    all.set(part as never, offset);
    offset += part.length;
  }
  return all;
}
