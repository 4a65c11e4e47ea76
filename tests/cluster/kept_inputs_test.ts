/** The inputs that the scheduler keeps for failed tasks: what they allow, and what they must not change. */

import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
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
