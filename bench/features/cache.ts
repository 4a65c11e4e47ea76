/** Jobs with a cache, compared with the same jobs without one. */

import { readNdjson } from "../../bag.ts";
import type { Client, Submitter } from "../../mod.ts";
import { type Comparison, timed } from "./comparison.ts";

/** Takes about half a millisecond. */
function simulate(seed: number): number {
  let x = seed;
  for (let i = 0; i < 300_000; i++) x = (Math.imul(x, 1_664_525) + 1_013_904_223) >>> 0;
  return x;
}

/**
 * Compares each job with an empty cache, and then with a full one.
 *
 * @param trips Path of an NDJSON file from `data.py`.
 * @param newPath Returns a path at which the workers may create a folder.
 */
export function cached(client: Client, trips: string, newPath: () => string): Comparison[] {
  const jobs: Record<string, (client: Submitter) => Promise<unknown>> = {
    "2,000 tasks of under a millisecond": async (client) => {
      const futures = client.map(simulate, Array.from({ length: 2000 }, (_, i) => i));
      const values = await client.gather(futures);
      for (const future of futures) future.release();
      return values;
    },
    "Bag: extend the large input's trips, and count them": (client) =>
      readNdjson<{ cents: number }>(client, trips).map((trip) => ({ ...trip, euros: trip.cents / 100 }))
        .count(),
  };
  return Object.entries(jobs).flatMap(([title, job]) => {
    let cache = "";
    const ours = () => timed(() => job(client.with({ cache, pure: true })));
    const baseline = () => timed(() => job(client));
    const withEmptyCache = () => {
      cache = newPath();
      return ours();
    };
    return [
      { title: `${title}, with an empty cache`, ours: withEmptyCache, baseline },
      { title: "the same, with a full cache", ours, baseline },
    ];
  });
}
