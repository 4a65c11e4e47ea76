/** Client settings that affect how the whole cluster is used. */

import { assertEquals } from "@std/assert";
import { Client, type ClientOptions, Config, Scheduler, Worker } from "../../mod.ts";

const OPTIONS = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

Deno.test("Client.connect: directToWorkers controls whether values go through the scheduler", async () => {
  await using scheduler = await Scheduler.start(OPTIONS);
  await using worker = await Worker.start(scheduler.address, { nthreads: 1 });
  /** Whether a client linked to the worker to fetch a value, and to give one. */
  const links = async (options: ClientOptions) => {
    await using client = await Client.connect(scheduler.address, options);
    const isLinked = async () => (await client.links()).some(({ peer }) => peer === worker.address);
    const value = await client.with({ pure: false }).submit(() => new Uint8Array(1_000_000)).result();
    assertEquals(value.length, 1_000_000);
    const hasFetched = await isLinked();
    await using other = await Client.connect(scheduler.address, options);
    const given = await other.scatter(new Uint8Array(500_000), { hash: false });
    const hasGiven = (await other.links()).some(({ peer }) => peer === worker.address);
    assertEquals(given.status, "finished");
    return [hasFetched, hasGiven];
  };
  /** The same with more tries: a client asks the scheduler if the machine stalls while it dials a worker. */
  const directLinks = async (options: ClientOptions) => {
    for (let tries = 1;; tries++) {
      const found = await links(options);
      if (!found.includes(false) || tries === 3) return found;
    }
  };
  const config = new Config().with({ "distributed.client.direct-to-workers": false });
  assertEquals(await directLinks({}), [true, true]);
  assertEquals(await links({ directToWorkers: false }), [false, false]);
  assertEquals(await links({ config }), [false, false]);
  assertEquals(await directLinks({ config, directToWorkers: true }), [true, true]);
});

Deno.test("Client.connect loads the configured preload modules, and tears them down on close", async () => {
  const seen: unknown[] = [];
  Object.assign(globalThis, { preloadedClients: seen });
  const module = `data:text/javascript,${
    encodeURIComponent(`
      export const daskSetup = async (client, argv) => {
        preloadedClients.push(await client.submit((x) => x + 1, 1).result(), ...argv);
      };
      export const daskTeardown = async (client) => {
        preloadedClients.push(await client.submit((x) => x + 1, 2).result());
      };`)
  }`;
  const config = new Config().with({ "distributed.client": { preload: [module], "preload-argv": ["a"] } });
  await using scheduler = await Scheduler.start(OPTIONS);
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  const client = await Client.connect(scheduler.address, { config });
  assertEquals(seen, [2, "a"]);
  await client.close();
  assertEquals(seen, [2, "a", 3]);
});
