/** Clients whose connections break, and that reconnect to the same scheduler. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { connect } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { ClientId } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import {
  Client,
  Config,
  fireAndForget,
  Scheduler,
  SchedulerClosed,
  type Security,
  Worker,
  workerClient,
} from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { LogWatch } from "../support/logs.ts";
import { TestCa } from "../support/pki/pki.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

interface Cluster extends AsyncDisposable {
  readonly scheduler: Scheduler;
  readonly proxy: TcpProxy;
  readonly security: Security;
}

/** A scheduler with a worker, and a proxy for clients. */
async function start(settings: Readonly<Record<string, string>> = {}): Promise<Cluster> {
  await using cleanup = new AsyncDisposableStack();
  const stack = cleanup.use(new AsyncDisposableStack());
  const security = await (await TestCa.make("comeback")).security();
  const config = new Config().with(settings, "a test");
  const scheduler = stack.use(
    await Scheduler.start({ host: "127.0.0.1", port: 0, security, config, validate: true }),
  );
  stack.use(await Worker.start(scheduler.address, { nthreads: 1, security }));
  const proxy = stack.use(new TcpProxy(scheduler.address));
  cleanup.move();
  return { scheduler, proxy, security, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("A client whose connection breaks keeps its Futures; no task is lost or runs twice", async () => {
  using log = new LogWatch();
  await using cluster = await start();
  const { proxy, security } = cluster;
  await using client = await Client.connect(proxy.address, { security });
  const counted = client.with({ pure: false });
  const count = async (i: number) => {
    const runs = (globalThis as { runs?: number[] }).runs ??= [];
    runs.push(i);
    await new Promise((resolve) => setTimeout(resolve, 10));
    return i;
  };
  const before = counted.map(count, [-3, -2, -1]);
  assertEquals(await client.gather(before), [-3, -2, -1]);
  const running = counted.map(count, Array(30).keys());
  await running[0]?.result();
  proxy.cut();
  const late = counted.map(count, [30, 31]); // said while the link is broken, or just before that is known
  await log.line(
    /WARNING - The connection to the scheduler at "tls:.*" broke: .*Futures are kept.* for 30 s/,
  );
  assertEquals(await client.gather([...running, ...late]), [...Array(32).keys()]);
  await log.line(/WARNING - Reconnected to the scheduler/);
  const runs = await client.submit(() => (globalThis as { runs?: number[] }).runs).result();
  assertEquals(runs?.toSorted((a, b) => a - b), [-3, -2, -1, ...Array(32).keys()], "each ran once");
  assertEquals(before.map(({ status }) => status), ["finished", "finished", "finished"]);
});

Deno.test("A client can't resume its session with a wrong secret, nor with another certificate", async () => {
  using log = new LogWatch();
  const ca = await TestCa.make("comeback");
  const security = await ca.security();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, validate: true });
  const register = async (own: Security, session?: string) => {
    const comm = await connect(scheduler.address, await loadCommOptions(own, "client", new Config()));
    const request = { client: "Client-victim" as ClientId, versions: { host: {}, packages: {} } };
    const terms = { ...request, reconnect: 30, ...session !== undefined && { session } };
    const [first] = await call(comm, SCHEDULER_OPERATIONS["register-client"], terms);
    return { comm, first };
  };
  const victim = await register(security);
  const { session = "" } = victim.first;
  assert(session !== "");
  victim.comm.abort();
  await log.line(/The connection to client Client-victim broke/);
  const other = await ca.issue("somebody else");
  const stranger: Security = { ...security, tlsClientCert: other.cert, tlsClientKey: other.key };
  for (const [own, secret] of [[security, `${session}x`], [stranger, session]] as const) {
    const { comm, first } = await register(own, secret);
    assertMatch(
      first.error ?? "",
      /^Cannot resume the session of client "Client-victim": it is unknown, or has expired/,
    );
    assertEquals(first.session, undefined);
    comm.abort();
  }
  const back = await register(security, session);
  assertEquals([back.first.error, back.first.id], ["", victim.first.id]);
  back.comm.abort();
});

Deno.test("A client reports that its scheduler was restarted", async () => {
  await using cluster = await start();
  const { security } = cluster;
  const options = { host: "127.0.0.1", security };
  const first = await Scheduler.start({ ...options, port: 0 });
  await using proxy = new TcpProxy(first.address);
  await using client = await Client.connect(proxy.address, { security });
  const future = client.submit(() => 1);
  proxy.redirect(cluster.scheduler.address);
  proxy.cut();
  const error = await assertRejects(() => future.result(), SchedulerClosed);
  assertMatch(error.message, /was restarted, and has lost this client's tasks/);
  await first.close();
});

Deno.test("A client gives up after its reconnect timeout, and the scheduler releases its keys", async () => {
  using log = new LogWatch();
  await using cluster = await start({ "distributed.scheduler.client-ttl": "0.2s" });
  const { security, scheduler } = cluster;
  const proxy = new TcpProxy(scheduler.address);
  const client = await Client.connect(proxy.address, { security, reconnect: "0.5s" });
  const future = client.submit(() => new Promise<number>(() => {}));
  await client.schedulerInfo();
  await proxy[Symbol.asyncDispose]();
  const error = await assertRejects(() => future.result(), SchedulerClosed);
  assertMatch(error.message, /^Lost the scheduler at "tls:.*within 0\.5 s/);
  await log.line(new RegExp(`Remove client ${client.id}`));
  assertEquals(scheduler.identity().nWorkers, 1);
  await client.close();
});

Deno.test("A client that closes while disconnected first delivers its fire-and-forget tasks", async () => {
  await using cluster = await start();
  const { proxy, security, scheduler } = cluster;
  await using client = await Client.connect(proxy.address, { security });
  proxy.cut();
  fireAndForget(client.submit(async () => await (await workerClient()).event("ran").set()));
  await client.close();
  await using other = await Client.connect(scheduler.address, { security });
  await other.event("ran").wait({ timeout: "20s" });
});

Deno.test("A closing client does not reconnect if the scheduler has all its fire-and-forget tasks", async () => {
  using log = new LogWatch();
  await using cluster = await start();
  const { proxy, security } = cluster;
  await using client = await Client.connect(proxy.address, { security, reconnect: "1h" });
  const future = client.submit(() => 1);
  fireAndForget(future);
  await future.result();
  proxy.redirect("tls://127.0.0.1:9");
  proxy.cut();
  await log.line(/The connection to the scheduler .* broke/);
  await client.close();
});

Deno.test("A closing client warns that fire-and-forget tasks may be lost if it can't reach the scheduler", async () => {
  using log = new LogWatch();
  await using cluster = await start();
  const { proxy, security } = cluster;
  await using client = await Client.connect(proxy.address, { security, reconnect: 500 });
  proxy.redirect("tls://127.0.0.1:9");
  proxy.cut();
  fireAndForget(client.submit(() => 1));
  await client.close();
  await log.line(/The last tasks of fireAndForget may be lost/);
});
