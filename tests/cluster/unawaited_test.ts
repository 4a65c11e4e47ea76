/** Tasks that nobody waits for run to their end, and closing waits for them. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import {
  asCompleted,
  Client,
  delayed,
  DistributedError,
  fireAndForget,
  LocalCluster,
  progress,
  SchedulerClosed,
  Security,
  TaskError,
  TimeoutError,
  wait,
  workerClient,
} from "../../mod.ts";
import { simulate, SimulationError, TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { programCommand, runToEnd, TestProcess } from "../support/processes.ts";

const MOD = JSON.stringify(new URL("../../mod.ts", import.meta.url).href);

/** Appends a row to the file `rows` in `folder`, once the file `gate` exists there. */
const save = async (folder: string, row: number) => {
  while (!await Deno.stat(`${folder}/gate`).catch(() => false)) await new Promise((go) => setTimeout(go, 10));
  await Deno.writeTextFile(`${folder}/rows`, `${row}\n`, { append: true });
};
const endless = (..._: unknown[]) => new Promise<never>(() => {});
const fail = (..._: unknown[]) => {
  throw new RangeError("no such account");
};
const pass = (..._: unknown[]) => 1;

/** A folder for `save`. */
class Table implements Disposable {
  readonly folder = Deno.makeTempDirSync();

  open() {
    Deno.writeTextFileSync(`${this.folder}/gate`, "");
  }

  get rows() {
    return Deno.readTextFileSync(`${this.folder}/rows`).trim().split("\n").map(Number).sort();
  }

  /** Opens the gate when `closing` says that it waits. Returns the warning. */
  async openWhile(closing: () => Promise<void>) {
    using log = new LogWatch();
    const closed = closing();
    const line = await Promise.race([log.line(/Closing waits/), closed.then(() => "close did not wait")]);
    this.open();
    await closed;
    return line;
  }

  [Symbol.dispose]() {
    Deno.removeSync(this.folder, { recursive: true });
  }
}

async function rejection(closing: Promise<void>) {
  const error = await assertRejects(() => closing, DistributedError);
  assertEquals(error.code, "UNAWAITED_TASK");
  return error;
}

Deno.test("Client.close and unawaited tasks", async (t) => {
  await using cluster = await startCluster({ nWorkers: 1, nthreads: 2 });
  using _quiet = new LogWatch();
  const step = (name: string, test: (client: Client) => Promise<void>) =>
    t.step(name, async () => test(await cluster.connect()));

  await step("close waits for submit, map and graphs, and says for what", async (client) => {
    using table = new Table();
    const { key } = client.submit(save, table.folder, 1);
    client.map(save, [table.folder, table.folder], [2, 2]);
    client.compute(delayed(pass)(delayed(save)(table.folder, 3)));
    const line = await table.openWhile(() => client.close());
    assertEquals(table.rows, [1, 2, 2, 3]);
    assertMatch(line, /Closing waits for 4 tasks .*\(.*worker.*\).* close\(\{ cancel: true \}\)/);
    assert(line.includes(key), line);
  });

  await step("close refuses new tasks and retries, and lets subtasks run", async (client) => {
    using table = new Table();
    const failed = client.submit(fail);
    await failed.exception();
    client.submit(async (folder: string) => {
      while (!await Deno.stat(`${folder}/gate`).catch(() => false)) {
        await new Promise((go) => setTimeout(go, 10));
      }
      (await workerClient()).submit((path: string) => Deno.writeTextFile(path, "1\n"), `${folder}/rows`);
    }, table.folder);
    await table.openWhile(async () => {
      const closing = client.close();
      const calls = [
        () => client.submit(pass),
        () => client.with({ priority: 1 }).map(pass, [1]),
        () => client.compute(delayed(pass)()),
        () => client.mapStream(pass, [1]).next(),
        () => client.actor(() => ({})),
        () => failed.retry(),
      ];
      for (const call of calls) await assertRejects(async () => await call(), SchedulerClosed, "is closing");
      await closing;
    });
    assertEquals(table.rows, [1]);
  });

  await step("close ends although each task's callback submits the next", async (client) => {
    const refusal = Promise.withResolvers<unknown>();
    const next = () => Promise.try(() => client.submit(pass).addDoneCallback(next)).catch(refusal.resolve);
    next();
    await client.close();
    assertInstanceOf(await refusal.promise, SchedulerClosed);
  });

  await step("close rejects once for a failure, after the other tasks have run", async (client) => {
    using table = new Table();
    table.open();
    client.submit(fail);
    client.map(save, [table.folder, table.folder], [1, 2]);
    const { cause, message } = await rejection(client.close());
    assertInstanceOf(cause, TaskError);
    assertInstanceOf(cause, RangeError);
    assertMatch(
      message,
      /^1 task failed, and the program never read its error: RangeError: .*no such account/,
    );
    assertEquals(table.rows, [1, 2]);
    await client.close();
  });

  await step("every kind of wait counts, also for the inputs", async (client) => {
    const stuck = () =>
      client.submit(pass, client.submit(pass, client.with({ workers: ["nobody"] }).submit(pass)));
    const brief = { timeout: 1 };
    const waits = [
      () => stuck().result(brief),
      () => stuck().exception(brief),
      () => client.gather([stuck()], { ...brief, errors: "skip" }),
      () => wait([stuck()], brief),
      () => asCompleted([stuck()], brief).next(),
      () => progress([stuck()], { ...brief, terminal: false }),
      () => delayed(pass)(delayed(pass)(stuck())).compute(brief),
    ];
    for (const call of waits) await assertRejects(call, TimeoutError);
    await client.close();
  });

  await step("a wait for one Future counts for the others of a pure task", async (client) => {
    const first = client.with({ pure: true }).submit(fail, "shared");
    await client.schedulerInfo();
    client.with({ pure: true }).submit(fail, "shared");
    await first.exception();
    await client.close();
  });

  await step("close cancels what the program cancelled, released or left", async (client) => {
    const input = client.submit(endless);
    client.submit(pass, client.submit(pass, input));
    await input.cancel();
    client.submit(pass, input);
    client.submit(endless).release();
    const signal = new AbortController();
    client.submit(pass, client.with({ signal: signal.signal }).submit(endless));
    signal.abort();
    await assertRejects(
      () => client.submit(pass, client.submit(endless)).result({ timeout: 1 }),
      TimeoutError,
    );
    await client.close();
  });

  await step("a wait that throws leaves the rest of its map or graph, and no other task", async (client) => {
    using table = new Table();
    const work = (n: number) => n === 0 ? Promise.reject(new RangeError("zero")) : new Promise(() => {});
    const [first] = client.with({ priority: 1 }).map(work, [0, 1]);
    await assertRejects(async () => await first?.result(), RangeError);
    const { bad } = client.graph({ bad: delayed(fail)(), rest: delayed(fail)() });
    await assertRejects(() => client.gather([bad]), RangeError);
    client.submit(save, table.folder, 1);
    assertMatch(await table.openWhile(() => client.close()), /for 1 task /);
  });

  await step("a task that is retried counts as unawaited again", async (client) => {
    const future = client.submit(fail);
    await future.exception();
    await future.retry();
    await rejection(client.close());
  });

  await step("close rejects if another client cancelled the task", async (client) => {
    const future = client.submit(endless);
    await client.variable("cancelled").set(future);
    const unawaited = client.submit(pass, future);
    await client.explain(unawaited);
    const other = await cluster.client.variable<typeof future>("cancelled").get();
    await other.cancel({ force: true, reason: "maintenance" });
    assertMatch((await rejection(client.close())).message, /maintenance/);
  });

  await step("close waits only for shared tasks that nothing keeps alive any more", async (client) => {
    using table = new Table();
    const stuck = () => client.submit(pass, client.with({ workers: ["nobody"] }).submit(pass));
    await client.dataset("kept").publish([stuck()]);
    await (await client.queue("kept")).put(stuck());
    await client.variable("kept").set(stuck());
    fireAndForget(stuck());
    await client.variable("replaced").set(client.submit(save, table.folder, 1));
    await client.variable("replaced").set(0);
    assertMatch(await table.openWhile(() => client.close()), /for 1 task /);
    assertEquals(table.rows, [1]);
  });

  await step("close({ cancel: true }) ends an earlier close, and reports no failure", async (client) => {
    using log = new LogWatch();
    client.submit(fail);
    const future = client.with({ resources: { GPU: 1 } }).submit(pass);
    const closing = client.close();
    assertMatch(await log.line(/Closing waits/), /no worker has the resources/);
    await Promise.all([client.close({ cancel: true }), closing]);
    assertEquals(future.status, "cancelled");
  });

  await step("restart leaves the tasks that it cancels", async (client) => {
    client.submit(endless);
    await client.restart();
    await client.close();
  });
});

Deno.test("A task waits for its unawaited subtasks without its slot, and fails with them", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  using table = new Table();
  table.open();
  const parent = async (folder: string, row: number, closes: boolean) => {
    const inner = await workerClient({ secede: false });
    inner.submit(
      (path: string, text: string) => Deno.writeTextFile(path, text, { append: true }),
      `${folder}/rows`,
      `${row}\n`,
    );
    if (closes) await inner.close();
  };
  await client.submit(parent, table.folder, 1, true).result();
  await client.submit(parent, table.folder, 2, false).result();
  assertEquals(table.rows, [1, 2]);
  const careless = client.submit(async () => {
    (await workerClient()).submit(() => Promise.reject(new RangeError("no such account")));
  });
  await assertRejects(() => careless.result(), TaskError, "no such account");
});

Deno.test("Closing a cluster and unawaited tasks", async (t) => {
  using _quiet = new LogWatch();

  await t.step("Cluster.close waits for its open clients, then for fireAndForget", async () => {
    using first = new Table();
    using second = new Table();
    const security = await Security.temporary();
    const cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 3, security });
    const client = await cluster.connectClient();
    await using byAddress = await Client.connect(cluster.schedulerAddress, { security });
    client.submit(save, first.folder, 1);
    byAddress.submit(save, first.folder, 2);
    fireAndForget(client.submit(save, second.folder, 3));
    using log = new LogWatch();
    const closing = cluster.close();
    await log.line(/Closing waits for 1 task that/, 2);
    first.open();
    await log.line(/Closing waits for 1 task of fireAndForget: "save-/);
    second.open();
    await closing;
    assertEquals([first.rows, second.rows], [[1, 2], [3]]);
  });

  await t.step("close rejects for tasks that no worker may run, after running the others", async () => {
    using table = new Table();
    const cluster = await LocalCluster.start({ nWorkers: 1 });
    const client = await cluster.connectClient();
    const withGpu = client.with({ resources: { GPU: 1 } });
    client.submit(pass, withGpu.submit(pass));
    withGpu.map(pass, Array(1500).fill(0));
    client.submit(save, table.folder, 1);
    fireAndForget(withGpu.submit(pass));
    const { message } = await rejection(table.openWhile(() => client.close()).then(() => {}));
    assertMatch(message, /1502 tasks .*no worker has the resources \{"GPU":1\}/);
    assertEquals(table.rows, [1]);
    assertMatch((await rejection(cluster.close())).message, /1 task of fireAndForget/);
    await cluster.finished;
  });

  await t.step("an adaptive cluster grows for the tasks that closing waits for", async () => {
    using table = new Table();
    table.open();
    const cluster = await LocalCluster.start({ nWorkers: 0 });
    cluster.adapt({ maximum: 1, interval: "1.5s" });
    (await cluster.connectClient()).submit(save, table.folder, 1);
    await cluster.close();
    assertEquals(table.rows, [1]);
  });

  await t.step("TestCluster and simulate close like real clusters", async () => {
    await using cluster = await TestCluster.start({ taskDuration: "1m" });
    const future = cluster.client.submit(pass);
    const ended = Promise.withResolvers<string>();
    future.addDoneCallback(({ status }) => ended.resolve(status));
    await cluster.close();
    assertEquals(await ended.promise, "finished");
    await assertRejects(
      () => simulate(({ client }) => void client.submit(fail)),
      SimulationError,
      "no such account",
    );
  });
});

Deno.test("Programs with unawaited tasks", async (t) => {
  const program = (body: string) =>
    programCommand(
      `import { Client, fireAndForget } from ${MOD};
      await using client = await Client.connect(undefined, { nWorkers: 1 });
      ${body}`,
      "-A",
      "--v8-flags=--expose-gc",
    );

  await t.step("garbage collection frees results, and cancels no task", async () => {
    using table = new Table();
    const { code, stderr } = await runToEnd({
      command: program(`
        const folder = ${JSON.stringify(table.folder)};
        let count = 0;
        const collected = new FinalizationRegistry(() => count++);
        const keys = [0, 1, 2, 3, 4].map((row) => {
          const future = client.submit(${save}, folder, row);
          collected.register(future, row);
          return future.key;
        });
        const pause = () => new Promise((go) => setTimeout(go, 10));
        while (count < 5) await pause().then(gc);
        await client.schedulerInfo();
        Deno.writeTextFileSync(folder + "/gate", "");
        const states = async () => await Promise.all(keys.map(async (key) => (await client.explain(key)).state));
        while ((await states()).some(Boolean)) await pause();`),
    });
    assertEquals(code, 0, stderr);
    assertEquals(table.rows, [0, 1, 2, 3, 4]);
  });

  await t.step("a program ends after its fireAndForget tasks, and fails with an unawaited one", async () => {
    using table = new Table();
    await using process = new TestProcess({
      command: program(`
        fireAndForget(client.submit(${save}, ${JSON.stringify(table.folder)}, 1));
        client.with({ priority: 1 }).submit(${fail});`),
    });
    await process.line(/Closing waits for 1 task of fireAndForget/);
    table.open();
    assertEquals([(await process.ended).code, table.rows], [1, [1]]);
    assertMatch(process.stderr, /Uncaught.*never read its error: RangeError/);
  });

  await t.step("Ctrl-C during the wait shows the program's exception, and skips later waits", async () => {
    await using process = new TestProcess({
      command: program(`
        fireAndForget(client.submit(${endless}));
        client.submit(${endless});
        throw new RangeError(["no", "title"].join(" "));`),
    });
    await process.line(/Closing waits .* An exception of the program may be pending.* Ctrl-C/);
    process.kill("SIGINT");
    assertEquals((await process.ended).code, 1);
    assertMatch(process.stderr, /RangeError: no title.*Ctrl-C interrupted closing, which cancelled 1 task/s);
  });

  await t.step("the Ctrl-C whose handler calls close does not interrupt it", async () => {
    using table = new Table();
    await using process = new TestProcess({
      command: program(`
        client.submit(${save}, ${JSON.stringify(table.folder)}, 1);
        await new Promise((resolve) => {
          Deno.addSignalListener("SIGINT", () => resolve(client.close()));
          console.error("serving");
        });`),
    });
    await process.line(/serving/);
    process.kill("SIGINT");
    await process.line(/Closing waits/);
    table.open();
    assertEquals([(await process.ended).code, table.rows], [0, [1]]);
  });

  await t.step("Ctrl-C makes close reject, and the next one ends the program", async () => {
    await using process = new TestProcess({
      command: program(`
        fireAndForget(client.submit(${endless}));
        await client.close().catch((error) => console.error("caught", error.code));
        setInterval(() => {}, 1000);`),
    });
    await process.line(/Closing waits/);
    process.kill("SIGINT");
    await process.line(/caught UNAWAITED_TASK/);
    process.kill("SIGINT");
    assertEquals((await process.ended).signal, "SIGINT");
  });
});
