/** Small results from a worker without an open port, compared with those from one that has one. */

import type { Client } from "../../mod.ts";
import { type Comparison, timed } from "./comparison.ts";

/** Returns the comparisons. The cluster has the workers "relayed", "direct" and "receiver". */
export function relayed(client: Client): Comparison[] {
  const on = (worker: string) => client.with({ workers: [worker] });
  const make = (i: number) => new Uint8Array(50_000).fill(i);
  const lastOf = (bytes: Uint8Array) => bytes.at(-1);
  const indices = (length: number) => Array.from({ length }, (_, i) => i);
  const jobs: Record<string, (source: string) => Promise<unknown>> = {
    "200 relayed results of 50 kB, one after the other": async (source) => {
      const ends = [];
      for (const i of indices(200)) {
        ends.push(await on("receiver").submit(lastOf, on(source).submit(make, i)).result());
      }
      return ends;
    },
    "2,000 such results at once": (source) =>
      client.gather(on("receiver").map(lastOf, on(source).map(make, indices(2000)))),
  };
  return Object.entries(jobs).map(([title, job]) => ({
    title,
    ours: () => timed(() => job("relayed")),
    baseline: () => timed(() => job("direct")),
  }));
}
