import { assert, assertEquals, assertRejects } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { listen } from "../../comm/core/listen.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { CancelledError, Client, Scheduler, SchedulerClosed, Security } from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { EndlessTasks, spins } from "../support/worker/endless_tasks.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { METRICS } from "../support/scheduler/scheduler_fixture.ts";
import { connectAs } from "../support/peers/fake_scheduler.ts";

Deno.test("Client.restart cancels the tasks of all clients, including endless ones, and restarts the workers", async () => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client, scheduler, security } = cluster;
  await using other = await Client.connect(scheduler.address, { ...security !== undefined && { security } });
  await using endless = new EndlessTasks();
  const kept = other.submit((x) => x + 1, 1);
  await kept.result();
  const spinning = await endless.start(client, spins);

  await client.restart({ timeout: "60s" });
  assertEquals([spinning.status, kept.status], ["cancelled", "cancelled"]);
  await assertRejects(() => kept.result(), CancelledError, "the cluster was restarted");
  assertEquals(Object.keys(await client.nthreads()).length, 2);
  assertEquals(Object.values(await client.hasWhat()).flat(), []);
  // The same key runs again.
  assertEquals(await other.submit((x) => x + 1, 1).result(), 2);
});

Deno.test("Client.shutdown closes the scheduler and its workers", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client, scheduler, workers } = cluster;
  await client.shutdown();
  await scheduler.finished;
  await Promise.all(workers.map((worker) => worker.finished));
  const refusal = await Promise.try(() => client.submit(() => 1)).catch((error: unknown) => error);
  assert(refusal instanceof SchedulerClosed);
});

Deno.test("Client.restart also cancels tasks that were submitted right before it", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const futures = client.map((x: number) => x, Array(5000).keys());
  using log = new LogWatch();
  await client.restart({ timeout: "5m" });
  // On a busy machine a thread can take longer to end than its worker waits.
  const harmless = / - INFO - |Executor thread \d+ did not end within/;
  assertEquals(log.lines.filter((line) => !harmless.test(line)), [], "nothing went wrong");
  assertEquals(new Set(futures.map(({ status }) => status)), new Set(["cancelled"]));
});

Deno.test("Client.cancel of an empty list resolves at once, even while tasks run", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const { client } = cluster;
  const future = client.submit(() => 1);
  await client.cancel([]);
  assertEquals(future.status, "pending");
});

Deno.test("Client.restartWorkers makes workers without a nanny register again, with new threads", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const address = cluster.workers[0]?.address;
  const outcomes = await cluster.client.restartWorkers(["w0"]);
  assertEquals(Object.entries(outcomes), [[address, "OK"]]);
  assertEquals(await cluster.client.submit(() => 5).result(), 5);
  await assertRejects(() => cluster.client.restartWorkers(["w0"], { signal: AbortSignal.abort() }));
});

Deno.test("Client.restartWorkers restarts no workers if any of them is unknown", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const kept = await client.scatter("lost in a restart");
  await assertRejects(() => client.restartWorkers(["w0", "typo"]), RangeError, `no worker "typo"`);
  assertEquals(await kept.result(), "lost in a restart");
});

Deno.test("A worker is not told to close while its nanny restarts it, because a Python worker would close the nanny", async () => {
  using log = new LogWatch();
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const asked = Promise.withResolvers<Comm>();
  await using nanny = await listen("tls://127.0.0.1:0", {
    ...await loadCommOptions(security, "worker"),
    onComm: (comm) => void comm.read().then(() => asked.resolve(comm), asked.reject),
  });
  const registration = { nanny: nanny.contactAddress };
  await using worker = await FakeWorker.start(scheduler.address, security, { name: "w", registration });
  await using link = await connectAs(scheduler.address, security, "worker");
  const beat = () =>
    call(link, SCHEDULER_OPERATIONS.heartbeat_worker, {
      address: worker.address,
      now: 0,
      metrics: METRICS,
      executing: {},
      extensions: {},
    });
  await using client = await Client.connect(scheduler.address, { security });

  await using control = await connectAs(scheduler.address, security, "client");
  await call(control, SCHEDULER_OPERATIONS.restart, { timeout: 60, wait_for_workers: false });
  await using request = await asked.promise;
  const { status, time, "heartbeat-interval": interval } = await beat();
  assertEquals([status, typeof time, typeof interval], ["OK", "number", "number"]);
  assertEquals(await client.nthreads(), {});
  await request.write("timed out");
  await log.line(/did not restart its worker/);
  assertEquals((await beat()).status, "missing");
});
