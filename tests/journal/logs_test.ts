/** What the log of a scheduler with a journal tells its operator. */

import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { relative } from "node:path";
import { SchedulerClosed } from "../../mod.ts";
import { JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import type { TestProcess } from "../support/processes.ts";

Deno.test("Scheduler logs the absolute path of its journal, and whether it is new", async () => {
  using log = new LogWatch();
  await using cluster = await JournaledCluster.prepare("in-process");
  const path = relative(Deno.cwd(), cluster.journal);
  await cluster.startScheduler(path);
  await cluster.stopScheduler();
  await cluster.startScheduler(path);
  await cluster.connect({ reconnect: 60_000 });
  await cluster.stopScheduler();
  await cluster.startScheduler(path);
  const messages = log.lines.map((line) => line.split(" - INFO - ")[1] ?? "");
  assertEquals(messages.filter((line) => /^(Starting|Continuing|Restored)/.test(line)), [
    `Starting empty, with the new journal ${cluster.journal}`,
    `Continuing from the journal ${cluster.journal}`,
    "Restored 0 tasks from the journal",
    `Continuing from the journal ${cluster.journal}`,
    "Restored 0 tasks from the journal. Waiting for 1 client and 0 workers to reconnect",
  ]);
});

Deno.test("Scheduler.close says that peers wait, and does not warn of the requests it cuts off", async () => {
  using log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  const client = await cluster.connect();
  await using _lease = await client.lock("taken").acquire();
  const other = await cluster.connect();
  const waiting = assertRejects(() => other.lock("taken").acquire(), SchedulerClosed);
  await other.variable("later").set(1);
  await cluster.stopScheduler();
  await cluster.startScheduler();
  await other.close();
  await waiting;
  assertEquals(log.lines.filter((line) => line.includes("failed to handle")), []);
  assertStringIncludes(await log.line(/Scheduler closing/), "Clients and workers wait for a restart");
});

Deno.test("scheduler.ts warns that peers can't find the next scheduler after --port 0", async () => {
  await using cluster = await JournaledCluster.start("process");
  await cluster.stopScheduler("SIGTERM");
  const { port } = new URL(cluster.address);
  assertMatch((cluster.scheduler as TestProcess).stderr, new RegExp(`WARNING - .* with --port ${port}\n`));
});
