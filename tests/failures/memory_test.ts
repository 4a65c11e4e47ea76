/** Workers stay within their memory limit. `tests/support/worker/memory_sweep.ts` has the whole sweep. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Client, type Nanny, type NannyOptions, wait } from "../../mod.ts";
import { from, readParquet } from "../../bag.ts";
import { codeOf, messageOf } from "../../internal/errors.ts";
import { seedOf } from "../../internal/random.ts";
import { Folder } from "../support/files/files.ts";
import { writeTextPage } from "../support/files/parquet_page.ts";
import { BAG_SWEEP, nameOf, runBagCase, runCase, SWEEP } from "../support/worker/memory_sweep.ts";
import { startCluster, type TestCluster } from "../support/clusters/cluster.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";

const MIB = 2 ** 20;
/** Selects the sample. `MEMORY_SEED=N` selects another one. */
const SEED = Deno.env.get("MEMORY_SEED") ?? "1";

for (const load of gateSample([0.25, 2], 2)) {
  // Pieces of 100 bytes take too long for the gate.
  const cases = SWEEP.filter((one) => one.load === load && one.piece > 100);
  const one = cases[seedOf(`${SEED} ${load}`) % cases.length] as typeof cases[number];
  Deno.test(
    `A worker is not killed by data of ${nameOf(one)}`,
    { ignore: Deno.build.os !== "linux" },
    async () => {
      await runCase(one, 640 * MIB);
    },
  );
}

for (const file of gateSample(["gzip", "row group"], 2)) {
  const cases = BAG_SWEEP.filter((one) => one.file === file);
  const one = cases[seedOf(`${SEED} ${file}`) % cases.length] as typeof cases[number];
  Deno.test(
    `A worker is not killed by ${one.job} of a Bag from one large ${file}`,
    { ignore: Deno.build.os !== "linux" },
    async () => void await runBagCase(one),
  );
}

/** Starts a cluster whose one worker has 500 MiB. A task fails if it gets that worker killed once. */
async function startWithNanny(options: NannyOptions = {}): Promise<TestCluster & { readonly nanny: Nanny }> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await startCluster({ nWorkers: 0, scheduler: { allowedFailures: 0 } }));
  const nanny = await cluster.addNanny({ memoryLimit: 500 * MIB, ...options });
  stack.move();
  return { ...cluster, nanny };
}

/** Keeps `mib` MiB of arrays in the heap. */
const keepArrays = (mib: number) => Array.from({ length: mib }, () => new Array(2 ** 17).fill(0.5)).length;

Deno.test("A worker with a nanny takes threadHeap as it is, also above the default for its memory limit", async () => {
  await using cluster = await startWithNanny({ threadHeap: 1000 * MIB });
  const { client } = cluster;
  const limit = client.submit(async () => (await import("node:v8")).getHeapStatistics().heap_size_limit);
  assert(await limit.result() >= 1000 * MIB);
});

Deno.test("A task that fills its heap fails alone, also beside idle threads", async () => {
  await using cluster = await startWithNanny({ nthreads: 4 });
  const { client } = cluster;
  const hog = client.submit(() => {
    for (const kept = [];;) kept.push(new Array(124).fill(1));
  });
  assertEquals(codeOf(await hog.exception()), "THREAD_ENDED");
});

Deno.test("A worker with 500 MiB reads a large Parquet page, and refuses one that can't fit", async () => {
  using folder = new Folder();
  await using cluster = await startWithNanny();
  const { client } = cluster;
  const count = (encoding: "PLAIN" | "DELTA_LENGTH_BYTE_ARRAY", rows: number) =>
    readParquet(client, writeTextPage(folder, encoding, rows)).filter(({ text }) => text !== "").count();
  assertEquals(await count("PLAIN", 2e6), 2e6);
  const error = await assertRejects(() => count("DELTA_LENGTH_BYTE_ARRAY", 2e6));
  assertEquals(codeOf(error), "INPUTS_TOO_LARGE", messageOf(error));
  assertMatch(messageOf(error), /a page of the column "text" .*smaller row groups/);
});

Deno.test("A worker with 500 MiB survives what a task allocates while it runs", async (t) => {
  await using cluster = await startWithNanny();
  const { client } = cluster;
  /** Allocates `total` MB in arrays of 1 kB, and keeps the last `live` MB. */
  const churn = (live: number, total: number) => {
    const ring = new Array(live * 1000);
    for (let i = 0; i < total * 1000; i++) ring[i % ring.length] = new Array(124).fill(i);
    return ring.length / 1000;
  };

  await t.step("a task can keep 310 MiB in its heap", async () => {
    assertEquals(await client.submit(keepArrays, 310).result(), 310);
  });
  await t.step("garbage of twice the limit is collected in time", async () => {
    assertEquals(await client.submit(churn, 100, 1000).result(), 100);
  });
  await t.step("a partition that can't fit fails with the cause and the cure", async () => {
    const rows = from(client, [0]).flatMap(function* () {
      for (let i = 0; i < 1e6; i++) yield new Uint8Array(1000).fill(1);
    });
    const error = await assertRejects(() => rows.persist());
    assertEquals(codeOf(error), "INPUTS_TOO_LARGE", messageOf(error));
    assertMatch(messageOf(error), /limit of 500.0 MiB: one partition .*persist.*--memory-limit/);
  });
});

Deno.test("A worker with 500 MiB takes large results, and fails only the tasks that can't fit", async (t) => {
  await using cluster = await startWithNanny();
  const { client, nanny } = cluster;
  const { pid } = nanny;
  const assertTooLarge = (error: unknown, sizes: RegExp) => {
    assertEquals(codeOf(error), "INPUTS_TOO_LARGE", messageOf(error));
    assertMatch(messageOf(error), /limit of 500.0 MiB: .*--memory-limit/);
    assertMatch(messageOf(error), sizes);
  };
  const make = (mib: number, byte: number) => new Uint8Array(mib * 2 ** 20).fill(byte);
  const large = client.submit(make, 220, 1);

  await t.step("a result that does not fit twice arrives, and a task can read it", async () => {
    assertEquals(await client.submit((a: Uint8Array) => [a.length, a.at(-1)], large).result(), [
      220 * MIB,
      1,
    ]);
  });
  await t.step("a task fails if its own copy of an input does not fit", async () => {
    const error = await client.submit((a: Uint8Array) => a.fill(2).length, large).exception();
    assertTooLarge(error, /own copy of 220.0 MiB/);
  });
  await t.step("a task fails if its inputs do not fit", async () => {
    large.release();
    const bytes = Array.from({ length: 42 }, (_, i) => i);
    const parts = client.map(make, bytes.map(() => 10), bytes);
    const error = await client.submit((all: Uint8Array[]) => all.length, parts).exception();
    await client.cancel(parts);
    assertTooLarge(error, /42 inputs have 420.0 MiB/);
  });
  await t.step("a scattered value that does not fit is refused, also through the scheduler", async () => {
    const scatter = (from: Client) => from.scatter(new Uint8Array(320 * MIB), { hash: false, copy: false });
    assertTooLarge(await assertRejects(() => scatter(client)), /320.0 MiB/);
    const far = await cluster.connect({ directToWorkers: false });
    await assertRejects(
      () => scatter(far),
      Error,
      "does not fit in a worker with a memory limit of 500.0 MiB",
    );
  });
  assert(nanny.pid === pid, "the worker was restarted");
});

Deno.test("A function that keeps its large result still has it afterwards", async () => {
  await using cluster = await startWithNanny({ tasksPerThread: 2 });
  const { client } = cluster;
  // Keeps the thread busy, because under memory pressure the worker replaces idle threads and their globals.
  const busy = client.submit(() =>
    new Promise<void>((resolve) => Reflect.set(globalThis, "finish", resolve))
  );
  const result = client.submit(() => Object.assign(globalThis, { kept: new Uint8Array(13e7).fill(3) }).kept);
  await wait([result]);
  const kept = client.submit(() => {
    Reflect.get(globalThis, "finish")();
    const bytes = Reflect.get(globalThis, "kept");
    return [bytes.length, bytes.at(-1)];
  });
  assertEquals(await kept.result(), [13e7, 3]);
  await busy.result();
  assertEquals(await client.submit((a: Uint8Array) => a.at(-1), result).result(), 3);
});
