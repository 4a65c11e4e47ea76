/** A program that lost work does not end as a success: closing rejects for what it never learnt. */

import { assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { from } from "../../bag.ts";
import {
  asCompleted,
  CancelledError,
  type Client,
  delayed,
  DistributedError,
  fireAndForget,
  type Future,
  progress,
  TaskError,
  TimeoutError,
  wait,
  workerClient,
} from "../../mod.ts";
import { simulate, SimulationError } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { programCommand, runToEnd } from "../support/processes.ts";

const fail = (..._: unknown[]) => {
  throw new RangeError("no such account");
};
const pass = (..._: unknown[]) => 1;
const add = (x: number, y: number) => x + y;
const failOnce = (path: string) => {
  try {
    Deno.removeSync(path);
  } catch {
    return;
  }
  throw new RangeError("no such account");
};

async function assertLoss(client: Client, message: RegExp) {
  const error = await assertRejects(() => client.close(), DistributedError);
  assertEquals(error.code, "UNAWAITED_TASK");
  assertMatch(error.message, message);
  return error;
}

Deno.test("Client.close and failures", async (t) => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await cluster.client.submit(() => {}).result(); // keeps the thread for all programs
  using _quiet = new LogWatch();
  /** Runs a program, and checks for how many failures closing rejects. */
  const step = (name: string, unread: number, program: (client: Client) => unknown) =>
    t.step(`${name}: ${unread} unread`, async () => {
      const client = await cluster.connect();
      await program(client);
      if (unread === 0) return await client.close();
      const { cause } = await assertLoss(client, new RegExp(`^${unread} tasks? failed, .*no such account`));
      assertInstanceOf(cause, RangeError);
    });

  await step("wait", 2, (client) => wait([client.submit(fail), ...client.map(fail, [1])]));
  await step("asCompleted", 1, (client) => Array.fromAsync(asCompleted([client.submit(fail)])));
  await step("progress", 1, (client) => progress([client.submit(fail)], { terminal: false }));
  await step("done and a callback", 1, async (client) => {
    const future = client.submit(fail);
    await new Promise((resolve) => future.addDoneCallback(resolve));
    assertEquals(future.done(), true);
  });
  await step("a graph's inner task", 1, (client) => wait([client.compute(delayed(pass)(delayed(fail)()))]));
  await step("a status that was seen before the failure", 1, (client) => {
    const future = client.submit(fail);
    assertEquals(future.status, "pending");
    return wait([future]);
  });
  await step("a wait that threw", 1, async (client) => {
    const futures = [client.submit(fail), client.with({ workers: ["nobody"] }).submit(pass)];
    await wait(futures, { returnWhen: "first-completed" });
    await assertRejects(() => wait(futures, { timeout: 1 }), TimeoutError);
    await futures[1]?.cancel();
    await assertRejects(() => wait(futures), CancelledError);
  });

  const reads: Record<string, (client: Client, future: Future<unknown>) => unknown> = {
    result: (_, future) => assertRejects(() => future.result(), RangeError),
    exception: (_, future) => future.exception(),
    gather: (client, future) => assertRejects(() => client.gather({ future }), RangeError),
    "gather that fails fast": (client, future) =>
      assertRejects(() => client.gather([future], { failFast: true })),
    "gather that skips": (client, future) => client.gather([future], { errors: "skip" }),
    status: (_, future) => assertEquals(future.status, "error"),
  };
  for (const [name, read] of Object.entries(reads)) {
    await step(`${name} reads a task and its inputs, but no other task`, 1, async (client) => {
      const last = client.submit(pass, client.submit(pass, client.submit(fail), client.map(fail, [1, 2])));
      await wait([last, client.submit(fail)]);
      await read(client, last);
    });
  }
  await step("reading a cause leaves its dependent", 1, async (client) => {
    const cause = client.submit(fail);
    await wait([client.submit(pass, cause)]);
    await cause.exception();
  });
  await step("a read that threw covers its map or graph, with their inputs", 0, async (client) => {
    const mapped = client.map(pass, client.map(fail, [1, 2, 3]));
    const { a, b } = client.graph({ a: delayed(fail)(1), b: delayed(fail)(2) });
    await wait([...mapped, a, b]);
    await assertRejects(async () => await mapped[0]?.result(), RangeError);
    await assertRejects(() => client.gather([a]), RangeError);
  });
  await step("a read that returned covers nothing else", 2, async (client) => {
    const futures = client.map(fail, [1, 2, 3]);
    await wait(futures);
    await futures[0]?.exception();
  });
  await step("cancelled, released and handed-over tasks", 0, async (client) => {
    const futures = client.map(fail, [1, 2, 3, 4]);
    await wait(futures);
    await client.cancel(futures.slice(0, 1));
    futures[1]?.release();
    fireAndForget(futures.slice(2, 3));
    await client.dataset("failed").publish(futures.slice(3));
  });
  await step("a task that a retry of its dependent has cured", 0, async (client) => {
    const future = client.submit(pass, client.submit(failOnce, Deno.makeTempFileSync()));
    await wait([future]);
    await future.retry();
    await wait([future]);
  });
  await step("a retry that failed again", 1, async (client) => {
    const future = client.submit(fail);
    await future.exception();
    await future.retry();
    await wait([future]);
  });
  await step("streams and Bags whose loops were abandoned", 0, async (client) => {
    const failLater = (x: number) => x < 2 ? x : Promise.reject(new RangeError("no such account"));
    await client.mapStream(failLater, [1, 2, 3]).next();
    const rows = from(client, [0, 1, 2, 3], { partitions: 4 }).map(failLater)[Symbol.asyncIterator]();
    await rows.next();
    await rows.next();
    await assertRejects(() => from(client, [1, 2, 3]).map(failLater).count(), RangeError);
  });

  await t.step("a task fails for the unread failure of a subtask", async () => {
    const parent = async (reads: boolean) => {
      const subtask = (await workerClient()).submit(() => Promise.reject(new RangeError("no such account")));
      await new Promise((resolve) => subtask.addDoneCallback(resolve));
      return reads && subtask.status;
    };
    assertEquals(await cluster.client.submit(parent, true).result(), "error");
    await assertRejects(
      () => cluster.client.submit(parent, false).result(),
      TaskError,
      "never read its error",
    );
  });

  await t.step("close rejects for an async map that lost elements, unless a loop was told", async () => {
    const short = await cluster.connect();
    short.map(add, ReadableStream.from([]), [1, 2]);
    await short.schedulerInfo();
    await assertLoss(short, /did not submit all of its elements: .*equal length/);
    const open = await cluster.connect();
    open.map(pass, new ReadableStream());
    await assertLoss(open, /its source had not ended/);
    const client = await cluster.connect();
    await assertRejects(() => client.gather(client.map(add, ReadableStream.from([1]), [1, 2])), TypeError);
    await client.map(pass, new ReadableStream()).return?.();
    const stop = new AbortController();
    client.with({ signal: stop.signal }).map(pass, new ReadableStream());
    stop.abort();
    client.map(pass, ReadableStream.from([]));
    await client.schedulerInfo();
    await client.close();
  });
});

Deno.test("Client.close and refused tasks", async (t) => {
  const config = { "distributed.scheduler.task-memory": "1MB" };
  await using cluster = await startCluster({ nWorkers: 1, scheduler: { config } });
  await cluster.client.submit(() => {}).result(); // keeps the thread for all programs
  using _quiet = new LogWatch();
  const tooLarge = (client: Client) => client.submit(pass, "x".repeat(2e6));

  for (const reconnect of [0, 30_000]) {
    await t.step(`fireAndForget of released Futures, with reconnect ${reconnect}`, async () => {
      const client = await cluster.connect({ reconnect });
      for (const future of [client.submit(pass), tooLarge(client), tooLarge(client)]) {
        fireAndForget(future);
        future.release();
      }
      const { cause } = await assertLoss(
        client,
        /^2 tasks of fireAndForget will not run: .*too little memory/,
      );
      assertEquals((cause as DistributedError).code, "SCHEDULER_FULL");
    });
  }

  await t.step("fireAndForget of a task that was refused before, or whose key is in use", async () => {
    using first = cluster.client.with({ key: "save" }).submit(pass, 1);
    await first.result();
    const client = await cluster.connect();
    const early = tooLarge(client);
    await early.exception();
    fireAndForget([early, client.with({ key: "save" }).submit(pass, 2)]);
    await assertLoss(client, /^2 tasks of fireAndForget will not run/);
  });

  await t.step(
    "an accepted task of fireAndForget is freed, and one that the program cancels is no loss",
    async () => {
      const client = await cluster.connect();
      const [released, cancelled] = [client.submit(pass), client.with({ workers: ["nobody"] }).submit(pass)];
      fireAndForget([released, cancelled]);
      released.release();
      await cancelled.cancel({ force: true });
      while ((await client.explain(released.key)).state);
      await client.close();
    },
  );

  await t.step("a refusal is a failure, which asCompleted does not read and wait throws", async () => {
    const client = await cluster.connect();
    await assertRejects(() => wait([tooLarge(client), tooLarge(client)]), DistributedError, "was refused");
    await Array.fromAsync(asCompleted([tooLarge(client)]));
    await assertLoss(client, /^1 task failed, .*was refused/);
  });
});

Deno.test("simulate rejects for a failure that the program only waited for", async () => {
  using _quiet = new LogWatch();
  const program = ({ client }: { client: Client }) => wait([client.submit(fail)]);
  await assertRejects(() => simulate(program), SimulationError, "no such account");
});

Deno.test("Garbage collection neither hides a failure nor makes one unread, however many there are", async () => {
  const program = `
    import { LocalCluster, wait } from ${JSON.stringify(import.meta.resolve("../../mod.ts"))};
    const config = { logging: { distributed: "critical" } };
    await using cluster = await LocalCluster.start({ nWorkers: 1, config });
    const client = await cluster.connectClient();
    const [fail, pass] = [${fail}, ${pass}];
    let left = 0;
    const collected = new FinalizationRegistry(() => left--);
    async function failAndKeep(keep) {
      const futures = client.map(fail, Array(1100).keys());
      await wait(futures);
      const kept = keep(futures);
      for (const future of futures) if (future !== kept) collected.register(future, left++);
      return kept;
    }
    const kept = [
      await failAndKeep((futures) => futures[0]),
      await failAndKeep((futures) => client.submit(pass, futures)),
      await failAndKeep(() => undefined),
    ];
    while (left > 0) await client.schedulerInfo().then(() => gc());
    await kept[0].result().catch(() => {});
    await kept[1].exception();
    throw new TypeError(["no", "title"].join(" "));`;
  const { code, stderr } = await runToEnd({
    command: programCommand(program, "-A", "--v8-flags=--expose-gc"),
  });
  assertEquals(code, 1);
  assertMatch(stderr, /The program threw: TypeError: no title.*Closing then threw: .* 1100 tasks failed/s);
});
