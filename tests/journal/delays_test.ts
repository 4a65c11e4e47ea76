/** What may wait for a slow journal, and what may not. */

import { assertEquals } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { Client, type Future, Worker } from "../../mod.ts";
import type { JournalRow, JournalStore, RowChange } from "../../scheduler/journal/store.ts";
import { waitForFile } from "../support/worker/executor_harness.ts";
import { Folder } from "../support/files/files.ts";
import { type SchedulerParts, SchedulerServer } from "../../scheduler/scheduler_server.ts";
import { pollUntil } from "../support/poll.ts";

/** A store in memory, whose commits can be held up. */
class SlowStore implements JournalStore {
  readonly name = "the slow store";
  readonly #rows = new Map<string, JournalRow>();
  #hold: { readonly reached: PromiseWithResolvers<void>; readonly end: Promise<void> } | undefined;

  /** Makes commits hang until the result is disposed of. `reached` resolves when the first one hangs. */
  hold(): Disposable & { readonly reached: Promise<void> } {
    const [reached, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    this.#hold = { reached, end: end.promise };
    return { reached: reached.promise, [Symbol.dispose]: () => end.resolve() };
  }

  read(): Promise<JournalRow[]> {
    return Promise.resolve([...this.#rows.values()]);
  }

  async commit(changes: readonly RowChange[]): Promise<void> {
    this.#hold?.reached.resolve();
    await this.#hold?.end;
    for (const { kind, key, value } of changes) {
      if (value === null) this.#rows.delete(kind + key);
      else this.#rows.set(kind + key, { kind, key, value });
    }
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

async function startScheduler(store: JournalStore, port = 0, parts: SchedulerParts = {}) {
  const shell = await SchedulerServer.start(
    { host: "127.0.0.1", port, protocol: "tcp", journal: store.name, validate: true },
    { ...parts, openJournal: () => Promise.resolve(store) },
  );
  return { address: shell.address, shell, [Symbol.asyncDispose]: () => shell.close() };
}

Deno.test("Tasks run while a commit hangs, but writes, and results that a restart could change, wait", async () => {
  const store = new SlowStore();
  await using scheduler = await startScheduler(store);
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  await using client = await Client.connect(scheduler.address);
  const variable = client.variable<number>("v");
  let isSet = false;
  let setting: Promise<unknown>;
  let random: Future<number>;
  const pure = client.with({ pure: true });
  using folder = new Folder();
  {
    using hold = store.hold();
    setting = variable.set(1).then(() => isSet = true);
    await hold.reached;
    // The second round reuses the keys of the first, which no commit has listed.
    for (let round = 0; round < 2; round++) {
      using bytes = pure.submit((length: number) => new Uint8Array(length), 100_000);
      const path = `${folder.path}/${round}`;
      using _length = pure.submit(
        (input: Uint8Array, path: string) => Deno.writeTextFile(path, `${input.length}`),
        bytes,
        path,
      );
      assertEquals(await waitForFile(path), "100000");
      assertEquals((await bytes.result()).length, 100_000);
    }
    random = client.with({ priority: 1 }).submit(() => Math.random());
    await pure.submit(() => 1).result(); // it runs after `random`, whose report would have arrived first
    assertEquals([isSet, random.status], [false, "pending"]);
  }
  await setting;
  assertEquals(typeof await random.result(), "number");
  assertEquals(await variable.get(), 1);
});

Deno.test("A retirement ends only when the journal lists the new holders of the results", async () => {
  const store = new SlowStore();
  await using scheduler = await startScheduler(store);
  await using leaving = await Worker.start(scheduler.address, { nthreads: 1 });
  await using client = await Client.connect(scheduler.address);
  using _scattered = await client.scatter(20);
  await using _staying = await Worker.start(scheduler.address, { nthreads: 1 });
  await client.waitForWorkers(2);
  let isRetired = false;
  let retiring: Promise<unknown>;
  {
    using _hold = store.hold();
    retiring = scheduler.shell.retireWorkers({ workers: [leaving.address] }).then(() => isRetired = true);
    await pollUntil(() => scheduler.shell.identity().n_workers === 1);
    assertEquals(isRetired, false);
  }
  await retiring;
});

Deno.test("The time that a restore takes does not count against the clients and workers that wait", async () => {
  const store = new SlowStore();
  await using stack = new AsyncDisposableStack();
  const first = stack.use(await startScheduler(store));
  const later = stack.use(new AsyncDisposableStack()); // closes after the client and the worker
  stack.use(await Worker.start(first.address, { nthreads: 1 }));
  const client = stack.use(await Client.connect(first.address));
  const scattered = await client.scatter(20);
  await first[Symbol.asyncDispose]();

  let skipped = 0;
  const clock: Clock = {
    ...systemClock,
    now: () => systemClock.now() + 1000 * skipped,
    time: () => systemClock.time() + skipped,
  };
  // A stimulus is recorded after the clock is read, and before it is handled.
  const onRecord = (line: string) => void (line.includes('"open-journal"') && (skipped = 120));
  const parts = { platform: { ...systemPlatform, clock }, onRecord };
  later.use(await startScheduler(store, Number(new URL(first.address).port), parts));
  assertEquals(skipped, 120);
  assertEquals(await client.submit((x: number) => x + 1, scattered).result(), 21);
});

Deno.test("A restarted scheduler keeps the session of a client that needs two minutes to reach it", async () => {
  const store = new SlowStore();
  await using stack = new AsyncDisposableStack();
  const first = stack.use(await startScheduler(store));
  const later = stack.use(new AsyncDisposableStack()); // closes after the client and the worker
  const client = stack.use(await Client.connect(first.address));
  const future = client.submit((x: number) => x + 1, 20);
  await client.variable<number>("commit").set(1);
  await first[Symbol.asyncDispose]();
  {
    let skipped = 0;
    const clock: Clock = {
      ...systemClock,
      now: () => systemClock.now() + 1000 * skipped,
      time: () => systemClock.time() + skipped,
    };
    // This scheduler has another port, so the client can't reach it.
    await using unreachable = await startScheduler(store, 0, { platform: { ...systemPlatform, clock } });
    skipped = 120;
    await using _other = await Client.connect(unreachable.address); // makes it check its deadlines
  }
  later.use(await startScheduler(store, Number(new URL(first.address).port)));
  stack.use(await Worker.start(first.address, { nthreads: 1 }));
  assertEquals(await future.result(), 21);
});
