/**
 * Keeps optimized code while a role is idle (`docs/decisions/0117-specimens.md`).
 *
 * V8 forgets the hidden class of a kind of objects when the last of them is collected, and throws away all
 * code that was optimized for it. An idle role has no tasks, so its next graph would run as slowly as its
 * first. One object of each such class prevents that.
 *
 * A literal keeps its own hidden class. A copy by spread does not, so hot code writes its objects out.
 *
 * @module
 */

const specimens: object[] = [];

/** For the fields of a specimen that hold fractions in real objects: else these get another hidden class. */
export const FRACTION = 0.5;

/** Keeps a made-up object for ever. */
export function keepSpecimen(specimen: object): void {
  specimens.push(specimen);
}
