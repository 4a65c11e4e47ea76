/** Programs and workers end although a task spins in one of their threads, and say so. */

import { assertEquals, assertMatch } from "@std/assert";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { rolePermissions, runToEnd } from "../support/processes.ts";

const PROGRAM = new URL("../support/fixtures/spinning_program.ts", import.meta.url).href;

for (const how of ["close", "retire"]) {
  Deno.test(`A program exits by itself after ${how}, even with threads in busy loops`, async () => {
    const command = [Deno.execPath(), "run", ...rolePermissions, PROGRAM, how] as const;
    const { code, stderr } = await runToEnd({ command: [...command] });
    assertEquals(code, 0, stderr);
    // Either the close or the cancelled task gives up on the thread first.
    assertMatch(stderr, /(did|does) not end.* a synchronous call.*Deno can't stop/);
  });
}

Deno.test("A worker process exits with code 0 on SIGTERM while a task is in a busy loop", async () => {
  await using cluster = await ProcessCluster.start(1);
  const { client, workers: [worker] } = cluster;
  // Without --allow-write a task can't tell that it has begun; what it prints does.
  using endless = client.submit(() => {
    // deno-lint-ignore no-console
    console.log("it spins");
    for (;;);
  });
  await worker?.line(/it spins/);
  assertEquals(endless.status, "pending");
  worker?.kill("SIGTERM");
  assertEquals((await worker?.ended)?.code, 0);
});
