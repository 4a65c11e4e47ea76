/** How long a scheduler with a journal keeps the session of a client whose connection broke. */

import { assertEquals } from "@std/assert";
import { Client, type ClientOptions, Config, Scheduler } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

/** Breaks a client's connection. Returns the seconds for which the scheduler keeps its session. */
async function secondsKept(options: ClientOptions, settings: Record<string, string> = {}): Promise<number> {
  using log = new LogWatch();
  using folder = new Folder();
  const [journal, config] = [folder.file("journal", ""), new Config().with(settings)];
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, journal, config });
  await using proxy = new TcpProxy(scheduler.address);
  await using _client = await Client.connect(proxy.address, options);
  proxy.cut();
  const line = await log.line(/results are kept for/);
  await log.line(/Reconnected/);
  return Number(/kept for (\d+) s/.exec(line)?.[1]);
}

Deno.test("Scheduler with a journal keeps a session for as long as its client tries to reconnect", async () => {
  assertEquals(await secondsKept({}), 300);
  assertEquals(await secondsKept({ reconnect: "20 minutes" }), 1200);
  assertEquals(await secondsKept({ reconnect: "25s" }), 25);
});

Deno.test("Scheduler with a journal keeps no session longer than a client-ttl that is set", async () => {
  assertEquals(await secondsKept({}, { "distributed.scheduler.client-ttl": "40s" }), 40);
});
