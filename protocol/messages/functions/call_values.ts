/**
 * What one call adds to the values of its closure (`docs/internals/wire.md`, "Function bodies"). It is the
 * call's last argument, and is left out if it would be empty.
 */

/** Starts the argument, and tells it from those of the user. */
export const CALL_VALUES = "\u0002dask";

/** The key of a property; for a `Map` or `Set`, a position among its {@linkcode entriesOf}. */
export type Step = string | number;

/**
 * An object among the arguments. It is at `step` of the object of an earlier row; for -1, of the arguments,
 * whose last is then the call's variables. `same` is the number of the same object among the closure's
 * values, or the names of the properties that the closure has of it. It is null for a mere container.
 */
export type Place = readonly [row: number, step: Step, same: number | readonly string[] | null];

/** The argument. `variables` are outer variables of the closure's function. */
export type CallValues = readonly [
  mark: typeof CALL_VALUES,
  variables: Readonly<Record<string, unknown>> | null,
  places: readonly Place[],
];

/** Removes the call's values from `args` and returns them, if it has any. */
export function takeCallValues(args: unknown[]): CallValues | undefined { // hot: per task
  const last = args.at(-1);
  return Array.isArray(last) && last[0] === CALL_VALUES ? args.pop() as CallValues : undefined;
}

/** Returns the members of a `Set`, or the keys and values of a `Map` in turn; undefined for other objects. */
export function entriesOf(object: object): unknown[] | undefined {
  return object instanceof Map ? [...object].flat() : object instanceof Set ? [...object] : undefined;
}
