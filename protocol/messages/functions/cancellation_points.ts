/**
 * Stop points: positions in a function's source at which a running task checks whether it must stop. They are
 * part of function bodies (`docs/internals/wire.md`). The client finds them, and the worker inserts the
 * checks.
 */

/** The kinds of code inserted at a stop point. */
export const StopPoint = {
  /** A check, as a statement at the start of a block. */
  inBlock: 0,
  /** `{` and a check, before a statement that is the whole body of a loop. */
  beforeStatement: 1,
  /** The `}` that closes a `beforeStatement`. */
  afterStatement: 2,
  /** `(` and a check, before an expression: the whole body of a function, or the length of a new array. */
  beforeExpression: 3,
  /** The `)` that closes a `beforeExpression`. */
  afterExpression: 4,
} as const;

/** One of {@linkcode StopPoint}. */
export type StopPoint = typeof StopPoint[keyof typeof StopPoint];

/** A flat list of pairs: a source offset, in ascending order, and its {@linkcode StopPoint}. */
export type StopPoints = readonly number[];

/** Whether a value can be the stop points of a source with `length` characters. */
export function isStopPoints(value: unknown, length: number): value is StopPoints {
  if (!Array.isArray(value) || value.length % 2 !== 0) return false;
  let last = 0;
  for (let i = 0; i < value.length; i += 2) {
    const [offset, kind]: unknown[] = [value[i], value[i + 1]];
    const isPlace = Number.isInteger(offset) && (offset as number) >= last && (offset as number) <= length;
    if (!isPlace || !Number.isInteger(kind) || (kind as number) < 0 || (kind as number) > 4) return false;
    last = offset as number;
  }
  return true;
}
