/** Workers that lose their scheduler, and the exit codes that supervisors rely on. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { Client, DistributedError, Scheduler, SchedulerClosed, Worker } from "../../mod.ts";
import { Certificates, startWorkerProcess } from "../support/clusters/process_cluster.ts";
import { rolePermissions, startRole, TestProcess } from "../support/processes.ts";

const LOOPBACK = ["--host", "127.0.0.1"];

/** A scheduler as a process, on `port` if it is given, which writes `file`. */
async function startScheduler(
  certificates: Certificates,
  { port = 0, file }: { readonly port?: number; readonly file?: string } = {},
): Promise<{ readonly process: TestProcess; readonly address: string; readonly port: number }> {
  const url = new URL("../../scheduler.ts", import.meta.url).href;
  const write = file === undefined ? [] : [`--allow-write=${file}`];
  const flags = [...LOOPBACK, "--port", String(port), ...certificates.flags("scheduler")];
  if (file !== undefined) flags.push("--scheduler-file", file);
  const process = new TestProcess({
    command: [Deno.execPath(), "run", ...rolePermissions, ...write, url, ...flags],
    name: "scheduler.ts",
  });
  try {
    const [, address = ""] = await process.line(/Scheduler at:\s+(tls:\S+)/);
    return { process, address, port: Number(address.slice(address.lastIndexOf(":") + 1)) };
  } catch (error) {
    await process[Symbol.asyncDispose]();
    throw error;
  }
}

/** Waits until one worker runs, and has it do something. */
async function checkWorks(address: string, { security }: Certificates): Promise<void> {
  await using client = await Client.connect(address, { security });
  await client.waitForWorkers(1, { timeout: "120s" });
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
}

Deno.test("A request to a scheduler that dies fails with a connection error, not with a later timeout", async () => {
  await using certificates = await Certificates.make();
  const { process: scheduler, address } = await startScheduler(certificates);
  await using _ = scheduler;
  const options = { security: certificates.security, reconnect: "1s" };
  await using client = await Client.connect(address, options);
  scheduler.kill("SIGKILL");
  await assertRejects(() => client.schedulerInfo({ timeout: "20s" }), SchedulerClosed);
});

Deno.test("worker.ts exits with code 3 if it can't reconnect to its scheduler, and logs the cause as an error", async () => {
  await using certificates = await Certificates.make();
  const { process: scheduler, address } = await startScheduler(certificates);
  await using _ = scheduler;
  await using worker = await startWorkerProcess(address, certificates, "--death-timeout", "5s");
  scheduler.kill("SIGKILL");
  assertEquals((await worker.ended).code, 3, worker.stderr);
  const errors = worker.stderr.split("\n").filter((line) => line.includes(" - ERROR - "));
  assertMatch(errors.at(-1) ?? "", /Lost the scheduler at "tls:\S+": .+ Reconnecting failed: .*refused/i);
});

Deno.test("worker.ts registers again with a scheduler that restarts at the same address, and exits with code 0 on request", async () => {
  await using certificates = await Certificates.make();
  const { process: first, address, port } = await startScheduler(certificates);
  await using _ = first;
  await using worker = await startWorkerProcess(address, certificates, "--name", "phoenix");
  first.kill("SIGKILL");
  await first.ended;
  const { process: second } = await startScheduler(certificates, { port });
  await using __ = second;
  await checkWorks(address, certificates);
  worker.kill("SIGTERM");
  assertEquals((await worker.ended).code, 0, worker.stderr);
});

Deno.test("worker.ts --scheduler-file finds a new scheduler through the same file, at start-up and after a disconnect", async () => {
  await using certificates = await Certificates.make();
  const file = `${certificates.folder}/scheduler.json`;
  const { process: first } = await startScheduler(certificates, { file });
  await using _ = first;
  first.kill("SIGKILL"); // its file stays
  await first.ended;
  await using worker = startRole("worker.ts", [
    ...["--scheduler-file", file, "--nthreads", "1"],
    ...certificates.flags("worker"),
  ]);
  await worker.line(/Waiting to connect to:/);
  const { process: second, address } = await startScheduler(certificates, { file });
  await using __ = second;
  await checkWorks(address, certificates);
  second.kill("SIGKILL");
  await second.ended;
  const { process: third, address: last } = await startScheduler(certificates, { file });
  await using ___ = third;
  assert(last !== address);
  await checkWorks(last, certificates);
});

Deno.test("worker.ts exits with code 0 if it is stopped while it is still looking for its scheduler", async () => {
  await using worker = startRole("worker.ts", ["tcp://127.0.0.1:9", "--nthreads", "1"]);
  await worker.line(/Waiting to connect to:/);
  worker.kill("SIGTERM");
  assertEquals((await worker.ended).code, 0, worker.stderr);
});

Deno.test("worker.ts exits with code 0 when it is retired", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using closed = await startWorkerProcess(scheduler.address, certificates, "--name", "closed");
  await using left = await startWorkerProcess(scheduler.address, certificates, "--name", "left");
  await scheduler.retireWorkers({ names: ["closed"], closeWorkers: true });
  await scheduler.retireWorkers({ names: ["left"] }); // and left to itself
  assertEquals([(await closed.ended).code, (await left.ended).code], [0, 0], closed.stderr + left.stderr);
});

Deno.test("Worker.finished rejects with SCHEDULER_LOST after deathTimeout, and close stops the reconnect attempts", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const { process: scheduler, address } = await startScheduler(certificates);
  await using _ = scheduler;
  await using lost = await Worker.start(address, { nthreads: 1, security, deathTimeout: 5000 });
  await using closed = await Worker.start(address, { nthreads: 1, security });
  scheduler.kill("SIGKILL");
  const error = await assertRejects(() => lost.finished);
  assertInstanceOf(error, DistributedError);
  assertEquals(error.code, "SCHEDULER_LOST", error.message);
  await closed.close();
  await closed.finished;
});
