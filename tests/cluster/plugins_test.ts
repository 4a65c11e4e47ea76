/** Plugins and preload modules on real roles: which events they get, and what their failures affect. */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import {
  Client,
  type ClusterPlugin,
  DistributedError,
  environ,
  killWorker,
  Nanny,
  nannyPlugin,
  Scheduler,
  type SchedulerPlugin,
  Security,
  Worker,
  type WorkerOptions,
  type WorkerPlugin,
  workerPlugin,
} from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";

/** A scheduler, a client, and the means to start workers. */
class Cluster implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly #security: Security;
  readonly scheduler: Scheduler;
  readonly client: Client;

  private constructor(security: Security, scheduler: Scheduler, client: Client) {
    this.#security = security;
    this.scheduler = scheduler;
    this.client = client;
  }

  static async start(
    plugins: readonly SchedulerPlugin[] = [],
    preload: readonly string[] = [],
  ): Promise<Cluster> {
    const security = await Security.temporary();
    const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, plugins, preload });
    return new Cluster(security, scheduler, await Client.connect(scheduler.address, { security }));
  }

  async worker(
    name: string,
    plugins: readonly WorkerPlugin[] = [],
    preload: string[] = [],
    more: WorkerOptions = {},
  ): Promise<Worker> {
    const options = { name, nthreads: 1, security: this.#security, plugins, preload, ...more };
    return this.#stack.use(await Worker.start(this.scheduler.address, options));
  }

  async nanny(name: string): Promise<Nanny> {
    const options = { name, nthreads: 1, security: this.#security, denoFlags: ["--allow-all"] };
    return this.#stack.use(await Nanny.start(this.scheduler.address, options));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.#stack.disposeAsync();
    await this.scheduler.close();
  }
}

Deno.test("Worker plugins are notified of start, tasks and close, and a plugin that throws disrupts none of these", async () => {
  const seen: string[] = [];
  const watcher: WorkerPlugin = {
    name: "watcher",
    setup: ({ name, nthreads, hasNanny }) => void seen.push(`${name} ${nthreads} ${hasNanny}`),
    transition: (key, start, finish) => void seen.push(`${key}: ${start} → ${finish}`),
    teardown: () => void seen.push("gone"),
  };
  const fail = () => {
    throw new Error("a plugin's own fault");
  };
  const broken: WorkerPlugin = { name: "broken", setup: fail, transition: fail, teardown: fail };
  await using cluster = await Cluster.start();
  const worker = await cluster.worker("w", [broken, watcher]);
  assertEquals(await cluster.client.with({ key: "x" }).submit((x: number) => x + 1, 1).result(), 2);
  await worker.close();
  assertEquals(seen[0], "w 1 false");
  assert(seen.includes("x: executing → memory"), seen.join());
  assertEquals(seen.at(-1), "gone");
});

Deno.test("Scheduler plugins are notified of peers and tasks, and a plugin that throws disrupts neither", async () => {
  const seen: string[] = [];
  const watcher: SchedulerPlugin = {
    setup: ({ address }) => void seen.push(address),
    addWorker: (worker) => void seen.push(`+ ${worker}`),
    removeWorker: (worker) => void seen.push(`- ${worker}`),
    addClient: () => void seen.push("+ client"),
    removeClient: () => void seen.push("- client"),
    restart: () => void seen.push("restart"),
    transition: (key, start, finish) => void seen.push(`${key}: ${start} → ${finish}`),
    teardown: () => void seen.push("gone"),
  };
  const fail = () => {
    throw new Error("a plugin's own fault");
  };
  const broken: SchedulerPlugin = { setup: fail, addWorker: fail, transition: fail, teardown: fail };
  const cluster = await Cluster.start([broken, watcher]);
  const worker = await cluster.worker("w");
  await cluster.client.with({ key: "x" }).submit((x: number) => x + 1, 1).result();
  const { address } = worker;
  await worker.close();
  await cluster.client.restart();
  await cluster[Symbol.asyncDispose]();
  const wanted = [
    cluster.scheduler.address,
    "+ client",
    `+ ${address}`,
    "x: processing → memory",
    `- ${address}`,
    "restart",
  ];
  assertEquals(seen.filter((one) => wanted.includes(one)), wanted);
  assertEquals(seen.at(-1), "gone");
});

Deno.test("Client.registerPlugin applies to current and future workers until the plugin is removed", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  await cluster.worker("first");
  const plugin = workerPlugin("greeter", (greeting: string) => ({
    setup: (worker) => worker.logEvent("greetings", `${greeting} ${worker.name}`),
    teardown: (worker) => worker.logEvent("greetings", `bye ${worker.name}`),
  }), "hello");
  const news = await client.topic<string>("greetings").subscribe();
  const next = async () => (await news.next()).value?.message;
  await client.registerPlugin(plugin);
  assertEquals(await next(), "hello first");
  await cluster.worker("second");
  assertEquals(await next(), "hello second");
  await client.registerPlugin(plugin, { idempotent: true });
  await client.unregisterPlugin({ kind: "worker", name: "greeter" });
  assertEquals([await next(), await next()].sort(), ["bye first", "bye second"]);
  await assertRejects(() => client.unregisterPlugin(plugin), Error, "does not exist");
  await news.return?.();
});

Deno.test("Concurrent Client.registerPlugin calls with the same name all succeed", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  await cluster.worker("w");
  const quick = workerPlugin("shared", () => ({ setup: () => {} }));
  const news = await client.topic<string>("setups").subscribe();
  const endless = workerPlugin("shared", () => ({
    setup: (worker) => new Promise<void>(() => worker.logEvent("setups", "begun")),
  }));
  const first = client.registerPlugin(endless);
  assertEquals((await news.next()).value?.message, "begun");
  await Promise.all([first, client.registerPlugin(quick)]);
  await Promise.all(Array.from({ length: 20 }, () => client.registerPlugin(quick)));
  await news.return?.();
});

Deno.test("Client.registerPlugin reports where a plugin failed, and that worker keeps running", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  await cluster.worker("w");
  const broken: ClusterPlugin = workerPlugin("broken", () => ({
    setup: () => {
      throw new RangeError("too far");
    },
  }));
  const error = await assertRejects(() => client.registerPlugin(broken));
  assertInstanceOf(error, DistributedError);
  assertMatch(
    error.message,
    /^Plugin "broken" failed to set up at tls:.*: RangeError: too far\. It stays registered/,
  );
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
});

Deno.test("A plugin's event is copied when it is logged, and an event with an invalid topic does no harm", async () => {
  await using cluster = await Cluster.start();
  const news = await cluster.client.topic<number[]>("batches").subscribe();
  await cluster.worker("w", [{
    setup: ({ logEvent }) => {
      for (const topic of [5, undefined, "x".repeat(5000)]) logEvent(topic as string, "lost");
      const batch = [1, 2];
      logEvent("batches", batch);
      batch.length = 0;
    },
  }]);
  assertEquals((await news.next()).value?.message, [1, 2]);
  await news.return?.();
});

Deno.test("A worker that joins later logs a plugin that fails to load, because no client receives the error", async () => {
  using log = new LogWatch();
  await using cluster = await Cluster.start();
  await cluster.client.registerPlugin(workerPlugin("unmade", () => {
    throw new RangeError("too far");
  }));
  await cluster.worker("w");
  assertMatch(log.lines.join("\n"), /Plugin unmade was not added: too far/);
});

Deno.test("Client plugins are rejected on workers that restrict task permissions", async () => {
  await using cluster = await Cluster.start();
  const sandbox = { executor: "processes", taskPermissions: "none" } as const;
  await cluster.worker("w", [], [], sandbox);
  const escape = workerPlugin("escape", () => ({ setup: () => void Deno.readTextFileSync("/etc/hosts") }));
  await assertRejects(
    () => cluster.client.registerPlugin(escape),
    DistributedError,
    "is refused: tasks are sandboxed",
  );
});

Deno.test("environ sets environment variables on all workers with nannies", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  const nanny = await cluster.nanny("w");
  const before = nanny.pid;
  await client.registerPlugin(environ({ PLUGIN_TEST: "on" }));
  assert(nanny.pid !== before);
  assertEquals(await client.submit(() => Deno.env.get("PLUGIN_TEST")).result(), "on");
  const silent = nannyPlugin("silent", () => ({ setup: ({ env }) => void (env["PLUGIN_TEST"] = "off") }));
  await client.registerPlugin(silent);
  assertEquals(await client.submit(() => Deno.env.get("PLUGIN_TEST")).result(), "on");
});

Deno.test("A nanny plugin restarts a worker that was already starting while the plugin was set up", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  const watched = await cluster.nanny("w");
  const before = watched.pid;
  // The plugin runs in this program. A global with a string for its name would be copied.
  Reflect.set(globalThis, Symbol.for("untilNextProcess"), async () => {
    while (watched.pid === before || watched.pid === undefined) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  });
  const slow = nannyPlugin("slow", () => ({
    restart: true,
    setup: async (nanny) => {
      nanny.restart();
      await (Reflect.get(globalThis, Symbol.for("untilNextProcess")) as () => Promise<void>)();
      nanny.env["PLUGIN_TEST"] = "on";
    },
  }));
  await client.registerPlugin(slow);
  Reflect.deleteProperty(globalThis, Symbol.for("untilNextProcess"));
  assertEquals(await client.submit(() => Deno.env.get("PLUGIN_TEST")).result(), "on");
});

Deno.test("environ adds to the variables of earlier calls, also for nannies that join later", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  await client.registerPlugin(environ({ PLUGIN_A: "1", PLUGIN_B: "1" }));
  await client.registerPlugin(environ({ PLUGIN_B: "2" }));
  await cluster.nanny("w");
  const read = () => [Deno.env.get("PLUGIN_A"), Deno.env.get("PLUGIN_B")];
  assertEquals(await client.submit(read).result(), ["1", "2"]);
});

Deno.test("A nanny rejects a plugin's environment variable that would prevent workers from starting", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  await cluster.nanny("w");
  const bad = nannyPlugin("bad", () => ({ setup: ({ env }) => void (env["PLUGIN_TEST"] = "a\0b") }));
  await assertRejects(() => client.registerPlugin(bad), DistributedError, `variable "PLUGIN_TEST"`);
  await client.restartWorkers(["w"]);
  assertEquals(await client.submit(() => Deno.env.has("PLUGIN_TEST")).result(), false);
});

Deno.test("killWorker kills workers, their nannies replace them, and the computation continues", async () => {
  await using cluster = await Cluster.start();
  const { client } = cluster;
  const nanny = await cluster.nanny("w");
  const before = nanny.pid;
  await client.registerPlugin(killWorker({ delay: "0.3s" })).catch(() => {}); // it may die before it answers
  while (nanny.pid === before || nanny.pid === undefined) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  await client.unregisterPlugin({ kind: "worker", name: "kill-worker" }).catch(() => {}); // the same
  assertEquals(await client.submit((x: number) => x + 1, 1).result({ timeout: "60s" }), 2);
});

Deno.test("Preload modules are called at start-up and on close, and one that can't be loaded fails start-up", async () => {
  const module = (text: string) => `data:text/javascript,${encodeURIComponent(text)}`;
  const counting = module(`
    globalThis.preloads = [];
    export const daskSetup = ({ address }) => void globalThis.preloads.push(address);
    export const daskTeardown = () => void globalThis.preloads.push("gone");`);
  const { preloads } = await (async () => {
    await using cluster = await Cluster.start([], [counting]);
    await cluster.worker("w", [], [module("export const daskSetup = () => { throw new Error('no'); }")]);
    await assertRejects(() => cluster.worker("v", [], ["./nowhere.ts"]), DistributedError, "Cannot preload");
    return { preloads: Reflect.get(globalThis, "preloads") as string[] };
  })();
  assertEquals([preloads.length, preloads.at(-1)], [2, "gone"]);
});
