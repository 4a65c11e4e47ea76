/** Diagnostics that record over a period: task streams, memory samples and performance reports. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  Client,
  Config,
  getTaskStream,
  MemorySampler,
  performanceReport,
  Scheduler,
  Worker,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

Deno.test("getTaskStream records the task runs between its start and its end", async () => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client } = cluster;
  await client.submit((x: number) => x, 0).result();
  const stream = await getTaskStream({ client });
  const input = client.with({ workers: ["w0"], key: "input" }).submit(() => new Uint8Array(1e5));
  const size = client.with({ workers: ["w1"], key: "size" }).submit(
    (bytes: Uint8Array) => bytes.length,
    input,
  );
  assertEquals(await size.result(), 1e5);
  assertEquals((await stream.runs()).map(({ key }) => key as string), ["input", "size"]);
  await client.submit((x: number) => x, 1).exception();
  await stream[Symbol.asyncDispose]();
  await client.submit((x: number) => x, 2).result();
  const [first, second, ...others] = await stream.runs();
  assertEquals([first?.startstops.map(({ action }) => action), others.length], [["compute"], 1]);
  assertEquals(second?.startstops.map(({ action, source }) => [action, source]), [
    ["transfer", first?.worker],
    ["compute", undefined],
  ]);
  assertEquals((await client.getTaskStream(undefined, { count: 1 })).length, 1);
  assertEquals(await client.getTaskStream(undefined, { stop: new Date(0) }), []);
});

Deno.test("getTaskStream returns all task runs in order, even if they do not fit into one message", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  const config = new Config().with({ "distributed.comm.limits.message-values": 100_000 });
  await using client = await Client.connect(scheduler.address, { config });
  const stream = await getTaskStream({ client });
  await client.gather(client.map((x: number) => x, Array(4050).keys()));
  const runs = await stream.runs();
  assertEquals([runs.length, new Set(runs.map(({ key }) => key)).size], [4050, 4050]);
  assertEquals(runs.slice(-250), await client.getTaskStream(undefined, { count: 250 }));
});

Deno.test("performanceMetrics reports how workers spent their time", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await client.submit(async function nap() {
    await new Promise((resolve) => setTimeout(resolve, 20));
    return new Uint8Array(10);
  }).result();
  for (;;) { // heartbeats tell it
    const { spent, durations } = await client.performanceMetrics();
    const own = spent.filter(({ prefix, value }) => prefix === "nap" && value > 0);
    if (own.length === 0) continue;
    const waited = own.find(({ activity }) => activity === "thread-noncpu");
    assert(waited !== undefined, JSON.stringify(own));
    const ran = own.filter(({ activity }) => activity.startsWith("thread-"));
    const seconds = ran.reduce((sum, { value }) => sum + value, 0); // how much of it counts as waiting varies
    assert(seconds >= 0.019, JSON.stringify(own));
    assertEquals([waited.context, waited.unit, durations["nap"]?.run.count], ["execute", "seconds", 1]);
    break;
  }
});

Deno.test("MemorySampler takes at least one sample in each sampling period", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const sampler = new MemorySampler();
  const kept = await client.scatter(new Uint8Array(1e6));
  for (const measure of ["managed", "spilled"] as const) {
    await using _sampling = await sampler.sample(measure, { client, measure, interval: 10 });
  }
  assertEquals(
    sampler.samples["managed"]?.[0]?.bytes,
    await client.nbytes().then(({ bytes: n }) => n ?? 1e6),
  );
  assertEquals(sampler.samples["spilled"]?.[0]?.bytes, 0);
  kept.release();
});

Deno.test("performanceReport passes the HTML page to a callback exactly once", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const pages: string[] = [];
  const report = await performanceReport((page) => pages.push(page), { client });
  await client.gather(client.map(function square(x: number) {
    return x * x;
  }, [1, 2, 3]));
  await report[Symbol.asyncDispose]();
  await report[Symbol.asyncDispose]();
  const [page = ""] = pages;
  assertEquals(pages.length, 1);
  assertStringIncludes(page, "3 ran, 0 of them failed");
  assert(page.includes("square") && page.includes("tls://"), page);
  await assertRejects(() => performanceReport("", { client }), TypeError, "performanceReport");
});

Deno.test("performanceReport fails at its start if the file's folder does not exist", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const folder = await Deno.makeTempDir();
  await Deno.remove(folder);
  const report = () => performanceReport(`${folder}/report.html`, { client: cluster.client });
  await assertRejects(report, RangeError, `there is no folder "${folder}"`);
});
