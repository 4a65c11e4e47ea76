import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import {
  Client,
  DistributedError,
  type Future,
  LocalCluster,
  SchedulerClosed,
  Security,
  workerClient,
} from "../mod.ts";
import { TestCa } from "../tests/support/pki/pki.ts";
import { pollUntil } from "../tests/support/poll.ts";
import { programCommand, rolePermissions, runToEnd } from "../tests/support/processes.ts";

const SCHEMES = ["tls", "tcp", "inproc"] as const;

async function sumOfSquares(client: Client, count: number): Promise<number> {
  const squares = client.map((x: number) => x * x, Array.from({ length: count }, (_, i) => i));
  using total = client.submit((xs: number[]) => xs.reduce((a, b) => a + b, 0), squares);
  const sum = await total.result();
  // The last worker stays while somebody wants a result that it has.
  for (const square of squares) square.release();
  return sum;
}

for (const protocol of SCHEMES) {
  Deno.test("A program ends after a client has shut its LocalCluster down", async () => {
    const program = new URL("../tests/support/fixtures/shut_down_program.ts", import.meta.url).href;
    const { code, stdout, stderr } = await runToEnd({
      command: [Deno.execPath(), "run", "-A", "--no-check", program],
    });
    assertEquals([code, stdout], [0, "2\n"], stderr);
  });

  Deno.test(`LocalCluster runs a graph over ${protocol}://`, async () => {
    await using cluster = await LocalCluster.start({ nWorkers: 2, protocol });
    await using client = await cluster.connectClient();
    assertEquals(await sumOfSquares(client, 20), 2470);
    const { workers } = await client.schedulerInfo();
    const expected = new RegExp(`^${protocol}://127\\.0\\.0\\.1[:/]`);
    for (const address of [cluster.schedulerAddress, ...Object.keys(workers)]) assertMatch(address, expected);
    assertEquals([...cluster.workers.values()].sort(), Object.keys(workers).sort());
    for (const { tls } of await client.links()) assertEquals(tls !== undefined, protocol === "tls");
  });
}

Deno.test("LocalCluster over inproc copies arguments and results instead of sharing them with user code", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const given = new Uint8Array(10_000).fill(1);
  const made = client.submit((bytes: Uint8Array<ArrayBuffer>) => bytes.map((byte) => byte + 1), given);
  await client.schedulerInfo(); // the scheduler has the task
  given.fill(5);
  await cluster.scale(1);
  const first = await made.result();
  assertEquals([given.length, first.length, first[0]], [10_000, 10_000, 2]);
  first.fill(7);
  assertEquals((await made.result())[0], 2);
});

Deno.test("LocalCluster has a dashboard and workers with resources, if that is wanted", async () => {
  const wanted = { dashboard: true, resources: { GPU: 1 } } as const;
  await using cluster = await LocalCluster.start({ nWorkers: 1, security: false, ...wanted });
  await using client = await cluster.connectClient();
  assertEquals(await client.with({ resources: { GPU: 1 } }).submit(() => "done").result(), "done");
  const { dashboardLink = "" } = cluster;
  assertMatch(dashboardLink, /^http:\/\/127\.0\.0\.1:\d+\/status$/);
  assertEquals(await client.dashboardLink(), dashboardLink);
  assertMatch(await (await fetch(dashboardLink)).text(), /<title>/);
});

Deno.test("LocalCluster demands a certificate of its own CA by default", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1 });
  assertMatch(cluster.schedulerAddress, /^tls:\/\/127\.0\.0\.1:/);
  const stranger = await Security.temporary();
  const error = await assertRejects(
    () => Client.connect(cluster.schedulerAddress, { security: stranger }),
    DistributedError,
  );
  assertEquals(error.code, "COMM_AUTH");
});

Deno.test({
  name: "LocalCluster listens on loopback only, with certificates and without",
  ignore: Deno.build.os !== "linux", // where 127.0.0.2 is this machine, too
  fn: async () => {
    for (const protocol of ["tls", "tcp"] as const) {
      await using cluster = await LocalCluster.start({ nWorkers: 2, protocol });
      for (const address of [cluster.schedulerAddress, ...cluster.workers.values()]) {
        const port = Number(new URL(address.replace(/^\w+/, "http")).port);
        using _ = await Deno.connect({ hostname: "127.0.0.1", port });
        await assertRejects(
          () => Deno.connect({ hostname: "127.0.0.2", port }),
          Deno.errors.ConnectionRefused,
        );
      }
    }
  },
});

Deno.test("LocalCluster takes certificates that it is given", async () => {
  const ca = await TestCa.make();
  await using cluster = await LocalCluster.start({ nWorkers: 1, security: await ca.security() });
  await using client = await Client.connect(cluster.schedulerAddress, { security: await ca.security() });
  assertEquals(await sumOfSquares(client, 4), 14);
});

Deno.test("LocalCluster gives each worker its threads", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, threadsPerWorker: 3, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const { workers } = await client.schedulerInfo();
  assertEquals(Object.values(workers).map(({ nthreads }) => nthreads), [3, 3]);
});

Deno.test("LocalCluster refuses options that contradict each other, and numbers out of range", async () => {
  await assertRejects(
    () => LocalCluster.start({ protocol: "tls", security: false }),
    TypeError,
    "needs security",
  );
  await assertRejects(
    () => LocalCluster.start({ protocol: "tcp", security: true }),
    TypeError,
    'can\'t have "security: true"',
  );
  await assertRejects(
    () => LocalCluster.start({ protocol: "inproc", security: true }),
    TypeError,
    'can\'t have "security: true"',
  );
  await assertRejects(() => LocalCluster.start({ nWorkers: -1 }), RangeError, "nWorkers");
  await assertRejects(() => LocalCluster.start({ threadsPerWorker: 0 }), RangeError, "threadsPerWorker");
  await assertRejects(() => LocalCluster.start({ threadsPerWorker: 1.5 }), RangeError, "threadsPerWorker");
});

Deno.test("LocalCluster.start gives up with its signal's reason and leaves nothing open", async () => {
  const reason = new Error("not today");
  await assertRejects(() => LocalCluster.start({ signal: AbortSignal.abort(reason) }), Error, "not today");
  const controller = new AbortController();
  const starting = LocalCluster.start({ nWorkers: 2, signal: controller.signal });
  controller.abort(reason);
  await assertRejects(() => starting, Error, "not today");
});

Deno.test("LocalCluster.scale adds workers, and takes workers away without losing a result", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1 });
  await using client = await cluster.connectClient();
  await cluster.scale(3);
  await client.waitForWorkers(3);
  assertEquals([...cluster.workers.keys()], ["0", "1", "2"]);

  const count = (x: number) => ({ x, run: crypto.randomUUID() });
  const futures: Future<{ x: number; run: string }>[] = client.map(count, [1, 2, 3, 4, 5, 6]);
  const before = await client.gather(futures);
  await cluster.scale(1);
  assertEquals([...cluster.workers.keys()], ["0"]);
  // The results moved: had they been computed again, their ids would be others.
  assertEquals(await client.gather(futures), before);
  const holders = await client.whoHas(futures);
  assertEquals([...new Set(Object.values(holders).flat())], [...cluster.workers.values()]);
});

Deno.test("LocalCluster.scale closes workers with actors last, and says so", async () => {
  const program = `import { ActorLostError, LocalCluster } from "${new URL("../mod.ts", import.meta.url)}";
    await using cluster = await LocalCluster.start({ nWorkers: 3 });
    await using client = await cluster.connectClient();
    const make = (start: number) => ({ add: (by: number) => start += by });
    using young = await client.with({ workers: ["2"] }).actor(make, 1);
    await cluster.scale(1);
    console.log([...cluster.workers.keys()].join(), await young.add(1));
    await cluster.scale(0);
    console.log(await young.add(1).catch((error) => error instanceof ActorLostError));`;
  const { code, stdout, stderr } = await runToEnd({ command: programCommand(program, ...rolePermissions) });
  assertEquals([code, stdout], [0, "2 2\ntrue\n"], stderr);
  assertStringIncludes(stderr, 'no other worker is left to close: "2"');
});

Deno.test("LocalCluster.scale closes a worker whose task waits for others before one with an actor", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, threadsPerWorker: 1 });
  await using client = await cluster.connectClient();
  using actor = await client.with({ workers: ["1"] }).actor(() => ({ answer: () => 42 }));
  using parent = client.with({ workers: ["0"], allowOtherWorkers: true }).submit(async () => {
    await using inner = await workerClient();
    await inner.event("begun").set();
    await inner.event("end").wait();
    return "done";
  });
  await client.event("begun").wait();
  await cluster.scale(1);
  await client.event("end").set();
  assertEquals([...cluster.workers.keys()], ["1"]);
  assertEquals([await actor.answer(), await parent.result()], [42, "done"]);
});

Deno.test("LocalCluster.scale closes idle workers before a younger one whose task would begin again", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 3, threadsPerWorker: 1, protocol: "inproc" });
  await using client = await cluster.connectClient();
  using _long = client.with({ workers: ["2"] }).submit(() => new Promise(() => {}));
  await client.with({ workers: ["0"] }).submit(() => "the scheduler has both").result();
  await cluster.scale(2);
  assertEquals([...cluster.workers.keys()], ["0", "2"]);
});

Deno.test("LocalCluster.scale keeps the values stored on a worker with an actor", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2 });
  await using client = await cluster.connectClient();
  const names = [...cluster.workers.keys()];
  using actors = new DisposableStack();
  for (const name of names) actors.use(await client.with({ workers: [name] }).actor(() => ({})));
  const values = await Promise.all(names.map((name) => client.scatter(`on ${name}`, { workers: [name] })));
  await cluster.scale(1);
  assertEquals(await client.gather(values), ["on 0", "on 1"]);
});

Deno.test("LocalCluster.scale to 0 loses results, which are computed again when a worker joins", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const future = client.submit((n: number) => new Uint8Array(n).fill(3), 5000);
  await client.gather([future]);
  await cluster.scale(0);
  assertEquals(cluster.workers.size, 0);
  await cluster.scale(1);
  assertEquals((await future.result())[4999], 3);
});

Deno.test("LocalCluster.scale's calls wait for each other", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await Promise.all([cluster.scale(2), cluster.scale(1), cluster.scale(2)]);
  assertEquals([...cluster.workers.keys()], ["0", "2"]);
});

Deno.test("LocalCluster.close ends clients, and may be called twice", async () => {
  const cluster = await LocalCluster.start({ nWorkers: 1 });
  const client = await cluster.connectClient();
  const future = client.submit((x: number) => x, 1);
  await Promise.all([cluster.close(), cluster.close()]);
  await assertRejects(() => future.result());
  await assertRejects(() => cluster.scale(2), DistributedError, "closed");
  await assertRejects(() => cluster.connectClient(), DistributedError, "closed");
  await client.close();
});

Deno.test("LocalCluster.close aborts a client that is still connecting", async () => {
  const cluster = await LocalCluster.start({ nWorkers: 0 });
  const refused = assertRejects(() => cluster.connectClient(), DistributedError, "LocalCluster is closed");
  await cluster.close();
  await refused;
});

Deno.test("Client.connect without an address starts a cluster and closes it with itself", async () => {
  const security = await (await TestCa.make("own")).security();
  const client = await Client.connect(undefined, { security });
  const address = client.schedulerAddress;
  assertMatch(address, /^tls:\/\/127\.0\.0\.1:/);
  assertEquals(await sumOfSquares(client, 4), 14);
  const [connection] = await client.links();
  assertMatch(connection?.tls?.peer.issuer ?? "", /own/);
  await client.close();
  // Somebody else may have the port by now, but no certificate of this CA.
  await assertRejects(() => Client.connect(address, { security, timeout: 0.5 }), DistributedError);
  let error: unknown;
  try {
    client.submit((x: number) => x, 1);
  } catch (thrown) {
    error = thrown;
  }
  assert(error instanceof SchedulerClosed);
});

Deno.test("LocalCluster.scale that timed out still retires the workers, and no longer counts them", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const made = client.map(
    (i: number) => new Uint8Array(100_000).fill(i),
    Array.from({ length: 20 }, (_, i) => i),
  );
  await Promise.all(made.map((future) => future.exception()));
  const controller = new AbortController();
  const scaling = cluster.scale(1, { signal: controller.signal });
  await pollUntil(() => cluster.workers.size !== 2, 0); // it has begun
  controller.abort(new TypeError("no time"));
  await assertRejects(() => scaling, TypeError, "no time");
  await cluster.scale(2);
  assert(cluster.workers.has("2"));
  await cluster.scale(1);
  const values = await client.gather(made);
  assertEquals(values.map((value) => value[0]), Array.from({ length: 20 }, (_, i) => i));
});

Deno.test("LocalCluster.scale does not count workers that a client has retired, or is retiring", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const running = async () => {
    const { workers } = await client.schedulerInfo();
    return Object.values(workers).filter(({ status }) => status === "running").length;
  };
  const [gone] = await client.retireWorkers({ n: 1 });
  await cluster.scale(3);
  assertEquals([await running(), cluster.workers.size], [3, 3]);
  assert(gone !== undefined && ![...cluster.workers.values()].includes(gone));
  const retiring = client.retireWorkers({ n: 2 });
  await client.nthreads(); // the request before it was handled
  await cluster.scale(3);
  assertEquals((await retiring).length, 2);
  assertEquals(await running(), 3);
});

Deno.test("LocalCluster.adapt starts workers for tasks and closes them after, until scale ends it", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await cluster.connectClient();
  cluster.adapt({ maximum: 2, interval: 20, waitCount: 2 });
  const sizeIs = (wanted: number) => pollUntil(() => cluster.workers.size === wanted);
  assertEquals(await sumOfSquares(client, 20), 2470);
  await sizeIs(0);
  assertEquals(await sumOfSquares(client, 10), 285);
  await cluster.scale(2);
  assertEquals(await sumOfSquares(client, 5), 30);
  assertEquals(cluster.workers.size, 2);
  using adaptive = cluster.adapt({ minimum: 1, interval: 20, waitCount: 1 });
  await sizeIs(1);
  adaptive.stop();
});

Deno.test("LocalCluster.adapt refuses limits that contradict each other, and wrong times", async () => {
  const cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  assertThrows(() => cluster.adapt({ minimum: 3, maximum: 2 }), RangeError, "at least 3 and at most 2");
  assertThrows(() => cluster.adapt({ interval: 0 }), RangeError, "at least 10 ms");
  assertThrows(() => cluster.adapt({ targetDuration: "0s" }), RangeError, "target duration");
  assertThrows(() => cluster.adapt({ maximum: 1.5 }), RangeError, "maximum");
  await cluster.close();
  assertThrows(() => cluster.adapt(), DistributedError, "closed");
});

Deno.test("An adaptive LocalCluster without workers starts one for a value that is scattered", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 0, security: false });
  cluster.adapt({ minimum: 0, maximum: 2, interval: 10 });
  await using client = await cluster.connectClient();
  const future = await client.scatter([1, 2], { timeout: "30s" });
  assertEquals(await future.result(), [1, 2]);
});
