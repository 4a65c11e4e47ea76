/**
 * Notices properties that tasks have added to the built-ins which the allow-list of
 * `analysis/functions/sharing_allow_list.ts` relies on. Libraries do that, and such additions stay. But an
 * added getter, or a method such as `Array.prototype.trim`, might change the input on which it is used.
 */

import { Buffer } from "node:buffer";

const { getPrototypeOf, ownKeys } = Reflect;

/**
 * One sample value of each built-in class that a task with shared inputs can use. The prototypes of these
 * values are watched for added properties.
 */
const EXAMPLES: readonly unknown[] = [
  ...[
    [],
    new Map(),
    new Set(),
    new Date(),
    / /,
    "",
    0,
    0n,
    true,
    () => {},
    new RangeError(),
    new TypeError(),
  ],
  ...[[].values(), new Map().values(), new Set().values(), Buffer.alloc(0), new DataView(new ArrayBuffer(0))],
  ...[ArrayBuffer, BigInt64Array, BigUint64Array, Float16Array, Float32Array, Float64Array, Int8Array]
    .map((Class) => new Class(0)),
  ...[Int16Array, Int32Array, Uint8ClampedArray, Uint16Array, Uint32Array].map((Class) => new Class(0)),
];

/** Returns a function that tells whether a property has been added since this call. */
export function watchAdditions(): () => boolean {
  const owners = new Set<object>([Math]);
  for (const example of EXAMPLES) {
    for (let at = getPrototypeOf(Object(example)); at !== null; at = getPrototypeOf(at)) {
      owners.add(at).add(at.constructor);
    }
  }
  const counts = Array.from(owners, (owner) => ({ owner, count: ownKeys(owner).length }));
  return () => counts.some(({ owner, count }) => ownKeys(owner).length !== count);
}
