/** The names and lines under which the scheduler shows functions. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { from } from "../../bag.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { closure, delayed, Scheduler, type Security, wait } from "../../mod.ts";
import type { JobRecord } from "../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { startCluster, type TestCluster } from "../support/clusters/cluster.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";

const LINES = Deno.readTextFileSync(new URL(import.meta.url)).split("\n");

/** Returns the number of the line of this file that ends with a comment. */
const lineOf = (comment: string): number => LINES.findIndex((line) => line.endsWith(`// ${comment}`)) + 1;
const at = (comment: string): string => `function_names_test.ts:${lineOf(comment)}`;

async function jobOf(
  { scheduler, security }: Pick<TestCluster, "scheduler" | "security">,
): Promise<JobRecord> {
  await using pool = new ConnectionPool(await loadCommOptions(security as Security, "client"));
  return await pool.call(scheduler.address, SCHEDULER_OPERATIONS.get_job, { job: "named" });
}

async function countsOf(cluster: TestCluster): Promise<Record<string, number>> {
  return Object.fromEntries((await jobOf(cluster)).functions.map(({ name, done }) => [name, done]));
}

const nap = (city: string) => city.length;
const enrich = (x: number) => x + 1;

Deno.test("Inline functions are shown by file and line, and a task's own key is no function", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const client = await cluster.connect({ name: "named" });
  const factor = 3;
  const pair = [(x: number) => x + 10, (x: number) => x + 20];
  const futures = [
    ...client.map((x: number) => x + 2, [1, 2, 3]), // first
    client.submit((x: number) => x * factor, 1), // captures
    client.submit(closure({ factor }, (x: number) => x / factor), 1), // closure
    ...pair.map((fn) => client.submit(fn, 1)), // pair
    ...["Oslo.jpg", "Lima.jpg"].map((key) => client.with({ key }).submit(nap, key)),
    ...client.with({ key: "download" }).map(nap, ["a", "b", "c", "d"]),
  ];
  await wait(futures);
  assertMatch(futures[0]?.key ?? "", /^lambda-[0-9a-f]{32}$/);
  assertEquals(await countsOf(cluster), {
    [at("first")]: 3,
    [at("captures")]: 1,
    [at("closure")]: 1,
    [at("pair")]: 1,
    [`${at("pair")} #2`]: 1,
    nap: 2,
    download: 4,
  });
});

Deno.test("Fused tasks and the tasks of a Bag are shown by their steps, also with a cache", async () => {
  for (const isCached of [false, true]) {
    using folder = new Folder();
    using _logs = new LogWatch();
    await using cluster = await startCluster({ nWorkers: 1 });
    const client = (await cluster.connect({ name: "named" })).with(
      isCached ? { pure: true, cache: folder.path } : {},
    );
    const rows = from(client, [1, 2, 3, 4], { partitions: 2 }).map(enrich);
    const odd = rows.filter((x) => x % 2 === 1); // filter
    await odd.groupBy((x) => x % 3).toArray();
    const expected = [`from → enrich → ${at("filter")} → groupBy`, "groupBy → rows"];
    if (!isCached) {
      await client.compute(delayed(enrich)(delayed(nap)("Oslo")), { fuse: true }).result();
      expected.push("nap → enrich");
    }
    assertEquals(Object.keys(await countsOf(cluster)).sort(), expected.sort());
  }
});

Deno.test("A job's failure has the file and line, also after its program has left and a restart", async () => {
  using folder = new Folder();
  using _logs = new LogWatch();
  const journal = `${folder.path}/journal`;
  await using cluster = await startCluster({ nWorkers: 1, scheduler: { journal } });
  const client = await cluster.connect({ name: "named" });
  await client.submit((row: number) => { // failing
    type Unused = { readonly row: number };

    throw new RangeError(`bad row ${row satisfies Unused["row"]}`); // throws
  }, 7).exception();
  await client.close();
  await cluster.scheduler.close();
  const security = cluster.security as Security;
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, journal });
  const { failures: [failure] } = await jobOf({ scheduler, security });
  assertEquals(failure?.function, at("failing"));
  assertStringIncludes(failure?.error ?? "", `at lambda (${import.meta.url}:${lineOf("throws")}:11)`);
});
