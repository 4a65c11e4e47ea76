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

/** Path prefixes of the slow test modules, which start clusters of processes, a browser or a simulation. */
const SLOW: readonly string[] = [
  "tests/bag/",
  "tests/browser/",
  "tests/cache/",
  "tests/cli/",
  "tests/cluster/",
  "tests/detached/",
  "tests/docs/deploy_test.ts",
  "tests/docs/examples_test.ts",
  "tests/docs/manual_test.ts",
  "tests/failures/",
  "tests/hosts/",
  "tests/interop/",
  "tests/jobs/",
  "tests/journal/",
  "tests/jsr_",
  "tests/simulation/",
  "tests/table/",
];
/** The slow modules that every commit runs. */
const ALWAYS: readonly string[] = ["tests/cluster/error_classes_test.ts", "tests/interop/rights.ts"];
/** The gate runs one in this many slow modules. */
const SLOW_ONE_IN = 6;

/**
 * Keeps only a sample of the slow test modules, but at least one, unless `seed` is undefined. The choice uses
 * higher digits of the seed than {@linkcode gateSample} does, or a module would only ever run with some of
 * its samples.
 */
export function gateModules(paths: readonly string[], seed: number | undefined = gateSeed()): string[] {
  const slow = paths.filter((path) => SLOW.some((start) => path.startsWith(start)) && !ALWAYS.includes(path));
  const oneIn = Math.min(SLOW_ONE_IN, slow.length);
  const chosen = seed === undefined ? slow : sampleOf(slow, oneIn, Math.floor(seed / 4096));
  return paths.filter((path) => chosen.includes(path) || !slow.includes(path));
}

function gateSeed(): number | undefined {
  const seed = Deno.env.get("TEST_SAMPLE");
  if (seed === undefined) return undefined;
  if (!/^\d+$/.test(seed)) throw new RangeError(`TEST_SAMPLE must be a whole number, but is "${seed}"`);
  return Number(seed);
}
