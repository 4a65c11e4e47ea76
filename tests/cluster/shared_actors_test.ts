/** Actors that share a thread, or a process. */

import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import {
  ActorLostError,
  CancelledError,
  Config,
  currentTask,
  TaskTimeoutError,
  workerClient,
} from "../../mod.ts";
import { startCluster, type TestCluster } from "../support/clusters/cluster.ts";

/** What the actors of one thread have in common. */
interface Room {
  readonly name: string;
  readonly door: PromiseWithResolvers<void>;
  readonly entered: PromiseWithResolvers<void>;
  readonly left: PromiseWithResolvers<void>;
}

class Guest {
  readonly #room: Room = (globalThis as { room?: Room }).room ??= {
    name: crypto.randomUUID(),
    door: Promise.withResolvers(),
    entered: Promise.withResolvers(),
    left: Promise.withResolvers(),
  };
  #count = 0;
  room(): string {
    return this.#room.name;
  }
  add(): number {
    return ++this.#count;
  }
  async addWhenOpen(): Promise<number> {
    const before = this.#count;
    this.#room.entered.resolve();
    await this.#room.door.promise;
    return this.#count = before + 1;
  }
  entered(): Promise<void> {
    return this.#room.entered.promise;
  }
  open(): void {
    this.#room.door.resolve();
  }
  async spinWithSignal(): Promise<void> {
    void currentTask()?.signal;
    await this.spin();
  }
  async spinWithClient(): Promise<void> {
    const client = await workerClient();
    const never = client.event("never").wait();
    this.#room.entered.resolve();
    try {
      await never;
    } catch {
      for (;;) this.#count++;
    } finally {
      this.#room.left.resolve();
    }
  }
  async spin(): Promise<void> {
    this.#room.entered.resolve();
    await this.#room.door.promise;
    try {
      await new Promise((resolve) => setTimeout(resolve)); // after the answer to `open`
      for (;;) this.#count++;
    } finally {
      this.#room.left.resolve();
    }
  }
  async holdLock(): Promise<void> {
    await (await workerClient()).lock("held").acquire();
    this.#room.entered.resolve();
    await new Promise(() => {});
  }
  left(): Promise<void> {
    return this.#room.left.promise;
  }
  blockAfterwards(untilWritten: string): void {
    setTimeout(() => {
      while (Deno.statSync(untilWritten).size === 0);
    });
  }
  die(): void {
    Deno.kill(Deno.pid, "SIGKILL");
  }
  exit(): void {
    Deno.exit(1);
  }
}

async function startSharing(
  executor: "threads" | "processes",
  ownThreads = 0,
  grace = "1s",
): Promise<TestCluster> {
  const cluster = await startCluster({ nWorkers: 0 });
  const config = new Config().with({
    "distributed.worker.actor-threads": ownThreads,
    "distributed.worker.cancel-grace": grace,
  });
  await cluster.addWorker({ config, executor });
  return cluster;
}

Deno.test("Actors beyond the limit of dedicated threads share a thread, and each keeps its own state", async () => {
  await using cluster = await startSharing("threads", 1);
  const guests = await Promise.all(Array.from({ length: 200 }, () => cluster.client.actor(Guest)));
  assertEquals(new Set(await Promise.all(guests.map((guest) => guest.room()))).size, 2);
  assertEquals(new Set(await Promise.all(guests.map((guest) => guest.add()))), new Set([1]));
});

Deno.test("If a shared thread exits while an actor is being created, the error says that another actor may be the cause", async () => {
  await using cluster = await startSharing("threads");
  using culprit = await cluster.client.actor(Guest);
  const making = cluster.client.actor(() => {
    (globalThis as { room?: Room }).room?.entered.resolve();
    return new Promise<object>(() => {});
  });
  const failed = assertRejects(
    () => making,
    Error,
    "Several actors share it, so another actor may be the cause",
  );
  await culprit.entered();
  await assertRejects(() => culprit.exit(), ActorLostError, "Deno.exit");
  await failed;
});

Deno.test("Actors whose creation is queued behind another actor do not block tasks", async () => {
  await using cluster = await startSharing("threads");
  const { client } = cluster;
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  using neighbour = await client.actor((path: string) => ({
    blockUntilEmpty() {
      Deno.writeTextFileSync(`${path}/begun`, "");
      while (Array.from(Deno.readDirSync(path)).length > 0);
    },
  }), folder);
  const blocking = neighbour.blockUntilEmpty();
  await client.submit((path: string) => {
    while (Array.from(Deno.readDirSync(path)).length === 0);
  }, folder).result();
  // Several, as a worker hands its executor some tasks ahead.
  const making = Array.from({ length: 10 }, () => client.with({ priority: 1 }).actor(Guest));
  await client.submit((path: string) => Deno.removeSync(`${path}/begun`), folder).result();
  await blocking;
  for (const guest of await Promise.all(making)) assertEquals(await guest.add(), 1);
});

Deno.test("An actor with its own permissions does not share a process", async () => {
  await using cluster = await startSharing("processes");
  using plain = await cluster.client.actor(Guest);
  using strict = await cluster.client.with({ permissions: {} }).actor(Guest);
  using later = await cluster.client.actor(Guest);
  assertNotEquals(await strict.room(), await plain.room());
  assertEquals(await later.room(), await plain.room());
});

Deno.test("Actor calls report why a shared process exited, even if the responsible actor is unknown", async () => {
  await using cluster = await startSharing("processes");
  using culprit = await cluster.client.actor(Guest);
  using neighbour = await cluster.client.actor(Guest);
  const why = "or somebody killed it. Several actors share it, so another actor may be the cause";
  const waiting = assertRejects(() => neighbour.addWhenOpen(), ActorLostError, why);
  await culprit.entered();
  await Promise.all([waiting, assertRejects(() => culprit.die(), ActorLostError, why)]);
});

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`While an actor awaits, other actors on its thread reply, and its own calls wait (${executor})`, async () => {
    await using cluster = await startSharing(executor);
    using waiter = await cluster.client.with({ key: "waiter" }).actor(Guest);
    using same = await (await cluster.connect()).with({ key: "waiter" }).actor(Guest);
    using neighbour = await cluster.client.actor(Guest);
    const first = [waiter.addWhenOpen(), waiter.add()];
    await neighbour.entered();
    const second = same.add();
    for (let i = 1; i <= 20; i++) assertEquals(await neighbour.add(), i);
    await neighbour.open();
    const [one, ...later] = await Promise.all([...first, second]);
    assertEquals([one, later.sort()], [1, [2, 3]]);
  });

  Deno.test(`While an actor awaits, replies of other actors on its thread are sent at once (${executor})`, async () => {
    await using stack = new AsyncDisposableStack();
    const file = stack.adopt(await Deno.makeTempFile(), (path) => Deno.remove(path));
    await using cluster = await startSharing(executor);
    using waiter = await cluster.client.actor(Guest);
    using neighbour = await cluster.client.actor(Guest);
    const waiting = waiter.addWhenOpen();
    await neighbour.entered();
    for (let i = 0; i < 5; i++) await neighbour.add(); // slow calls are reported at once anyway
    await neighbour.blockAfterwards(file);
    await Deno.writeTextFile(file, "x");
    await Promise.all([neighbour.open(), waiting]);
  });

  Deno.test(`Disposing of an actor stops a loop (${executor})`, async (t) => {
    await using cluster = await startSharing(executor, 0, "1h");
    // Each step has a client of its own, so its actors get a new room, whose door is still closed.
    const rooms = new Set<string>();
    const assertNew = (room: string) => assertEquals(rooms.size + 1, rooms.add(room).size);
    for (const method of ["spin", "spinWithSignal", "spinWithClient"] as const) {
      await t.step(`that is running (${method})`, async () => {
        await using client = await cluster.connect();
        const spinner = await client.actor(Guest);
        using neighbour = await client.actor(Guest);
        assertNew(await neighbour.room());
        assertEquals(await neighbour.add(), 1);
        const spinning = assertRejects(() => spinner[method](), CancelledError);
        await neighbour.entered();
        await neighbour.open();
        spinner[Symbol.dispose]();
        await Promise.all([spinning, neighbour.left()]);
        assertEquals(await neighbour.add(), 2);
      });
    }

    await t.step("that starts afterwards", async () => {
      await using client = await cluster.connect();
      const spinner = await client.actor(Guest);
      using neighbour = await client.actor(Guest);
      assertNew(await neighbour.room());
      const spinning = assertRejects(() => spinner.spin(), CancelledError);
      await neighbour.entered();
      spinner[Symbol.dispose]();
      await Promise.all([spinning, client.submit(() => 1).result()]); // the worker has dropped it
      await neighbour.open();
      await neighbour.left();
    });
  });

  Deno.test(`A disposed actor's call ends after the grace period, whatever it awaits (${executor})`, async () => {
    await using cluster = await startSharing(executor, 0, "10ms");
    const holder = await cluster.client.actor(Guest);
    using neighbour = await cluster.client.actor(Guest);
    const holding = assertRejects(() => holder.holdLock(), CancelledError);
    await neighbour.entered();
    holder[Symbol.dispose]();
    await holding;
    await using _lease = await cluster.client.lock("held").acquire();
    assertEquals(await neighbour.add(), 1);
  });

  Deno.test(`An actor whose constructor times out does not kill the other actors on its thread (${executor})`, async () => {
    await using cluster = await startSharing(executor);
    using neighbour = await cluster.client.actor(Guest);
    assertEquals(await neighbour.add(), 1);
    const hasty = cluster.client.with({ timeout: "50ms" });
    await assertRejects(() => hasty.actor(() => new Promise<object>(() => {})), TaskTimeoutError);
    await assertRejects(() =>
      hasty.actor((): object => {
        for (;;);
      }), TaskTimeoutError);
    assertEquals(await neighbour.add(), 2);
  });

  Deno.test(`Actors are lost when another actor kills their shared thread, and are recreated (${executor})`, async () => {
    await using cluster = await startSharing(executor);
    using culprit = await cluster.client.actor(Guest);
    using neighbour = await cluster.client.with({ retries: 1 }).actor(Guest);
    assertEquals(await neighbour.add(), 1);
    await assertRejects(() => culprit.exit(), ActorLostError, "Deno.exit");
    await assertRejects(() => neighbour.add(), ActorLostError, "ended between two calls");
    assertEquals(await neighbour.add(), 1);
  });
}
