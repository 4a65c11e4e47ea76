/** Detects promises and other thenables returned by user code. */

/** Whether a value is a thenable, including promises of other realms and libraries. */
export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null &&
    typeof (value as { then?: unknown }).then === "function";
}
