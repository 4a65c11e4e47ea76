/** A key that the user chose stands for one call at a time. */

import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { currentTask, DistributedError, type Future, LocalCluster } from "../../mod.ts";

const double = (x: number) => 2 * x;

async function assertRefused(future: Future<unknown>, key: string): Promise<void> {
  const error = await assertRejects(() => future.result(), DistributedError, `the key "${key}" is in use`);
  assertEquals(error.code, "KEY_IN_USE");
}

Deno.test("A chosen key", async (t) => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, threadsPerWorker: 1, protocol: "inproc" });
  await using client = await cluster.connectClient();
  await using other = await cluster.connectClient();

  await t.step("is shared by equal calls, also of another client", async () => {
    const draw = (_: number) => Math.random();
    using first = client.with({ key: "draw" }).submit(draw, 1);
    const value = await first.result();
    for (const one of [client, other]) {
      using again = one.with({ key: "draw" }).submit(draw, 1);
      assertEquals(await again.result(), value);
    }
  });

  await t.step("makes submit throw for a different call of the same client", async () => {
    const named = client.with({ key: "own" });
    using first = named.submit(double, 1);
    for (const submit of [() => named.submit(double, 5), () => named.submit((x: number) => x, 1)]) {
      assertEquals(assertThrows(submit, DistributedError, '"own" is in use').code, "KEY_IN_USE");
    }
    assertEquals(await first.result(), 2);
  });

  await t.step("fails another client's different call and its dependents, and nothing else", async () => {
    using first = client.with({ key: "taken" }).submit(double, 1);
    await first.result();
    const refused = other.with({ key: "taken" }).submit(double, 5);
    const inSameMessage = other.submit(double, refused);
    const inNextMessage = other.with({ priority: 1 }).submit(double, inSameMessage);
    const unrelated = other.submit(double, 7);
    for (const future of [refused, inSameMessage, inNextMessage]) await assertRefused(future, "taken");
    await assertRefused(other.submit(double, refused), "taken");
    assertEquals([await unrelated.result(), await first.result()], [14, 2]);
    assertEquals(await other.submit(double, first).result(), 4);
  });

  await t.step("of a scattered value can't be taken by a call", async () => {
    using value = await client.scatter([1, 2]);
    await assertRefused(other.with({ key: value.key }).submit(double, 1), value.key);
  });

  await t.step("stays in use while a dependent is held", async () => {
    const first = client.with({ key: "input" }).submit(double, 1);
    using dependent = client.submit(double, first);
    first.release();
    await assertRefused(client.with({ key: "input" }).submit(double, 5), "input");
    assertEquals(await dependent.result(), 4);
  });

  await t.step("is free as soon as it is released or cancelled", async () => {
    const named = client.with({ key: "reused" });
    for (let i = 0; i < 50; i++) {
      named.submit(double, -1).release();
      const cancelled = named.submit(double, -2).cancel();
      using future = named.submit(double, i);
      using dependent = client.submit(double, future);
      assertEquals(await client.gather([future, dependent]), [2 * i, 4 * i]);
      await cancelled;
    }
  });

  await t.step("does not give a new call the result of a released one that still runs", async () => {
    const [worker = ""] = Object.keys(await client.nthreads());
    const named = client.with({ key: "running", workers: [worker] });
    const old = named.submit(async () => {
      const { signal } = currentTask();
      await new Promise((resolve) => signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve));
      return -1;
    });
    while (Object.keys(await client.callStack([old])).length === 0);
    old.release();
    using future = named.submit(double, 2);
    assertEquals(await future.result(), 4);
  });
});
