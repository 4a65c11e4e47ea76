/**
 * Chooses the cases of a long sweep that the gate runs. `.ci/run` sets `TEST_SAMPLE` to a number that it
 * derives from the commit, so successive commits cover the whole sweep. Without it, all cases run.
 */

import { root } from "./package.ts";
import { run } from "./run.ts";

/**
 * Returns a seed below 2^28: the first 7 digits of the current commit's hash.
 *
 * @throws {Error} Outside of a git checkout.
 */
export async function commitSeed(): Promise<number> {
  const { output } = await run(["git", "rev-parse", "HEAD"], { cwd: root, quiet: true });
  const [hash] = /^[0-9a-f]{40,}$/m.exec(output) ?? [];
  if (hash === undefined) throw new Error(`The sample needs a git checkout, but git says: ${output.trim()}`);
  return Number.parseInt(hash.slice(0, 7), 16);
}

/** Returns every `oneIn`th of `items`. The `seed` decides which is the first. */
export function sampleOf<T>(items: readonly T[], oneIn: number, seed: number): T[] {
  return items.filter((_, index) => (index + seed) % oneIn === 0);
}

/**
 * Returns every `oneIn`th of `items` if `TEST_SAMPLE` is set, and otherwise all of them.
 *
 * @throws {RangeError} If `TEST_SAMPLE` is not a whole number, which would select nothing.
 */
export function gateSample<T>(items: readonly T[], oneIn: number): readonly T[] {
  const seed = gateSeed();
  return seed === undefined ? items : sampleOf(items, oneIn, seed);
}

function gateSeed(): number | undefined {
  const seed = Deno.env.get("TEST_SAMPLE");
  if (seed === undefined) return undefined;
  if (!/^\d+$/.test(seed)) throw new RangeError(`TEST_SAMPLE must be a whole number, but is "${seed}"`);
  return Number(seed);
}
