/** Options that programs give to the wrong call, and those of a local cluster in `Client.connect`. */

import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { CLIENT_OPTIONS } from "../../client/options/client_options.ts";
import { OF_CLIENTS, OF_LOCAL_CLUSTERS, OF_TASKS } from "../../runtime/options/option_homes.ts";
import { LOCAL_CLUSTER_OPTIONS } from "../../launcher/options.ts";
import { Client, LocalCluster } from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";

const same = (x: number) => x;

Deno.test("Client.connect without an address takes the options of LocalCluster", async () => {
  const options = { nWorkers: 3, tasksPerThread: 4, protocol: "inproc", resources: { GPU: 1 } } as const;
  await using client = await Client.connect(undefined, options);
  assertEquals(Object.values(await client.nthreads()), [4, 4, 4]);
  assertEquals(await client.with({ resources: { GPU: 1 } }).submit(same, 1).result(), 1);
  await assertRejects(
    () => Client.connect(undefined, { nWorkers: -1 }),
    RangeError,
    '"nWorkers" of Client.connect',
  );
  await assertRejects(
    () => Client.connect(client.schedulerAddress, { nWorkers: 1 }),
    TypeError,
    "is for the LocalCluster that it starts without an address",
  );
});

Deno.test("The error for a known option in the wrong place names the right one", async () => {
  await assertRejects(
    () => Client.connect(undefined, { cache: "x" } as never),
    TypeError,
    "client.with({ cache })",
  );
  await assertRejects(
    () => LocalCluster.start({ reconnect: 0 } as never),
    TypeError,
    "Client.connect(address, {",
  );
  await using client = await Client.connect(undefined, { nWorkers: 1, protocol: "inproc" });
  assertThrows(
    () => client.map((x: number, y: number) => x + y, [1], { retries: 3 } as never),
    TypeError,
    "client.with({ retries }).map",
  );
  assertThrows(
    () => client.with({ tasksPerThread: 3 } as never),
    TypeError,
    "LocalCluster.start({ tasksPerThread })",
  );
  await assertRejects(
    () => client.gather([], { retries: 3 } as never),
    TypeError,
    "client.with({ retries })",
  );

  const known = /known: ([^)]*)/.exec(
    assertThrows(() => client.with({ "?": 1 } as never), TypeError).message,
  );
  assertEquals([...OF_TASKS, "timeout", "signal"].sort(), known?.[1]?.split(", ").sort());
  const [ofClient, ofCluster] = [CLIENT_OPTIONS, LOCAL_CLUSTER_OPTIONS].map((all) =>
    new Set(Object.keys(all))
  );
  assertEquals(new Set(OF_LOCAL_CLUSTERS), ofCluster?.difference(ofClient ?? new Set()));
  assertEquals(new Set([...OF_CLIENTS, "name"]), ofClient?.difference(ofCluster ?? new Set()));
});

Deno.test("A concurrency that the workers can't reach gets one warning", async () => {
  await using client = await Client.connect(undefined, { nWorkers: 2, protocol: "inproc" });
  using log = new LogWatch();
  const warnings = () => log.lines.filter((line) => line.includes("concurrency"));
  await client.gather(client.with({ concurrency: 2 }).map(same, [1, 2, 3, 4]));
  assertEquals(warnings(), []);
  for (const _ of [1, 2]) await client.gather(client.with({ concurrency: 20 }).map(same, [1, 2, 3, 4]));
  assertEquals(warnings().length, 1);
  assertMatch(warnings().join(), /is 20, but the workers run at most 2 at once.*tasksPerThread/);
});
