/** Connections that silently stop delivering without being closed: both ends must notice. */

import { assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { Client, Config, DistributedError, Scheduler, SchedulerClosed, Security, Worker } from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

/** Short, so that the tests are; long enough for a machine on which nobody gets a core at once. */
const config = new Config().with({
  "distributed.comm.timeouts.tcp": "2s",
  "distributed.client.reconnect": "1s",
  "distributed.scheduler.client-ttl": "1s",
}, "a test");

interface Behind extends AsyncDisposable {
  readonly scheduler: Scheduler;
  readonly proxy: TcpProxy;
  readonly options: { readonly config: Config; readonly security?: Security };
}

/** A scheduler, and a proxy in front of it. */
async function schedulerBehindProxy(protocol: "tcp" | "tls"): Promise<Behind> {
  const options = { config, ...protocol === "tls" && { security: await Security.temporary() } };
  const scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    protocol,
    validate: true,
    ...options,
  });
  const proxy = new TcpProxy(scheduler.address);
  return {
    scheduler,
    proxy,
    options,
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]();
      await scheduler.close();
    },
  };
}

for (const protocol of ["tcp", "tls"] as const) {
  Deno.test(`An idle client and its scheduler detect a silent connection, ${protocol}`, async () => {
    using log = new LogWatch();
    await using cluster = await schedulerBehindProxy(protocol);
    await using client = await Client.connect(cluster.proxy.address, cluster.options);
    cluster.proxy.dropTraffic();
    await log.line(/ERROR - Lost the scheduler at "t.*": No heartbeat from "t.*" for \S+ s/);
    const line = await log.line(/No heartbeat from "t.* for .*Client Client-\S+ may still reconnect/);
    assertMatch(line, /WARNING/);
    await log.line(new RegExp(`Remove client ${client.id}`));
  });
}

Deno.test("A client that waits for a result is notified that its scheduler is gone", async () => {
  using log = new LogWatch();
  await using cluster = await schedulerBehindProxy("tls");
  await using _worker = await Worker.start(cluster.scheduler.address, { nthreads: 1, ...cluster.options });
  await using client = await Client.connect(cluster.proxy.address, cluster.options);
  const future = client.submit(() => new Promise<number>(() => {}));
  await client.schedulerInfo();
  cluster.proxy.dropTraffic();
  const waits = [future.result(), client.gather([future])].map(async (waiting) => {
    const error = await assertRejects(() => waiting);
    assertInstanceOf(error, SchedulerClosed);
    assertMatch(error.message, /^Lost the scheduler at .*: No heartbeat from .*timeouts\.tcp/);
  });
  // A request has a link of its own, which may be given up first.
  const error = await assertRejects(() => client.schedulerInfo());
  assertInstanceOf(error, DistributedError);
  assertMatch(error.message, /No heartbeat from .*timeouts\.tcp/);
  await Promise.all(waits);
  await log.line(/Remove client/);
});

Deno.test("A worker and its scheduler detect a silent connection", async () => {
  using log = new LogWatch();
  await using cluster = await schedulerBehindProxy("tls");
  await using worker = await Worker.start(cluster.proxy.address, { nthreads: 1, ...cluster.options });
  cluster.proxy.dropTraffic();
  await log.line(/ERROR - Connection to scheduler broken.* No heartbeat from /);
  const line = await log.line(/Removing worker/);
  assertMatch(line, /though it answers on new connections .*its tasks will run elsewhere/);
  await log.line(new RegExp(`Remove worker addr: ${worker.address}`));
});

Deno.test("A worker fetches a result from another holder when the connection to the first goes silent", async () => {
  using log = new LogWatch();
  await using cluster = await schedulerBehindProxy("tls");
  const { scheduler, options } = cluster;
  const probe = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = probe.addr;
  probe.close();
  await using proxy = new TcpProxy(`tls://127.0.0.1:${port}`);
  await using _holder = await Worker.start(scheduler.address, {
    name: "holder",
    nthreads: 1,
    listenAddress: `tls://127.0.0.1:${port}`,
    contactAddress: proxy.address,
    ...options,
  });
  await using _reader = await Worker.start(scheduler.address, { name: "reader", nthreads: 1, ...options });
  await using client = await Client.connect(scheduler.address, options);
  await client.waitForWorkers(2);
  const big = client.with({ workers: ["holder"] }).submit(() => new Uint8Array(1e5));
  await client.with({ workers: ["reader"] }).submit((x: Uint8Array) => x.length, big).result();
  const other = client.with({ workers: ["holder"] }).submit(() => new Uint8Array(2e5));
  await other.exception();
  proxy.dropTraffic();
  const size = client.with({ workers: ["reader"] }).submit((x: Uint8Array) => x.length, other);
  await log.line(/Cannot get 1 results from .*(No heartbeat from|accepted a request, but did not answer)/);
  size.release();
});
