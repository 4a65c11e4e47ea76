/**
 * Measures this package in the same way as the other systems: `ours.ts ADDRESS CA CERT KEY`. The three paths
 * are empty for `tcp://`.
 */

import { connectByArguments } from "../connect.ts";
import { measure } from "./measure.mjs";

await using client = await connectByArguments(2);
const inc = (x: number): number => x + 1;
await measure(
  async (x: number) => {
    using future = client.submit(inc, x);
    return await future.result();
  },
  async (xs: number[]) => {
    const futures = client.map(inc, xs);
    const values = await client.gather(futures);
    for (const future of futures) future.release();
    return values;
  },
);
