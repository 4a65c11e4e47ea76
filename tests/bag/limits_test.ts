// Steps with a rate or a concurrency on real processes, as a server that counts their calls sees them.

import { assert, assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { from } from "../../bag.ts";
import { Client, currentTask } from "../../mod.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { programCommand, runToEnd, TestProcess } from "../support/processes.ts";
import { CountingServer } from "../support/servers/counting_server.ts";

const range = (length: number) => Array.from({ length }, (_, i) => i);

/** Returns a function that has `server` double a number. */
function doubling({ url }: CountingServer) {
  return async (x: number) => {
    const { worker, signal } = currentTask();
    const response = await fetch(`${url}/${x}?worker=${worker}&sent=${Date.now()}`, { signal });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return Number(text);
  };
}

Deno.test("Three workers keep a step's limits together, and its rows are right when one is killed", async () => {
  await using cluster = await ProcessCluster.start(3);
  await using server = new CountingServer({
    delayMs: (x) => x % 20 === 0 ? 300 : 30,
    failsFirst: (x) => x % 9 === 0,
  });
  const victim = await cluster.workerAddress(1);
  const rows = from(cluster.client, range(1200))
    .map(doubling(server), { concurrency: 12, rate: "250/s", retries: 2 }).toArray();
  // Its permits are in use when it dies, so the others need them back.
  await server.until(() =>
    server.calls.length > 300 && server.open.values().some((one) => one.worker === victim)
  );
  cluster.workers[1]?.kill("SIGKILL");
  assertEquals(await rows, range(1200).map((x) => 2 * x), cluster.logs);
  assertEquals(new Set(server.calls.map(({ worker }) => worker)).size, 3);
  assert(server.mostAtOnce <= 12, `${server.mostAtOnce} calls at once`);
  assert(server.mostPerSecond <= 250, `${server.mostPerSecond} calls in a second`);
});

Deno.test("A step's concurrency holds across a restart of the scheduler", async () => {
  await using cluster = await ProcessCluster.start(2, { journal: true });
  const restarted = Promise.withResolvers<void>();
  await using server = new CountingServer({
    delayMs: () => 5,
    holds: (x) => x % 50 === 0 ? restarted.promise : undefined,
  });
  const rows = from(cluster.client, range(800)).map(doubling(server), { concurrency: 6 }).toArray();
  await server.until(() => server.open.values().filter(({ row }) => row % 50 === 0).toArray().length === 4);
  cluster.scheduler.kill("SIGKILL");
  await cluster.scheduler.ended;
  cluster.launchScheduler();
  await cluster.listening();
  // The held calls keep their permits, so the others get only the rest, until more are held.
  await server.until(() => server.open.values().filter(({ row }) => row % 50 === 0).toArray().length === 6);
  restarted.resolve();
  assertEquals(await rows, range(800).map((x) => 2 * x), cluster.logs);
  assertEquals(server.mostAtOnce, 6);
});

Deno.test("Rows overlap in a process of tasks, and cancelling the job aborts each one's request", async () => {
  await using client = await Client.connect(undefined, {
    nWorkers: 1,
    threadsPerWorker: 1,
    executor: "processes",
  });
  await using server = new CountingServer({ holds: () => new Promise(() => {}) });
  const stop = new AbortController();
  const job = from(client, range(500), { partitions: 1 }).map(doubling(server), { concurrency: 80 })
    .count({ signal: stop.signal });
  await server.until(() => server.open.size === 80);
  stop.abort(new RangeError("enough"));
  await assertRejects(() => job, RangeError, "enough");
  await server.until(() => server.open.size === 0);
  assertEquals(server.calls.length, 80);
});

Deno.test("The first failed row aborts the calls beside it, and no other task fails with it", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using server: CountingServer = new CountingServer({
    failsFirst: (x) => x === 7,
    holds: (x) => x === 7 ? server.until(() => server.open.size === 8) : new Promise(() => {}),
  });
  const job = from(cluster.client, range(8), { partitions: 1 }).map(doubling(server), { concurrency: 8 });
  await assertRejects(() => job.count(), Error, "index 7");
  await server.until(() => server.open.size === 0);
});

Deno.test("Ctrl-C after half of 10,000 calls repeats at most a tenth, also with another concurrency", async () => {
  using folder = new Folder();
  folder.file("rows.ndjson", range(10_000).join("\n"));
  await using server = new CountingServer({ delayMs: (x) => x % 97 === 0 ? 100 : 1 });
  const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
  const job = (concurrency: number) => ({
    command: [
      Deno.execPath(),
      ...[
        "run",
        "-A",
        "--no-check",
        "--config",
        pathOf("../../deno.json"),
        pathOf("testdata/resumed_calls.ts"),
      ],
      ...[server.url, String(concurrency)],
    ] as const,
    cwd: folder.path,
  });
  {
    await using first = new TestProcess(job(100));
    await server.until(() => server.calls.length >= 5000);
    first.kill("SIGINT");
    await first.ended;
  }
  const { stdout, stderr } = await runToEnd(job(30));
  assertEquals(stdout.trim(), "10000 rows in order, in 157 batches", stderr);
  assert(server.calls.length <= 11_000, `${server.calls.length} calls`);
  assertEquals(server.mostAtOnce <= 100, true);
});

Deno.test("A killed program's open slices get no more permits, so another program gets them", async () => {
  await using cluster = await startCluster({ protocol: "tcp" });
  const killed = Promise.withResolvers<void>();
  await using server = new CountingServer({ holds: () => killed.promise });
  using log = new LogWatch();
  const module = (name: string) => JSON.stringify(new URL(`../../${name}`, import.meta.url).href);
  await using first = new TestProcess({
    command: programCommand(
      `import { from } from ${module("bag.ts")};
      import { Client } from ${module("mod.ts")};
      const client = await Client.connect("${cluster.scheduler.address}");
      await from(client, Array(300).keys(), { partitions: 1 })
        .map(async (x) => await (await fetch("${server.url}/" + x)).text(), { concurrency: 2, limitName: "api" })
        .count();`,
      "-A",
    ),
  });
  await server.until(() => server.open.size === 2);
  first.kill("SIGKILL");
  await log.line(/no more of its tasks start/);
  killed.resolve();
  const rows = from(cluster.client, [1000, 1001, 1002]).map(doubling(server), {
    concurrency: 2,
    limitName: "api",
  });
  assertEquals(await rows.toArray(), [2000, 2002, 2004]);
  assertEquals(server.calls.length, 5);
});
