/**
 * Tells what a program's function returned for later.
 *
 * @module
 */

/** Whether a value is a promise, also of another realm or library. */
export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null &&
    typeof (value as { then?: unknown }).then === "function";
}
