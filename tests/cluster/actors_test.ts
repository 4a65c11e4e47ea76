import { assert, assertEquals, assertInstanceOf, assertRejects, assertThrows } from "@std/assert";
import { collectGarbageSync } from "../../internal/v8/garbage_collection.ts";
import {
  ActorLostError,
  CancelledError,
  Client,
  remoteModule,
  TaskError,
  TimeoutError,
  workerClient,
} from "../../mod.ts";
import { Config } from "../../runtime/config/config.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { captureLog } from "../support/logs.ts";

class Counter {
  #count: number;
  constructor(start = 0) {
    this.#count = start;
  }
  add(by: number): number {
    return this.#count += by;
  }
  async addLater(by: number): Promise<number> {
    const before = this.#count;
    await new Promise((resolve) => setTimeout(resolve, 1));
    return this.#count = before + by;
  }
  fail(): never {
    throw new RangeError(`at ${this.#count}`);
  }
  exit(): void {
    Deno.exit(1);
  }
}

Deno.test("Client.actor keeps one stateful object, and runs calls in the order they were made", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  using counter = await client.actor(Counter, 10);
  assertEquals(await Promise.all([counter.add(1), counter.addLater(2), counter.add(3)]), [11, 13, 16]);
  await using other = await Client.connect(cluster.scheduler.address, { security: cluster.security ?? {} });
  using second = await other.actor((start: number) => ({ now: () => start++ }), 5);
  assertEquals([await second.now(), await second.now(), await counter.add(0)], [5, 6, 16]);
});

Deno.test("Actor calls use large and small arguments as they were at call time", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using echo = await cluster.client.actor(() => ({ of: (value: unknown) => value }));
  const bytes = new Uint8Array(100_000);
  const values = ["a".repeat(100_000), "b", new Set(["c".repeat(100_000)]), bytes];
  const expected = structuredClone(values);
  const answers = values.map((value) => echo.of(value));
  bytes.fill(1);
  assertEquals(await Promise.all(answers), expected);
});

Deno.test("Client.actor instantiates a class from a remote module", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { URLSearchParams: Params } = remoteModule<typeof import("node:url")>("node:url");
  using params = await cluster.client.actor(Params as new (text: string) => URLSearchParams, "a=1&b=2");
  assertEquals([await params.get("b"), await params.has("c")], ["2", false]);
});

Deno.test("An actor's errors are reported like task errors, and the actor keeps running", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  using counter = await client.actor(Counter, 3);
  const error = await assertRejects(() => counter.fail(), RangeError, "at 3");
  assertInstanceOf(error, TaskError);
  assertEquals(await counter.add(1), 4);
  const { missing } = counter as unknown as { missing(): Promise<void> };
  await assertRejects(missing, TypeError, 'The actor has no method "missing"');
  await assertRejects(
    () => client.actor(() => 1 as unknown as object),
    TypeError,
    "An actor must be an object",
  );
  const future = client.submit(() => 1);
  assertThrows(() => counter.add(future as unknown as number), TypeError, "actors take values");
});

class Broken {
  constructor(isBorn: boolean) {
    if (!isBorn) throw new Error("in the constructor");
  }
  fail(): never {
    throw new Error("in a method");
  }
}

Deno.test("An actor's error stack has the source lines of its class, or of the calls that created it", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const source = (await Deno.readTextFile(new URL(import.meta.url))).split("\n");
  /** Returns the frames of an error, with the lines of this file that they name. */
  const framesOf = async (failing: Promise<unknown>) => {
    const { stack = "" } = await failing.then(() => new Error("it did not fail"), (error: Error) => error);
    const frames = stack.split("\n    at ").slice(1, -1); // the last one names the task
    return frames.map((frame) =>
      frame.replace(import.meta.url, "here").replace(
        /here:(\d+):\d+/g,
        (_, line) => `${source[line - 1]?.trim()}`,
      )
    );
  };
  assertEquals(await framesOf(client.actor(Broken, false)), [
    `new Broken (if (!isBorn) throw new Error("in the constructor");)`,
  ]);
  using broken = await client.actor(Broken, true);
  assertEquals(await framesOf(broken.fail()), [`Broken.fail (throw new Error("in a method");)`]);
  const unknown = new Function(`return class ${"Unknown"} { constructor() { this.x.y } }`)() as typeof Object;
  assertEquals(await framesOf(client.actor(unknown)), [
    "new Unknown (line 1 of the function as it was sent; first submitted at " +
    "assertEquals(await framesOf(client.actor(unknown)), [)",
  ]);
});

Deno.test("An actor whose thread exits is lost, and is recreated if it has retries left", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using counter = await cluster.client.with({ retries: 1 }).actor(Counter, 3);
  await counter.add(1);
  const lost = counter.exit();
  const next = counter.add(1);
  await assertRejects(() => lost, ActorLostError, '"exit"');
  assertEquals(await next, 4); // without what it remembered
  await assertRejects(() => counter.exit(), ActorLostError);
  await assertRejects(() => counter.add(1), ActorLostError);
});

Deno.test("Calls fail with a specific error when an actor's worker leaves, and another actor can be created elsewhere", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  using once = await client.actor(Counter);
  using again = await client.with({ retries: 1 }).actor(Counter, 5);
  await cluster.addWorker();
  await cluster.workers[0]?.close();
  const error = await assertRejects(() => once.add(1), ActorLostError);
  assert(error.worker !== cluster.workers[1]?.address);
  const first = again.add(1).catch((reason: unknown) => reason);
  const second = again.add(1);
  assert([6, 7].includes(await second)); // the first failed, if the loss was not known yet
  await first;
});

Deno.test("An actor's reply does not wait for the next call, and many calls do not need one round trip each", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using counter = await cluster.client.actor(() => {
    let count = 0;
    return { add: () => ++count, never: () => new Promise<void>(() => {}) };
  });
  const calls = Array.from({ length: 2500 }, () => counter.add());
  const never = assertRejects(() => counter.never(), CancelledError, "disposed of this actor");
  assertEquals(await Promise.all(calls), Array.from(calls, (_, i) => i + 1));
  counter[Symbol.dispose]();
  await never;
});

Deno.test("An actor's constructor can wait for tasks on a single-threaded worker", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using actor = await cluster.client.actor(async () => {
    const seven = await (await workerClient()).submit(() => 7).result();
    return { get: () => seven };
  });
  assertEquals(await actor.get(), 7);
});

Deno.test("An actor's reply can be garbage-collected while later calls of its batch are pending", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using actor = await cluster.client.actor(() => ({ get: () => ({}), hang: () => new Promise(() => {}) }));
  const first = actor.get().then((value) => new WeakRef(value));
  actor.hang().catch(() => {});
  const answer = await first;
  await cluster.client.nthreads(); // a `WeakRef` holds its value until the turn ends
  collectGarbageSync();
  assertEquals(answer.deref(), undefined);
});

Deno.test("A released actor rejects calls", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const counter = await cluster.client.actor(Counter);
  assertEquals(await counter.add(1), 1);
  counter[Symbol.dispose]();
  await assertRejects(() => counter.add(1), CancelledError, "disposed of this actor");
});

Deno.test("Clients that use the same key share an actor", async () => {
  await using cluster = await sharedCluster();
  const other = await cluster.connect();
  using first = await cluster.client.with({ key: "counter" }).actor(Counter);
  using second = await other.with({ key: "counter" }).actor(Counter);
  assertEquals([await first.add(1), await second.add(2)], [1, 3]);
});

Deno.test("Converting an actor to a string or JSON calls none of its methods", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using counter = await cluster.client.with({ key: "counter" }).actor(Counter);
  assertEquals(JSON.stringify({ counter }), '{"counter":{"key":"counter"}}');
  assertEquals(`${counter}`, 'Actor "counter"');
  assertEquals(await counter.add(1), 1); // a call before it would have been answered by now
});

Deno.test("An actor whose thread exited reports the reason, also to later calls", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using counter = await cluster.client.actor(Counter);
  for (const call of [() => counter.exit(), () => counter.add(1)]) {
    const error = await assertRejects(call, ActorLostError, "must not call Deno.exit");
    assertInstanceOf(error.cause, Error);
  }
});

Deno.test("An actor loss that a call has already reported is not logged as unobserved", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const counter = await cluster.client.actor(Counter);
  await assertRejects(() => counter.exit(), ActorLostError);
  await cluster.client.submit(() => 1).result(); // the scheduler has reported the loss before
  assertEquals(captureLog(counter[Symbol.dispose]), []);
});

Deno.test("A signal aborts actor calls, and calls that were not yet sent never run", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const shared = cluster.client.with({ key: "counter" });
  const controller = new AbortController();
  using counter = await shared.with({ signal: controller.signal }).actor(Counter);
  using same = await shared.actor(Counter);
  assertEquals(await counter.add(1), 1);
  const waiting = counter.add(10);
  controller.abort(new RangeError("enough"));
  await assertRejects(() => waiting, RangeError, "enough");
  await assertRejects(() => counter.add(100), RangeError, "enough");
  await cluster.advance("1s");
  assertEquals(await same.add(0), 1);
});

Deno.test("Actor calls that never get a reply time out", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, realWait: 0 });
  using actor = await cluster.client.with({ timeout: "5s" }).actor(() => ({
    hang: () => new Promise(() => {}),
  }));
  for (let i = 0; i < 2; i++) await assertRejects(() => actor.hang(), TimeoutError, '"hang" of actor');
});

Deno.test("A client that does not connect to workers calls its actors through the scheduler", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { scheduler, security } = cluster;
  await using client = await Client.connect(scheduler.address, {
    ...security && { security },
    directToWorkers: false,
  });
  using counter = await client.actor(Counter);
  const counts = Array.from({ length: 50 }, (_, i) => i + 1);
  assertEquals(await Promise.all(counts.map(() => counter.addLater(1))), counts);
  using maker = await client.actor(() => ({ bytes: (length: number) => new Uint8Array(length).fill(7) }));
  const large = await Promise.all([1, 2, 3].map((i) => maker.bytes(i * 2 ** 20)));
  assertEquals(large.map((bytes) => [bytes.length / 2 ** 20, bytes.at(-1)]), [[1, 7], [2, 7], [3, 7]]);
  await assertRejects(() => counter.fail(), TaskError, "at 50");
  await assertRejects(() => counter.exit(), ActorLostError);
});

for (const ownThreads of [1, 0]) {
  const kind = ownThreads === 0 ? "shared" : "dedicated";
  Deno.test(`A ${kind} thread ends with its last actor, and so do its unref'd timers`, async () => {
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await cluster.addWorker({
      config: new Config().with({ "distributed.worker.actor-threads": ownThreads }),
    });
    const visitor = () => {
      const thread = globalThis as { timer?: unknown };
      const foundTimer = "timer" in thread;
      thread.timer = setInterval(() => {}, 10).unref();
      return { foundTimer: () => foundTimer };
    };
    for (let i = 0; i < 4; i++) {
      {
        using actor = await cluster.client.actor(visitor);
        assertEquals(await actor.foundTimer(), false);
      }
      while (Object.values(await cluster.client.hasWhat()).flat().length > 0);
    }
  });
}
