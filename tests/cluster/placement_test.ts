import { assert, assertEquals } from "@std/assert";
import { startCluster } from "../support/clusters/cluster.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";

Deno.test("A paused worker gets no new tasks, and tasks restricted to it wait until it resumes", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client, security } = cluster;
  assert(security !== undefined);
  await using paused = await FakeWorker.start(cluster.scheduler.address, security, { name: "by-hand" });
  await paused.send({ op: "worker-status-change", status: "paused", stimulus_id: "pause" });
  while (cluster.scheduler.identity().workers[paused.address]?.status !== "paused") {
    await client.schedulerInfo();
  }
  const anywhere = client.map((x: number) => x + 1, Array(50).keys());
  const here = client.with({ workers: ["by-hand"] }).submit(() => "here");
  assertEquals((await client.gather(anywhere)).length, 50);
  assertEquals(here.status, "pending");
  await paused.send({ op: "worker-status-change", status: "running", stimulus_id: "go on" });
  const task = await paused.command("compute-task");
  assertEquals(task["key"], here.key);
});

// Only Linux and Windows have all of 127.0.0.0/8.
const oneLoopback = Deno.build.os === "darwin";

Deno.test(
  "Client.with workers given as a host: a task waits for a worker on that host",
  { ignore: oneLoopback },
  async () => {
    await using cluster = await startCluster({ nWorkers: 1 });
    const { client } = cluster;
    const elsewhere = client.with({ workers: ["127.0.0.2"] }).submit((x: number) => x + 1, 1);
    const here = client.with({ workers: ["127.0.0.1"] }).submit((x: number) => x + 2, 1);
    assertEquals(await here.result(), 3);
    assertEquals(elsewhere.status, "pending");
    const worker = await cluster.addWorker({ host: "127.0.0.2" });
    assertEquals(await elsewhere.result(), 2);
    assertEquals(await client.whoHas([elsewhere]), { [elsewhere.key]: [worker.address] });
  },
);

Deno.test("Client.with allowOtherWorkers runs a task elsewhere if the named workers are absent", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const loose = client.with({ workers: ["nobody"], allowOtherWorkers: true }).submit((x: number) => x + 1, 1);
  assertEquals(await loose.result(), 2);
});

Deno.test("Tasks restricted to one worker wait when it is lost, even if other workers are idle", async () => {
  await using cluster = await startCluster();
  const { client, workers: [, second] } = cluster;
  const there = client.with({ workers: ["w1"] });
  const value = there.submit((x: number) => "x".repeat(2000) + x, 1);
  await value.result();
  await second?.close();
  const dependent = there.submit((text: string) => text.length, value);
  assertEquals(await client.submit(() => "free").result(), "free");
  assertEquals([dependent.status], ["pending"]);
  await cluster.addWorker({ name: "w1" });
  assertEquals(await dependent.result(), 2001);
});

Deno.test("Releasing the last task of a chain frees the whole chain, on the scheduler and the workers", async () => {
  await using cluster = await startCluster();
  const { client } = cluster;
  let last = client.submit((x: number) => x, 0);
  for (let i = 0; i < 200; i++) {
    const next = client.submit((x: number) => x + 1, last);
    last.release();
    last = next;
  }
  assertEquals(await last.result(), 200);
  const held = async () => Object.values(await client.hasWhat()).flat();
  assertEquals(await held(), [last.key]);
  last.release();
  await client.submit(() => "after").result(); // behind the release on the same stream
  assertEquals((await held()).filter((key) => key === last.key), []);
});

Deno.test("Client.with resources: tasks run only on workers with the resources, and never exceed them", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const gpu = await cluster.addWorker({ resources: { GPU: 2 }, nthreads: 4 });
  const { client } = cluster;
  // Each task says when it began and ended, so that overlaps can be counted.
  const times = client.with({ resources: { GPU: 1 } }).map(async (_: number) => {
    const began = Date.now();
    await new Promise((resolve) => setTimeout(resolve, 30));
    return [began, Date.now()];
  }, Array(8).keys());
  const runs = await client.gather(times) as [number, number][];
  for (const [began] of runs) {
    assert(runs.filter(([from, to]) => from <= began && began < to).length <= 2);
  }
  const holders = await client.whoHas(times);
  assertEquals(new Set(Object.values(holders).flat()), new Set([gpu.address]));
});
