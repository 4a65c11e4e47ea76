/**
 * Runs the steps that `main.ts` lists, and prints their durations in seconds as JSON. `client.py` is the
 * equivalent for Python.
 */

import { asCompleted } from "../../mod.ts";
import { printLine } from "../../tools/common/run.ts";
import { connectByArguments } from "../connect.ts";

const seconds: Record<string, number> = {};

async function timed<T>(name: string, step: () => Promise<T>): Promise<T> {
  const began = performance.now();
  const value = await step();
  seconds[name] = (performance.now() - began) / 1000;
  return value;
}

async function checked(name: string, step: () => Promise<boolean>): Promise<void> {
  if (!await timed(name, step)) throw new Error(`Wrong result of "${name}"`);
}

/** Returns bytes that can't be compressed. */
function noise(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  return bytes;
}

const distinct = (length: number) => Array.from({ length }, () => Math.random());
const isStored = ({ status }: { status: string }) => status === "finished";
const inc = (x: number) => x + 1;

await using client = await timed("connect", () => connectByArguments(2));
const noises = (count: number, nbytes: number) =>
  client.map(noise, Array.from({ length: count }, () => nbytes));
const areAll = (values: readonly Uint8Array[], nbytes: number) =>
  values.every((one) => one.length === nbytes);

await client.gather(client.map(inc, distinct(4)));
await checked("task", async () => await client.submit(inc, Math.random()).result() >= 1);
await checked(
  "tasks",
  async () => (await client.gather(client.map(inc, distinct(1000)))).every((x) => x >= 1),
);
await checked("result", async () => areAll(await client.gather(noises(1, 20_000)), 20_000));
await checked("results", async () => {
  let isRight = true;
  for await (const batch of asCompleted(noises(200, 20_000)).batches()) {
    isRight &&= areAll(await client.gather(batch), 20_000);
  }
  return isRight;
});
await checked("large result", async () => areAll(await client.gather(noises(1, 30e6)), 30e6));
const [large, table] = [noise(30e6), noise(10e6)];
await checked("scatter", async () => isStored(await client.scatter(Math.random())));
await checked("large scatter", async () => isStored(await client.scatter(large)));
await checked("broadcast", async () => isStored(await client.scatter(table, { broadcast: true })));
await using queue = await client.queue<number>(`queue-${Math.random()}`);
for (const name of ["puts", "puts again"]) {
  await timed(name, () => Promise.all(distinct(100).map((x) => queue.put(x))));
}
using counter = await client.actor((count: number) => ({ add: () => ++count }), 0);
await counter.add();
await checked("calls", async () => (await Promise.all(distinct(100).map(() => counter.add()))).includes(101));
printLine(JSON.stringify(seconds));
