/** Clients and workers of the baseline version work with a scheduler that has a journal, and the reverse. */

import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Worker, workerClient } from "../../mod.ts";
import { committed, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { RUNNABLE_BASELINE, Version } from "./versions.ts";

const PROGRAM = fileURLToPath(new URL("outage_program.ts", import.meta.url));
const { name } = RUNNABLE_BASELINE;

Deno.test(`after a restart with a journal, a worker of ${name} joins empty and its client fails`, async () => {
  using _log = new LogWatch();
  const old = await Version.at(RUNNABLE_BASELINE);
  await using cluster = await JournaledCluster.start("process");
  const { address, certificates, folder } = cluster;
  await using worker = old.start(old.entry("./worker"), [
    ...[address, "--nthreads=1", "--death-timeout=5m"],
    ...certificates.flags("worker"),
  ]);
  await using program = old.start(PROGRAM, [old.entry("."), address, folder]);
  await Promise.all([worker.line(/Registered to:/), program.line(/waiting/, { stream: "stdout" })]);
  const client = await cluster.connect();
  const random = client.with({ pure: false }).submit(() => crypto.randomUUID());
  const same = (id: string) => id;
  const before = await random.result();
  await committed(client);

  await cluster.stopScheduler();
  await cluster.startScheduler();
  assertEquals(await client.submit(same, random).result() === before, false);
  assertEquals(await client.variable("old").get(), "kept");
  assertEquals((await program.ended).code, 0, program.stderr);
  assertMatch(program.stdout, /SchedulerClosed: Lost the scheduler .*Cannot resume the session/);
});

Deno.test(`a current client, worker and task's client work with the scheduler of ${name}`, async () => {
  const old = await Version.at(RUNNABLE_BASELINE);
  const flags = ["--port=0", "--host=127.0.0.1", "--protocol=tcp", "--no-dashboard"];
  await using scheduler = old.start(old.entry("./scheduler"), flags);
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tcp:\S+)\n/);
  await using _worker = await Worker.start(address, { nthreads: 1 });
  await using client = await Client.connect(address);
  await using queue = await client.queue<number>("results");
  await using _lease = await client.lock("lock").acquire();
  await client.submit(async (x: number) => {
    await using inner = await workerClient();
    await (await inner.queue("results")).put(await inner.submit((y: number) => y + 1, x).result());
  }, await client.scatter(1)).result();
  assertEquals(await queue.get(), 2);
});
