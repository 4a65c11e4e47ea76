/**
 * What waits for something to start: whole programs, a new cluster's first map, the threads of short
 * programs, of overlapping ones and of actors. Prints one JSON object with the seconds of each workload. It
 * uses only the public API, so `compare_revisions.ts` can run it on any revision.
 */

import { fileURLToPath } from "node:url";
import { Client, LocalCluster, remoteModule } from "../mod.ts";

const increment = (x: number) => x + 1;
const indices = (length: number) => Array.from({ length }, (_, i) => i);

/** Adds up the first `count` square roots. */
function compute(count: number): number {
  let sum = 0;
  for (let i = 0; i < count; i++) sum += Math.sqrt(i);
  return sum;
}

/** Programs that are timed from the start of their process to its exit. Each checks its result. */
const PROGRAMS: Readonly<Record<string, () => Promise<boolean>>> = {
  async "a program with one task"() {
    await using client = await Client.connect();
    return await client.submit(increment, 41).result() === 42;
  },
  async "a program with one task, 16 workers"() {
    await using client = await Client.connect(undefined, { nWorkers: 16 });
    return await client.submit(increment, 41).result() === 42;
  },
  async "a program with 40 tasks that compute"() {
    await using client = await Client.connect();
    const sums = await client.gather(client.map(compute, indices(40).map((i) => 1e7 + i)));
    return sums.every((sum) => sum > 2e10);
  },
};

const [program] = Deno.args;
if (program !== undefined) Deno.exit(await PROGRAMS[program]?.() === true ? 0 : 1);

const seconds: Record<string, number> = {};

/** @param work Returns whether its results are right. */
async function measure(name: string, work: () => Promise<boolean>): Promise<void> {
  const start = performance.now();
  if (!await work()) throw new Error(`The workload "${name}" has a wrong result`);
  seconds[name] = (performance.now() - start) / 1000;
}

for (const name of Object.keys(PROGRAMS)) {
  const args = ["run", "-A", fileURLToPath(import.meta.url), name];
  await measure(name, async () => (await new Deno.Command(Deno.execPath(), { args }).spawn().status).success);
}

await using cluster = await LocalCluster.start({ nWorkers: 2, processes: true, silenceLogs: "error" });
{
  await using client = await cluster.connectClient();
  await measure("the first map of a cluster, 10,000 tasks", async () => {
    return (await client.gather(client.map(increment, indices(10_000)))).at(-1) === 10_000;
  });
}
await measure("20 short programs, one after the other", async () => {
  for (const i of indices(20)) {
    await using client = await cluster.connectClient();
    if (await client.submit(increment, i).result() !== i + 1) return false;
  }
  return true;
});
const { isIdentifierStart } = remoteModule<{ isIdentifierStart(code: number): boolean }>("npm:acorn@8.19.2");
/** Functions, each with its result for 1. */
const OVERLAPPING = [["a package", isIdentifierStart, false], ["only source", increment, 2]] as const;
for (const [kind, fn, expected] of OVERLAPPING) {
  await using stack = new AsyncDisposableStack();
  const clients = await Promise.all(indices(8).map(async () => stack.use(await cluster.connectClient())));
  const task = fn as (code: number) => unknown;
  const mapped = async (client: Client, count: number) =>
    (await client.gather(client.map(task, indices(count))))[1] === expected;
  const measureEach = (name: string, work: (client: Client) => Promise<boolean>) =>
    measure(
      `8 programs at once with ${kind}, ${name}`,
      async () => (await Promise.all(clients.map(work))).every(Boolean),
    );
  await measureEach("their first 100 tasks", (client) => mapped(client, 100));
  await measureEach("5,000 tasks each", (client) => mapped(client, 5000));
  await measureEach("200 tasks each, one at a time", async (client) => {
    for (let i = 0; i < 200; i++) if (await client.submit(task, 1).result() !== expected) return false;
    return true;
  });
}
await using client = await cluster.connectClient();
await client.gather(client.map(increment, indices(100))); // until the spent threads have been replaced
await measure("10 actors, created concurrently", async () => {
  const answers = indices(10).map(async (i) => {
    using actor = await client.actor((x: number) => ({ get: () => x }), i);
    return await actor.get() === i;
  });
  return (await Promise.all(answers)).every(Boolean);
});

await Deno.stdout.write(new TextEncoder().encode(`${JSON.stringify(seconds)}\n`));
