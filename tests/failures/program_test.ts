/** Nannies as programs: exit codes, signals, logs, and children that never outlive them. */

import { assert, assertEquals, assertInstanceOf, assertMatch } from "@std/assert";
import process from "node:process";
import { Client, Config, KilledWorker, Scheduler, Worker, workerClient } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { schedulerAddress } from "../support/clusters/role_processes.ts";
import { programCommand, runToEnd, startRole, type TestProcess } from "../support/processes.ts";

/** Starts `worker.ts` with the permission to start processes, and waits until its worker is registered. */
async function startNanny(
  address: string,
  certificates: Certificates,
  ...flags: readonly string[]
): Promise<{ readonly nanny: TestProcess; readonly pid: number }> {
  const more = [address, "--nthreads", "1", "--name", "w", ...certificates.flags("worker"), ...flags];
  const nanny = startRole("worker.ts", more, ["--allow-run"]);
  try {
    await nanny.line(/^\[w\] .*Registered to:/m);
    return { nanny, pid: await childOf(nanny.pid) };
  } catch (error) {
    await nanny[Symbol.asyncDispose]();
    throw error;
  }
}

async function childOf(pid: number): Promise<number> {
  const { stdout } = await new Deno.Command("ps", { args: ["-o", "pid=", "--ppid", String(pid)] }).output();
  return Number(new TextDecoder().decode(stdout).trim());
}

/** Resolves when a process has ended. */
async function gone(pid: number): Promise<void> {
  for (;;) {
    try {
      process.kill(pid, 0);
    } catch {
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

Deno.test("worker.ts with --allow-run has a nanny, which forwards signals and exits with code 0", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const { nanny, pid } = await startNanny(scheduler.address, certificates);
  await using _ = nanny;
  assert(pid > 0);
  nanny.kill("SIGTERM");
  assertEquals((await nanny.ended).code, 0, nanny.stderr);
  await gone(pid);
  assertMatch(nanny.stderr, /^\[w\] .*Stopping worker/m);
  assertEquals(Object.keys(scheduler.identity().workers), []);
});

Deno.test("A task that sends SIGTERM to its own process fails with KilledWorker instead of restarting workers forever", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const config = new Config().with({ "distributed.scheduler.allowed-failures": 0 });
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, config });
  const { nanny } = await startNanny(scheduler.address, certificates);
  await using _ = nanny;
  await using client = await Client.connect(scheduler.address, { security });
  const future = client.submit(async () => {
    const { kill } = (await import("node:process")).default;
    kill(Deno.pid);
    await new Promise(() => {});
  });
  assertInstanceOf(await future.exception(), KilledWorker);
  assertEquals(await client.submit(() => 1).result(), 1);
});

Deno.test("A supervisor that signals a nanny and its worker at once does not fail their tasks", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const config = new Config().with({ "distributed.scheduler.allowed-failures": 0 });
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, config });
  await using client = await Client.connect(scheduler.address, { security });
  const { nanny, pid } = await startNanny(scheduler.address, certificates);
  await using _ = nanny;
  const begun = client.event("begun");
  const future = client.submit(async (pid: number) => {
    if (pid !== Deno.pid) return "elsewhere";
    await (await workerClient()).event("begun").set();
    return await new Promise<never>(() => {});
  }, pid);
  await begun.wait();
  process.kill(pid, "SIGTERM");
  nanny.kill("SIGTERM");
  assertEquals((await nanny.ended).code, 0, nanny.stderr);
  const { nanny: next } = await startNanny(scheduler.address, certificates);
  await using __ = next;
  assertEquals(await future.result(), "elsewhere");
});

Deno.test("SIGHUP to all processes of a worker, as on logout or reload, terminates none of them", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const { nanny, pid } = await startNanny(scheduler.address, certificates, "--executor", "processes");
  await using _ = nanny;
  await using client = await Client.connect(scheduler.address, { security });
  const pidOfTasks = () => client.with({ pure: false }).submit(() => Deno.pid).result();
  const before = await pidOfTasks();
  for (const one of [nanny.pid, pid, before]) process.kill(one, "SIGHUP");
  assertEquals(await pidOfTasks(), before);
});

Deno.test("worker.ts --thread-heap fails a task that exceeds the heap limit, also in a worker with a nanny", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const { nanny } = await startNanny(scheduler.address, certificates, "--thread-heap", "32MiB");
  await using _ = nanny;
  await using client = await Client.connect(scheduler.address, { security });
  const hog = client.submit(() => {
    const kept: unknown[] = [];
    for (let i = 0;; i++) kept.push({ i });
  });
  assertMatch(String(await hog.exception()), /"distributed\.worker\.thread-heap" is 32 MiB/);
});

Deno.test("A worker exits when its nanny is killed, even while a task is in an endless loop", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const { nanny, pid } = await startNanny(scheduler.address, certificates);
  await using _ = nanny;
  await using client = await Client.connect(scheduler.address, { security });
  using endless = client.submit(() => {
    for (;;);
  });
  while (Object.values(await client.processing()).flat().length === 0);
  assertEquals(endless.status, "pending");
  nanny.kill("SIGKILL");
  await gone(pid);
});

Deno.test("A worker whose main thread hangs exits soon after its nanny is killed", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const hanging = "export const daskSetup = () => void setTimeout(() => { for (;;); }, 500);";
  const { nanny, pid } = await startNanny(
    scheduler.address,
    certificates,
    "--preload",
    `data:text/javascript,${encodeURIComponent(hanging)}`,
  );
  await using _ = nanny;
  await new Promise((resolve) => setTimeout(resolve, 600));
  nanny.kill("SIGKILL");
  await gone(pid);
});

Deno.test("worker.ts exits with its worker's code when the worker loses its scheduler, and does not restart it", async () => {
  await using certificates = await Certificates.make();
  const flags = ["--host", "127.0.0.1", "--port", "0", ...certificates.flags("scheduler")];
  await using scheduler = startRole("scheduler.ts", flags);
  const address = await schedulerAddress(scheduler);
  const { nanny } = await startNanny(address, certificates, "--death-timeout", "6s");
  await using _ = nanny;
  scheduler.kill("SIGKILL");
  assertEquals((await nanny.ended).code, 3, nanny.stderr);
});

Deno.test("worker.ts --no-nanny refuses flags that need a nanny", async () => {
  for (const flags of [["--lifetime-restart"], ["--nanny-port", "0"], ["--deno-flags=--allow-ffi"]]) {
    await using refused = startRole(
      "worker.ts",
      ["tcp://127.0.0.1:9", "--no-nanny", ...flags],
      ["--allow-run"],
    );
    assertEquals((await refused.ended).code, 2);
    assertMatch(refused.stderr, /needs a nanny, which needs --allow-run/);
  }
});

Deno.test("worker.ts --nanny without --allow-run names the missing permission", async () => {
  await using refused = startRole("worker.ts", ["tcp://127.0.0.1:9", "--nanny"]);
  assertEquals((await refused.ended).code, 1);
  assertMatch(refused.stderr, /--allow-run/);
});

Deno.test("worker.ts pre-starts its worker's process while it looks for a scheduler, and terminates it on exit", async () => {
  await using nanny = startRole("worker.ts", ["tcp://127.0.0.1:9", "--nthreads", "1"], ["--allow-run"]);
  await nanny.line(/Waiting to connect to:/);
  const pid = await childOf(nanny.pid);
  assert(pid > 0);
  nanny.kill("SIGKILL");
  await gone(pid);
});

Deno.test("A failed Nanny.start or LocalCluster.start leaves no child process that keeps the program alive", async () => {
  const program = `import { LocalCluster, Nanny } from "${import.meta.resolve("../../mod.ts")}";
    const say = ({ name }: Error) => console.log(name);
    await Nanny.start("tcp://127.0.0.1:9", { nthreads: 1, deathTimeout: 1 }).catch(say);
    await LocalCluster.start({ nWorkers: 1, processes: true, security: { tlsCaFile: "nowhere" } }).catch(say);`;
  const { code, stdout } = await runToEnd({ command: programCommand(program, "--allow-all") });
  assertEquals(code, 0);
  assertMatch(stdout, /TimeoutError\nSecurityError\n$/);
});

Deno.test("A signal to a nanny moves its worker's results, even after the worker has switched to another scheduler", async () => {
  await using certificates = await Certificates.make();
  const { security } = certificates;
  const folder = await Deno.makeTempDir({ prefix: "dask-moved-" });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const schedulerFile = `${folder}/scheduler.json`;
  const flags = ["--scheduler-file", schedulerFile, "--host", "127.0.0.1"];
  await using first = startRole(
    "scheduler.ts",
    [...flags, "--port", "0", ...certificates.flags("scheduler")],
    [
      `--allow-write=${folder}`,
    ],
  );
  await using nanny = startRole(
    "worker.ts",
    [...flags, "--nthreads", "1", ...certificates.flags("worker")],
    ["--allow-run"],
  );
  await nanny.line(/Registered to:/);
  await using second = await Scheduler.start({ host: "127.0.0.1", port: 0, security, schedulerFile });
  first.kill("SIGKILL");
  await using client = await Client.connect(second.address, { security });
  const value = await client.scatter(42);
  await using _heir = await Worker.start(second.address, { nthreads: 1, security });
  nanny.kill("SIGTERM");
  assertEquals((await nanny.ended).code, 0, nanny.stderr);
  assertEquals(await value.result(), 42);
});
