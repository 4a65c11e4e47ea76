// deno-lint-ignore-file no-console
/** Tasks that are stopped: their core is free again, or their worker ends. */

import { assert, assertEquals, assertInstanceOf, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, type Future, Scheduler, type TaskOptions, TaskTimeoutError } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { startWorkerProcess } from "../support/clusters/role_processes.ts";
import { runToEnd } from "../support/processes.ts";
import { CAN_SEE_CPU, untilIdle } from "../support/cpu.ts";

/** Seconds of processor time that a worker may use after it was told to stop a task. */
const MOST_SECONDS = 2;
const PATIENCE = { timeout: "60s" };

/** A task that never ends, and prints that it has begun. */
interface Endless {
  readonly task: () => unknown;
  /** It is cancelled if it has no time-out. */
  readonly options?: TaskOptions;
}

const ENDLESS: Readonly<Record<string, Endless>> = {
  "cancelled-loop": {
    task: () => {
      console.log("begun");
      for (;;);
    },
  },
  "cancelled-recursion": {
    task: () => {
      console.log("begun");
      const fib = (n: number): number => n < 2 ? n : fib(n - 1) + fib(n - 2);
      return fib(90);
    },
  },
  "cancelled-awaits": {
    task: async () => {
      console.log("begun");
      for (;;) await new Promise((resolve) => setTimeout(resolve, 0));
    },
  },
  "late-loop": {
    options: { timeout: "0.2s" },
    task: () => {
      console.log("begun");
      for (;;);
    },
  },
  "late-code-without-checks": {
    options: { timeout: "0.2s" },
    task: () => {
      console.log("begun");
      return (0, eval)("for (;;);");
    },
  },
};

async function stop(client: Client, future: Future<unknown>, { options }: Endless): Promise<void> {
  if (options === undefined) return await client.cancel([future]);
  const error = await future.exception(PATIENCE);
  assertInstanceOf(error, TaskTimeoutError);
  assertEquals([error.key, error.timeout], [future.key, 200]);
}

Deno.test({
  name: "worker.ts uses no CPU after it has stopped a task, with only --allow-net and --allow-read",
  ignore: !CAN_SEE_CPU,
  fn: async (t) => {
    await using certificates = await Certificates.make();
    const { security } = certificates;
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    await using worker = await startWorkerProcess(scheduler.address, certificates);
    await using client = await Client.connect(scheduler.address, { security });
    for (const [key, endless] of Object.entries(ENDLESS)) {
      await t.step(key, async () => {
        const future = client.with({ ...endless.options, key }).submit(endless.task);
        // A time-out counts from the task's beginning, and may be over before it has printed anything.
        if (endless.options === undefined) await worker.line(new RegExp(`${key} \\(attempt 1\\): begun`));
        await stop(client, future, endless);
        const seconds = await untilIdle(worker.pid);
        assert(seconds <= MOST_SECONDS, `it used ${seconds} s of processor time`);
        assertEquals(await client.submit((x: number) => x + 1, 1).result(PATIENCE), 2);
      });
    }
    assertEquals(Object.values(await client.nthreads()), [1]);
  },
});

Deno.test("A LocalCluster keeps its workers when tasks keep more cores busy than it has threads", async () => {
  const program = `
    import { Config, LocalCluster } from ${JSON.stringify(import.meta.resolve("../../mod.ts"))};
    const config = new Config([{ source: "test", settings: { distributed: { worker: { "cancel-grace": "10ms" } } } }]);
    const cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, config });
    const client = await cluster.connectClient();
    const lines = (await client.consoleLines())[Symbol.asyncIterator]();
    for (const key of ["first", "second", "third"]) {
      const next = lines.next();
      const future = client.with({ key }).submit(() => {
        console.log("begun");
        (0, eval)("for (;;);");
      });
      await next;
      await future.cancel();
    }
    console.log(await client.submit((x) => x + 1, 1).result());
    Deno.exit();`;
  const url = `data:text/javascript,${encodeURIComponent(program)}`;
  const config = fileURLToPath(import.meta.resolve("../../deno.json"));
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "--no-check", "--config", config, url],
  });
  assertEquals(stdout.trim(), "2", stderr);
});

Deno.test("worker.ts exits with code 3 when tasks keep more cores busy than it has threads", async () => {
  await using certificates = await Certificates.make();
  const { security, folder } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const file = `${folder}/dask.yaml`;
  await Deno.writeTextFile(file, "distributed: { worker: { cancel-grace: 10ms } }");
  await using worker = await startWorkerProcess(scheduler.address, certificates, "--config", file);
  await using client = await Client.connect(scheduler.address, { security });
  for (const key of ["first", "second"]) {
    const future = client.with({ key }).submit(() => {
      console.log("begun");
      return (0, eval)("for (;;);");
    });
    await worker.line(new RegExp(`${key} \\(attempt 1\\): begun`));
    await future.cancel();
  }
  assertEquals((await worker.ended).code, 3, worker.stderr);
  assertMatch(
    worker.stderr,
    /ERROR - Closing: 2 cores are kept busy by tasks that can't be stopped \(first, second\), and this worker has 1/,
  );
});
