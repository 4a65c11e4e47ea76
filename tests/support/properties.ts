/** Helpers for property-based tests. */

import fc from "fast-check";

/** The seed of the first part; the others follow. */
const SEED = 20260801;
const PARTS = 10;

/**
 * Registers a property as several short tests. `deno task mutate` judges with short tests alone, and ends at
 * the first one that fails.
 *
 * @param numRuns Number of inputs in all parts together.
 */
export function testProperty<Ts>(name: string, numRuns: number, property: fc.IProperty<Ts>): void {
  for (let part = 0; part < PARTS; part++) {
    Deno.test(`${name} (${part + 1} of ${PARTS})`, () => {
      fc.assert(property, { seed: SEED + part, numRuns: Math.ceil(numRuns / PARTS) });
    });
  }
}
