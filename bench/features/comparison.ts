/** Times a use of this package in turn with its baseline, and makes a table row of both. */

import { assertEquals } from "@std/assert";
import { quantile } from "../report.ts";

/** The duration and the result of one run. */
export interface Run {
  readonly seconds: number;
  readonly result: unknown;
}

/** A use of this package, and its baseline. Both must give equal results. */
export interface Comparison {
  readonly title: string;
  readonly ours: () => Promise<Run>;
  readonly baseline: () => Promise<Run>;
}

/** A comparison does not start another round once it has taken this many seconds. */
const SECONDS_MAX = 10;

/** Runs `work`, and measures it. */
export async function timed(work: () => Promise<unknown>): Promise<Run> {
  const start = performance.now();
  const result = await work();
  return { seconds: (performance.now() - start) / 1000, result };
}

/** Returns a row with the median times of this package and of the baseline, and the speed-up. */
export async function rowOf({ title, ours, baseline }: Comparison, rounds: number): Promise<string> {
  const [here, there]: [number[], number[]] = [[], []];
  const end = performance.now() + 1000 * SECONDS_MAX;
  do {
    const [own, other] = [await ours(), await baseline()];
    assertEquals(own.result, other.result);
    here.push(own.seconds);
    there.push(other.seconds);
  } while (here.length < rounds && performance.now() < end);
  const gain = quantile(there) / quantile(here);
  const times = [here, there].map((all) => `${Math.round(1000 * quantile(all)).toLocaleString("en")} ms`);
  return `| ${title} | ${times.join(" | ")} | ${gain.toFixed(gain < 1 ? 2 : 1)}× |`;
}
