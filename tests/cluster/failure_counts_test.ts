import { assertEquals } from "@std/assert";
import { wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { LogWatch } from "../support/logs.ts";

function warnings(log: LogWatch): string[] {
  return log.lines.flatMap((line) => /distributed\.worker - WARNING - (.*)/.exec(line)?.[1] ?? []);
}

Deno.test("FailureLog gives retried attempts one line, counts equal errors, and logs them anew after a pause", async () => {
  using log = new LogWatch();
  await using cluster = await TestCluster.start({ nWorkers: 1, silenceLogs: "warning" });
  const crawl = (_page: number) => {
    throw new Error("503");
  };
  const client = cluster.client.with({ retries: 2 });
  await wait([client.with({ key: "first" }).submit(crawl, -1)]);
  await wait(client.map(crawl, Array(9).keys()));
  await cluster.advance("61s");
  await wait([client.with({ key: "later" }).submit(crawl, -2)]);
  await cluster.advance("31s");
  assertEquals(warnings(log), [
    'Attempt 1 of at most 3 of task first failed: Error("503")',
    "Compute Failed",
    'Further attempts of crawl failed: 19, the latest with Error("503")',
    'Further tasks of crawl failed: 9, the latest with Error("503")',
    'Attempt 1 of at most 3 of task later failed: Error("503")',
    "Compute Failed",
    'Further attempts of crawl failed: 1, the latest with Error("503")',
  ]);
  await cluster.close({ cancel: true });
});

Deno.test("FailureLog logs five errors of a class that differ in their message, and any error of another class", async () => {
  using log = new LogWatch();
  await using cluster = await TestCluster.start({ nWorkers: 1, silenceLogs: "warning" });
  const crawl = (page: number) => {
    throw page < 8 ? new Error(`page ${page}`) : new TypeError("rare");
  };
  await wait(cluster.client.map(crawl, Array(9).keys()));
  await cluster.advance("31s");
  assertEquals(warnings(log), [
    ...Array(6).fill("Compute Failed"),
    'Further tasks of crawl failed: 3, the latest with Error("page 7")',
  ]);
  await cluster.close({ cancel: true });
});

Deno.test("FailureLog repeats only the beginning of a long error in its count", async () => {
  using log = new LogWatch();
  await using cluster = await TestCluster.start({ nWorkers: 1, silenceLogs: "warning" });
  const crawl = (_page: number) => {
    throw new Error("x".repeat(150));
  };
  await wait(cluster.client.map(crawl, [1, 2]));
  await cluster.advance("31s");
  assertEquals(warnings(log), [
    "Compute Failed",
    `Further tasks of crawl failed: 1, the latest with Error("${"x".repeat(53)}…`,
  ]);
  await cluster.close({ cancel: true });
});
