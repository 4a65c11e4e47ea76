/** A program with its own cluster, for `limits_test.ts`: `resumed_calls.ts URL CONCURRENCY`. */

import { readNdjson } from "../../../bag.ts";
import { Client } from "../../../mod.ts";

const [url, concurrency] = Deno.args;
const double = async (x: number) => Number(await (await fetch(`${url}/${x}`)).text());

await using client = await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 3 });
const batches = await readNdjson<number>(client.with({ cache: "cache", pure: true }), "rows.ndjson")
  .map(double, { concurrency: Number(concurrency), retries: Number(concurrency) })
  .mapBatches((rows) => [rows], { size: 64 })
  .toArray();
const inOrder = batches.flat().filter((x, i) => x === 2 * i).length;
Deno.stdout.writeSync(new TextEncoder().encode(`${inOrder} rows in order, in ${batches.length} batches\n`));
