/** Graphs of delayed tasks on a cluster. */

import { assert, assertEquals, assertNotEquals, assertRejects, assertThrows } from "@std/assert";
import { CancelledError, Client, delayed, DistributedError, wait } from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const inc = delayed((x: number) => x + 1);
const add = delayed((a: number, b: number) => a + b);
const sum = delayed((xs: number[]) => xs.reduce((a, b) => a + b, 0));

/** Counts the calls in the only thread of the cluster. */
type Calls = { calls?: number };
const count = () => (globalThis as Calls).calls = ((globalThis as Calls).calls ?? 0) + 1;

Deno.test("Graphs of delayed tasks", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;

  await t.step("compute runs a graph, and keeps only the requested results", async () => {
    const parts = [inc(1), inc(2)];
    const total = sum([...parts, add(parts[0] ?? 0, 10)]);
    const { first, total: future } = client.compute({ first: parts[0], total });
    assertEquals([await future.result(), await first?.result()], [2 + 3 + 12, 2]);
    const held = Object.values(await client.hasWhat()).flat();
    assertEquals(new Set<unknown>(held), new Set([first?.key, future.key]));
  });

  await t.step("compute submits a task once, however often it is used", async () => {
    const once = delayed(count, { pure: false })();
    assertEquals(await inc(add(once, once)).compute(), 3);
    assertEquals(client.compute(once).key, client.compute(once).key, "a task has one key, pure or not");
    assertNotEquals(client.compute(once).key, client.compute(delayed(count, { pure: false })()).key);
  });

  await t.step("graph uses the given task names, and rejects values that are not tasks", async () => {
    const a = inc(1);
    const { a: first, b } = client.graph({ a, b: add(a, 2) });
    assertEquals([first.key.startsWith("a-"), b.key.startsWith("b-"), await b.result()], [true, true, 4]);
    assertThrows(() => client.graph({ a: 5 as never }), TypeError, "a delayed task from delayed(fn)(…)");
    assertThrows(() => client.with({ key: "k" }).graph({ a }), TypeError, "client.graph({ name: task })");
    assertThrows(() => delayed((x: number) => x, { retry: 1 } as never), TypeError, `no option "retry"`);
  });

  await t.step("persist computes once for all later graphs", async () => {
    const before = await client.submit(count).result();
    const kept = client.persist(
      delayed((x: number, _: number) => {
        (globalThis as Calls).calls = ((globalThis as Calls).calls ?? 0) + 1;
        return x;
      })(7, before),
    );
    assertEquals(await inc(kept).compute(), 8);
    assertEquals(await kept.compute(), 7);
    assertEquals(await add(kept, kept).compute(), 14);
    const calls = await client.with({ pure: false }).submit(() => (globalThis as Calls).calls).result();
    assertEquals(calls, before + 1);
  });

  await t.step("compute accepts per-task options, which override the client's", async () => {
    const flaky = delayed((from: number) => {
      const runs = globalThis as { runs?: number };
      runs.runs = (runs.runs ?? from) + 1;
      if (runs.runs < 3) throw new Error(`run ${runs.runs}`);
      return runs.runs;
    }, { retries: 5, key: "flaky" });
    const future = client.with({ retries: 0, annotations: { team: "a" } }).compute(flaky(0));
    assertEquals([await future.result(), future.key as string], [3, "flaky"]);
  });

  await t.step("compute leaves nothing behind if it can't send the graph", async () => {
    await client.gather([]);
    const before = Object.values(await client.hasWhat()).flat().length;
    const released = client.submit(() => 1);
    released.release();
    assertThrows(() => client.compute([inc(41), inc(released)]), TypeError, "args[0]");
    await client.gather(client.compute([inc(1)]));
    assert(Object.values(await client.hasWhat()).flat().length <= before + 1);
  });

  await t.step("a failed task fails its dependents", async () => {
    const broken = delayed((): number => {
      throw new RangeError("no");
    })();
    const { next, other } = client.graph({ next: inc(broken), other: inc(5) });
    await wait([next, other]);
    assertEquals([next.status, other.status], ["error", "finished"]);
  });

  await t.step("Client.current is the enclosing client, else the one that was opened last", async () => {
    assertEquals(Client.current, client);
    const other = await cluster.connect();
    assertEquals([Client.current, client.asCurrent(() => Client.current)], [other, client]);
    const later = client.asCurrent(async () => {
      await other.close();
      return Client.current;
    });
    assertEquals([await later, Client.current], [client, client]);
    const error = assertThrows(() => client.runOnScheduler(), DistributedError, "client.run");
    assertEquals(error.code, "NOT_SUPPORTED");
  });
});

Deno.test("compute rejects different calls with the same key", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const load = delayed((x: number) => x + 1, { key: "load" });
  for (const graph of [[load(1), load(2)], load(load(1))]) {
    assertThrows(() => client.compute(graph), DistributedError, 'the key "load" is in use');
  }
  assertEquals(await client.gather(client.compute([load(5), load(5)])), [6, 6]);
});

Deno.test("compute runs a task again that was cancelled with its input", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const first = sum([1, 2]);
  const second = inc(first);
  const held = client.compute([first, second]);
  await wait(held);
  const cancelling = held[0].cancel();
  assertEquals(held[1].status, "finished", "the client has not heard that this one is cancelled, too");
  await assertRejects(() => client.compute(inc(second)).result(), CancelledError);
  await cancelling;
  assertEquals(await client.compute(inc(second)).result(), 5);
});
