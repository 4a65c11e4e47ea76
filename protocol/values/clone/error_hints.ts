/**
 * A registry of advice for serialization errors, about objects that users are likely to send because Dask
 * allows it, but that this package can't serialize.
 */

const advice = new WeakMap<object, string>();

/** Registers why instances of a class can't be sent and what to do instead, for serialization errors. */
export function adviseAgainstSending(prototype: object, text: string): void {
  advice.set(prototype, text);
}

/** Returns the advice registered for the class of an object. */
export function adviceFor(object: object): string | undefined {
  return advice.get(Object.getPrototypeOf(object) as object);
}

/** Why the memory of a small `Buffer` is refused, as a predicate, and the cure. */
export const POOL = {
  why: "is the pool that small Buffers share, and has unrelated data of this process, which may be secret",
  whatToDo: "send the Buffer itself instead of buffer.buffer, or a copy: new Uint8Array(buffer).buffer",
} as const;
