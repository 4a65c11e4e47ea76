// Prices an option by Monte Carlo simulation, for each combination of strike and volatility.
//
//   deno run --allow-net --allow-read examples/sweep/main.ts [PATHS]

import { Client, progress, registerClass } from "jsr:@dask/distributed";
import { Estimate, price } from "./option.ts";

registerClass(Estimate); // results arrive with their methods

const paths = Number(Deno.args[0] ?? 5_000_000);
if (!Number.isInteger(paths) || paths < 2) throw new Error("PATHS must be a whole number, at least 2");
const points = [90, 100, 110]
  .flatMap((strike) => [0.1, 0.2, 0.3, 0.4].map((volatility) => ({ strike, volatility })))
  .map((point, i) => ({ ...point, paths, seed: i + 1 }));

await using client = await Client.connect();
const futures = client.map(price, points);
await progress(futures);

for (const [i, { mean, standardError }] of (await client.gather(futures)).entries()) {
  const { strike, volatility } = points[i] ?? {};
  console.log(`strike ${strike}, volatility ${volatility}: ${mean.toFixed(3)} ± ${standardError.toFixed(3)}`);
}
