/**
 * Everyday workloads on two worker processes with one thread each, over TLS. Prints one JSON object with the
 * median seconds of each workload. It uses only the public API, so `compare_revisions.ts` can run it on any
 * revision.
 */

import { LocalCluster, readOnly } from "../mod.ts";

await using cluster = await LocalCluster.start({
  nWorkers: 2,
  threadsPerWorker: 1,
  processes: true,
  silenceLogs: "error",
});
await using client = await cluster.connectClient();

const medians: Record<string, number> = {};
let calls = 0;

/** Returns `length` consecutive numbers that no earlier call returned, so that no cached result is reused. */
function freshNumbers(length: number): number[] {
  const first = calls++ * 1e6;
  return Array.from({ length }, (_, i) => first + i);
}

/** @param work Returns whether its results are right. */
async function measure(name: string, rounds: number, work: () => Promise<boolean>): Promise<void> {
  const seconds: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const start = performance.now();
    if (!await work()) throw new Error(`The workload "${name}" has a wrong result`);
    seconds.push((performance.now() - start) / 1000);
  }
  medians[name] = seconds.sort((a, b) => a - b)[rounds >> 1] as number;
}

const increment = (x: number) => x + 1;

async function trivialTasks(): Promise<boolean> {
  const xs = freshNumbers(20_000);
  return (await client.gather(client.map(increment, xs))).at(-1) === increment(xs.at(-1) as number);
}

await measure("20,000 trivial tasks, first round", 1, trivialTasks);
await measure("20,000 trivial tasks, later rounds", 5, trivialTasks);
await measure("one task", 501, async () => {
  const [x = 0] = freshNumbers(1);
  return await client.submit(increment, x).result() === x + 1;
});

const table = client.submit(() =>
  new Map(Array.from({ length: 20_000 }, (_, i) => [`k${i}`, { id: i, name: `n${i}` }]))
);
const lookUp = (rows: Map<string, { id: number }>, i: number) => rows.get(`k${i % 1000}`)?.id;
for (const [mark, fn] of [["", lookUp], [", readOnly", readOnly(lookUp)]] as const) {
  await measure(`300 look-ups in a table${mark}`, 3, async () => {
    const xs = freshNumbers(300);
    return (await client.gather(client.map(fn, xs.map(() => table), xs)))[7] === 7;
  });
}

const column = client.submit(() => ({ x: new Float64Array(2_500_000).fill(1) }));
const sumOfPart = (data: { x: Float64Array }, i: number) => {
  let sum = 0;
  for (let k = 0; k < 1000; k++) sum += data.x[i % 1000 + k] as number;
  return sum;
};
for (const [mark, fn] of [["", sumOfPart], [", readOnly", readOnly(sumOfPart)]] as const) {
  await measure(`100 parts of a 20 MB column${mark}`, 3, async () => {
    const xs = freshNumbers(100);
    return (await client.gather(client.map(fn, xs.map(() => column), xs)))[7] === 1000;
  });
}

const plusOne = (input: Float64Array) => {
  const output = new Float64Array(input.length);
  for (let i = 0; i < input.length; i++) output[i] = input[i] as number + 1;
  return output;
};
const total = (input: Float64Array) => {
  let sum = 0;
  for (let i = 0; i < input.length; i++) sum += input[i] as number;
  return sum;
};
await measure("40 arrays of 8 MB, three steps", 3, async () => {
  const xs = freshNumbers(40);
  const sums = xs.map((x) => {
    using first = client.submit((value: number) => new Float64Array(1e6).fill(value), x);
    using second = client.submit(plusOne, first);
    using third = client.submit(plusOne, second);
    return client.submit(total, third);
  });
  return (await client.gather(sums))[1] === (xs[1] as number + 2) * 1e6;
});

const makeRows = (x: number) =>
  Array.from({ length: 20_000 }, (_, i) => ({ id: x + i, city: `c${i % 50}`, amount: i % 7 }));
const sumByCity = (rows: { city: string; amount: number }[]) => {
  const sums = new Map<string, number>();
  for (const { city, amount } of rows) sums.set(city, (sums.get(city) ?? 0) + amount);
  return sums;
};
await measure("40 tables of 20,000 rows, grouped", 3, async () => {
  const tables = client.map(makeRows, freshNumbers(40));
  const [sums] = await client.gather(client.map(sumByCity, tables));
  for (const future of tables) future.release();
  return sums?.size === 50;
});

const busy = (x: number) => {
  for (const end = performance.now() + 5; performance.now() < end;);
  return x;
};
await measure("400 tasks of 5 ms", 3, async () => {
  const xs = freshNumbers(400);
  return (await client.gather(client.map(busy, xs))).at(-1) === xs.at(-1);
});

await Deno.stdout.write(new TextEncoder().encode(`${JSON.stringify(medians)}\n`));
