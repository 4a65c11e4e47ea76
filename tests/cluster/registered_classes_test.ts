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

Deno.test("A result is encoded as its own program registered it, while another program's task runs", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  await cluster.addWorker({ nthreads: 1, tasksPerThread: 2 });
  const program = fileURLToPath(import.meta.resolve("../support/fixtures/rival_program.ts"));
  const run = (unit: string) =>
    runToEnd({ command: [Deno.execPath(), "run", "-A", program, cluster.scheduler.address, unit] });
  const ran = await Promise.all([run("1"), run("100")]);
  assertEquals(ran.map(({ stdout, stderr }) => stdout || stderr), ["500", "500"]);
});
