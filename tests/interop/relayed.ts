/** Python peers beside a relayed worker, which they can't dial. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

Deno.test("Python peers work with the results of a relayed worker", async (t) => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  const { address } = scheduler;
  await using decoy = await startDecoy();
  await using _hidden = await Worker.start(address, { name: "hidden", nthreads: 1, ...decoy.options });
  await using _python = await startDaskWorker(address, ["--name", "python"]);
  await using client = await Client.connect(address);
  const onHidden = client.with({ workers: ["hidden"] });
  const sum = client.python<number>("builtins:sum");
  const timeout = "60s";

  await t.step("a relayed worker fetches from a Python worker", async () => {
    const range = client.python<number[]>("lambda: list(range(1000))")();
    assertEquals(await onHidden.submit((xs: number[]) => xs.length, range).result({ timeout }), 1000);
  });

  await t.step("a Python task gets its input through the scheduler", async () => {
    assertEquals(await sum(onHidden.submit(() => [1, 2])).result({ timeout }), 3);
  });

  await t.step("a Python client gathers through the scheduler, and scatters to other workers", async () => {
    await client.variable("hidden-value").set(onHidden.submit(() => "from afar"));
    const program = new URL("relayed.py", import.meta.url).pathname;
    // A dial of the relayed address would outlast the test.
    const env = { DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT: "1h" };
    const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), program, address], env });
    assertEquals(code, 0, stderr);
    assertEquals(JSON.parse(stdout), {
      "gathered": "from afar",
      "direct=False": [150, ["python"]],
      "direct=True": [156, ["python"]],
      "refused": "Pass direct=False",
    });
  });

  await t.step("a worker with an open port passes inputs on, without running their tasks again", async () => {
    await using _open = await Worker.start(address, { nthreads: 1 });
    const random = onHidden.submit(() => [Math.floor(Math.random() * 1e9), 1]);
    const [first = NaN] = await random.result({ timeout });
    const scattered = await client.scatter([3, 4], { workers: ["hidden"] });
    const chained = onHidden.submit((n: number) => [n, n], sum(scattered));
    assertEquals(await client.gather([sum(random), sum(chained)], { timeout }), [first + 1, 14]);
  });
});
