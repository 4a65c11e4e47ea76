/**
 * Keeps optimized code while a role is idle (`docs/decisions/0117-specimens.md`).
 *
 * V8 forgets the hidden class of a kind of objects when the last of them is collected, and throws away all
 * code that was optimized for it. An idle role has no tasks, so its next graph would run as slowly as its
 * first. One object of each such class prevents that.
 *
 * @module
 */

const specimens: object[] = [];

/**
 * Keeps a made-up object for ever. A field that holds fractions in real objects must hold one here, too:
 * else these get another hidden class.
 */
export function keepSpecimen(specimen: object): void {
  specimens.push(specimen);
}
