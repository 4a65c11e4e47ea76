import { assertEquals, assertMatch } from "@std/assert";
import { Client, delayed, loadConfig, LocalCluster } from "../../mod.ts";
import { captureLog, LogWatch } from "../support/logs.ts";

Deno.test("Arguments above the configured size limit cause one warning per function", async () => {
  const config = (await loadConfig()).with({ "distributed.admin.large-graph-warning-threshold": "1 kB" });
  await using cluster = await LocalCluster.start({ nWorkers: 1, protocol: "inproc" });
  await using client = await Client.connect(cluster.schedulerAddress, { config });
  const size = (bytes: Uint8Array) => bytes.length;
  assertEquals(captureLog(() => client.submit(size, new Uint8Array(500)).release()), []);
  const [line = "", ...others] = captureLog(() => {
    for (const length of [2000, 2001]) client.submit(size, new Uint8Array(length)).release();
  });
  assertMatch(line, /WARNING - Arguments of "size" have 2.* KiB, .* client\.scatter/);
  assertEquals(others, []);
});

const size = (value: Uint8Array | string, _index: number) => value.length;
const INDICES = Array.from({ length: 60 }, (_, i) => i);

/** Returns the warnings of what `act` submits, with a limit of 100 kB. */
async function warningsOf(act: (client: Client) => unknown): Promise<string[]> {
  const config = loadConfig().with({ "distributed.admin.large-graph-warning-threshold": "100 kB" });
  await using cluster = await LocalCluster.start({ nWorkers: 0, protocol: "inproc" });
  await using client = await Client.connect(cluster.schedulerAddress, { config });
  using log = new LogWatch();
  await act(client);
  await client.close({ cancel: true });
  return log.lines.filter((line) => line.includes("distributed.client - WARNING"));
}

Deno.test("Arguments that are large only in total cause one warning, however they are submitted", async () => {
  const bytes = new Uint8Array(50_000);
  const ways: readonly ((client: Client) => unknown)[] = [
    (client) => client.map(size, INDICES.map(() => bytes), INDICES),
    (client) => client.map(size, INDICES.map(() => "x".repeat(5000)), INDICES),
    (client) => INDICES.map((i) => client.with({ priority: i }).submit(size, bytes, i)),
    (client) => client.compute(INDICES.map((i) => delayed(size)(bytes, i))),
    (client) => INDICES.map((i) => client.python("operator:getitem")(bytes, i)),
  ];
  for (const way of ways) {
    const [line = "", ...others] = await warningsOf(way);
    assertMatch(line, /submitted together.* more than 97.* KiB of arguments.* client\.scatter/, String(way));
    assertEquals(others, []);
  }
});

Deno.test("Argument sizes are not summed for the warning if they are small, or if tasks are submitted one by one", async () => {
  const many = Array.from({ length: 2000 }, (_, i) => i);
  assertEquals(await warningsOf((client) => client.map(size, many.map(() => "x".repeat(100)), many)), []);
  const oneByOne = async (client: Client) => {
    for (const i of [1, 2, 3]) await client.submit(size, new Uint8Array(50_000), i).cancel();
  };
  assertEquals(await warningsOf(oneByOne), []);
});
