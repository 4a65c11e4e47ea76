/** Workers that lose their scheduler, and the exit codes that supervisors rely on. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { Client, DistributedError, Scheduler, SchedulerClosed, Worker } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { startSchedulerProcess, startWorkerProcess } from "../support/clusters/role_processes.ts";
import { startRole } from "../support/processes.ts";

/** Waits until one worker runs, and has it do something. */
async function checkWorks(address: string, { security }: Certificates): Promise<void> {
  await using client = await Client.connect(address, { security });
  await client.waitForWorkers(1, { timeout: "120s" });
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
}

Deno.test("A request to a scheduler that dies fails with a connection error, not with a later timeout", async () => {
  await using certificates = await Certificates.make();
  const [scheduler, address] = await startSchedulerProcess(certificates);
  await using _ = scheduler;
  const options = { security: certificates.security, reconnect: "1s" };
  await using client = await Client.connect(address, options);
  scheduler.kill("SIGKILL");
  await assertRejects(() => client.schedulerInfo({ timeout: "20s" }), SchedulerClosed);
});

Deno.test("worker.ts exits with code 3 if it can't reconnect to its scheduler, and logs the cause as an error", async () => {
  await using certificates = await Certificates.make();
  const [scheduler, address] = await startSchedulerProcess(certificates);
  await using _ = scheduler;
  await using worker = await startWorkerProcess(address, certificates, "--death-timeout", "5s");
  scheduler.kill("SIGKILL");
  assertEquals((await worker.ended).code, 3, worker.stderr);
  const errors = worker.stderr.split("\n").filter((line) => line.includes(" - ERROR - "));
  assertMatch(errors.at(-1) ?? "", /Lost the scheduler at "tls:\S+": .+ Reconnecting failed: .*refused/i);
});

Deno.test("worker.ts registers again with a scheduler that restarts at the same address, and exits with code 0 on request", async () => {
  await using certificates = await Certificates.make();
  const [first, address] = await startSchedulerProcess(certificates);
  await using _ = first;
  await using worker = await startWorkerProcess(address, certificates, "--name", "phoenix");
  first.kill("SIGKILL");
  await first.ended;
  const [second] = await startSchedulerProcess(certificates, { port: Number(new URL(address).port) });
  await using __ = second;
  await checkWorks(address, certificates);
  worker.kill("SIGTERM");
  assertEquals((await worker.ended).code, 0, worker.stderr);
});

Deno.test("worker.ts --scheduler-file finds a new scheduler through the same file, at start-up and after a disconnect", async () => {
  await using certificates = await Certificates.make();
  const file = `${certificates.folder}/scheduler.json`;
  const withFile = { flags: ["--scheduler-file", file], denoFlags: [`--allow-write=${file}`] };
  const [first] = await startSchedulerProcess(certificates, withFile);
  await using _ = first;
  first.kill("SIGKILL"); // its file stays
  await first.ended;
  await using worker = startRole("worker.ts", [
    ...["--scheduler-file", file, "--nthreads", "1"],
    ...certificates.flags("worker"),
  ]);
  await worker.line(/Waiting to connect to:/);
  const [second, address] = await startSchedulerProcess(certificates, withFile);
  await using __ = second;
  await checkWorks(address, certificates);
  second.kill("SIGKILL");
  await second.ended;
  const [third, last] = await startSchedulerProcess(certificates, withFile);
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
  const [scheduler, address] = await startSchedulerProcess(certificates);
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
