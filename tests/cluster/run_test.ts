/** Running functions on workers outside of tasks, and querying workers. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { fireAndForget, RunError, TimeoutError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const exists = (path: string) => {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
};

/** Returns when the file is there, and leaves a mark. */
const waitFor = async (gate: string, mark?: string) => {
  for (;;) {
    try {
      Deno.statSync(gate);
      if (mark !== undefined) Deno.writeTextFileSync(mark, "");
      return true;
    } catch {
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }
};

Deno.test("run calls a function on each worker, even a busy one, and reports errors per worker", async () => {
  await using cluster = await sharedCluster();
  const { client, workers } = cluster;
  const folder = await Deno.makeTempDir();
  const busy = client.map(waitFor, [`${folder}/a`, `${folder}/a`, `${folder}/a`]);
  const addresses = workers.map(({ address }) => address as string);
  const results = await client.run(
    async (x: number, bytes: Uint8Array) => await x + bytes.length,
    1,
    new Uint8Array(70_000),
  );
  assertEquals(results as unknown, Object.fromEntries(addresses.map((address) => [address, 70_001])));
  const chosen = await client.with({ workers: ["w1"] }).run(() => "here");
  assertEquals(Object.entries(chosen) as unknown[], [[addresses[1], "here"]]);
  const error = await assertRejects(
    () =>
      client.run((): number => {
        throw new RangeError("too far");
      }),
    RunError,
    "failed on 2 of 2 workers",
  );
  assert(Object.values(error.errors).every((one) => one instanceof RangeError));
  await assertRejects(() => client.with({ workers: ["w7"] }).run(() => 1), Error, "no such worker");
  await Deno.writeTextFile(`${folder}/a`, "");
  await client.gather(busy);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("run times out, and rejects unsupported options", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const endless = () => new Promise(() => {});
  await assertRejects(() => client.with({ timeout: 50 }).run(endless), TimeoutError, "after 50 ms");
  assertEquals(Object.values(await client.with({ timeout: "10m" }).run(() => 1)), [1]);
  await assertRejects(() => client.with({ permissions: "none" }).run(() => 1), TypeError, '"permissions"');
  await assertRejects(() => client.with({ resources: { GPU: 1 } }).run(() => 1), TypeError, '"resources"');
  await assertRejects(() => client.run((x) => x, client.submit(() => 1)), TypeError, "await future.result()");
});

Deno.test("fireAndForget runs a task to completion after its Future is released", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const folder = await Deno.makeTempDir();
  const other = await cluster.connect();
  const future = other.submit(waitFor, `${folder}/gate`, `${folder}/mark`);
  fireAndForget(future);
  await other.close();
  assertEquals(Object.values(await client.processing()).flat(), [future.key]);
  assertStringIncludes(
    Object.values(await client.callStack()).flatMap((stacks) => Object.values(stacks)).flat().join(),
    "waitFor, attempt 1",
  );
  await Deno.writeTextFile(`${folder}/gate`, "");
  await client.submit(waitFor, `${folder}/mark`).result();
  assertEquals(exists(`${folder}/mark`), true);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("Clients can read versions, logs, the task stream and hardware benchmarks", async () => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client, workers } = cluster;
  const { scheduler, workers: ofWorkers, client: own } = await client.getVersions({ check: true });
  assertEquals([scheduler, ...Object.values(ofWorkers)], [own, own, own]);
  const since = new Date(Date.now() - 1000);
  await client.getTaskStream();
  const future = client.submit((x: number) => {
    // deno-lint-ignore no-console
    console.log(`x is ${x}`);
    return x;
  }, 3);
  await future.result();
  const runs = await client.getTaskStream(since);
  assertEquals(runs.map(({ key, status }) => [key, status]), [[future.key, "OK"]]);
  assert(runs.every(({ start, stop }) => start >= since && start <= stop));
  const logs = await client.getWorkerLogs({ workers: ["w0"] });
  assertEquals(Object.keys(logs) as unknown[], [workers[0]?.address]);
  assertStringIncludes(Object.values(logs).flat().join("\n"), "x is 3");
  assertStringIncludes((await client.getSchedulerLogs()).join("\n"), "Scheduler at");
  const { memory, network } = await client.benchmarkHardware();
  assert(Object.values(memory).every((speed) => speed > 0) && (network["1 MiB"] ?? 0) > 0);
});
