/**
 * Assertions of what must hold whatever a peer or a user does. One that fails is a bug of this package.
 *
 * @module
 */

/** An invariant does not hold. It must not be caught to continue. */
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
 * Ends a `switch` that has a case for everything: one more member of the union is a compile error here.
 *
 * @throws {AssertionError} If it is reached all the same.
 */
export function unreachable(value: never): never {
  // Most unions are of records, which "op" tells apart.
  const { op }: { readonly op?: unknown } = Object(value);
  throw new AssertionError(`Unreachable: no case for ${JSON.stringify(op) ?? String(value)}`);
}

/**
 * As `assert`, of a task: the message is put together only if it is needed, and costs no closure.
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
