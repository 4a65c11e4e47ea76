import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { startCluster } from "../support/clusters/cluster.ts";
import { runToEnd } from "../support/processes.ts";

Deno.test("registerClass lets instances travel both ways, on threads and in processes", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  await cluster.addWorker({ name: "w1", executor: "processes" });
  const program = fileURLToPath(import.meta.resolve("../support/fixtures/classes_program.ts"));
  const { code, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", program, cluster.scheduler.address, "w0", "w1"],
  });
  assertEquals(code, 0, stderr);
});
