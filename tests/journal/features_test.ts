/**
 * Each feature of the client continues after a restart of a scheduler that has a journal.
 *
 * All scenarios share one restart. Each is a generator: its first `yield` waits until the scheduler is gone,
 * and its second until the next scheduler has started.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  asCompleted,
  type Client,
  fireAndForget,
  type Future,
  progressOf,
  TimeoutError,
  wait,
  workerClient,
  workerPlugin,
} from "../../mod.ts";
import { committed, countedTask, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";

type Scenario = (client: Client, cluster: JournaledCluster) => AsyncGenerator<undefined, void>;

/** Options of a client whose dials give up during the outage. */
const SHORT_DIALS = { config: { "distributed.comm.timeouts.connect": "1s" }, timeout: "2m" };
const OUTAGE_MS = 1500;

/** Submits a {@linkcode countedTask}, and waits until it runs. */
async function started(client: Client, cluster: JournaledCluster, name: string): Promise<Future<number>> {
  const future = client.submit(countedTask, `${cluster.folder}/${name}`);
  await cluster.untilExists(`${name}.runs`);
  return future;
}

/** Marks a promise as handled, because it is awaited only in a later phase. */
function later<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}

class Counter {
  #count = 0;
  add(): number {
    return ++this.#count;
  }
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  async *"a running task is not started again"(client, cluster) {
    const running = await started(client, cluster, "running");
    const dependent = client.submit((runs: number) => runs * 10, running);
    yield;
    yield;
    await client.submit(() => 0).result();
    cluster.touch("running.go");
    assertEquals(await client.gather([running, dependent]), [1, 10]);
  },

  async *"a task that finishes during the outage is reported"(client, cluster) {
    const future = await started(client, cluster, "outage");
    yield;
    cluster.touch("outage.go");
    yield;
    assertEquals(await future.result(), 1);
  },

  async *"results and scattered data are kept"(client) {
    const random = client.submit(() => crypto.randomUUID());
    const scattered = await client.scatter(new Uint8Array(100_000).fill(7));
    const everywhere = await client.scatter("everywhere", { broadcast: true });
    const before = await random.result();
    yield;
    yield;
    const join = (id: string, bytes: Uint8Array, text: string) => [id, bytes.length, text];
    assertEquals(await client.submit(join, random, scattered, everywhere).result(), [
      before,
      100_000,
      "everywhere",
    ]);
  },

  async *"an actor keeps its state, and answers during the outage"(client, cluster) {
    using counter = await client.with({ key: "counter" }).actor(Counter);
    assertEquals(await counter.add(), 1);
    yield;
    assertEquals(await counter.add(), 2);
    yield;
    assertEquals(await client.submit((own) => own.add(), counter).result(), 3);
    assertEquals(await (await (await cluster.connect()).getActor<Counter>("counter")).add(), 4);
  },

  async *"an error is kept, and the task can be retried"(client) {
    const failed = client.submit((): number => {
      throw new RangeError(crypto.randomUUID());
    });
    const { message } = await assertRejects(() => failed.result(), Error);
    yield;
    yield;
    await assertRejects(() => client.submit((x: number) => x, failed).result(), Error, message);
    await failed.retry();
    assert((await assertRejects(() => failed.result(), Error)).message !== message);
  },

  async *"used retries stay used"(client, cluster) {
    const future = client.with({ retries: 2 }).submit(async (path: string) => {
      await Deno.writeTextFile(`${path}.runs`, "x", { append: true });
      const runs = (await Deno.readTextFile(`${path}.runs`)).length;
      if (runs === 2) await Deno.writeTextFile(`${path}.second`, "");
      while (runs === 2 && !await Deno.stat(`${path}.go`).then(() => true, () => false)) {
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
      throw new Error(`run ${runs}`);
    }, `${cluster.folder}/retried`);
    await cluster.untilExists("retried.second");
    yield;
    yield;
    cluster.touch("retried.go");
    await assertRejects(() => future.result(), Error, "run 3");
  },

  async *"a concurrency limit counts the task that still runs"(client, cluster) {
    const limited = client.with({ concurrency: 1, limitName: "one" });
    const first = limited.submit(countedTask, `${cluster.folder}/limited`);
    await cluster.untilExists("limited.runs");
    const isAfterFirst = (path: string) => Deno.stat(path).then(() => true, () => false);
    const second = limited.submit(isAfterFirst, `${cluster.folder}/limited.go`);
    yield;
    yield;
    const third = limited.submit(isAfterFirst, `${cluster.folder}/limited.go`);
    await client.submit(() => 0).result();
    cluster.touch("limited.go");
    assertEquals(await client.gather([first, second, third]), [1, true, true]);
  },

  async *"a rate limit still holds tasks back"(client) {
    const futures = client.with({ rate: "1/h" }).map((x: number) => x, [1, 2, 3, 4]);
    await wait(futures, { returnWhen: "first-completed" });
    yield;
    yield;
    await client.submit(() => 0).result();
    assertEquals(futures.filter(({ status }) => status === "finished").length, 1);
  },

  async *"shared values keep their data and Futures, after their client has left"(client, cluster) {
    const other = await cluster.connect();
    const random = () => other.with({ pure: false }).submit(() => crypto.randomUUID());
    const futures = [random(), random(), random()] as const;
    const before = await other.gather(futures);
    const queue = await client.queue<Future<string> | string>("kept");
    await other.dataset("kept").publish({ one: futures[0] });
    await other.variable("future").set(futures[1]);
    await (await other.queue("kept")).put(futures[2]);
    await queue.put("plain");
    await other.variable("plain").set({ a: [1, 2] });
    await other.metadata("a", "b").set(5);
    await other.event("set").set();
    await other.close();
    yield;
    yield;
    const { one } = await client.dataset<{ one: Future<string> }>("kept").get();
    const found = [one, await client.variable<Future<string>>("future").get(), await queue.get()];
    assertEquals(await client.gather(found), [...before]);
    assertEquals([await queue.get(), await queue.size()], ["plain", 0]);
    assertEquals(await client.variable("plain").get(), { a: [1, 2] });
    assertEquals([await client.metadata("a").get(), await client.event("set").isSet()], [{ b: 5 }, true]);
  },

  async *"waits for shared values continue"(client) {
    const [empty, full] = [await client.queue<number>("empty"), await client.queue<number>("full", 1)];
    await full.put(1);
    const waits = later(Promise.all([
      empty.get(),
      full.put(2),
      client.variable("late").get(),
      client.event("late").wait(),
      client.waitForWorkers(2),
    ]));
    yield;
    yield;
    await Promise.all([empty.put(3), client.variable("late").set(4), client.event("late").set()]);
    assertEquals([await full.get(), await full.get(), await full.size()], [1, 2, 0]);
    assertEquals(await waits, [3, undefined, 4, undefined, undefined]);
  },

  async *"leases stay with their holders"(client, cluster) {
    const other = await cluster.connect();
    const locks = (own: Client) => [own.lock("lock"), own.semaphore("one", 1), own.multiLock(["a", "b"])];
    const leases = await Promise.all(locks(client).map((lock) => lock.acquire()));
    const next = later(Promise.all(locks(other).map((lock) => lock.acquire())));
    let isTaken = false;
    void later(next.then(() => isTaken = true));
    yield;
    yield;
    for (const lock of locks(other)) await assertRejects(() => lock.acquire({ timeout: 0 }), TimeoutError);
    assert(!isTaken);
    for (const lease of leases) await lease.release();
    for (const lease of await next) await lease.release();
  },

  async *"a worker plugin is set up once in each worker, also in a new one"(client, cluster) {
    const plugin = workerPlugin("mark", (folder: string) => ({
      setup: ({ name }) => Deno.writeTextFileSync(`${folder}/${name}.setups`, "x", { append: true }),
    }), cluster.folder);
    await client.registerPlugin(plugin);
    yield;
    yield;
    await cluster.addWorker("new");
    const setups = ["a", "b", "new"].map((name) => Deno.readTextFileSync(`${cluster.folder}/${name}.setups`));
    assertEquals(setups, ["x", "x", "x"]);
  },

  async *"a subscription gets the events after the restart"(client) {
    const topic = client.topic<string>("news");
    await using events = await topic.subscribe();
    await topic.log("before");
    await topic.log("before");
    yield;
    yield;
    await topic.log("after");
    const next = async () => (await events.next()).value?.message;
    assertEquals([await next(), await next(), await next()], ["before", "before", "after"]);
  },

  async *"tasks of fireAndForget run after their client has closed"(_client, cluster) {
    const other = await cluster.connect();
    const write = (runs: number, path: string) => Deno.writeTextFile(`${path}.${runs}`, "");
    fireAndForget(other.submit(write, await started(other, cluster, "fired"), `${cluster.folder}/fired`));
    await other.close();
    yield;
    yield;
    cluster.touch("fired.go");
    await cluster.untilExists("fired.1");
  },

  async *"a task goes on waiting for its subtask"(client, cluster) {
    const parent = client.submit(
      async (path: string, source: string) => {
        await using inner = await workerClient();
        const subtask = (path: string, source: string) => (0, eval)(`(${source})`)(path) as Promise<number>;
        const runs = await inner.submit(subtask, path, source).result();
        return [runs, await inner.submit(() => 2).result()];
      },
      `${cluster.folder}/subtask`,
      String(countedTask),
    );
    await cluster.untilExists("subtask.runs");
    yield;
    yield;
    cluster.touch("subtask.go");
    assertEquals(await parent.result(), [1, 2]);
  },

  async *"tasks open clients and call actors during the outage"(client, cluster) {
    using counter = await client.with({ workers: ["a"] }).actor(Counter);
    const future = client.with({ workers: ["b"] }).submit(
      async (path: string, actor: typeof counter) => {
        await Deno.writeTextFile(`${path}.runs`, "");
        while (!await Deno.stat(`${path}.go`).then(() => true, () => false)) {
          await new Promise((resolve) => setTimeout(resolve, 20));
        }
        const both = Promise.all([workerClient(), actor.add()]);
        await new Promise((resolve) => setTimeout(resolve, 100)); // lets the first attempts fail
        await Deno.writeTextFile(`${path}.tried`, "");
        const [inner, count] = await both;
        return [await inner.submit(() => 7).result(), count];
      },
      `${cluster.folder}/opening`,
      counter,
    );
    await cluster.untilExists("opening.runs");
    yield;
    cluster.touch("opening.go");
    await cluster.untilExists("opening.tried");
    yield;
    assertEquals(await future.result(), [7, 1]);
  },

  async *"mapStream, asCompleted and progressOf continue"(_client, cluster) {
    const client = await cluster.connect(SHORT_DIALS);
    const future = await started(client, cluster, "streams");
    const inputs = async function* () {
      yield 1;
      yield await future.result() + 1;
    };
    const all = later(Promise.all([
      Array.fromAsync(client.mapStream((x: number) => x * 2, inputs())),
      Array.fromAsync(asCompleted([future]), (one) => one.result()),
      Array.fromAsync(progressOf([future])).then((reports) => reports.at(-1)?.status),
    ]));
    yield;
    yield;
    cluster.touch("streams.go");
    assertEquals(await all, [[2, 4], [1], "finished"]);
  },

  async *"a client that does not reach workers gets results and calls actors"(_client, cluster) {
    const client = await cluster.connect({ ...SHORT_DIALS, directToWorkers: false });
    const large = client.submit(() => new Uint8Array(1_000_000));
    using counter = await client.actor(Counter);
    await wait([large]);
    await committed(client);
    yield;
    const all = later(Promise.all([large.result().then(({ length }) => length), counter.add()]));
    yield;
    assertEquals(await all, [1_000_000, 1]);
  },

  async *"calls during the outage wait for the next scheduler"(client, cluster) {
    const cancelled = await started(client, cluster, "cancelled");
    yield;
    const all = later(Promise.all([
      client.submit(() => 1).result(),
      client.scatter(2).then((future) => future.result()),
      client.variable("during").set(3).then(() => client.variable("during").get()),
      client.dataset("during").publish(client.submit(() => 4)),
      cancelled.cancel(),
      client.nthreads().then((threads) => Object.keys(threads).length >= 2),
      client.run(() => 5).then((results) => Object.values(results).slice(0, 2)),
    ]));
    yield;
    assertEquals(await all, [1, 2, 3, undefined, undefined, true, [5, 5]]);
    assertEquals(await (await client.dataset<Future<number>>("during").get()).result(), 4);
    cluster.touch("cancelled.go");
  },
};

for (const [place, how] of [["process", "kill -9"], ["in-process", "Scheduler.close"]] as const) {
  Deno.test(`Client continues after ${how} and a restart with the journal`, async (t) => {
    using _log = new LogWatch();
    await using cluster = await JournaledCluster.start(place);
    await Promise.all(["a", "b"].map((name) => cluster.addWorker(name, { nthreads: 5 })));
    const client = await cluster.connect();
    const runs = new Map(Object.entries(SCENARIOS).map(([name, run]) => [name, run(client, cluster)]));
    for (const run of runs.values()) await run.next();
    await committed(client);
    await cluster.stopScheduler();
    for (const run of runs.values()) await run.next();
    await new Promise((resolve) => setTimeout(resolve, OUTAGE_MS));
    await cluster.startScheduler();
    await client.waitForWorkers(2);
    for (const [name, run] of runs) await t.step(name, async () => assert((await run.next()).done));
  });
}
