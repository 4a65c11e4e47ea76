/**
 * Tables on workers that are short of memory, are killed, or have their tasks cancelled; and with a cache.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { from } from "../../../bag.ts";
import type { Submitter } from "../../../mod.ts";
import { fromBag, readCsv, sql } from "../../../table.ts";
import { startCluster } from "../../support/clusters/cluster.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { pollUntil } from "../../support/poll.ts";
import { joinSides, scratchFiles, writeSides } from "../../support/table/large_join.ts";
import { openReference } from "../../support/table/reference.ts";

const isOfTable = (path: string) => /file_\d+|duckdb/.test(path);

Deno.test("Table.join is right if it exceeds the workers' memory, and one of them is killed", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  using folder = new Folder();
  const [data, scratch] = [`${folder.path}/data`, `${folder.path}/scratch`];
  const rows = await writeSides(data, 1.5 * 2 ** 30);
  await using cluster = await startCluster({ nWorkers: 0 });
  const options = { memoryLimit: "700MiB", localDirectory: scratch };
  await Promise.all([cluster.addNanny(options), cluster.addNanny(options)]);
  await joinSides(cluster.client, data, rows);
  assertEquals(scratchFiles(scratch).filter(isOfTable), []);
});

Deno.test("A Table keeps DuckDB within its worker's share", async (t) => {
  using folder = new Folder();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addNanny({ memoryLimit: "800MiB", nthreads: 2, localDirectory: folder.path });
  const { client } = cluster;
  const numbers = (count: number) =>
    fromBag(from(client, Array.from({ length: count / 1000 }, (_, i) => ({ i })), { partitions: 1 }), {
      i: "bigint",
    })
      .select({ n: "unnest(range(i * 1000, i * 1000 + 1000))" });

  await t.step("by spilling", async () => {
    assertEquals(await numbers(4e6).select({ text: "md5(n::varchar)" }).distinct().count(), 4e6);
    assertEquals(scratchFiles(folder.path).filter(isOfTable), []);
  });

  await t.step("and keeps the order of a sort in each folder meanwhile", async () => {
    using output = new Folder();
    await numbers(1e6).withColumns({ text: "md5(n::varchar).repeat(3)", k: "n % 120" })
      .sort({ n: "desc" }, { partitions: 1 }).writeParquet(output.path, { partitionBy: ["k"] });
    using reference = await openReference();
    const found = await reference.rows(
      `select count(*) as rows, count_if(n = 999999 - (999999 - k) % 120 - 120 * file_row_number) as placed
        from '${output.path}/*/*.parquet'`,
    );
    assertEquals(found, [{ rows: 1000000n, placed: 1000000n }]);
  });

  await t.step("or by failing the job, and not the worker", async () => {
    const list = numbers(3e7).aggregate([], { all: "len(list(n))" });
    const error = await assertRejects(
      () => list.toArray(),
      RangeError,
      "DuckDB gets 100.0 MiB in each thread",
    );
    assertEquals((error as { code?: string }).code, "INPUTS_TOO_LARGE");
    assertEquals(await numbers(1000).count(), 1000);
  });
});

Deno.test("Cancelling a Table's job interrupts its query, and keeps the thread", async () => {
  using folder = new Folder();
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ localDirectory: `${folder.path}/scratch` });
  const { client } = cluster;
  const threadId = () =>
    client.submit(() =>
      Reflect.get(globalThis, "mark") ?? (Reflect.set(globalThis, "mark", Math.random()), undefined)
    ).result();
  await threadId();
  const [before, begun] = [await threadId(), `${folder.path}/begun`];
  const endless = fromBag(from(client, [{ i: 1 }]), { i: "int32" })
    .derive("size", "int32", [], () => (Deno.writeTextFileSync(begun, ""), 100_000))
    .select({ a: "unnest(range(size))" }).select({ b: "unnest(range(a))" }).select({ c: "unnest(range(b))" });
  const stop = new AbortController();
  const rejected = assertRejects(() =>
    endless.aggregate([], { sum: "sum(c)" }).toArray({ signal: stop.signal })
  );
  await pollUntil(() => Deno.readDirSync(folder.path).some(({ name }) => name === "begun"));
  stop.abort();
  await rejected;
  assertEquals(await threadId(), before);
  assertEquals(scratchFiles(`${folder.path}/scratch`), []);
});

Deno.test("A Table resumes from a cache", async () => {
  using folder = new Folder();
  const calls = folder.file("calls", "");
  for (const name of ["a", "b"]) folder.file(`in/${name}.csv`, `k,n\nx,1\ny,2\n`);
  const run = async (least: number, options: object = { pure: true }) => {
    await using cluster = await sharedCluster();
    const client: Submitter = cluster.client.with({ cache: `${folder.path}/cache`, ...options });
    const totals = readCsv(client, `${folder.path}/in`, { columns: { k: "string", n: "number" } })
      .derive("n", "number", ["n"], (n: number) => (Deno.writeTextFileSync(calls, ".", { append: true }), n))
      .aggregate(["k"], { total: "sum(n)" })
      .filter(sql`total >= ${least}`)
      .sort({ k: "asc" });
    await totals.writeNdjson(`${folder.path}/out`);
    return [(await totals.toArray()).map(({ total }) => total), Deno.readTextFileSync(calls).length];
  };
  assertEquals(await run(0), [[2, 4], 4]);
  assertEquals(await run(3), [[4], 4]);
  folder.file("in/0.csv", "k,n\nx,10\n");
  assertEquals(await run(0), [[12, 4], 5]);
  await assertRejects(() => run(0, {}), TypeError, "pure");
});

Deno.test("fromBag hands the failed rows of its Bag to the program", async () => {
  await using cluster = await sharedCluster();
  const failed: unknown[] = [];
  const parsed = from(cluster.client, ['{"n":1}', "{"]).map((text) => JSON.parse(text), {
    onFailedRow: ({ row }) => failed.push(row),
  });
  assertEquals([await fromBag(parsed, { n: "int32" }).toArray(), failed], [[{ n: 1 }], ["{"]]);
});
