/** `Client.replay` and `Client.inputsOf`, for each way to make a task. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { pathToFileURL } from "node:url";
import { from } from "../../bag.ts";
import { currentTask, delayed, DistributedError, remoteModule, TaskError, workerClient } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";

/** Fails in a worker's thread, and succeeds in this one. */
function failsOnWorker(...args: unknown[]): unknown[] {
  if (Deno.mainModule === undefined) throw new RangeError("on the worker");
  return args;
}

function invert(x: number): number {
  if (x === 0) throw new RangeError("no inverse of 0");
  return 1 / x;
}

async function assertRefused(call: Promise<unknown>, code: string, text: string): Promise<void> {
  assertEquals((await assertRejects(() => call, DistributedError, text)).code, code);
}

// The import hooks for an edited module stay registered, and would count as a leak.
Deno.test("replay and inputsOf repeat the call that failed", { sanitizeOps: false }, async (t) => {
  using _log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));

  await t.step("of a map, from a dependent; the error is the local one, at the user's line", async () => {
    using total = client.submit((all: number[]) => all.length, client.map(invert, [2, 0, 4]));
    assertEquals(await client.inputsOf(total), [0]);
    const error = await assertRejects(() => client.replay(total), RangeError, "no inverse of 0");
    assert(!(error instanceof TaskError));
    const place = ({ stack = "" }: Error) => /replay_test\.ts:\d+:\d+/.exec(stack)?.[0];
    assertEquals(place(error), place(await assertRejects(() => Promise.try(invert, 0)) as Error));
    assertEquals(total.status, "error");
  });
  await t.step("with nested Futures and scattered values that the program has released", async () => {
    const [made, sent] = [
      client.submit(() => crypto.randomUUID()),
      await client.scatter(new Float64Array(3)),
    ];
    const id = await made.result();
    const gate = client.submit(() => new Promise<number>((resolve) => setTimeout(resolve, 50, 1)));
    using failed = client.submit(failsOnWorker, { ids: [made, made] }, new Map([["a", sent]]), gate);
    for (const future of [made, sent, gate]) future.release();
    const expected = [{ ids: [id, id] }, new Map([["a", new Float64Array(3)]]), 1];
    assertEquals(await client.inputsOf(failed), expected);
    assertEquals(await client.replay(failed), expected);
  });
  await t.step("with captured values as of the submit, and captured Futures", async () => {
    const settings = { scale: 3 };
    using offset = client.submit(() => 10);
    using failed = client.submit(
      async (x: number) => failsOnWorker(x * settings.scale + await offset.result()),
      2,
    );
    settings.scale = 100;
    assertEquals(await client.replay(failed), [16]);
    assertEquals(await client.inputsOf(failed), [2]);
  });
  await t.step("with currentTask(), by key, for a second program", async () => {
    using failed = client.with({ retries: 1 }).submit(async () => {
      await Promise.resolve();
      const { key, attempt, worker } = currentTask();
      return failsOnWorker(key, attempt, worker);
    });
    await failed.exception();
    const second = await cluster.connect();
    assertEquals(await second.replay(failed.key), [failed.key, 2, cluster.workers[0]?.address]);
    assertEquals((await assertRejects(() => Promise.try(currentTask), DistributedError)).code, "NO_TASK");
  });
  await t.step("of a fused chain, from its first step", async () => {
    const chain = delayed(failsOnWorker)(delayed((x: number) => x + 1)(1), "b");
    using failed = client.compute(chain, { fuse: true });
    assertMatch(failed.key, /^fused_/);
    assertEquals([await client.inputsOf(failed), await client.replay(failed)], [[1], [2, "b"]]);
  });
  await t.step("of a cached graph, without writing to the cache", async () => {
    const cache = `${folder}/cache`;
    const graph = delayed(failsOnWorker)(delayed((x: number) => x + 1)(1), "b");
    using failed = client.with({ cache, pure: true }).compute(graph);
    assertEquals([await client.inputsOf(failed), await client.replay(failed)], [[2, "b"], [2, "b"]]);
    assertEquals((await client.listCache(cache)).map(({ key }) => key.split("-")[0]), ["lambda"]);
  });
  await t.step("of a Bag, in onFailure", async () => {
    let replayed: unknown;
    const onFailure = async (key: string) => replayed = await client.replay(key).catch((error) => error);
    const rows = from(client, [1, 0, 2]).map(invert);
    assertInstanceOf(await assertRejects(() => rows.toArray({ onFailure })), TaskError);
    assertInstanceOf(replayed, RangeError);
    assert(!(replayed instanceof TaskError));
  });
  await t.step("of a module: the program's own instance, or the task's version after an edit", async () => {
    const url = pathToFileURL(`${folder}/tasks.ts`);
    const write = (word: string) =>
      Deno.writeTextFile(
        url,
        `export const calls: string[] = [];\nexport function f(): string {\n  if (!Deno.mainModule) ` +
          `throw new Error("no");\n  calls.push("${word}");\n  return "${word}";\n}\n`,
      );
    const submit = () => client.submit(remoteModule<{ f(): string }>(url, { upload: true }).f);
    await write("old");
    using first = submit();
    assertEquals(await client.replay(first), "old");
    assertEquals((await import(url.href)).calls, ["old"]);
    await write("new");
    using second = submit();
    assertEquals([await client.replay(second), await client.replay(first)], ["new", "old"]);
  });
  await t.step("of a task that has finished", async () => {
    using future = client.with({ pure: true }).submit(invert, 4);
    assertEquals(await client.replay(future), 0.25);
  });
  await t.step("but refuse what they can't repeat", async () => {
    using actor = await client.actor(() => ({ get: () => 1 }));
    using withActor = client.submit(failsOnWorker, actor);
    await assertRefused(client.replay(withActor), "NO_REPLAY", "it takes the actor");
    using value = await client.scatter(1);
    await assertRefused(client.inputsOf(value), "NO_REPLAY", "it is a scattered value");
    await assertRefused(
      client.replay("typo"),
      "NO_REPLAY",
      'Cannot replay task "typo": the scheduler does not',
    );
    using stuck = client.with({ resources: { GPU: 1 } }).submit(invert, 0);
    await assertRefused(client.replay(stuck.key), "NO_REPLAY", "it has not ended");
    await assertRefused(client.replay(stuck, { timeout: 10 }), "TIMEOUT", "");
    await stuck.cancel();
    await assertRefused(client.replay(stuck), "CANCELLED", "was cancelled");
    using python = client.python("math.sqrt")(4);
    await assertRefused(client.replay(python.key), "NO_REPLAY", "it is a Python task");
    using sandboxed = client.with({ permissions: { net: true } }).submit(failsOnWorker, 7);
    await assertRefused(client.replay(sandboxed), "NO_REPLAY", "it ran in a sandbox");
    assertEquals(await client.inputsOf(sandboxed), [7]);
    using parent = client.submit(async () => void await workerClient());
    await assertRefused(client.replay(parent), "NO_TASK", "not in a replay");
    withActor.release();
    await assertRefused(client.replay(withActor), "BAD_ARGUMENT", "it was released");
    await assertRefused(client.replay(5 as never), "BAD_ARGUMENT", "a Future or the key");
  });
});

Deno.test("The error of a map's task has its index", async (t) => {
  using _log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const indexOf = (error: unknown) => (error as TaskError).remoteTask.index;

  await t.step("as a field and in its stack, also in dependents after the map is released", async () => {
    const futures = client.map(invert, [1, 2, 0]);
    using total = client.submit((all: number[]) => all.length, futures);
    for (const future of futures) future.release();
    const error = await total.exception() as TaskError;
    assertEquals([error.index, indexOf(error)], [2, 2]);
    assertMatch(error.stack ?? "", /at task "invert-\w+", index 2 of its map$/);
  });
  await t.step("in streams", async () => {
    async function* numbers() {
      yield* [1, 2, 4, 0];
    }
    assertEquals(indexOf(await assertRejects(() => Array.fromAsync(client.mapStream(invert, numbers())))), 3);
    const futures = await Array.fromAsync(client.map(invert, numbers()));
    assertEquals(indexOf(await assertRejects(() => client.gather(futures))), 3);
  });
  await t.step("of the caller's own map, if a pure task is shared", async () => {
    const other = await cluster.connect();
    const held = client.with({ pure: true }).map(invert, [1, 0]);
    const first = await assertRejects(() => client.gather(held));
    const futures = other.with({ pure: true }).map(invert, [0, 1]);
    using total = other.submit((all: number[]) => all.length, futures);
    const errors = [first, await futures[0]?.exception(), await total.exception()];
    assertEquals(errors.map(indexOf), [1, 0, undefined]);
    assertEquals(held[1]?.key, futures[0]?.key);
  });
  await t.step("but no other error has one, and an error's own index stays", async () => {
    assert(!("index" in (await client.submit(invert, 0).exception() as object)));
    const own = await client.map(
      (_: number) => Promise.reject(Object.assign(new Error(), { index: "own" })),
      [1],
    )[0]
      ?.exception() as TaskError;
    assertEquals([own.index, indexOf(own)], ["own", 0]);
  });
});
