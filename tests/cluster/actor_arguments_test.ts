/** Actors as arguments: in threads, in processes, and in a `TestCluster`. */

import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { collectGarbageSync } from "../../internal/v8/garbage_collection.ts";
import {
  type Actor,
  ActorLostError,
  type Client,
  Config,
  registerErrorClass,
  TaskTimeoutError,
  workerClient,
} from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";

class Notes {
  readonly #all: unknown[] = [];
  add(note: unknown) {
    return this.#all.push(note);
  }
  take() {
    return this.#all.splice(0);
  }
  tell(other: { add(note: unknown): Promise<number> }) {
    return other.add("told");
  }
  fail() {
    throw Object.assign(new (class NotesFull extends RangeError {})("full"), { size: 3 });
  }
  has(note: unknown) {
    return this.#all.includes(note);
  }
  large() {
    return new Uint8Array(2 ** 20).fill(this.add("large"));
  }
  async slow() {
    await new Promise((resolve) => setTimeout(resolve, 50));
    return this.add(this.#all.length);
  }
  hang() {
    return new Promise((resolve) => setTimeout(resolve, 3_600_000));
  }
}

class NotesFull extends RangeError {}
registerErrorClass(NotesFull);

const on = (client: Client, worker: string) => client.with({ workers: [worker] });
const addOne = (notes: Actor<Notes>) => notes.add(1);

async function startWith(executor: "threads" | "processes") {
  // So a stopped task ends only by its error, and has the time to clean up.
  const config = new Config().with({ "distributed.worker.cancel-grace": "1h" }, "a test");
  const cluster = await startCluster({ nWorkers: 0 });
  for (const _ of [0, 1]) await cluster.addWorker({ executor, config });
  return cluster;
}

/** Each has two workers with one thread. */
const CLUSTERS: Readonly<Record<string, () => Promise<AsyncDisposable & { readonly client: Client }>>> = {
  "threads": () => startWith("threads"),
  "processes": () => startWith("processes"),
  "TestCluster": () => TestCluster.start({ nWorkers: 2, threadsPerWorker: 1 }),
};

for (const [name, start] of Object.entries(CLUSTERS)) {
  Deno.test(`An actor can be passed to tasks on its own worker and on other workers (${name})`, async (t) => {
    await using cluster = await start();
    const { client } = cluster;
    const workers = Object.keys(await client.nthreads());
    const places = workers.map((worker) => on(client, worker));
    const notes = await client.actor(Notes);

    await t.step("calls keep their order, and use their arguments as they were at call time", async () => {
      const write = async ({ notes }: { notes: Actor<Notes> }) => {
        const large = new Uint8Array(200_000);
        const calls = [1, 2, 3].map((n) => notes.add(large.fill(n)));
        for (let i = 0; i < 1100; i++) calls.push(notes.add(i));
        await Promise.all([...calls, notes.add("x".repeat(100_000))]);
        return (await notes.take()).map((note) => note instanceof Uint8Array ? note.reverse()[0] : note);
      };
      for (const place of places) {
        const expected = [1, 2, 3, ...Array(1100).keys(), "x".repeat(100_000)];
        assertEquals(await place.submit(write, { notes }).result(), expected);
      }
    });

    await t.step("calls with large results run once each", async () => {
      const pull = (notes: Actor<Notes>) =>
        Promise.all(Array.from({ length: 12 }, async () => (await notes.large())[0]));
      for (const place of places) {
        assertEquals(await place.submit(pull, notes).result(), [...Array(13).keys()].slice(1));
        await notes.take();
      }
    });

    await t.step("identical tasks all run, unless they are marked as pure", async () => {
      assertEquals(new Set(await client.gather(client.map(addOne, [notes, notes]))), new Set([1, 2]));
      assertEquals(await client.gather(client.with({ pure: true }).map(addOne, [notes, notes])), [3, 3]);
      await notes.take();
    });

    await t.step("an error keeps its class and fields", async () => {
      const look = (notes: Actor<Notes>) =>
        notes.fail().catch((error) => [error instanceof RangeError, error.size]);
      for (const place of places) assertEquals(await place.submit(look, notes).result(), [true, 3]);
      await assertRejects(() => client.submit((notes) => notes.fail(), notes).result(), NotesFull, "full");
    });

    await t.step("other actors, worker clients and Client.run also accept the actor", async () => {
      using keeper = await client.actor((kept: Actor<Notes>) => ({ add: () => kept.add(1) }), notes);
      await notes.add(keeper);
      assert(await notes.has(keeper)); // it is the same object in each call
      await assertRejects(() => notes.take(), Error, "only be an argument");
      assertThrows(() => notes.add(() => 1), Error, '"args[0]"');
      assertEquals(await keeper.add(), 1);
      const passOn = async (notes: Actor<Notes>) =>
        await (await workerClient()).submit((notes) => notes.add(1), notes).result();
      assertEquals(await client.submit(passOn, notes).result(), 2);
      assertEquals(Object.values(await client.run(addOne, notes)).sort(), [3, 4]);
      await assertRejects(
        () => client.submit((notes) => notes, notes).result(),
        Error,
        "only be an argument",
      );
      await notes.take();
    });

    await t.step("a task that is cancelled gets an error, and can clean up", async () => {
      using slow = await client.actor(Notes);
      assertEquals(
        [await slow.tell(notes), await client.submit((a, b) => a.tell(b), slow, notes).result()],
        [1, 2],
      );
      const wait = async (slow: Actor<Notes>, notes: Actor<Notes>) => {
        try {
          await Promise.all([slow.hang(), notes.add("waits")]);
        } catch (error) {
          await notes.add((error as { code: string }).code);
        }
      };
      const waiting = client.submit(wait, slow, notes);
      while (!(await notes.take()).includes("waits"));
      await waiting.cancel();
      while (!(await notes.take()).includes("CANCELLED"));
      const limited = client.with({ timeout: "50ms" }).submit(addOne, slow);
      await assertRejects(() => limited.result(), TaskTimeoutError);
    });

    await t.step("calls fail after the client has disposed of the actor", async () => {
      const endless = async (notes: Actor<Notes>) => {
        for (;;) await notes.take();
      };
      const tasks = places.map((place) => place.submit(endless, notes));
      notes[Symbol.dispose]();
      for (const task of tasks) await assertRejects(() => task.result(), ActorLostError);
      assertThrows(() => client.submit(addOne, notes), TypeError, "it was disposed of");
    });
  });
}

Deno.test("An actor that was passed to a task stays alive after the client drops its reference", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const begin = async () => {
    await client.with({ key: "unused" }).actor(Notes);
    return on(client, "w1").submit(addOne, await client.actor(Notes));
  };
  const task = await begin();
  do collectGarbageSync(); while (
    Object.values(await client.hasWhat()).flat().some((key) => key === "unused")
  );
  await cluster.addWorker();
  assertEquals(await task.result(), 1);
});

Deno.test("Tasks stop waiting for an actor on a vanished machine once the scheduler detects the loss", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, threadsPerWorker: 1 });
  const { client } = cluster;
  const [home = "", other = ""] = cluster.workers.keys();
  using notes = await on(client, home).actor(Notes);
  const call = () => on(client, other).submit(addOne, notes).result();
  assertEquals(await call(), 1);
  cluster.killWorker(home, { silently: true });
  await assertRejects(call, ActorLostError, 'The call of "add" may or may not have started');
  await assertRejects(() => notes.add(1), ActorLostError);
  while (Object.keys(await client.nthreads()).length > 1) await cluster.advance("1s");
  const known = cluster.now;
  await assertRejects(call, ActorLostError);
  assert(cluster.now - known < 1000); // virtual time
});

Deno.test("Nested actor calls complete, even if more are pending than the default connection pool size", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, threadsPerWorker: 1 });
  const [here = "", there = ""] = cluster.workers.keys();
  type Relay = { pass(): Promise<number> };
  const relay = (next?: Relay): Relay => ({ pass: async () => await next?.pass() ?? 1 });
  const make = (worker: string, next?: Relay) => on(cluster.client, worker).actor(relay, next);
  const middle = await make(here, await make(there));
  const firsts = await Promise.all(Array.from({ length: 600 }, () => make(there, middle)));
  const callAll = async (all: Relay[]) => (await Promise.all(all.map((first) => first.pass()))).length;
  assertEquals(await on(cluster.client, here).submit(callAll, firsts).result({ timeout: "5m" }), 600);
});

Deno.test("Tasks can call an actor on their own worker only if their client would be allowed to", async () => {
  const pki = await RuledPki.make();
  const units = { scheduler: "schedulers", worker: "workers", client: "users" };
  await using cluster = await startCluster({ nWorkers: 0, securityOf: (role) => pki.security(units[role]) });
  const callAs = async (unit: string) => {
    const { cert, key } = await pki.pair(unit);
    const security = { ...await pki.security("workers"), tlsClientCert: cert, tlsClientKey: key };
    await using _worker = await cluster.addWorker({ security });
    using notes = await cluster.client.actor(Notes);
    return await cluster.client.submit(addOne, notes).result();
  };
  assertEquals(await callAs("users"), 1);
  await assertRejects(() => callAs("workers"), Error, "is a worker");
  await assertRejects(() => callAs("watchers"), Error, 'refuses "actor_execute"');
});

Deno.test("Tasks can't call actors without the net permission, or if the worker blocks the operation", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const config = new Config().with({ "distributed.worker.blocked-handlers": ["actor_execute"] }, "a test");
  await cluster.addWorker({ executor: "processes", config });
  using notes = await cluster.client.actor(Notes);
  const call = (permissions: string) => cluster.client.with({ permissions }).submit(addOne, notes).result();
  await assertRejects(() => call("none"), Error, "Requires net access");
  await assertRejects(() => call("net"), Error, "actor_execute");
});

Deno.test("An actor runs a busy task's queued calls only while their results are small and the task is not cancelled", async () => {
  await using cluster = await startWith("threads");
  const { client } = cluster;
  using notes = await on(client, "w0").actor(Notes);
  const prefetch = async (notes: Actor<Notes>, method: "slow" | "large") => {
    await Array.from({ length: 1000 }, () => notes[method]())[0]; // the others are sent now
    for (;;);
  };
  for (const place of [on(client, "w0"), on(client, "w1")]) {
    const task = place.submit(prefetch, notes, "large");
    while (!await notes.has("large"));
    for (let turn = 0; turn < 100; turn++) await notes.has(turn); // callers take turns
    await task.cancel();
    assert(await place.submit(addOne, notes).result() < 20);
    await notes.take();
  }
  const task = on(client, "w0").submit(prefetch, notes, "slow");
  while (!await notes.has(10));
  await task.cancel();
  assert(await on(client, "w0").submit(addOne, notes).result() < 1000);
});

Deno.test("A task that corrupts its actor calls by modifying built-ins fails, and its worker keeps running", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using notes = await cluster.client.actor(Notes);
  const garble = (notes: Actor<Notes>) => {
    Reflect.set(Array.prototype, "toJSON", () => 1);
    return notes.add(1);
  };
  await assertRejects(() => cluster.client.submit(garble, notes).result(), Error, "unreadable");
  assertEquals(await cluster.client.submit(addOne, notes).result(), 1);
});

Deno.test("An input that a task passes to a busy actor keeps its contents, even if the task ends before the call", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using notes = await client.actor(() => {
    const firsts: unknown[] = [];
    return {
      wait: async () => void await (await workerClient()).event("go").wait(),
      note: (array: Uint8Array) => firsts.push(array[0]),
      all: () => firsts,
    };
  });
  const waiting = notes.wait();
  for (const value of [0, 1, 2, 3, 4]) {
    const array = client.submit((value: number) => new Uint8Array(2 ** 18).fill(value), value);
    // Only a thread's first call is sent at once, without a copy.
    const hand = (to: typeof notes, array: Uint8Array) =>
      void (array[0] === 1 && to.note(array).then(() => {}));
    const handed = client.submit(hand, notes, array);
    array.release();
    await handed.result();
  }
  await client.event("go").set();
  await waiting;
  assertEquals(await notes.all(), [1]);
});
