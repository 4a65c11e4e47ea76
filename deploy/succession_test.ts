/** Replacing workers that have a time limit: real roles, a scripted queue, and skipped time. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../comm/core/injected_dependencies.ts";
import { ClusterLifecycle } from "../launcher/cluster_lifecycle.ts";
import { Client, Config, Scheduler, Worker } from "../mod.ts";
import { Folder } from "../tests/support/files/files.ts";
import { LogWatch } from "../tests/support/logs.ts";
import { pollUntil } from "../tests/support/poll.ts";
import { SkippingClock } from "../tests/support/skipping_clock.ts";

const MINUTE = 60_000;

/** Starts a cluster with `nWorkers` jobs of ten hours. Later jobs wait until the test runs them. */
async function startCluster(nWorkers: number) {
  await using stack = new AsyncDisposableStack();
  const log = stack.use(new LogWatch());
  const clock = new SkippingClock();
  const jobs = new Map<string, { run(): Promise<void>; fail(): void }>();
  const lifecycle = await ClusterLifecycle.start(
    {
      name: "cluster",
      scheduler: () => Scheduler.start({ host: "127.0.0.1", port: 0 }),
      worker: async (address, { name }) => {
        const end = Promise.withResolvers<void>();
        let worker: Promise<Worker> | undefined;
        const stop = async (settle: () => void) => {
          await (await worker)?.close();
          jobs.delete(name);
          settle();
        };
        const run = async () => void await (worker = Worker.start(address, { name, nthreads: 1 }));
        jobs.set(name, { run, fail: () => void stop(() => end.reject(new Error("the job failed"))) });
        if (Number(name) < nWorkers) await run();
        return { finished: end.promise, close: () => stop(end.resolve) };
      },
      workers: {},
      nWorkers,
      maximum: Infinity,
      security: undefined,
      // Skipping hours must not time out a connection that the cluster is just opening.
      config: new Config([{ source: "test", settings: { "distributed.comm.timeouts.connect": "100h" } }]),
      isNameAsked: true,
      onJobRegistered: () => Promise.resolve(clock.now() + 600 * MINUTE),
      platform: { ...systemPlatform, clock },
    },
    {},
  );
  stack.defer(() => lifecycle.close());
  const client = stack.use(await Client.connect(lifecycle.schedulerAddress));
  const begin = clock.now();
  const owned = stack.move();
  return {
    lifecycle,
    client,
    jobs,
    job(name: string) {
      const job = jobs.get(name);
      assert(job !== undefined, `There is no job ${name}`);
      return job;
    },
    log,
    skipTo: (minute: number) => clock.skip(begin + minute * MINUTE - clock.now()),
    untilJobs: (...names: string[]) => pollUntil(() => [...jobs.keys()].join() === names.join()),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

Deno.test("A successor takes over the results, and the task that was running finishes first", async () => {
  await using cluster = await startCluster(1);
  const { lifecycle, client, jobs } = cluster;
  using folder = new Folder();
  const scattered = await client.scatter("can't be computed again");
  const running = client.submit(async (path: string) => {
    await Deno.writeTextFile(`${path}/runs`, "x", { append: true });
    while (!await Deno.stat(`${path}/go`).catch(() => false)) await new Promise((go) => setTimeout(go, 10));
    return new Uint8Array(1e6);
  }, folder.path);
  const isReported = async () =>
    Object.values((await client.schedulerInfo()).workers).some((one) => one.metrics.taskCounts["executing"]);
  while (!await isReported());

  await cluster.skipTo(550);
  await cluster.untilJobs("0", "1");
  await lifecycle.scale(1, {}); // neither waits for the successor, nor counts it
  assertEquals([[...jobs.keys()], [...lifecycle.workers.keys()]], [["0", "1"], ["0"]]);

  await cluster.job("1").run();
  await pollUntil(() => [...lifecycle.workers.keys()].join() === "1");
  using _adaptive = lifecycle.adapt({ maximum: 1, interval: 10, waitCount: 1 });
  for (let minute = 551; minute < 570; minute++) await Promise.all([cluster.skipTo(minute), isReported()]);
  assertEquals([...jobs.keys()], ["0", "1"]);
  folder.file("go", "");
  await cluster.untilJobs("1");
  assertEquals(await client.submit((a, b) => [a, b.length], scattered, running).result(), [
    "can't be computed again",
    1e6,
  ]);
  assertEquals(Deno.readTextFileSync(`${folder.path}/runs`), "x");
});

Deno.test("Workers whose successors wait for their nodes leave one after the other, and lose nothing", async () => {
  await using cluster = await startCluster(2);
  const { client, jobs } = cluster;
  const values = [
    await client.scatter("a", { workers: ["0"] }),
    await client.scatter("b", { workers: ["1"] }),
  ];
  await cluster.skipTo(450);
  await pollUntil(() => jobs.size === 2 && jobs.has("2"));
  await cluster.job("2").run();
  await pollUntil(() => cluster.lifecycle.workers.has("2"));
  await cluster.skipTo(596);
  await cluster.untilJobs("2", "3");
  assertEquals(await client.submit((all: string[]) => all.join(), values).result(), "a,b");
});

Deno.test("A last worker without a successor warns, and a successor that fails is replaced", async () => {
  await using cluster = await startCluster(1);
  const { client, jobs, log } = cluster;
  const lost = await client.scatter(new Uint8Array(1e6));
  await cluster.skipTo(550);
  await cluster.untilJobs("0", "1");
  cluster.job("1").fail();
  await log.line(/successor of worker "0" did not start: the job failed/);
  await cluster.untilJobs("0", "2");
  await cluster.skipTo(596);
  await log.line(/Worker "0" has reached its time limit, and no other worker could take/);
  await cluster.untilJobs("2");
  await assertRejects(() => lost.result());
  cluster.job("2").fail();
  await cluster.untilJobs("3");
  await cluster.job("3").run();
  await cluster.lifecycle.scale(1, {});
  assertEquals([...jobs.keys()], ["3"]);
});

Deno.test("A waiting successor is cancelled with its worker, but takes the place of one that dies", async () => {
  for (const dies of [false, true]) {
    await using cluster = await startCluster(1);
    const { lifecycle, jobs } = cluster;
    await cluster.skipTo(550);
    await cluster.untilJobs("0", "1");
    if (dies) {
      cluster.job("0").fail();
      await cluster.log.line(/Worker "0" failed/);
      await Promise.all([lifecycle.scale(1, {}), cluster.job("1").run()]);
    } else await lifecycle.scale(0, {});
    assertEquals([...jobs.keys()], dies ? ["1"] : []);
  }
});
