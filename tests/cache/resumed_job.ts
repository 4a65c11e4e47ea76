/**
 * A program with its own cluster, for `resume_test.ts`: `resumed_job.ts KIND [CACHE]`. It sums the squares of
 * 0 to 7. Each task prints its number, and hangs from 4 on if the file `hang` exists.
 */

import { from } from "../../bag.ts";
import { delayed, LocalCluster } from "../../mod.ts";

async function square(n: number): Promise<number> {
  const hangs = n >= 4 && await Deno.stat("hang").then(() => true, () => false);
  Deno.stdout.writeSync(new TextEncoder().encode(`${hangs ? "hangs" : "ran"} ${n}\n`));
  if (hangs) await new Promise(() => setInterval(() => {}, 1000));
  return n * n;
}

await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, tasksPerThread: 8 });
await using client = await cluster.connectClient();
const cached = client.with({ cache: Deno.args[1] ?? "cache", pure: true });
const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
const sum = (values: number[]) => values.reduce((a, b) => a + b);

const JOBS: Readonly<Record<string, () => Promise<number>>> = {
  map: async () => sum(await client.gather(cached.map(square, numbers))),
  graph: () => cached.compute(delayed(sum)(numbers.map((n) => delayed(square)(n)))).result(),
  bag: async () => {
    const squares = from(cached, numbers).map(square);
    return sum(await squares.groupBy((n) => n % 3).flatMap(([, group]) => group).toArray());
  },
};
Deno.stdout.writeSync(new TextEncoder().encode(`total ${await JOBS[Deno.args[0] ?? ""]?.()}\n`));
