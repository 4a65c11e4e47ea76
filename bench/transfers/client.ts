/** The client of this package in `main.ts`: `client.ts ADDRESS CA CERT KEY`. `client.py` does the same. */

import { Client, type Future, readOnly, type ScatterOptions, wait } from "../../mod.ts";
import { answerRequests, type Route, timed } from "./requests.ts";

const [address = "", tlsCaFile = "", tlsClientCert = "", tlsClientKey = ""] = Deno.args;
await using client = await Client.connect(address, { security: { tlsCaFile, tlsClientCert, tlsClientKey } });
await client.waitForWorkers(2);
const [source = "", target = ""] = Object.keys(await client.nthreads());

/** Returns an array that differs from all others, and that ends with its seed. */
function make(nbytes: number, seed: number): Float64Array {
  return new Float64Array(nbytes / 8).fill(seed);
}

const lastElements = readOnly((arrays: Float64Array[]) => arrays.map((array) => array.at(-1)));

async function makeOnSource(nbytes: number, seeds: number[]): Promise<Future<Float64Array>[]> {
  const futures = seeds.map((seed) => client.with({ workers: [source] }).submit(make, nbytes, seed));
  await wait(futures);
  return futures;
}

async function readOnTarget(futures: Future<Float64Array>[]): Promise<unknown[]> {
  using ends = client.with({ workers: [target] }).submit(lastElements, futures);
  return await ends.result();
}

/** The seconds that a transfer took, the last elements that arrived, and the values on the cluster. */
type Outcome = readonly [seconds: number, arrived: unknown[], futures: Future<Float64Array>[]];

async function scatter(nbytes: number, seeds: number[], options: ScatterOptions): Promise<Outcome> {
  const arrays = seeds.map((seed) => make(nbytes, seed));
  const [seconds, futures] = await timed(() =>
    Promise.all(arrays.map((array) => client.scatter(array, { ...options, workers: [target] })))
  );
  return [seconds, await readOnTarget(futures), futures];
}

const routes: Record<Route, (nbytes: number, seeds: number[]) => Promise<Outcome>> = {
  async workers(nbytes, seeds) {
    const futures = await makeOnSource(nbytes, seeds);
    return [...await timed(() => readOnTarget(futures)), futures];
  },
  async gather(nbytes, seeds) {
    const futures = await makeOnSource(nbytes, seeds);
    const [seconds, arrays] = await timed(() => client.gather(futures));
    return [seconds, lastElements(arrays), futures];
  },
  upload: (nbytes, seeds) => scatter(nbytes, seeds, { hash: false, copy: false }),
  scatter: (nbytes, seeds) => scatter(nbytes, seeds, {}),
};

let used = 0;
await answerRequests(async ({ route, nbytes, count }) => {
  const seeds = Array.from({ length: count }, () => ++used);
  const [seconds, arrived, futures] = await routes[route](nbytes, seeds);
  if (arrived.join() !== seeds.join()) throw new Error(`Wrong values arrived by "${route}"`);
  for (const future of futures) future.release();
  return seconds;
});
