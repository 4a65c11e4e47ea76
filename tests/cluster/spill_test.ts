import { assert, assertEquals } from "@std/assert";
import { Client, Config, Scheduler, Worker } from "../../mod.ts";
import { deserializeValue } from "../../protocol/values/serialize.ts";
import { LogWatch } from "../support/logs.ts";
import { startRole } from "../support/processes.ts";
import { WorkerCredentials } from "../../worker/driver/worker_credentials.ts";
import { MemoryStore } from "../../worker/memory/memory_store.ts";
import type { Store } from "../../worker/memory/store.ts";
import { startWorkerShell } from "../../worker/startup.ts";

const MB = 1e6;

/** A result of 10 MB, with its number in each byte. */
function block(i: number): Uint8Array {
  return new Uint8Array(10e6).fill(i);
}

Deno.test("a worker spills results to disk, and serves them to tasks and clients", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-spill-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
  const settings = `${folder}/settings.yaml`; // the process itself needs more than this limit
  await Deno.writeTextFile(settings, "distributed: {worker: {memory: {spill: false, pause: false}}}");
  const flags = [
    "--nthreads",
    "1",
    "--memory-limit",
    "100MB",
    "--local-directory",
    folder,
    "--config",
    settings,
  ];
  const worker = stack.use(
    startRole("worker.ts", [scheduler.address, ...flags], [`--allow-write=${folder}`]),
  );
  await worker.line(/Registered to:/);
  const client = stack.use(await Client.connect(scheduler.address));
  const futures = client.map(block, Array.from({ length: 20 }, (_, i) => i));
  const sizes = client.map((bytes: Uint8Array) => bytes.length + (bytes[9] ?? 0), futures);
  assertEquals(await client.gather(sizes), futures.map((_, i) => 10 * MB + i));
  const { workers } = await client.schedulerInfo();
  const [facts] = Object.values(workers);
  assertEquals([facts?.memoryLimit, facts?.localDirectory], [100 * MB, folder]);
  for (const [i, future] of futures.entries()) {
    const bytes = await future.result();
    assert(bytes.length === 10 * MB && bytes.every((byte) => byte === i), `block ${i}`);
  }
  assert([...Deno.readDirSync(`${folder}/dask-scratch-space`)].length > 0);
  worker.kill("SIGTERM");
  await worker.ended;
  assertEquals([...Deno.readDirSync(`${folder}/dask-scratch-space`)], []);
});

/** Starts a cluster whose worker keeps 1 MB of results in memory. */
async function startWithLittleRoom(stack: AsyncDisposableStack, nthreads: number) {
  const localDirectory = await Deno.makeTempDir({ prefix: "dask-spill-" });
  stack.defer(() => Deno.remove(localDirectory, { recursive: true }));
  const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
  const client = stack.use(await Client.connect(scheduler.address));
  const memory = "distributed.worker.memory";
  const settings = { [`${memory}.target`]: 0.01, [`${memory}.spill`]: false, [`${memory}.pause`]: false };
  const config = new Config().with(settings, "a test");
  stack.use(
    await Worker.start(scheduler.address, { nthreads, memoryLimit: "100MB", localDirectory, config }),
  );
  return { client, localDirectory };
}

Deno.test("arrays keep their contents while tasks, spilling and a client reuse the same buffers", async () => {
  await using stack = new AsyncDisposableStack();
  const { client } = await startWithLittleRoom(stack, 2);
  const make = (i: number) => new Int32Array(50_000 + 10 * i).fill(i);
  const numbers = Array.from({ length: 40 }, (_, i) => i);
  const rounds = [client.map(make, numbers)];
  for (let round = 0; round < 4; round++) {
    const last = rounds[round] ?? [];
    rounds.push(client.map((array: Int32Array) => array.map((x) => x + 100), last));
    const same = client.map((array: Int32Array) => array, last.slice(0, 10)); // these share memory
    for (const arrays of await Promise.all([client.gather(last.slice(0, 20)), client.gather(same)])) {
      assert(arrays.every((array, i) => array.every((x) => x === i + 100 * round)), `round ${round}`);
    }
  }
  const sums = client.map((array: Int32Array) => array.reduce((sum, x) => sum + x, 0), rounds.flat());
  const expected = rounds.flatMap((_, round) => numbers.map((i) => make(i).length * (i + 100 * round)));
  assertEquals(await client.gather(sums), expected);
});

Deno.test("results that a worker can no longer read from disk are recomputed, and no other results are lost", async () => {
  using log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const { client, localDirectory } = await startWithLittleRoom(stack, 1);
  const kept = client.with({ pure: false }).submit(() => crypto.randomUUID());
  const id = await kept.result();
  const [fetched, operand] = ["fetched", "operand"].map((key) => client.with({ key }).submit(block, 7));
  assert(fetched !== undefined && operand !== undefined);
  const spilled = async () => {
    const { workers } = await client.schedulerInfo();
    return Object.values(workers)[0]?.metrics?.spilledBytes.disk ?? 0;
  };
  while (await spilled() < 20 * MB);
  const shared = `${localDirectory}/dask-scratch-space`;
  for (const { name, isDirectory } of Deno.readDirSync(shared)) {
    if (!isDirectory) continue;
    for (const file of Deno.readDirSync(`${shared}/${name}`)) {
      await Deno.truncate(`${shared}/${name}/${file.name}`, 5);
    }
  }
  assertEquals((await fetched.result())[0], 7);
  assertEquals(await client.submit((bytes: Uint8Array) => bytes[9], operand).result(), 7);
  assertEquals(await client.submit((text: string) => text, kept).result(), id, "it was not lost");
  const lost = log.lines.filter((line) => line.includes("the file is too short"));
  assertEquals(lost.map((line) => /"(fetched|operand)"/.exec(line)?.[1]), ["fetched", "operand"]);
});

Deno.test("a worker that can't write to disk pauses when memory is low, and logs what to do", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using worker = startRole("worker.ts", [
    scheduler.address,
    "--memory-limit",
    "50MB",
    "--nthreads",
    "1",
  ]);
  await worker.line(/Pausing worker\..*--local-directory FOLDER.*--allow-write=FOLDER/);
  await using client = await Client.connect(scheduler.address);
  const statuses = async () =>
    Object.values((await client.schedulerInfo()).workers).map(({ status }) => status);
  while (!(await statuses()).includes("paused")); // it tells its log first
  await using _other = await Worker.start(scheduler.address, { nthreads: 1, memoryLimit: 0 });
  assertEquals(await client.submit(() => 1).result(), 1);
});

Deno.test("a worker rejects a spill folder that it lacks permission to write to", async () => {
  await using worker = startRole("worker.ts", [
    "tcp://127.0.0.1:1",
    "--memory-limit",
    "1GB",
    "--local-directory",
    "/x",
  ]);
  const { code } = await worker.ended;
  assertEquals([code !== 0, /--allow-write="\/x"/.test(worker.stderr)], [true, true], worker.stderr);
});

/** Starts a worker, and returns its store. */
async function workerWithStore(stack: AsyncDisposableStack, scheduler: string, name: string): Promise<Store> {
  const store = new MemoryStore();
  const credentials = stack.use(await WorkerCredentials.load({}));
  stack.use(
    await startWorkerShell(scheduler, { nthreads: 1, name }, credentials, { makeStore: () => store }),
  );
  return store;
}

Deno.test("fetched and scattered values do not share a buffer with other values, which would keep it alive", async () => {
  await using stack = new AsyncDisposableStack();
  const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
  const stores = await Promise.all(["a", "b"].map((name) => workerWithStore(stack, scheduler.address, name)));
  const client = stack.use(await Client.connect(scheduler.address));
  const values = [10, 500, 50_000, 50_000, 200_000].map((length, i) => new Uint8Array(length).fill(i));
  const futures = await Promise.all(values.map((value) => client.with({ workers: ["a"] }).scatter(value)));
  const lengths = client.with({ workers: ["b"] }).submit((all: Uint8Array[]) => all.length, futures);
  assertEquals(await lengths.result(), values.length);
  for (const store of stores) {
    using held = await store.take(futures.map(({ key }) => key));
    assertEquals(held.values.map(([, value]) => deserializeValue(value)), values);
    for (const [, { header, frames }] of held.values) {
      for (const { buffer, length } of [...frames, header["type-serialized"] as Uint8Array]) {
        assert(buffer.byteLength <= length + 1024, `${length} bytes keep ${buffer.byteLength}`);
      }
    }
  }
});
