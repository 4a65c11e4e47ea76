/** What `gather` does when a task fails while others are still pending. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { CancelledError } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { LogWatch } from "../support/logs.ts";

const fail = (message: string): number => {
  throw new RangeError(message);
};

Deno.test("gather logs the first failure at once, and rejects when all tasks have ended", async () => {
  using log = new LogWatch();
  await using cluster = await TestCluster.start({ nWorkers: 1, silenceLogs: "warning" });
  const { client } = cluster;
  const late = client.with({ workers: ["late"] }).submit(() => 1);
  const failing = client.map(fail, ["first", "second"]);
  let hasRejected = false;
  const rejected = assertRejects(() => client.gather([late, ...failing]), RangeError, "first")
    .then(() => hasRejected = true);
  await cluster.advance("5s");
  const logged = log.lines.filter((line) => line.includes("failFast"));
  assertEquals([logged.length, hasRejected], [1, false]);
  assertMatch(logged[0] ?? "", /Task "fail-\w+" failed with RangeError: first\. .*\(2 left\)/);
  await cluster.addWorker({ name: "late" });
  await rejected;
});

Deno.test("gather with failFast rejects at the first failure or cancellation, and leaves the other tasks alone", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  const late = client.with({ workers: ["late"] }).submit(() => 1);
  const failing = client.submit(fail, "no");
  const options = { failFast: true, timeout: "60s" };
  for (const _when of ["it fails later", "it has failed before"]) {
    await assertRejects(() => client.gather({ late, failing }, options), RangeError, "no");
  }
  const other = client.with({ workers: ["late"] }).submit(() => 2);
  const cancelled = assertRejects(() => client.gather([late, other], options), CancelledError);
  await cluster.advance("1s");
  await other.cancel();
  await cancelled;
  await assertRejects(() => client.gather([late], { ...options, errors: "skip" }), TypeError, "failFast");
  await cluster.addWorker({ name: "late" });
  assertEquals(await client.gather([late], options), [1]);
});
