import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { startCluster } from "../../tests/support/clusters/cluster.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { fetchDump, placeIn, readDump, storyIn } from "./dump.ts";
import { explanationFrom } from "./explain.ts";
import { asciiJson } from "../program/json.ts";
import { statusText } from "./status.ts";
import type { CommandTarget } from "./subcommand.ts";

Deno.test("status, story and explain work from a dump after the cluster is gone", async () => {
  const path = await Deno.makeTempFile({ suffix: ".json" });
  const keys: Record<string, Key> = {};
  {
    await using cluster = await startCluster({ nWorkers: 1 });
    const { client, scheduler, security } = cluster;
    const done = client.submit(() => 1);
    await done.result();
    const needsGpu = client.with({ resources: { GPU: 1 } }).submit(() => 2);
    const later = client.submit((x: number) => x, needsGpu);
    await client.schedulerInfo();
    Object.assign(keys, { done: done.key, needsGpu: needsGpu.key, later: later.key });
    const commOptions = await loadCommOptions(security, "client");
    const address = scheduler.address as CommandTarget["address"];
    await Deno.writeTextFile(path, asciiJson(await fetchDump({ address, commOptions, timeoutMs: 60_000 })));
  }
  const { done, needsGpu, later } = keys as Record<"done" | "needsGpu" | "later", Key>;
  const dump = await readDump(path);
  assertMatch(statusText(dump.status), /^Workers {4}1, with 1 thread$/m);
  assertEquals(storyIn(dump, done).map(([, from, to]) => `${from} ${to}`).at(-1), "processing memory");
  const [first] = storyIn(dump, done);
  assertEquals(storyIn(dump, first?.[4] ?? "").map(([key]) => key).includes(done), true);
  assertEquals(placeIn(dump, done), { state: "memory", holders: Object.keys(dump.status.identity.workers) });
  assertMatch(explanationFrom(dump, needsGpu), /no worker has the resources[^]*^w0 \(tls:\S+\) +lacks/m);
  assertMatch(explanationFrom(dump, later), /it needs 1 result[^]*no worker has the resources/);
  assertMatch(explanationFrom(dump, done), /^\S+ was in state "memory", on w0 \(tls:\S+\);/);
  assertEquals(explanationFrom(dump, done.slice(0, -1)), explanationFrom(dump, done));
  assertThrows(() => explanationFrom(dump, "typo"), Error, 'There is no task "typo"');
  await Deno.writeTextFile(path, "{}");
  await assertRejects(() => readDump(path), TypeError, "is not a cluster dump");
  await Deno.remove(path);
});

Deno.test("A dump can omit tasks, and the dump command does so if there are too many", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client, scheduler, security } = cluster;
  const futures = client.with({ resources: { GPU: 1 } }).map((x: number) => x, Array(500).keys());
  await client.explain(futures[499] ?? "");
  const fieldsOf = (state: unknown) => ["tasks", "workers"].filter((name) => name in Object(state).scheduler);
  assertEquals(fieldsOf(await client.dumpClusterState()), ["tasks", "workers"]);
  assertEquals(fieldsOf(await client.dumpClusterState({ exclude: ["tasks"] })), ["workers"]);
  const commOptions = { ...await loadCommOptions(security, "client"), limits: { messageValues: 20_000 } };
  using log = new LogWatch();
  const dump = await fetchDump({ address: scheduler.address as Address, commOptions, timeoutMs: 60_000 });
  assertEquals(fieldsOf(dump.state), ["workers"]);
  assertThrows(() => explanationFrom(dump, futures[0]?.key ?? ""), Error, "This dump omits the tasks");
  assertMatch(log.lines.join("\n"), /The dump omits the tasks.*distributed\.comm\.limits\.message-values/);
});
