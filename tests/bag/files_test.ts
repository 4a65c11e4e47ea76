/** Bags of files, on one TLS cluster of processes whose workers have only net and read permissions. */

import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { relative } from "node:path";
import { gzipSync } from "node:zlib";
import { from, readCsv, readNdjson, readParquet, readText, type SkippedRows } from "../../bag.ts";
import { Client, closure } from "../../mod.ts";
import { startWorkerProcess } from "../support/clusters/role_processes.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { startRole, type TestProcess } from "../support/processes.ts";
import { withTax } from "./testdata/prices.ts";

const range = (length: number) => Array.from({ length }, (_, i) => i);
const columns = { id: "number", name: "string" } as const;
const rows = range(500).map((id) => ({ id, name: `name ${id % 7}` }));

async function temporaryFolder(stack: AsyncDisposableStack): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "dask-bag-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  return folder;
}

Deno.test("A Bag reads back the parts that it has written, and replaces only those of other jobs", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder(stack);
  const client = stack.use(await Client.connect());
  await from(client, rows, { partitions: 5 }).writeCsv(`${folder}/csv`);
  const written = await from(client, rows, { partitions: 2 }).writeCsv(`${folder}/csv`, { delimiter: ";" });
  assertEquals([written.rows, written.files.length], [500, 2]);
  const again = readCsv(client, `${folder}/csv`, { columns });
  await Deno.symlink(`${folder}/csv`, `${folder}/link`);
  const linked = readCsv(client, `${folder}/link`);
  await assertRejects(() => linked.writeCsv(`${folder}/csv`), TypeError, "which this job reads");
  for (const same of [`${folder}/csv/`, relative(".", `${folder}/csv`), `${folder}/link`]) {
    await assertRejects(() => again.writeCsv(same), TypeError, "which this job reads");
  }
  await again.writeParquet(`${folder}/parquet`);
  await readParquet(client, `${folder}/parquet`, { columns }).writeNdjson(`${folder}/json`, {
    progress: false,
  });
  assertEquals(await readNdjson(client, `${folder}/json`).toArray(), rows);
});

Deno.test("Bags of files on a cluster of processes", async (t) => {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder(stack);
  const cluster = stack.use(await ProcessCluster.start(2));
  const { client } = cluster;
  const path = `${folder}/rows.ndjson`;
  await Deno.writeTextFile(path, rows.map((row) => `${JSON.stringify(row)}\n`).join(""));

  await t.step("a gzip file is cut for tasks that hold its rows, unless the program could tell", async () => {
    const text = await Deno.readTextFile(path);
    await Deno.writeFile(`${path}.gz`, gzipSync(`${text}bad\n`));
    const bag = readNdjson<typeof rows[number]>(client, `${path}.gz`, { blockSize: 2000, badRows: "skip" });
    const skipped: SkippedRows[] = [];
    const options = { onSkipped: (one: SkippedRows) => void skipped.push(one) };
    assertEquals(await Array.fromAsync(bag.values(options)), rows);
    const groups = bag.groupBy(({ id }) => id);
    assertEquals(await groups.reduce(() => 1, 0, (a, b) => a + b, options), 7); // counts partitions
    assertEquals(await groups.mapPartitions((all) => [all.length]).toArray(options), [500]);
    assertEquals(
      skipped.map(({ count, first }) => [count, first.includes("line 501")]),
      Array(3).fill([1, true]),
    );
  });

  await t.step("an imported function can use its module", async () => {
    assertEquals(await from(client, [2, 3]).map(withTax).toArray(), [3, 4.5]);
  });

  await t.step("each job sees the files as they are then", async () => {
    const lines = readText(client, `${folder}/*.txt`);
    await Deno.writeTextFile(`${folder}/a.txt`, "a\n");
    assertEquals(await lines.toArray(), ["a"]);
    await Deno.writeTextFile(`${folder}/a.txt`, "a1\na2\n");
    await Deno.writeTextFile(`${folder}/b.txt`, "");
    assertEquals(await lines.toArray(), ["a1", "a2"]);
    assertEquals(await readText(client, `${folder}/b.txt`).count(), 0);
  });

  await t.step("a skipped row is counted once, through shuffles, joins and persist", async () => {
    await Deno.writeTextFile(
      `${folder}/bad.ndjson`,
      range(100).map((i) => i % 10 === 3 ? "{\n" : `${i}\n`).join(""),
    );
    for (const blockSize of [50, 1000]) {
      const bag = readNdjson<number>(client, `${folder}/bad.ndjson`, { badRows: "skip", blockSize });
      using kept = await bag.persist();
      for (const one of [bag, bag.distinct().repartition(7), bag.join(bag, (x) => x, (x) => x), kept]) {
        const reports: SkippedRows[] = [];
        assertEquals(await one.count({ onSkipped: (report) => reports.push(report) }), 90);
        assertEquals(reports.map(({ count }) => count), [10]);
        assertStringIncludes(reports[0]?.first ?? "", "line 4");
      }
    }
  });

  await t.step("logged arguments name the file, without the query of its URL", async () => {
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response("a"),
    );
    const url = `http://127.0.0.1:${server.addr.port}/a.txt`;
    const config = `${folder}/arguments.yaml`;
    await Deno.writeTextFile(config, "distributed.worker.log-arguments: true");
    const flags = ["--name", "verbose", "--config", config];
    await using worker = await startWorkerProcess(cluster.address, cluster.certificates, ...flags);
    const lines = readText(client.with({ workers: ["verbose"] }), `${url}?token=hidden`);
    await assertRejects(() => lines.map((line) => JSON.parse(line)).count(), SyntaxError);
    const [logged] = await worker.line(/Arguments: .*\n/);
    assertEquals([logged.includes(url), logged.includes("token")], [true, false], logged);
  });

  await t.step("groupBy is right if a worker is killed while it holds pieces", async () => {
    const victim = cluster.workers[0] as TestProcess;
    const { pid } = victim;
    const groups = readNdjson<typeof rows[0]>(client, path, { blockSize: 700 })
      .groupBy(({ id }) => id % 100)
      .map(closure({ pid }, async (group) => {
        if (Deno.pid !== pid) return group;
        // deno-lint-ignore no-console
        console.warn("ready to be killed");
        return await new Promise<never>(() => {});
      }))
      .toArray();
    await victim.line(/ready to be killed/);
    victim.kill("SIGKILL");
    assertEquals(new Map(await groups), Map.groupBy(rows, ({ id }) => id % 100));
  });

  await t.step("task processes run a Bag, even without any permission", async () => {
    await Deno.writeTextFile(`${folder}/a.csv`, "id,name\n1,a\n");
    const flags = ["--name=sandbox", "--nthreads=1", "--no-nanny", "--executor=processes"];
    const args = [cluster.address, ...cluster.certificates.flags("worker"), ...flags];
    await using worker = startRole("worker.ts", args, ["--allow-run", "--allow-env"]);
    await worker.line(/Registered to:/);
    const there = client.with({ workers: ["sandbox"] });
    assertEquals(await readCsv(there, `${folder}/a.csv`, { columns }).toArray(), [{ id: 1, name: "a" }]);
    const confined = from(there.with({ permissions: "none" }), [1]);
    assertEquals(await confined.count(), 1);
  });
});
