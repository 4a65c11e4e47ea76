// deno-lint-ignore-file no-console
import { assertEquals, assertInstanceOf, assertMatch, assertThrows } from "@std/assert";
import { Config, currentTask, remoteModule, TaskError, TaskTimeoutError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { EndlessTasks, loops } from "../support/worker/endless_tasks.ts";
import { LogWatch } from "../support/logs.ts";

const PATIENCE = { timeout: "60s" };
/** For tasks that must end without their thread, however long that has to wait for a core. */
const LONG_GRACE = { config: new Config().with({ "distributed.worker.cancel-grace": "10m" }) };

Deno.test("Client.with({ timeout }) fails a slow task with a timeout error, and applies to each attempt", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker(LONG_GRACE);
  const submitter = cluster.client.with({ timeout: "100ms", retries: 1, key: "slow" });
  const error = await submitter.submit(() => {
    for (;;);
  }).exception(PATIENCE);
  assertInstanceOf(error, TaskTimeoutError);
  assertInstanceOf(error, TaskError);
  assertEquals(
    [error.name, error.code, error.key, error.timeout, error.attempt],
    ["TaskTimeoutError", "TASK_TIMEOUT", "slow", 100, 2],
  );
  assertEquals(error.message, `Task "slow" took longer than its time-out of 100 ms`);
  assertMatch(error.stack ?? "", /stopping_test\.ts:\d+/);
  assertEquals(log.lines.filter((line) => /Attempt 1 of at most 2|Attempt: +2/.test(line)).length, 2);
});

Deno.test("Client.with({ timeout }) does not count the time that a task spends queued", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const inc = async (x: number) => {
    await new Promise((resolve) => setTimeout(resolve, 20));
    return x + 1;
  };
  const numbers = Array.from({ length: 20 }, (_, i) => i);
  // All of them together take longer than the time-out of each.
  const futures = cluster.client.with({ timeout: 10_000 }).map(inc, numbers);
  assertEquals(await cluster.client.gather(futures, PATIENCE), numbers.map((x) => x + 1));
});

Deno.test("Client.with rejects an invalid timeout, and a timeout for Python functions", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  for (const timeout of [0, -1, NaN, "soon", "0s"]) {
    assertThrows(() => client.with({ timeout }), Error, "above 0");
  }
  const python = client.with({ timeout: 1 }).python("operator:add");
  assertThrows(() => python(1, 2), TypeError, "Python can't stop");
});

Deno.test("Python functions can't be passed to map and submit, because calling them already submits a task", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const add = cluster.client.python("operator:neg");
  const reason = "each call of it submits a task for Python; call it: f(x), or xs.map((x) => f(x))";
  assertThrows(() => cluster.client.map(add, [1]), Error, reason);
  assertThrows(() => cluster.client.submit(add, 1), Error, reason);
});

Deno.test("Future.cancel interrupts a loop, and the thread runs the next task", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker(LONG_GRACE);
  await using endless = new EndlessTasks();
  const future = await endless.start(cluster.client, loops);
  await future.cancel();
  assertEquals(await cluster.client.submit((x: number) => x + 1, 1).result(PATIENCE), 2);
  assertEquals(log.lines.filter((line) => /replacing thread|did not exit/.test(line)), []);
});

Deno.test("A single-threaded worker runs up to tasksPerThread asynchronous tasks concurrently", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  await cluster.addWorker({ tasksPerThread: 4 });
  const meet = async (wanted: number) => {
    const here = globalThis as unknown as { count?: number };
    here.count = (here.count ?? 0) + 1;
    const { key } = currentTask();
    while ((here.count ?? 0) < wanted) await new Promise((resolve) => setTimeout(resolve, 1));
    return currentTask().key === key;
  };
  const futures = Array.from({ length: 4 }, () => client.with({ pure: false }).submit(meet, 4));
  assertEquals(await client.gather(futures, PATIENCE), [true, true, true, true]);
});

Deno.test("Task modules can access the current task, and stop when its signal is aborted", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker(LONG_GRACE);
  const { client } = cluster;
  const url = import.meta.resolve("../support/fixtures/asking_tasks.ts");
  const tasks = remoteModule<typeof import("../support/fixtures/asking_tasks.ts")>(url);
  assertEquals(await client.with({ key: "me" }).submit(tasks.whoAmI).result(PATIENCE), "true me 1 false");
  const patient = client.submit(tasks.patient);
  await log.line(/begun/);
  await patient.cancel();
  assertEquals(await client.with({ key: "you" }).submit(tasks.whoAmI).result(PATIENCE), "true you 1 false");
  assertEquals(log.lines.filter((line) => /replacing thread/.test(line)), []);
});

Deno.test("Client.consoleLines streams task output while it is read, including from workers that join later", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const lines = await client.consoleLines();
  const first = client.with({ key: "first" }).submit(() => console.warn("a %d", 1));
  await cluster.addWorker();
  await first.result(PATIENCE);
  await client.with({ key: "second", retries: 1 }).submit(() => {
    if (currentTask().attempt === 1) throw new Error("once");
    console.log("two\nlines");
  }).result(PATIENCE);
  const texts: string[] = [];
  for await (const { message: { key, attempt, worker, level, text } } of lines) {
    texts.push(`${key} ${attempt} ${level} ${text}`);
    assertEquals(worker, cluster.workers[0]?.address);
    if (texts.length === 2) break;
  }
  assertEquals(texts, ["first 1 warning a 1", "second 2 info two\nlines"]);
  await client.submit(() => console.log("nobody listens")).result(PATIENCE);
  assertEquals((await client.topic("console").events()).length, 2);
});

Deno.test("A task's timeout applies in a process in which an earlier task is still waiting", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  await cluster.addWorker({ executor: "processes", tasksPerThread: 2 });
  const wait = (_: number) => new Promise(() => {});
  using _first = client.submit(wait, 1);
  const second = client.with({ timeout: 200 }).submit(wait, 2);
  assertEquals((await second.exception())?.name, "TaskTimeoutError");
});
