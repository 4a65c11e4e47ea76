/**
 * Advice for objects that programs are likely to send, as Dask lets them travel, and that can't be sent here.
 *
 * @module
 */

const advice = new WeakMap<object, string>();

/** Notes why instances of a class can't be sent, and what to do. Errors of serialization then say so. */
export function adviseAgainstSending(prototype: object, text: string): void {
  advice.set(prototype, text);
}

/** Returns what was noted for the class of an object. */
export function adviceFor(object: object): string | undefined {
  return advice.get(Object.getPrototypeOf(object) as object);
}
