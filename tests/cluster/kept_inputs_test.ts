/** The inputs that the scheduler keeps for failed tasks: what they allow, and what they must not change. */

import { assertEquals, assertNotEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { fetchExplanation } from "../../cli/commands/explain.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { type Client, delayed, DistributedError, type Future } from "../../mod.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { committed, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";

/** Counts its runs in a file. Its result is too large for the scheduler to have a copy. */
function load(path: string, bytes = 100_000): Uint8Array {
  Deno.writeTextFileSync(path, "x", { append: true });
  return new Uint8Array(bytes).fill(7);
}

function reject(input: Uint8Array, _tag?: number): never {
  throw new RangeError(`bad ${input.length}`);
}

/** Submits a task that fails on `input`, releases that, and waits for the failure. */
async function failOn(client: Client, input: Future<Uint8Array>, tag = 0): Promise<Future<unknown>> {
  const failed = client.submit(reject, input, tag);
  input.release();
  await failed.exception();
  return failed;
}

async function heldKeys(client: Client): Promise<string[]> {
  await client.explain("any"); // waits for earlier releases
  return Object.values(await client.hasWhat()).flat();
}

async function assertGone(call: Promise<unknown>): Promise<void> {
  assertEquals((await assertRejects(() => call, DistributedError, "is gone")).code, "INPUTS_GONE");
}

Deno.test("The scheduler keeps the inputs of failed tasks", async (t) => {
  using _log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ memoryLimit: "8GB" });
  const { client } = cluster;
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const runs = (name: string) => Deno.statSync(`${folder}/${name}`).size;
  const loaded = (name: string) => client.submit(load, `${folder}/${name}`);
  const lengthOf = async (failed: Future<unknown>) =>
    ((await client.inputsOf(failed))[0] as Uint8Array).length;

  await t.step(
    "for five of a job, until they are released; later ones recompute only pure inputs",
    async () => {
      using held = new DisposableStack();
      const failures: Future<unknown>[] = [];
      for (let i = 0; i < 6; i++) failures.push(held.use(await failOn(client, loaded("six"))));
      assertEquals((await heldKeys(client)).length, 5);
      assertEquals(await lengthOf(failures[4] as Future<unknown>), 100_000);
      await assertGone(client.replay(failures[5] as Future<unknown>));
      assertEquals(runs("six"), 6);

      const pure = client.with({ pure: true });
      assertEquals(
        await lengthOf(held.use(await failOn(client, pure.submit(load, `${folder}/pure`)))),
        100_000,
      );
      assertEquals([runs("pure"), (await heldKeys(client)).length], [2, 5]);

      const source = loaded("source");
      const afterImpure = held.use(await failOn(client, pure.submit((bytes) => bytes.slice(1), source)));
      assertEquals(await lengthOf(afterImpure), 99_999);
      source.release();
      await assertGone(client.inputsOf(afterImpure));
      assertEquals(runs("source"), 1);

      const once = (path: string) => (Deno.mkdirSync(path), new Uint8Array(100_000));
      await assertGone(client.inputsOf(held.use(await failOn(client, pure.submit(once, `${folder}/once`)))));
      held.dispose();
      assertEquals(await heldKeys(client), []);
    },
  );
  await t.step("but a retry, or a new call, runs them again", async () => {
    using failed = await failOn(client, loaded("retried"));
    await failed.retry();
    await failed.exception();
    assertEquals([runs("retried"), await lengthOf(failed)], [2, 100_000]);

    const random = delayed(() => crypto.getRandomValues(new Uint8Array(8)))();
    using first = client.compute(delayed(reject)(random));
    const [before] = await client.inputsOf(first);
    using again = client.compute(random);
    assertNotEquals(await again.result(), before);
  });
  await t.step("also if another failed task keeps them", async () => {
    const input = loaded("shared");
    const copy = client.submit((bytes) => bytes.slice(), input);
    using direct = client.submit(reject, input, 1);
    using indirect = await failOn(client, copy);
    using _keeper = await failOn(client, input);
    await direct.exception();
    await indirect.retry();
    await indirect.exception();
    assertEquals(runs("shared"), 2);

    const common = loaded("common");
    using retried = client.submit(reject, common, 1);
    using _other = await failOn(client, common);
    await retried.exception();
    await retried.retry();
    await retried.exception();
    assertEquals(runs("common"), 2);
  });
  await t.step("also if they are pure, but made from a result that is not", async () => {
    const random = delayed(() => crypto.getRandomValues(new Uint8Array(8)))();
    const copy = delayed((bytes: Uint8Array) => bytes.slice(), { pure: true })(random);
    using failed = client.compute(delayed(reject)(copy), { fuse: false });
    await failed.exception();
    using pair = client.compute(delayed((...both: Uint8Array[]) => both)(random, copy), { fuse: false });
    const [original, copied] = await pair.result();
    assertEquals(copied, original);
  });
  await t.step("and they don't keep their own inputs from changing", async () => {
    const random = client.submit(() => crypto.getRandomValues(new Uint8Array(60_000)));
    const [left, right] = [0, 1].map((start) => client.submit((bytes) => bytes.slice(start), random));
    random.release();
    using _keeper = await failOn(client, left as Future<Uint8Array>);
    using retried = await failOn(client, right as Future<Uint8Array>);
    await retried.retry();
    await assertRejects(() => retried.result(), RangeError, "bad 59999");
  });
  await t.step("and a later result never stands for the one that a task had", async () => {
    const random = delayed(() => crypto.getRandomValues(new Uint8Array(8)))();
    const copy = delayed((bytes: Uint8Array) => bytes.slice(), { pure: true })(random);
    using direct = client.compute(delayed(reject)(random), { fuse: false });
    using indirect = client.compute(delayed(reject)(copy), { fuse: false });
    await Promise.all([direct.exception(), indirect.exception()]);
    using again = client.compute(copy, { fuse: false });
    await again.result();
    await assertGone(client.inputsOf(indirect));
    using newer = client.compute(random);
    await newer.result();
    await assertGone(client.inputsOf(direct));
    const commOptions = await loadCommOptions(cluster.security, "client");
    const target = { address: client.schedulerAddress, commOptions, timeoutMs: 60_000 };
    assertStringIncludes(await fetchExplanation(target, direct.key), "no longer in memory");
  });
  await t.step("and a forced cancellation frees them", async () => {
    const input = loaded("cancelled");
    using failed = client.submit(reject, input);
    await failed.exception();
    await input.cancel({ force: true });
    assertEquals([failed.status, await heldKeys(client)], ["cancelled", []]);
  });
  await t.step("but not at the price of a worker, and does not run them again", async () => {
    using failed = await failOn(client, loaded("retired"));
    using withData = await failOn(client, await client.scatter(new Uint8Array(100_000)));
    const first = cluster.workers[0]?.address as never;
    const second = await cluster.addWorker({ memoryLimit: "8GB" });
    assertEquals(await client.retireWorkers({ workers: [first] }), [first]);
    assertEquals(await lengthOf(failed), 100_000);

    await using pool = new ConnectionPool(await loadCommOptions(cluster.security, "client"));
    assertEquals(await pool.call(client.schedulerAddress, untyped("adaptive_target"), {}), 0);
    assertEquals(await client.retireWorkers({ workers: [second.address] }), [second.address]);
    await cluster.addWorker();
    await assertGone(client.inputsOf(failed));
    await assertGone(client.inputsOf(withData));
    await client.submit(() => 1).result();
    assertEquals(runs("retired"), 1);
  });
});

Deno.test("Kept inputs, the index and the submitter survive a restart of the scheduler", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  await cluster.addWorker("w");
  const client = await cluster.connect();
  const input = client.submit(load, `${cluster.folder}/runs`);
  const futures = client.map((bytes: Uint8Array, i: number) => i && reject(bytes), [input, input], [0, 1]);
  input.release();
  await assertRejects(() => client.gather(futures));
  await committed(client);
  await cluster.stopScheduler();
  await cluster.startScheduler();

  const second = await cluster.connect();
  await assertRejects(() => second.replay(futures[1]?.key as string), RangeError, "bad 100000");
  using total = second.submit((all: unknown[]) => all.length, futures);
  assertEquals(Reflect.get(await total.exception() as object, "index"), 1);
  assertEquals(Deno.statSync(`${cluster.folder}/runs`).size, 1);
});
