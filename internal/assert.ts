/** Assertions for invariants that hold whatever a peer or a user does. A failure is a bug in this package. */

/** An invariant was violated. Do not catch this error in order to continue. */
export class AssertionError extends Error {
  /** Class name. */
  override readonly name = "AssertionError";
}

/**
 * Checks that `condition` holds. The message may be a thunk, so that a check that passes builds no string.
 *
 * @throws {AssertionError} If it does not.
 */
export function assert(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === "string" ? message : message());
}

/**
 * The `default` case of an exhaustive `switch`: an unhandled member of the union is a compile error.
 *
 * @throws {AssertionError} If it is reached at run time.
 */
export function unreachable(value: never): never {
  // Most unions are discriminated by their "op" field.
  const { op }: { readonly op?: unknown } = Object(value);
  throw new AssertionError(`Unreachable: no case for ${JSON.stringify(op) ?? String(value)}`);
}

/**
 * Like `assert`, for a condition on a task. Builds the message only on failure, without allocating a closure.
 *
 * @throws {AssertionError} If `condition` does not hold.
 */
// hot: per task
export function assertTask(
  condition: unknown,
  ts: { readonly key: string },
  what: string,
): asserts condition {
  if (!condition) throw new AssertionError(`Task "${ts.key}" ${what}`);
}
