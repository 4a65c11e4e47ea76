/** Start-up of roles and clusters that is aborted, or has invalid options. */

import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  Client,
  type ClusterRole,
  Config,
  ConfigError,
  LocalCluster,
  Nanny,
  Scheduler,
  SpecCluster,
  TimeoutError,
  type WaitOptions,
  Worker,
} from "../../mod.ts";
import { freePort } from "../support/network/free_port.ts";

const PLAIN = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

for (const Role of [Worker, Nanny]) {
  Deno.test(`Aborting ${Role.name}.start stops waiting for a plugin, and tears the plugin down`, async () => {
    await using scheduler = await Scheduler.start(PLAIN);
    const end = new AbortController();
    const log: string[] = [];
    const endless = {
      setup: () => new Promise<void>(() => end.abort()),
      teardown: () => void log.push("torn down"),
    };
    const plugins = [endless, { setup: () => void log.push("the next one") }];
    const starting = Role.start(scheduler.address, { nthreads: 1, plugins, signal: end.signal });
    await assertRejects(() => starting, DOMException, "aborted");
    assertEquals(log, ["torn down"]);
  });
}

/** Settings by which a role preloads a module whose setup never ends. Its steps are told as events. */
function endlessSetup(role: string): Config {
  const source = `export const daskSetup = () => new Promise(() => dispatchEvent(new Event("setup")));
    export const daskTeardown = () => void dispatchEvent(new Event("teardown"));`;
  const module = `data:text/javascript,${encodeURIComponent(source)}`;
  return new Config().with({ [`distributed.${role}.preload`]: [module] });
}

const STARTS: Record<string, (address: string, limits: WaitOptions) => Promise<unknown>> = {
  "Scheduler.start": (_address, limits) =>
    Scheduler.start({ ...PLAIN, ...limits, config: endlessSetup("scheduler") }),
  "LocalCluster.start": (_address, limits) =>
    LocalCluster.start({ nWorkers: 0, security: false, ...limits, config: endlessSetup("scheduler") }),
  "Client.connect": (address, limits) =>
    Client.connect(address, { ...limits, config: endlessSetup("client") }),
};

for (const [name, start] of Object.entries(STARTS)) {
  Deno.test(`Aborting ${name} stops waiting for a preload's setup, and tears the preload down`, async () => {
    await using scheduler = await Scheduler.start(PLAIN);
    const end = new AbortController();
    let isTornDown = false;
    addEventListener("setup", () => end.abort(), { once: true });
    addEventListener("teardown", () => isTornDown = true, { once: true });
    await assertRejects(() => start(scheduler.address, { signal: end.signal }), DOMException, "aborted");
    assert(isTornDown);
  });
}

Deno.test("The timeout of LocalCluster.start also applies to a preload's setup", async () => {
  const options = { nWorkers: 0, security: false, timeout: 100, config: endlessSetup("scheduler") } as const;
  await assertRejects(() => LocalCluster.start(options), TimeoutError);
});

Deno.test("Aborting Worker.start stops waiting for a preload module to load", async () => {
  const end = new AbortController();
  addEventListener("preloading", () => end.abort(), { once: true });
  const source = `dispatchEvent(new Event("preloading"));
    await new Promise((go) => addEventListener("go on", go, { once: true }));`;
  const options = { preload: [`data:text/javascript,${encodeURIComponent(source)}`], signal: end.signal };
  await assertRejects(() => Worker.start("tcp://127.0.0.1:9", options), DOMException, "aborted");
  dispatchEvent(new Event("go on"));
});

Deno.test("A port in a nanny's host option is used as its worker's port", async () => {
  await using scheduler = await Scheduler.start(PLAIN);
  const host = `127.0.0.1:${freePort()}`;
  await using nanny = await Nanny.start(scheduler.address, { nthreads: 1, host });
  assertEquals(nanny.workerAddress, `tcp://${host}`);
});

Deno.test("An invalid option fails start-up, and the error names the option", async () => {
  await using scheduler = await Scheduler.start(PLAIN);
  const { address } = scheduler;
  await assertRejects(
    () => Nanny.start("tcp://127.0.0.1:9", { hangTimeout: 100 }),
    RangeError,
    '"hangTimeout"',
  );
  const localDirectory = `${import.meta.filename}/folder`;
  await assertRejects(() => Worker.start(address, { localDirectory }), Error, `"${localDirectory}"`);
  await assertRejects(() => Worker.start(address, { schedulerSni: "dask" }), TypeError, '"schedulerSni"');
  const dashboardAddress = address.replace("tcp://", "");
  await assertRejects(() => Scheduler.start({ ...PLAIN, dashboardAddress }), Error, dashboardAddress);
  const none = { nWorkers: 0, security: false } as const;
  await assertRejects(() => LocalCluster.start({ ...none, taskPermissions: "none" }), Error, "processes");
  for (
    const [key, value, start] of [
      [
        "distributed.deploy.lost-worker-timeout",
        "bogus",
        (config) => LocalCluster.start({ ...none, config }),
      ],
      ["distributed.client.heartbeat", 0, (config) => Client.connect(address, { config })],
    ] satisfies [string, unknown, (config: Config) => Promise<unknown>][]
  ) await assertRejects(() => start(new Config().with({ [key]: value })), ConfigError, key);
});

Deno.test("A LocalCluster ignores a contact address that was configured for another cluster", async () => {
  const config = new Config().with({ "distributed.scheduler.contact-address": "tcp://192.0.2.1:8786" });
  await using cluster = await LocalCluster.start({ nWorkers: 0, security: false, config });
  assert(cluster.schedulerAddress.startsWith("tcp://127.0.0.1:"), cluster.schedulerAddress);
  assertThrows(() => cluster.adapt({ minimum: 10_000 }), RangeError, 'set "maximum"');
});

Deno.test("Cluster.scale honours its timeout and signal while queued behind another call, which is not affected", async () => {
  const queued = Promise.withResolvers<void>();
  await using cluster = await SpecCluster.start({
    scheduler: () => Scheduler.start(PLAIN),
    worker: (address, { name }) => queued.promise.then(() => Worker.start(address, { name, nthreads: 1 })),
  });
  const first = cluster.scale(1);
  await assertRejects(() => cluster.scale(0, { timeout: 1 }), TimeoutError);
  await assertRejects(() => cluster.scale(0, { signal: AbortSignal.abort() }), DOMException);
  const last = cluster.scale(2);
  queued.resolve();
  await Promise.all([first, last]);
  assertEquals(cluster.workers.size, 2);
});

Deno.test("SpecCluster's error names a factory function that does not return a role", async () => {
  const nothing = () => Promise.resolve(undefined as unknown as ClusterRole);
  await assertRejects(() => SpecCluster.start({ scheduler: nothing }), TypeError, "starts the scheduler");
  const options = { scheduler: () => Scheduler.start(PLAIN), workers: { bob: nothing } };
  await assertRejects(() => SpecCluster.start(options), Error, 'starts the worker "bob"');
});
