/** Workers that the scheduler can't dial, and that are reached through its relay. */

import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { from } from "../../bag.ts";
import { connect, type ConnectOptions } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import {
  type Actor,
  Client,
  Config,
  environ,
  Nanny,
  Scheduler,
  type SchedulerOptions,
  Security,
  Worker,
  workerClient,
} from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { LogWatch } from "../support/logs.ts";
import { freePort } from "../support/network/free_port.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";
import { registration } from "../support/peers/registration.ts";

const config = new Config();
/** For a scheduler whose dial-back must fail: it takes as long. */
const impatient = config.with({ "distributed.comm.timeouts.connect": "1s" }, "a test");
const security = await Security.temporary();
const common = { security, config, nthreads: 1 };

/** Larger than a channel's first window. */
const large = (fill: number) => new Uint8Array(3_000_000).fill(fill);
const total = (bytes: Uint8Array) => bytes.reduce((sum, byte) => sum + byte, 0) / 3_000_000;

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

/** Starts a scheduler and a client. `relayed` adds a worker that can't be dialled. */
async function start(stack: AsyncDisposableStack, options: SchedulerOptions = {}) {
  const place = { host: "127.0.0.1", port: 0, validate: true };
  const scheduler = stack.use(await Scheduler.start({ ...place, security, config, ...options }));
  const { options: hidden } = stack.use(await startDecoy(security));
  const client = stack.use(await Client.connect(scheduler.address, { security, config }));
  const relayed = async (name: string, address: string = scheduler.address, settings = config) =>
    stack.use(await Worker.start(address, { ...common, ...hidden, name, config: settings }));
  const on = (name: string) => client.with({ workers: [name], pure: false });
  return { scheduler, client, hidden, relayed, on };
}

Deno.test("Relayed workers exchange results, take scattered values, run calls, shuffle and retire", async (t) => {
  using log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const { scheduler, client, relayed, on } = await start(stack);
  const [a, b] = [await relayed("a"), await relayed("b")];
  const open = stack.use(await Worker.start(scheduler.address, { ...common, name: "open" }));

  await t.step("each has an address of its own, and says once why it is relayed", () => {
    assertMatch(a.address, /^tls:\/\/127-0-0-1\.[\da-f]{16}\.relay\.invalid:\d+$/);
    assertNotEquals(a.address, b.address);
    assertEquals(isRelayed(open.address), false);
    const warnings = log.lines.filter((line) => /WARNING|ERROR|Stopping/.test(line));
    assertEquals(warnings.length, 2, warnings.join("\n"));
    assertMatch(warnings[0] ?? "", /goes through the scheduler.*--worker-port.*another worker answers there/);
  });
  await t.step("results move in every direction", async () => {
    for (const [holder, user] of [["a", "b"], ["a", "open"], ["open", "a"]] as const) {
      assertEquals(await on(user).submit(total, on(holder).submit(large, 3)).result(), 3);
    }
    assertEquals(total(await on("b").submit(large, 4).result()), 4);
  });
  await t.step("scatter, also to all workers and through the scheduler", async () => {
    await using indirect = await Client.connect(scheduler.address, {
      security,
      config,
      directToWorkers: false,
    });
    for (const [fill, one] of [client, indirect].entries()) {
      const value = await one.scatter(large(fill + 5), { workers: ["a"] });
      assertEquals(await one.whoHas([value]), { [value.key]: [a.address] });
      assertEquals(total(await value.result()), fill + 5);
    }
    const everywhere = await client.scatter(large(7), { broadcast: true });
    assertEquals((await client.whoHas([everywhere]))[everywhere.key]?.length, 3);
  });
  await t.step("actors, called by the client and by tasks", async () => {
    using counter = await on("a").actor(Counter);
    assertEquals(await counter.add(), 1);
    const add = (actor: Actor<Counter>) => actor.add();
    for (const [index, name] of ["a", "b", "open"].entries()) {
      assertEquals(await on(name).submit(add, counter).result(), index + 2);
    }
  });
  await t.step("a client inside a task", async () => {
    const fetch = async () => {
      await using inner = await workerClient();
      return (await inner.with({ workers: ["a"] }).submit(() => new Uint8Array(3_000_000)).result()).length;
    };
    assertEquals(await on("b").submit(fetch).result(), 3_000_000);
  });
  await t.step("client.run", async () => {
    assertEquals(await client.run(() => 1), { [a.address]: 1, [b.address]: 1, [open.address]: 1 });
  });
  await t.step("a shuffle", async () => {
    const numbers = from(client, Array.from({ length: 3000 }, (_, index) => index), { partitions: 9 });
    const groups = await numbers.groupBy((number) => number % 10).toArray();
    assertEquals(groups.map(([, rows]) => rows.length), Array(10).fill(300));
  });
  await t.step("retirement keeps the values", async () => {
    const value = await client.scatter(large(9), { workers: ["a"] });
    assertEquals((await client.retireWorkers({ workers: [a.address, open.address] })).length, 2);
    assertEquals(await client.whoHas([value]), { [value.key]: [b.address] });
    assertEquals(total(await value.result()), 9);
  });
});

Deno.test("A worker whose port is closed is relayed, also without TLS", async () => {
  using _log = new LogWatch();
  const place = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await using scheduler = await Scheduler.start({ ...place, config: impatient });
  const hidden = { listenAddress: "tcp://127.0.0.1:0", contactAddress: `tcp://127.0.0.1:${freePort()}` };
  await using worker = await Worker.start(scheduler.address, { config, nthreads: 1, ...hidden });
  await using client = await Client.connect(scheduler.address, { config });
  assert(isRelayed(worker.address), worker.address);
  assertEquals(total(await client.submit(large, 2).result()), 2);
});

Deno.test("A relayed worker's nanny is relayed too, so that restarts and its plugins work", async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const { scheduler, client, hidden } = await start(stack);
  stack.use(await Nanny.start(scheduler.address, { ...common, ...hidden, name: "a" }));
  const [before] = Object.values(scheduler.identity().workers);
  assert(isRelayed(before?.nanny ?? ""), before?.nanny ?? "no nanny");
  await client.registerPlugin(environ({ RELAY_TEST: "set" }));
  assertEquals(Object.values(await client.restartWorkers(["a"])), ["OK"]);
  assertEquals(await client.submit(() => Deno.env.get("RELAY_TEST")).result(), "set");
});

Deno.test("A tunnel that falls silent is opened again, and a transfer that it held up completes", async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const { scheduler, client, relayed, on } = await start(stack);
  const proxy = stack.use(new TcpProxy(scheduler.address));
  const watchful = config.with({ "distributed.comm.timeouts.tcp": "5s" }, "a test");
  const worker = await relayed("a", proxy.address, watchful);
  const value = await client.scatter(large(3), { workers: ["a"] });
  const fetched = on("a").submit((bytes) => bytes, value);
  proxy.dropTrafficOf(2); // after the refused registration, and the stream
  assertEquals(total(await fetched.result()), 3);
  assertEquals(await client.whoHas([value]), { [value.key]: [worker.address] });
});

Deno.test("A relayed worker keeps its address and its values across a restart of the scheduler", async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const options = { host: "127.0.0.1", port: freePort(), journal: `${folder}/journal`, security, config };
  const next = stack.use(new AsyncDisposableStack());
  const { scheduler, client, relayed, on } = await start(stack, options);
  const [a] = [await relayed("a"), await relayed("b")];
  const value = await client.scatter(large(3), { workers: ["a"] });
  await scheduler.close();
  next.use(await Scheduler.start(options));
  assertEquals(total(await value.result()), 3);
  assertEquals(await client.whoHas([value]), { [value.key]: [a.address] });
  assertEquals(await on("b").submit(total, value).result(), 3);
});

Deno.test("Without a journal, a relayed worker joins the next scheduler, and warns only once", async () => {
  using log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const [first, { scheduler, client }] = [await start(stack), await start(stack)];
  const proxy = stack.use(new TcpProxy(first.scheduler.address));
  await first.relayed("a", proxy.address);
  proxy.redirect(scheduler.address);
  proxy.cut();
  assertEquals(total(await client.submit(large, 3).result()), 3);
  assertEquals(log.lines.filter((line) => /WARNING.*goes through the scheduler/.test(line)).length, 1);
});

Deno.test('A scheduler with "relay" among its blocked handlers refuses a worker that it can\'t dial', async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const blocked = config.with({ "distributed.scheduler.blocked-handlers": ["relay"] }, "a test");
  const { scheduler, relayed } = await start(stack, { config: blocked });
  const { message } = await assertRejects(() => relayed("a"), Error);
  assertMatch(
    message,
    /can't reach the worker at its contact address .*another worker answers there, "decoy"/,
  );
  assertEquals(scheduler.identity().nWorkers, 0);
});

Deno.test("A Python worker that can't be dialled is refused, and can't take a relayed address", async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const { scheduler } = await start(stack, { config: impatient });
  const asPython: unknown = {
    ...await loadCommOptions(security, "worker", config),
    handshake: { javascript: undefined },
  };
  const cases = [
    [`tls://127.0.0.1:${freePort()}`, /can't reach the worker at its contact address/],
    ["tls://a.0123456789abcdef.relay.invalid:1", /this worker can't be relayed/],
  ] as const;
  for (const [address, reason] of cases) {
    await using comm = await connect(scheduler.address, asPython as ConnectOptions);
    const reply = await call(comm, SCHEDULER_OPERATIONS["register-worker"], registration(address, "python"));
    assertEquals([reply.status, reply.relay], ["error", undefined]);
    assertMatch(reply.message ?? "", reason);
  }
});
