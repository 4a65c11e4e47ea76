/** Tasks that are batched together, or share a function or input, keep their own options and values. */

import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { CancelledError, currentTask, delayed, remoteModule, SerializationError, span } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

Deno.test("Tasks of the same function are each counted in their own span", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const same = (n: number) => n;
  const first = client.with({ span: span("first") }).map(same, [1, 2]);
  const second = client.with({ span: span("second") }).map(same, [3]);
  await client.gather([...first, ...second, ...client.map(same, [4, 5])]);
  const { spans } = await client.performanceMetrics();
  assertEquals(spans.map(({ name, results }) => `${name} ${results}`).sort(), ["first 2", "second 1"]);
});

Deno.test("Aborting an input's signal does not cancel an identical task whose input has no signal", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const [job, part] = [new AbortController(), new AbortController()];
  const [one, inc] = [() => 1, (x: number) => x + 1];
  const pure = client.with({ pure: true });
  const inputs = [pure.with({ signal: part.signal }).submit(one), pure.submit(one)];
  const ofJob = pure.with({ signal: job.signal });
  const [bound, free] = inputs.map((input) => ofJob.submit(inc, input));
  part.abort();
  await assertRejects(async () => await bound?.result(), CancelledError);
  assertEquals(await free?.result(), 2);
});

Deno.test("A module function gets the same array for a Future that is passed twice", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const source = "export const isOne = (x, y) => { y[0] = 7; return x[0] === 7; };";
  const { isOne } = remoteModule<{ isOne(x: Float64Array, y: Float64Array): boolean }>(
    `data:text/javascript,${encodeURIComponent(source)}`,
  );
  const data = cluster.client.submit(() => new Float64Array(100_000));
  assertEquals(await cluster.client.submit(isOne, data, data).result(), true);
});

Deno.test("A Future is found in a long sparse array", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const sparse = Object.assign(Array(100_000), { 5: cluster.client.submit(() => 1) });
  assertEquals(await cluster.client.submit((all: unknown[]) => all[5], sparse).result(), 1);
});

Deno.test("A retry policy applies as it was when it was passed", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const retries = { times: 2, delay: 0 };
  const retrying = cluster.client.with({ retries });
  retries.times = 0;
  const third = delayed(() => {
    if (currentTask().attempt < 3) throw new Error("not yet");
  });
  await retrying.compute(third()).result();
});

Deno.test("A string that the wire format would mistake for a key or a payload fails the call that passed it", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const one = client.submit(() => 1);
  await assertRejects(() => client.variable("v").set("\u00011"), SerializationError, "U+0001");
  assertThrows(() => client.submit((all: unknown) => all, { "\u00011": one }), TypeError, "U+0001");
  assertThrows(() => client.with({ annotations: { a: { __Serialized__: 1 } } }), TypeError, "annotations");
  assertEquals(await one.result(), 1);
});
