/** `progress` and `progressOf` on a cluster. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { progress, progressOf, type ProgressReport, workerClient } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { LogWatch } from "../support/logs.ts";

const sum = (xs: number[]) => xs.reduce((a, b) => a + b, 0);
const square = (x: number) => x * x;

Deno.test("progressOf counts tasks and their dependencies by function until the last one finishes", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const parts = client.map(square, Array(10).keys());
  const total = client.submit(sum, parts);
  const reports = await Array.fromAsync(progressOf([total], { interval: "10ms" }));
  const last = reports.at(-1);
  assertEquals(last, {
    all: 11,
    done: 11,
    byName: { square: { all: 10, done: 10 }, sum: { all: 1, done: 1 } },
    status: "finished",
  });
  const counts = reports.map(({ done }) => done);
  assertEquals(counts, counts.toSorted((a, b) => a - b));
  assertEquals(await Array.fromAsync(progressOf([total])), [last], "also if they have ended before");
  assertEquals(await Array.fromAsync(progressOf([])), []);
});

Deno.test("progressOf stops at the first task that fails or was already cancelled", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const failing = client.submit(() => {
    throw new Error("no");
  });
  const last = async (futures: Parameters<typeof progressOf>[0]): Promise<ProgressReport | undefined> =>
    (await Array.fromAsync(progressOf(futures, { interval: "10ms" }))).at(-1);
  const report = await last([failing]);
  assertEquals([report?.status, report?.failed], ["error", failing.key]);
  const cancelled = client.submit(() => new Promise<number>(() => {}));
  await cancelled.cancel();
  assertEquals((await last([cancelled]))?.status, "error");
  await using other = await cluster.connect();
  await assertRejects(() => last([failing, other.submit(square, 1)]), TypeError, "a different client");
});

Deno.test("progress redraws its bars in a terminal, and prints plain lines elsewhere", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const futures = cluster.client.map(square, Array(4).keys());
  await cluster.client.gather(futures);
  using log = new LogWatch();
  await progress(futures, { terminal: true });
  await progress(futures);
  const [bar = "", line = ""] = log.lines.filter((text) => text.includes("square"));
  assertMatch(bar, /^square {2}\[#{40}\] 4 of 4$/m);
  assertMatch(line, /^square 4 of 4 {2}\d\.\d s$/);
  assert(!log.lines.join("").includes("\x1b"), "nothing was there to be replaced");
});

Deno.test("progressOf ends as soon as its tasks finish, without waiting for the next report interval", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  const stuck = client.with({ workers: ["absent"] }).submit(square, 1);
  // Of more than 50,000 the scheduler is not asked.
  for (
    const [count, end] of [[1, "finished"], [1, "error"], [50_001, "finished"], [50_001, "error"]] as const
  ) {
    const name = `${count} ${end}`;
    const task = client.submit(async (name: string) => {
      await (await workerClient()).event(name).wait();
      if (name.endsWith("error")) throw new Error(name);
    }, name);
    const futures = Array(count).fill(task).concat(end === "error" ? [stuck] : []);
    const reports = progressOf(futures, { interval: "1h", timeout: "30s" });
    assertEquals((await reports.next()).value?.status, "running");
    const [rest] = await Promise.all([Array.fromAsync(reports), client.event(name).set()]);
    assertEquals(rest.map(({ status }) => status), [end]);
    if (end === "error") assertEquals(task.status, end);
  }
});

Deno.test("progressOf limits the connections of concurrent calls; calls over the limit do not count dependencies", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const total = client.submit(sum, client.map(square, [1, 2]));
  const counted = async () => (await Array.fromAsync(progressOf([total]))).at(-1)?.all;
  const counts = await Promise.all(Array.from({ length: 34 }, counted));
  assertEquals(counts, [...Array(32).fill(3), 1, 1]);
  assertEquals(await counted(), 3);
});

Deno.test("progressOf ignores the failure of an input that is no longer needed", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  await cluster.addWorker({ name: "stays" });
  const input = client.with({ pure: true, workers: ["w1", "again"] }).submit(() => {
    if (Reflect.has(globalThis, "inputWasRead")) throw new Error("it can be read once");
    return Number(Reflect.set(globalThis, "inputWasRead", true));
  });
  const first = client.with({ workers: ["stays"] }).submit(square, input);
  const total = client.with({ workers: ["last"] }).submit(sum, [first]);
  await first.result();
  await cluster.advance("10s"); // the memory manager drops the copy of the input
  const during = progressOf([total]);
  await during.next();
  cluster.killWorker("w1");
  await cluster.addWorker({ name: "again" });
  await cluster.until(() => input.status === "error");
  await cluster.addWorker({ name: "last" });
  assertEquals((await Array.fromAsync(during)).at(-1)?.status, "finished");
  assertEquals((await Array.fromAsync(progressOf([total]))).at(-1)?.status, "finished");
});

Deno.test("progressOf reports a finished input that fails when it is recomputed", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  const input = client.with({ pure: true }).submit(() => {
    if (Reflect.has(globalThis, "inputWasNeeded")) throw new Error("it can be read once");
    return Number(Reflect.set(globalThis, "inputWasNeeded", true));
  });
  const total = client.submit(sum, [client.with({ workers: ["never"] }).submit(square, input)]);
  await input.result();
  const reports = progressOf([total]);
  await reports.next();
  cluster.killWorker("w1");
  await cluster.addWorker();
  const last = (await Array.fromAsync(reports)).at(-1);
  assertEquals([last?.status, last?.failed], ["error", input.key]);
  assertEquals(total.status, "error");
});

Deno.test("progress groups tasks by their key option, and shows the rate, the time left and failed attempts", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, taskDuration: "1s" });
  const { client } = cluster;
  const score = (x: number) => {
    if (x === 0 && Reflect.set(globalThis, "scored", !Reflect.get(globalThis, "scored"))) {
      if (Reflect.get(globalThis, "scored")) throw new Error("once");
    }
    return x;
  };
  const train = client.with({ key: "set-1", retries: 1 }).map(score, Array(20).keys());
  const test = client.with({ key: "set-2" }).map(score, [30, 31]);
  using log = new LogWatch();
  await progress([...train, ...test]);
  assertMatch(
    log.lines[2] ?? "",
    /^set-1 \d+ of 20, set-2 \d of 2 {2}10\.\d s, [\d.]+\/(s|min), [\d.]+ s left, 1 failed attempt$/,
  );
  assertMatch(log.lines.at(-1) ?? "", /^set-1 20 of 20, set-2 2 of 2 {2}[\d.]+ s, \S+, 1 failed attempt$/);
});

const failAt2 = (i: number) => {
  if (i === 2) throw new Error("bad file");
  return i;
};

Deno.test("progressOf with failFast: false follows a job to its end, and counts the failures", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  // Of more than 50,000 the scheduler is not asked.
  for (const copies of [1, 2501]) {
    const results = client.map(square, client.map(failAt2, Array(20).keys()));
    const futures = Array(copies).fill(results).flat();
    for (const _ of ["while they run", "afterwards"]) {
      const last = (await Array.fromAsync(progressOf(futures, { failFast: false }))).at(-1);
      assertEquals([last?.status, last?.failedTasks], ["error", copies]);
      assertEquals(last?.byName["square"], { all: 20 * copies, done: 19 * copies });
    }
    assertEquals(results[2]?.status, "error");
  }
});

Deno.test("progress says that it stops at a failure", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  using log = new LogWatch();
  await progress(cluster.client.map(failAt2, Array(20).keys()));
  assertMatch(log.lines.join("\n"), /^Stopped at the first failure.*failFast: false/m);
  await cluster.close({ cancel: true });
});

Deno.test("Log lines appear above the bars of progress, and none is erased", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  using log = new LogWatch();
  const printing = cluster.client.map(async (i: number) => {
    await (await workerClient()).event("go").wait();
    // deno-lint-ignore no-console
    console.log(`row ${i}`);
  }, [1, 2, 3]);
  const shown = progress(printing, { terminal: true, interval: "10ms" });
  await log.line(/0 of 3/);
  await cluster.client.event("go").set();
  await Promise.all([shown, log.line(/row \d/, 3)]);
  const screen: string[] = [];
  for (const line of log.lines) {
    const [, erased = 0, text = ""] = /^(?:.\[(\d+)F.\[J)?(.*)$/.exec(line) ?? [];
    screen.splice(screen.length - Number(erased), Infinity, text);
  }
  assertEquals(screen.filter((line) => /row \d$/.test(line)).length, 3);
  assertEquals(screen.filter((line) => line.includes(" of 3")), [`lambda  [${"#".repeat(40)}] 3 of 3`]);
});
