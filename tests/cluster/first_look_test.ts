/** First impressions of the package: inspection output, default logging, and error messages. */

import {
  assert,
  assertEquals,
  assertInstanceOf,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import {
  asCompleted,
  Client,
  closure,
  ConfigError,
  DistributedError,
  FunctionSourceError,
  type Future,
  loadConfig,
  LocalCluster,
  Scheduler,
  SecurityError,
  SerializationError,
  Worker,
} from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

Deno.test("Deno.inspect shows a readable summary of a Future, a Client, a LocalCluster and the roles", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1 });
  await using client = await cluster.connectClient();
  const future = client.submit((x) => x + 1, 1);
  await future.result();
  assertEquals(Deno.inspect(future), `Future { status: finished, key: ${future.key} }`);
  const address = `scheduler: ${cluster.schedulerAddress}`;
  assertEquals(Deno.inspect(client), `Client { status: running, id: ${client.id}, ${address} }`);
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  assertEquals(Deno.inspect(scheduler), `Scheduler { id: ${scheduler.id}, address: ${scheduler.address} }`);
  await using worker = await Worker.start(scheduler.address, { name: "w", nthreads: 1 });
  assertEquals(Deno.inspect(worker), `Worker { name: w, address: ${worker.address} }`);
  assertEquals(Deno.inspect(cluster), `LocalCluster { status: running, ${address}, workers: 1 }`);
  await cluster.close();
  for (const closed of [client, cluster]) assertMatch(Deno.inspect(closed), /^\w+ \{ status: closed, /);
});

Deno.test("Deno.inspect shows a Client that has lost its scheduler as closed", async () => {
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  await using client = await Client.connect(scheduler.address);
  using log = new LogWatch();
  await scheduler.close();
  await log.line(/Lost the scheduler/);
  assertMatch(Deno.inspect(client), /^Client \{ status: closed, /);
});

Deno.test("Deno.inspect shows a cluster that was shut down as closed", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0 });
  await using client = await cluster.connectClient();
  await client.shutdown();
  await cluster.finished;
  assertMatch(Deno.inspect(cluster), /^LocalCluster \{ status: closed, /);
});

Deno.test("LocalCluster logs nothing about its lifecycle, unless asked to", async () => {
  using log = new LogWatch();
  await (await LocalCluster.start({ nWorkers: 1 })).close();
  // A slow machine is worth a warning: a thread that takes a second to end, a link that takes three.
  assertEquals(log.lines.filter((line) => !/thread \d+ did not end within|Still trying/.test(line)), []);
  await (await LocalCluster.start({ nWorkers: 1, silenceLogs: false })).close();
  assertMatch(log.lines.join("\n"), /Scheduler at:/);
});

Deno.test("Every error of this package is a DistributedError with a code", WITHOUT_SYS, async () => {
  await using client = await Client.connect(undefined, { security: {} });
  const factor = 2;
  const thrown: readonly (readonly [new (...args: never[]) => Error, string, () => unknown])[] = [
    [ConfigError, "CONFIG", () => loadConfig({ path: "no/such/file.yaml" })],
    [SerializationError, "SERIALIZATION", () => client.submit((x: unknown) => x, { f: () => 1 })],
    [FunctionSourceError, "FUNCTION_SOURCE", () => client.submit((x: number) => x * factor, 1)],
  ];
  for (const [errorClass, code, act] of thrown) {
    const error = await Promise.try(act).then(() => undefined, (reason: unknown) => reason);
    assertInstanceOf(error, errorClass);
    assertInstanceOf(error, DistributedError);
    assertEquals([(error as DistributedError).code, (error as Error).name], [code, errorClass.name]);
  }
  assert(new SecurityError("x") instanceof DistributedError);
});

Deno.test(
  "FunctionSourceError names the file and the line of the call that submitted",
  WITHOUT_SYS,
  async () => {
    await using client = await Client.connect(undefined, { security: {} });
    const factor = Math.random();
    const times = (x: number) => x * factor;
    class Counter {
      count = factor;
    }
    const calls = [
      () => client.submit(times, 1),
      () => client.with({ pure: false }).map(times, [1]),
      () => client.run(times, 1),
      () => client.submit(Math.abs, 1),
      () => client.actor(Counter),
      () => client.submit(closure({ times }, (x: number) => times(x)), 1),
    ];
    const first =
      (await Deno.readTextFile(new URL(import.meta.url))).split("\n").indexOf("    const calls = [") +
      2;
    for (const [i, call] of calls.entries()) {
      const { message } = await assertRejects(() => Promise.try<unknown, []>(call), FunctionSourceError);
      assertStringIncludes(message, `Submitted at ${import.meta.url}:${first + i}:`);
    }
  },
);

Deno.test("asCompleted accepts more Futures during iteration", async () => {
  await using client = await Client.connect(undefined, { security: {} });
  const first = client.map((x: number) => x, [1, 2]);
  const ends = asCompleted(first);
  const seen: number[] = [];
  const again: Future<number>[] = [];
  for await (const future of ends) {
    seen.push(await future.result());
    if (!first.includes(future)) continue;
    again.push(client.submit((x: number) => 10 * x, future));
    ends.add(again.slice(-1));
  }
  assertEquals(seen.sort((a, b) => a - b), [1, 2, 10, 20]);
});

Deno.test("A large argument causes one warning, which suggests the fix", async () => {
  await using client = await Client.connect(undefined, { security: {} });
  using log = new LogWatch();
  const length = (x: Float64Array) => x.length;
  const big = new Float64Array(2e6);
  assertEquals(await client.gather([client.submit(length, big), client.submit(length, big)]), [2e6, 2e6]);
  assertEquals(
    log.lines.filter((line) => line.includes("15.3 MiB, which are sent with every task")).length,
    1,
  );
});

Deno.test("loadConfig accepts deprecated setting names with a warning, as Dask does", () => {
  using log = new LogWatch();
  const config = loadConfig({ env: { DASK_WORKER_TTL: "7s", DASK_TCP_TIMEOUT: "9s" } });
  assertEquals(config.seconds("distributed.scheduler.worker-ttl"), 7);
  assertEquals(config.seconds("distributed.comm.timeouts.tcp"), 9);
  assertMatch(
    log.lines.join("\n"),
    /"worker-ttl" has been deprecated. Please use "distributed.scheduler.worker-ttl"/,
  );
});

Deno.test("loadConfig lets the old name of a setting override the new one, as Dask does", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const text = "allowed-failures: 7\ndistributed: { scheduler: { allowed-failures: 3 } }";
    await Deno.writeTextFile(`${folder}/old.yaml`, text);
    using _log = new LogWatch();
    const config = loadConfig({ path: `${folder}/old.yaml`, env: {} });
    assertEquals(config.number("distributed.scheduler.allowed-failures"), 7);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("Client.gather can skip failed tasks", async () => {
  await using client = await Client.connect(undefined, { security: {} });
  const futures = client.map((x: number) => {
    if (x === 2) throw new Error("two");
    return x;
  }, [1, 2, 3]);
  assertEquals(await client.gather(futures, { errors: "skip" }), [1, 3]);
  assertEquals(await client.gather({ a: futures[0], b: futures[1] }, { errors: "skip" }), {
    a: 1,
    b: undefined,
  });
});
