import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  asCompleted,
  CancelledError,
  type Client,
  type Future,
  TaskError,
  TimeoutError,
  wait,
} from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

/** Counts its calls by name in its thread. */
const failsFirst = (name: string): number => {
  const counts = globalThis as unknown as Record<string, number>;
  const tries = counts[name] = (counts[name] ?? 0) + 1;
  if (tries === 1) throw new Error("first try");
  return tries;
};

Deno.test("asCompleted yields in order of completion, including failed Futures", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const first = client.submit((x: number) => x, 1);
  const second = client.submit((x: number): number => {
    throw new Error(`no ${x}`);
  }, first);
  const third = client.with({ workers: ["later"] }).submit((x: number) => x, 3);
  const order: Future<number>[] = [];
  for await (const future of asCompleted([third, second, first])) {
    order.push(future);
    if (order.length === 2) await cluster.addWorker({ name: "later" });
  }
  assertEquals(order.map((future) => future.key), [first.key, second.key, third.key]);
  assertEquals(order.map((future) => future.status), ["finished", "error", "finished"]);
});

Deno.test("asCompleted yields a Future as often as it was given, and nothing for an empty list", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const future = cluster.client.submit(() => 1);
  assertEquals((await Array.fromAsync(asCompleted([future, future]))).length, 2);
  assertEquals((await Array.fromAsync(asCompleted([future, future]))).length, 2);
  assertEquals(await Array.fromAsync(asCompleted([])), []);
  const dry = asCompleted([future]);
  await Array.fromAsync(dry);
  assertThrows(() => dry.add(future), TypeError, "its loop has ended");
});

Deno.test("asCompleted accepts the same pending Future any number of times", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const future = cluster.client.submit(() => 1);
  const completed = asCompleted([future], { timeout: "10s" });
  for (let i = 1; i < 50_000; i++) completed.add(future);
  await cluster.addWorker();
  assertEquals((await Array.fromAsync(completed.batches())).flat().length, 50_000);
});

Deno.test("asCompleted can time out or be aborted", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const future = cluster.client.submit(() => 1);
  await assertRejects(() => Array.fromAsync(asCompleted([future], { timeout: 1 })), TimeoutError);
  const controller = new AbortController();
  const waiting = Array.fromAsync(asCompleted([future], { signal: controller.signal }));
  controller.abort(new Error("enough"));
  await assertRejects(() => waiting, Error, "enough");
});

Deno.test("wait returns when all Futures have finished, or when the first one has", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const fine = client.submit(() => 1);
  const failing = client.submit((x: number): number => {
    throw new Error(`no ${x}`);
  }, fine);
  const never = client.with({ workers: ["nobody"] }).submit(() => 2);
  assertEquals(await wait([fine, failing]), { done: [fine, failing], notDone: [] });
  assertEquals(await wait([never, fine], { returnWhen: "first-completed" }), {
    done: [fine],
    notDone: [never],
  });
  assertEquals(await wait([], { returnWhen: "first-completed" }), { done: [], notDone: [] });
  await assertRejects(() => wait([never, fine], { timeout: 1 }), TimeoutError);
  await never.cancel();
  await assertRejects(() => wait([never, fine]), CancelledError);
});

/** Returns what `use` makes of two Futures. The result of the first is lost until the second has ended. */
async function withLoss<T>(use: (client: Client, futures: Future<number>[]) => Promise<T>): Promise<T> {
  await using cluster = await TestCluster.start({ nWorkers: 0, seed: 1 });
  const { client } = cluster;
  await cluster.addWorker({ name: "early" });
  const lost = client.with({ pure: true, workers: ["early", "last"] }).submit(() => 1);
  const late = client.with({ workers: ["late"] }).submit(() => 2);
  await wait([lost]);
  const outcome = use(client, [lost, late]);
  outcome.catch(() => {}); // awaited below
  cluster.killWorker("early");
  await cluster.until(() => lost.status === "lost");
  await cluster.addWorker({ name: "late" });
  await wait([late]);
  await cluster.addWorker({ name: "last" });
  return await outcome;
}

Deno.test("wait keeps waiting for a result that is lost while other results are pending", async () => {
  const { done, notDone } = await withLoss((_, futures) => wait(futures));
  assertEquals([done.length, notDone.length], [2, 0]);
});

Deno.test("A result that is lost while other results are pending is not treated as a failure", async (t) => {
  await t.step("in gather", async () => {
    assertEquals(await withLoss((client, futures) => client.gather(futures, { errors: "skip" })), [1, 2]);
  });
  await t.step("in replicate", () => withLoss((client, futures) => client.replicate(futures)));
});

Deno.test("gather skips a value that turns out to be permanently lost while it is fetched", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0, seed: 1 });
  const { client } = cluster;
  for (const name of ["dies", "stays"]) await cluster.addWorker({ name });
  const scatter = (name: string) => client.with({ workers: [name] }).scatter(name.repeat(1000));
  const futures = [await scatter("dies"), await scatter("stays")];
  cluster.killWorker("dies");
  assertEquals(await client.gather(futures, { errors: "skip" }), ["stays".repeat(1000)]);
});

Deno.test("Future.cancel cancels waits and dependents, and resubmitting runs the task again", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const inc = (x: number) => x + 1;
  const pure = client.with({ pure: true });
  const first = pure.submit(inc, 1);
  const dependent = pure.submit(inc, first);
  const waiting = first.result();
  await first.cancel({ reason: "no longer needed" });
  await assertRejects(() => waiting, CancelledError, "no longer needed");
  await assertRejects(() => dependent.result(), CancelledError, `its input "${first.key}" was cancelled`);
  const again = pure.submit(inc, 1);
  assertEquals([again.key, again.status], [first.key, "pending"]);
  await cluster.addWorker();
  assertEquals(await again.result(), 2);
  first.release(); // of what was cancelled: the new one stays
  assertEquals(await again.result(), 2);
  assertEquals(again.status, "finished");
});

Deno.test("Future.cancel keeps the task for other clients, unless force is set", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const other = await cluster.connect();
  const inc = (x: number) => x + 1;
  const pure = client.with({ pure: true });
  const pureOther = other.with({ pure: true });
  const [mine, theirs] = [pure.submit(inc, 1), pureOther.submit(inc, 1)];
  await Promise.all([client.schedulerInfo(), other.schedulerInfo()]);
  await mine.cancel();
  await cluster.addWorker();
  assertEquals([await theirs.result(), mine.status], [2, "cancelled"]);
  const [mine2, theirs2] = [pure.submit(inc, 1), pureOther.submit(inc, 1)];
  await Promise.all([mine2.result(), theirs2.result()]);
  await client.cancel([mine2], { force: true, reason: "by force" });
  while (theirs2.status !== "cancelled") await other.schedulerInfo(); // the news is on its way
  await assertRejects(() => theirs2.result(), CancelledError, "was cancelled: by force");
});

Deno.test("Future.retry reruns a failed task, also when called on a dependent", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const failed = client.submit(failsFirst, "a");
  await assertRejects(() => failed.result(), TaskError, "first try");
  await failed.retry();
  assertEquals(await failed.result(), 2);
  await failed.retry(); // has not failed
  assertEquals(await failed.result(), 2);
  const root = client.submit(failsFirst, "b");
  const dependent = client.submit((x: number) => x * 10, root);
  await assertRejects(() => dependent.result(), TaskError, "first try");
  await client.retry([dependent]);
  assertEquals(await client.gather([dependent, root]), [20, 2]);
});

Deno.test("Future.retry restores the Future's status if the scheduler does not rerun the task", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const failed = client.submit((): number => {
    throw new Error("always");
  });
  await assertRejects(() => failed.result(), TaskError, "always");
  await Promise.all([failed.retry(), failed.retry()]); // the second finds it running, or failed again
  await assertRejects(() => failed.result(), TaskError, "always");
});

Deno.test("Future.addDoneCallback fires when the task finishes, or soon if it has already finished", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const future = client.submit(() => 1);
  const { promise, resolve } = Promise.withResolvers<Future<number>>();
  future.addDoneCallback(() => {
    throw new Error("a callback that fails is logged");
  });
  future.addDoneCallback(resolve);
  assertEquals((await promise).status, "finished");
  const late = Promise.withResolvers<Future<number>>();
  future.addDoneCallback(late.resolve);
  assertEquals(await late.promise, future);
});

Deno.test("Client.cancel and Client.retry refuse Futures of another client", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const other = await cluster.connect();
  const theirs = other.submit(() => 1);
  assertThrows(() => void cluster.client.cancel([theirs]), TypeError, "belongs to another client");
  await assertRejects(() => cluster.client.retry([theirs]), TypeError, "belongs to another client");
});

Deno.test("Client.nthreads, hasWhat and processing report on each worker", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1, nthreads: 2 });
  const { client } = cluster;
  const [worker] = cluster.workers;
  const address = worker?.address ?? "";
  const future = client.submit(() => 1);
  await future.result();
  assertEquals<unknown>(await client.nthreads(), { [address]: 2 });
  assertEquals<unknown>(await client.hasWhat(), { [address]: [future.key] });
  assertEquals<unknown>(await client.processing(), { [address]: [] });
  assertEquals<unknown>(await client.nthreads({ workers: ["w0"] }), { [address]: 2 });
  const none = { workers: [] };
  assertEquals(
    [await client.nthreads(none), await client.hasWhat(none), await client.processing(none)],
    [{}, {}, {}],
  );
});

Deno.test("asCompleted.batches yields all Futures that finished since the last batch, including ones added later", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const early = client.map((x: number) => x, [1, 2, 3]);
  await wait(early);
  const completed = asCompleted(early);
  const seen: number[][] = [];
  for await (const batch of completed.batches()) {
    if (seen.push(await client.gather(batch)) === 1) completed.add(client.submit(() => 4));
  }
  assertEquals(seen, [[1, 2, 3], [4]]);
  assertThrows(() => completed.add(early), TypeError, "its loop has ended");
});

Deno.test("asCompleted.batches can time out, and can be closed while it waits", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const future = cluster.client.submit(() => 1);
  await assertRejects(() => asCompleted([future], { timeout: 1 }).batches().next(), TimeoutError);
  const batches = asCompleted([future]).batches();
  const waiting = batches.next();
  await batches.return?.();
  assertEquals(await waiting, { done: true, value: undefined });
});

Deno.test("Future.exception keeps waiting if the task is retried right after it failed", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const future = cluster.client.submit(failsFirst, "retried by a callback");
  future.addDoneCallback(() => future.retry());
  assertEquals(await future.exception(), undefined);
});

Deno.test("Releasing a Future ends waits for it, even if another Future with the same key is kept", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const pure = cluster.client.with({ pure: true });
  const [released, twin] = pure.map((x: number) => x, [1, 1]) as [Future<number>, Future<number>];
  const options = { timeout: "1m" };
  const completed = asCompleted([twin, released], options);
  const waiting = assertRejects(() => wait([released], options), CancelledError);
  let calls = 0;
  released.addDoneCallback(() => calls++);
  released.release();
  await waiting;
  assertEquals([(await completed.next()).value === released, calls, twin.status], [true, 1, "pending"]);
  await cluster.addWorker();
  const rest = await Array.fromAsync(completed);
  assertEquals([rest.map((future) => future === twin), calls], [[true], 1]);
});
