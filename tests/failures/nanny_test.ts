/** How nannies handle workers that die, hang, use too much memory or reach the end of their lifetime. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import process from "node:process";
import {
  Client,
  DistributedError,
  Nanny,
  type NannyOptions,
  Scheduler,
  type SchedulerOptions,
  Security,
} from "../../mod.ts";

/** A scheduler, a worker with its nanny, and a client. */
class Nursery implements AsyncDisposable {
  readonly scheduler: Scheduler;
  readonly nanny: Nanny;
  readonly client: Client;

  private constructor(scheduler: Scheduler, nanny: Nanny, client: Client) {
    this.scheduler = scheduler;
    this.nanny = nanny;
    this.client = client;
  }

  static async start(options: NannyOptions = {}, more: SchedulerOptions = {}): Promise<Nursery> {
    const security = await Security.temporary();
    const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, ...more });
    const nanny = await Nanny.start(scheduler.address, { name: "w", nthreads: 1, security, ...options });
    return new Nursery(scheduler, nanny, await Client.connect(scheduler.address, { security }));
  }

  /** Process of the worker, as a task sees it. */
  async pid(): Promise<number> {
    return await this.client.with({ pure: false }).submit(() => Deno.pid).result({ timeout: "60s" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.nanny.close();
    await this.scheduler.close();
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

Deno.test("Nanny runs a worker in a separate process, and restarts it when it is killed", async () => {
  await using nursery = await Nursery.start();
  const { nanny } = nursery;
  const first = await nursery.pid();
  assertEquals([nanny.pid, first !== Deno.pid], [first, true]);
  Deno.kill(first, "SIGKILL");
  const second = await nursery.pid();
  assert(second !== first);
  await nanny.close();
  await nanny.finished;
  assertEquals([isRunning(second), nanny.pid, nanny.workerAddress], [false, undefined, null]);
});

Deno.test("Client.restart makes nannies replace their workers, and waits for the new ones", async () => {
  await using nursery = await Nursery.start();
  const first = await nursery.pid();
  await nursery.client.restart({ timeout: "60s" });
  assertEquals(isRunning(first), false);
  assert(await nursery.pid() !== first);
  assertEquals(
    nursery.scheduler.identity().workers[nursery.nanny.workerAddress ?? ""]?.nanny,
    nursery.nanny.address,
  );
});

Deno.test("Client.restartWorkers has the nanny replace a worker that does not react", async () => {
  await using nursery = await Nursery.start();
  const [first, address] = [await nursery.pid(), nursery.nanny.workerAddress ?? ""];
  Deno.kill(first, "SIGSTOP");
  assertEquals(await nursery.client.restartWorkers([address], { timeout: "50s" }), { [address]: "OK" });
  assert(await nursery.pid() !== first);
});

Deno.test(
  "Nanny replaces a worker that stops sending heartbeats",
  { ignore: Deno.build.os === "windows" },
  async () => {
    await using nursery = await Nursery.start({ hangTimeout: "3s" });
    const first = await nursery.pid();
    Deno.kill(first, "SIGSTOP");
    assert(await nursery.pid() !== first);
    assertEquals(isRunning(first), false);
  },
);

Deno.test(
  "A scheduler that gets no heartbeats from a worker asks its nanny to replace it",
  { ignore: Deno.build.os === "windows" },
  async () => {
    await using nursery = await Nursery.start({ hangTimeout: Infinity }, { workerTtl: "1s" });
    const first = await nursery.pid();
    Deno.kill(first, "SIGSTOP");
    assert(await nursery.pid() !== first);
    assertEquals(isRunning(first), false);
  },
);

Deno.test("Nanny replaces a worker that exceeds its memory limit, and the task's error says so", async () => {
  await using nursery = await Nursery.start({ memoryLimit: "600MB" }, { allowedFailures: 0 });
  const { client } = nursery;
  const first = await nursery.pid();
  const news = await client.topic("worker-restart-memory").subscribe();
  const hoard = client.submit(() => {
    const hoarded: Uint8Array[] = [];
    while (hoarded.length < 14) hoarded.push(new Uint8Array(50e6).fill(1));
    return new Promise<number>((resolve) => setTimeout(() => resolve(hoarded.length), 60_000));
  });
  const { value } = await news.next();
  assertEquals((value?.message as { pid?: number }).pid, first);
  assertMatch(String(await hoard.exception()), /exceeded its memory limit of 572.2 MiB\. .*--memory-limit/);
  assert(await nursery.pid() !== first);
});

Deno.test("Nanny closes when its worker's lifetime expires, or restarts the worker if configured to", async () => {
  await using nursery = await Nursery.start({ lifetime: "2s" });
  await nursery.nanny.finished;
  assertEquals(nursery.nanny.pid, undefined);
  await using other = await Nursery.start({ lifetime: "2s", lifetimeRestart: true });
  const first = await other.pid();
  while (await other.pid() === first) await new Promise((resolve) => setTimeout(resolve, 100));
});

Deno.test("Nanny closes when the scheduler retires its worker", async () => {
  await using nursery = await Nursery.start();
  await nursery.scheduler.retireWorkers({ names: ["w"], closeWorkers: true });
  await nursery.nanny.finished;
});

Deno.test("Nanny reports why its worker can't start", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using _ = await Nanny.start(scheduler.address, { name: "w", nthreads: 1, security });
  const twin = Nanny.start(scheduler.address, { name: "w", nthreads: 1, security });
  const error = await assertRejects(() => twin);
  assertInstanceOf(error, DistributedError);
  assertEquals(error.code, "WORKER_FAILED");
  assert(/name taken/.test(error.message), error.message);
});

Deno.test("Nanny passes environment variables to its worker, but no private key in variables or arguments", async () => {
  await using nursery = await Nursery.start({ env: { NANNY_TEST: "x" }, denoFlags: ["--allow-all"] });
  const seen = await nursery.client.submit(async () => {
    const { readFile } = await import("node:fs/promises");
    const command = await readFile("/proc/self/cmdline", "utf8").catch(() => "");
    return { variable: Deno.env.get("NANNY_TEST"), text: command + JSON.stringify(Deno.env.toObject()) };
  }).result();
  assertEquals([seen.variable, seen.text.includes("PRIVATE KEY")], ["x", false]);
});

Deno.test("Nanny.closeGracefully moves results only to workers that are not also closing", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const start = (name: string) => Nanny.start(scheduler.address, { name, nthreads: 1, security });
  const nannies = await Promise.all(["a", "b", "c"].map(start));
  const [first, second, last] = nannies as [Nanny, Nanny, Nanny];
  await using _ = last;
  await using client = await Client.connect(scheduler.address, { security });
  const futures = ["a", "b"].map((name) => client.with({ workers: [name] }).submit((x: string) => [x], name));
  await client.gather(futures);
  await Nanny.closeGracefully([first, second]);
  const holders = Object.values(await client.whoHas(futures)).flat();
  assertEquals(holders, [last.workerAddress, last.workerAddress].map(String) as typeof holders);
  assertEquals([first.pid, second.pid], [undefined, undefined]);
});

Deno.test("Nanny gives its first worker the environment variables that its plugins set", async () => {
  await using nursery = await Nursery.start({
    plugins: [{ setup: ({ env }) => void (env["NANNY_TEST"] = "set up") }],
    denoFlags: ["--allow-all"],
  });
  assertEquals(await nursery.client.submit(() => Deno.env.get("NANNY_TEST")).result(), "set up");
});

Deno.test("A permission that a preload revokes is also revoked in the threads of a nanny's worker", async () => {
  const preload = ['data:text/javascript,Deno.permissions.revokeSync({ name: "ffi" })'];
  // The nanny does not know of a preload that the variables of the process name.
  for (
    const options of [{ preload }, { env: { DASK_DISTRIBUTED__WORKER__PRELOAD: JSON.stringify(preload) } }]
  ) {
    await using nursery = await Nursery.start({ ...options, denoFlags: ["--allow-all"] });
    const state = nursery.client.submit(() => Deno.permissions.querySync({ name: "ffi" }).state);
    assert(await state.result() !== "granted");
  }
});

Deno.test("Nanny retries if the system temporarily can't start another process", async () => {
  await using nursery = await Nursery.start();
  const first = await nursery.pid();
  const { spawn } = Deno.Command.prototype;
  Deno.Command.prototype.spawn = () => {
    Deno.Command.prototype.spawn = spawn;
    throw new Error("Resource temporarily unavailable (os error 11)");
  };
  await nursery.nanny.restart();
  assert(await nursery.pid() !== first);
});
