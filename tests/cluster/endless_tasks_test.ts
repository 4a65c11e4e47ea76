import { assertEquals, assertMatch } from "@std/assert";
import { statusText } from "../../cli/commands/status.ts";
import { type Client, Config, type Future } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { EndlessTasks, spins, waits } from "../support/worker/endless_tasks.ts";
import { LogWatch } from "../support/logs.ts";

// Tasks that never end: nothing that was given to their thread or their worker waits behind them.

/** Far more than any of these takes; only what hangs gets there. */
const PATIENCE_MS = 60_000;

/** Ten small tasks, and what comes of them. */
async function checkSmallTasks(client: Client, from = 0): Promise<void> {
  const numbers = Array.from({ length: 10 }, (_, i) => from + i);
  const futures = client.map((x: number) => x + 1, numbers);
  assertEquals(await client.gather(futures, { timeout: PATIENCE_MS }), numbers.map((x) => x + 1));
}

const WAYS: Readonly<Record<string, (future: Future<void>, client: Client) => unknown>> = {
  "it is cancelled": (future) => future.cancel(),
  "its Future is released": (future) => future.release(),
  "its client closes": (_, client) => client.close({ cancel: true }),
};

for (const [name, task] of Object.entries({ waits, spins })) {
  Deno.test(`Worker keeps working after a task that ${name} forever is no longer wanted`, async (t) => {
    for (const [way, giveUp] of Object.entries(WAYS)) {
      await t.step(way, async () => {
        await using cluster = await startCluster();
        await using endless = new EndlessTasks();
        const other = await cluster.connect();
        await giveUp(await endless.start(other, task), other);
        await checkSmallTasks(cluster.client);
        await checkSmallTasks(cluster.client, 100);
      });
    }
  });

  Deno.test(`Worker replaces its threads when each is stuck in a cancelled task that ${name} forever`, async () => {
    await using cluster = await startCluster({ nWorkers: 1, nthreads: 2 });
    await using endless = new EndlessTasks();
    const { client } = cluster;
    await client.cancel([await endless.start(client, task), await endless.start(client, task)]);
    await checkSmallTasks(client);
  });

  Deno.test(`Scheduler moves tasks that are queued behind a task that ${name} forever`, async () => {
    await using cluster = await startCluster();
    await using endless = new EndlessTasks();
    const { client } = cluster;
    await checkSmallTasks(client); // from now on they are known to be short, and fed ahead
    await endless.start(client, task);
    await checkSmallTasks(client, 100);
  });
}

Deno.test("Status, log and thread count report a cancelled task that can't be stopped, until it ends", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, nthreads: 2 });
  const endless = new EndlessTasks();
  const { client } = cluster;
  const future = await endless.start(client, spins);
  await future.cancel();

  assertMatch(await log.line(/WARNING.*replacing thread/), /Task "spins-\w+" was cancelled \d+\.\d s ago/);
  assertMatch(
    await log.line(/ERROR.*did not exit/),
    /Thread \d did not exit: task "spins-\w+" .* 1 of 2 threads/,
  );
  const tls = undefined;
  // It comes with a heartbeat.
  for (let text = ""; !/held by a task that should have stopped, spins-\w+ +for \d/.test(text);) {
    const identity = await client.schedulerInfo();
    text = statusText({ identity, tasks: undefined, connections: undefined, tls, now: Date.now() / 1000 });
  }
  assertEquals(Object.values(await client.nthreads()), [1]);
  await checkSmallTasks(client);

  await endless[Symbol.asyncDispose]();
  await log.line(/has ended after all/);
  while (Object.values(await client.nthreads())[0] !== 2);
});

Deno.test("Worker waits for a cancelled task for the duration of distributed.worker.cancel-grace", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  const config = new Config().with({ "distributed.worker.cancel-grace": "2s" });
  await cluster.addWorker({ config });
  await using endless = new EndlessTasks();
  await (await endless.start(cluster.client, waits)).cancel();
  assertMatch(await log.line(/replacing thread/), /was cancelled ([2-9]|\d\d+)\.\d s ago/);
  await checkSmallTasks(cluster.client);
});
