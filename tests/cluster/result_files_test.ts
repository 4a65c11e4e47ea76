import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { from } from "../../bag.ts";
import { Client, Config, Scheduler, Security, wait, Worker, type WorkerOptions } from "../../mod.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { LogWatch } from "../support/logs.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { pollUntil } from "../support/poll.ts";
import { call, filesIn, range } from "../support/worker/file_cluster.ts";

const security = await Security.temporary();

/** A cluster whose workers each have a local directory of their own. */
class Fixture extends AsyncDisposableStack {
  readonly #root = this.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path, { recursive: true }));
  #scheduler!: Scheduler;
  client!: Client;

  static async start(): Promise<Fixture> {
    const self = new Fixture();
    self.#scheduler = self.use(
      await Scheduler.start({ host: "127.0.0.1", port: 0, security, validate: true }),
    );
    self.client = self.use(await Client.connect(self.#scheduler.address, { security }));
    return self;
  }

  async addWorker(name: string, options: WorkerOptions = {}, memory: Record<string, unknown> = {}) {
    const settings = Object.entries({ spill: false, pause: false, ...memory })
      .map(([name, value]) => [`distributed.worker.memory.${name}`, value]);
    const config = new Config().with(Object.fromEntries(settings), "a test");
    const own = { name, nthreads: 1, memoryLimit: "1GB", localDirectory: this.path(name), config, security };
    return this.use(await Worker.start(this.#scheduler.address, { ...own, ...options }));
  }

  /** Closes the client first: it would wait for the results that closing workers lose. */
  override async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.disposeAsync();
  }

  path(name: string): string {
    return `${this.#root}/${name}`;
  }

  sizes(name: string): number[] {
    return [...filesIn(this.path(name)).values()].sort((a, b) => a - b);
  }
}

const SIZES = [100_000, 0, 2_500_000, 70_000];

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`a worker with ${executor} adopts a task's files, reads them in place, and deletes them with the key`, async () => {
    await using cluster = await Fixture.start();
    const worker = await cluster.addWorker("a", { executor });
    const { client } = cluster;
    const parts = call(client, "a", "write", SIZES, 10);
    const read = await call(client, "a", "read", range(parts, 2, 4)).result();
    assertEquals(read, [[2_500_000, 12, true], [70_000, 13, true]]);
    assertEquals(cluster.sizes("a"), [70_000, 100_000, 2_500_000]);

    const reversed = call(client, "a", "reverse", parts); // has copies, which outlive the originals
    await wait([reversed]);
    parts.release();
    await pollUntil(() => cluster.sizes("a").length === 1);
    assertEquals(await call(client, "a", "read", range(reversed, 0, 1)).result(), [[70_000, 13, false]]);
    reversed.release();
    await pollUntil(() => cluster.sizes("a").length === 0);
    await client.close();
    await worker.close();
    assertEquals([...Deno.readDirSync(`${cluster.path("a")}/dask-scratch-space`)], []);
  });

  Deno.test(`a task in ${executor} leaves no file if it fails, returns none, is cancelled or is killed`, async () => {
    await using cluster = await Fixture.start();
    await cluster.addWorker("a", { executor });
    const { client } = cluster;
    for (const how of ["return", "throw", "exit"]) {
      await call(client, "a", "abandon", how).exception();
      assertEquals(cluster.sizes("a"), [], how);
    }
    for (const how of ["wait", "block"]) {
      const task = call(client, "a", "abandon", how);
      await pollUntil(() => cluster.sizes("a").length === 3);
      await task.cancel();
      await pollUntil(() => cluster.sizes("a").length === 0);
    }
  });
}

Deno.test("a lost or corrupt file loses only its own result, which is computed again", async () => {
  await using cluster = await Fixture.start();
  await Promise.all([cluster.addWorker("a"), cluster.addWorker("b")]);
  const { client } = cluster;
  const kept = call(client, "a", "write", [111_111], 1);
  await wait([kept]);
  const [bystander] = filesIn(cluster.path("a")).keys();
  const damages = [
    (path: string) => Deno.removeSync(path),
    (path: string) => Deno.truncateSync(path, 2e6),
    (path: string) => Deno.writeFileSync(path, new Uint8Array(2_500_000)),
  ];
  for (const reader of ["a", "b"]) {
    for (const damage of damages) {
      const parts = call(client, "a", "write", SIZES, 10);
      await wait([parts]);
      damage([...filesIn(cluster.path("a"))].find(([, size]) => size === 2_500_000)?.[0] ?? "");
      const read = await call(client, reader, "read", range(parts, 2, 3)).result() as number[][];
      assertEquals(read.map((row) => row.slice(0, 2)), [[2_500_000, 12]]);
      parts.release();
      await pollUntil(() => cluster.sizes("a").length === 1 && cluster.sizes("b").length === 0);
    }
  }
  assertEquals([...filesIn(cluster.path("a")).keys()], [bystander]);
  assertEquals(kept.status, "finished");
});

Deno.test("parts stay in memory beyond max-spill, in a sandbox, and if they are small", async () => {
  await using cluster = await Fixture.start();
  const taskPermissions = { read: true, write: [cluster.path("sandbox")] } as const;
  await Promise.all([
    cluster.addWorker("limited", {}, { "max-spill": "1MB" }),
    cluster.addWorker("sandbox", { executor: "processes", taskPermissions }),
  ]);
  const { client } = cluster;
  for (const [name, sizes] of [["limited", SIZES], ["sandbox", SIZES], ["limited", [9, 0, 999]]] as const) {
    const parts = call(client, name, "write", sizes, 10);
    await wait([parts]);
    await pollUntil(() => cluster.sizes(name).length === 0);
    assertEquals(await call(client, name, "read", range(parts, 2, 3)).result(), [[sizes[2], 12, false]]);
  }
});

Deno.test("a worker adopts no link to a file that is not the task's own", async () => {
  await using cluster = await Fixture.start();
  await cluster.addWorker("a", { executor: "processes" });
  const other = cluster.path("other");
  await Deno.writeFile(other, new Uint8Array(1e5));
  for (const kind of ["symlinkSync", "linkSync"]) {
    const linked = call(cluster.client, "a", "link", other, kind);
    await assertRejects(() => linked.result(), Error, "is not a file of its own");
  }
  await pollUntil(() => cluster.sizes("a").length === 0);
  assert((await Deno.stat(other)).size === 1e5);
});

Deno.test("workers stream ranges and replicas to their disks, through TLS and the relay, or else to memory", async () => {
  await using cluster = await Fixture.start();
  const { options: hidden } = cluster.use(await startDecoy(security));
  const [, relayed] = await Promise.all([
    cluster.addWorker("a"),
    cluster.addWorker("relayed", hidden),
    cluster.addWorker("limited", {}, { "max-spill": "1MB" }),
    cluster.addWorker("diskless", { memoryLimit: 0 }),
  ]);
  assert(isRelayed(relayed.address));
  const { client } = cluster;
  const parts = call(client, "relayed", "write", SIZES, 10);
  const read = (worker: string) => call(client, worker, "read", range(parts, 1, 4)).result();
  const expected = (
    isInPlace: boolean,
  ) => [[0, 0, isInPlace], [2_500_000, 12, isInPlace], [70_000, 13, isInPlace]];
  assertEquals(await read("a"), expected(true));
  assertEquals(await read("limited"), expected(false));
  assertEquals(await call(client, "diskless", "sizes", range(parts, 1, 4)).result(), SIZES.slice(1));
  await pollUntil(() => cluster.sizes("a").length === 0);

  await client.retireWorkers({ names: ["limited", "diskless"] });
  await client.retireWorkers({ names: ["relayed"] });
  assertEquals(cluster.sizes("a"), [70_000, 100_000, 2_500_000]);
  assertEquals(await read("a"), expected(true));
});

Deno.test("a task moves from a worker whose disk is full, and names it if no other is left", async () => {
  using log = new LogWatch();
  await using cluster = await Fixture.start();
  const full = await cluster.addWorker("full", {}, { "max-spill": "1MB", target: 0.001 });
  const { client } = cluster;
  const error = await call(client, undefined, "write", SIZES, 10).exception() as Error & { code: string };
  assertEquals(error.code, "DISK_FULL");
  assertMatch(error.message, new RegExp(`^The disk of worker ${full.address} is full: .*max-spill`));
  assert(log.lines.some((line) => line.includes(`scheduler - WARNING - The disk of worker ${full.address}`)));

  await cluster.addWorker("other");
  const all = Array.from({ length: 8 }, () => call(client, undefined, "write", SIZES, 10));
  await wait(all);
  assertEquals(all.map(({ status }) => status), all.map(() => "finished"));
  assertEquals([cluster.sizes("full").length, cluster.sizes("other").length], [0, 3 * 8]);
});

Deno.test("a task's own error named DiskFullError does not move it", async () => {
  await using cluster = await Fixture.start();
  await Promise.all([cluster.addWorker("a"), cluster.addWorker("b")]);
  const task = cluster.client.submit((path: string) => {
    Deno.writeTextFileSync(path, "ran ", { append: true });
    throw Object.assign(new Error("the archive has no room"), { name: "DiskFullError" });
  }, cluster.path("runs"));
  await assertRejects(() => task.result(), Error, "the archive has no room");
  assertEquals(await Deno.readTextFile(cluster.path("runs")), "ran ");
});

Deno.test("a Bag's shuffle goes through files on workers whose memory is half full", async () => {
  await using cluster = await Fixture.start();
  const memoryLimit = Math.ceil(Deno.memoryUsage().rss / 2); // workers of one process pool their limits
  const settings = { target: 100 }; // nothing is spilled
  await Promise.all(["a", "b"].map((name) => cluster.addWorker(name, { memoryLimit }, settings)));
  const groups = from(cluster.client, [0, 1, 2, 3], { partitions: 4 })
    .flatMap((n) => Array.from({ length: 5000 }, (_, i) => ({ key: i % 10, text: `${n} ${i}`.repeat(20) })))
    .groupBy(({ key }) => key);
  assertEquals(await groups.map(([, rows]) => rows.length).toArray(), new Array(10).fill(2000));
  assert(
    ["a", "b"].some((name) => existsSync(`${cluster.path(name)}/dask-scratch-space`)),
    "no file was made",
  );
  await pollUntil(() => cluster.sizes("a").length + cluster.sizes("b").length === 0);
});
