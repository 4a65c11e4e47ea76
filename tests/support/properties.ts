/** Helpers for property-based tests. */

import * as fc from "fast-check";

/** Fixed, so that every run tests the same inputs. */
const SEED = 20260801;

/** Registers a test that checks `property` on `numRuns` inputs. */
export function testProperty<Ts>(name: string, numRuns: number, property: fc.Property<Ts>): void {
  Deno.test(name, () => fc.assert(property, { seed: SEED, numRuns }));
}
