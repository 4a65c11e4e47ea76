/**
 * Chooses the part of a long suite that the gate runs. The choice follows from the commit, so a failure can
 * be repeated, and successive commits cover the whole suite.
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
