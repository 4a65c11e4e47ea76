/** Actor calls that nobody awaits run to their end, or closing reports them. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Actor, DistributedError, SchedulerClosed, TaskError, workerClient } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

class Sink {
  readonly #rows: number[] = [];
  async add(row: number) {
    await new Promise((resolve) => setTimeout(resolve, 20));
    this.#rows.push(row);
  }
  async addByTask(row: number) {
    this.#rows.push(await (await workerClient()).submit((x: number) => x, row).result());
  }
  addLater(self: Actor<Sink>, row: number) {
    self.add(row);
  }
  take() {
    return this.#rows.splice(0);
  }
  fail() {
    throw new RangeError("no such account");
  }
  hang() {
    return new Promise(() => {});
  }
}

const ROWS = [0, 1, 2, 3, 4];

function feed(sink: Actor<Sink>) {
  for (let row = 0; row < 5; row++) sink.add(row);
}

async function assertLost(closing: Promise<void>, pattern: RegExp) {
  const error = await assertRejects(() => closing, DistributedError);
  assertEquals(error.code, "UNAWAITED_TASK");
  assertMatch(error.message, pattern);
}

Deno.test("Client.close lets the program's unawaited actor calls run to their end", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using kept = await cluster.client.with({ key: "sink" }).actor(Sink);
  const connect = async () => {
    const client = await cluster.connect();
    return { client, sink: await client.getActor<Sink>("sink") };
  };

  await t.step("also if they have a catch, and refuses new ones", async () => {
    const { client, sink } = await connect();
    feed(sink);
    sink.add(5).catch(() => {});
    const closing = client.close();
    await assertRejects(async () => await sink.add(6), SchedulerClosed, "closing");
    await closing;
    assertEquals(await kept.take(), [...ROWS, 5]);
  });

  await t.step("and rejects for a failure that no handler got", async () => {
    const { client, sink } = await connect();
    const awaitedLater = sink.fail();
    sink.fail().catch(() => {});
    sink.fail();
    await sink.add(0);
    await assertRejects(() => awaitedLater, TaskError);
    await assertLost(client.close(), /^1 actor call .* "fail" of actor "sink": no such account/);
  });

  await t.step("and for those that disposing has cancelled", async () => {
    const client = await cluster.connect();
    {
      using sink = await client.actor(Sink);
      sink.hang();
      feed(sink);
    }
    await assertLost(client.close(), /^6 actor calls .* disposed of/);
  });

  await t.step("but cancels awaited ones, and all with the option cancel", async () => {
    const [first, second] = [await cluster.connect(), await cluster.connect()];
    (await second.actor(Sink)).hang();
    const actor = await first.actor(Sink);
    await Promise.all([assertRejects(() => actor.hang()), first.close(), second.close({ cancel: true })]);
  });
});

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`A task in ${executor} ends after its unawaited actor calls`, async (t) => {
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await cluster.addWorker({ executor, nthreads: 1 });
    const { client } = cluster;
    using sink = await client.actor(Sink);
    const run = (task: (sink: Actor<Sink>) => unknown) => client.submit(task, sink).result();

    await t.step("whether it returns, resolves or throws", async () => {
      await run(feed);
      assertEquals(await sink.take(), ROWS);
      await run((sink) => Promise.resolve(sink).then(feed));
      assertEquals(await sink.take(), ROWS);
      await assertRejects(() => run((sink) => (feed(sink), JSON.parse(""))), TaskError, "JSON");
      assertEquals(await sink.take(), ROWS);
    });

    await t.step("and fails if one does", async () => {
      await assertRejects(() => run((sink) => void sink.fail()), TaskError, "no such account");
      await run((sink) => void sink.fail().catch(() => {}));
    });

    await t.step("without holding the thread that the actor needs", async () => {
      await run((sink) => void sink.addByTask(7));
      assertEquals(await sink.take(), [7]);
    });

    await t.step("and closing waits for the calls of actors and of unawaited functions", async () => {
      const other = await cluster.connect();
      await other.submit((sink: Actor<Sink>) => {
        void (async () => {
          for (let row = 0; row < 5; row++) await sink.add(row);
        })();
      }, sink).result();
      await other.close();
      assertEquals(await sink.take(), ROWS);
      await sink.addLater(sink, 8); // would deadlock if the method waited
    });
  });
}

Deno.test("TestCluster lets unawaited actor calls run to their end, as a real cluster does", async () => {
  await using cluster = await TestCluster.start();
  const client = await cluster.connectClient();
  const sink = await client.actor(Sink);
  await client.submit(feed, sink).result();
  assertEquals(await sink.take(), ROWS);
  feed(sink);
  sink.fail();
  await assertLost(client.close(), /^1 actor call .* no such account/);
});
