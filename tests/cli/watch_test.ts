/** The client's commands as programs: what they write, and how they end. */

import { assertEquals, assertMatch } from "@std/assert";
import { startCluster } from "../support/clusters/cluster.ts";
import { startRole } from "../support/processes.ts";

Deno.test("client status --watch runs until it is interrupted, even without a scheduler", async () => {
  const cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const { address } = cluster.scheduler;
  await using process = startRole("client.ts", ["status", "--watch", "--interval", "10ms", address]);
  await process.line(/^Scheduler {2}tcp:[^]*^Scheduler {2}tcp:/m, { stream: "stdout" });
  await cluster[Symbol.asyncDispose]();
  await process.line(/; trying again$/m, { stream: "stdout" });
  process.kill("SIGINT");
  assertEquals((await process.ended).code, 0);
});

Deno.test("client dump names the missing permission flag, and writes to stdout without needing one", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const { address } = cluster.scheduler;
  await using refused = startRole("client.ts", ["dump", "/tmp/x.json", address]);
  await using dumped = startRole("client.ts", ["dump", "-", address]);
  assertEquals((await refused.ended).code, 1);
  assertMatch(refused.stderr, /add --allow-write=\/tmp\/x\.json, or use - for stdout/);
  assertEquals((await dumped.ended).code, 0);
  assertEquals(JSON.parse(dumped.stdout).status.identity.address, address);
});

Deno.test("client dashboard serves the page until it is interrupted, and the scheduler logs no failure", async () => {
  await using scheduler = startRole("scheduler.ts", [
    "--host",
    "127.0.0.1",
    "--port",
    "0",
    "--protocol",
    "tcp",
  ]);
  const [, address = ""] = await scheduler.line(/Scheduler at: +(\S+)/);
  await using process = startRole("client.ts", ["dashboard", address]);
  const [, link = ""] = await process.line(/^Dashboard: (http:\S+)$/m, { stream: "stdout" });
  const { body } = await fetch(new URL("events", link));
  let received = "";
  for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    if ((received += part).split("event: present").length > 2) break;
  }
  assertMatch(received, new RegExp(`"address":"${address}"`));
  process.kill("SIGINT");
  assertEquals((await process.ended).code, 0);
  scheduler.kill("SIGINT");
  await scheduler.ended;
  assertEquals(scheduler.stderr.match(/.*failed.*/), null);
});
