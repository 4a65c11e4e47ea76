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
