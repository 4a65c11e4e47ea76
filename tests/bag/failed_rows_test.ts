// Failed rows of real files: their places, the logs, the cache, and lost results. Also a step's resources.

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { gzipSync } from "node:zlib";
import {
  type Bag,
  type FailedRow,
  from,
  readCsv,
  readJson,
  readNdjson,
  readParquet,
  readText,
} from "../../bag.ts";
import { jobText } from "../../cli/commands/job_text.ts";

import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Client, type Security, type TaskError } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { tapLog } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";
import { insert } from "./testdata/database.ts";

const range = (length: number) => Array.from({ length }, (_, i) => i);
const linesOf = (path: string) => Deno.readTextFileSync(path).split("\n").filter(Boolean);

/** Fails for the rows that contain "bad". */
function check(row: unknown): unknown {
  if (JSON.stringify(row).includes("bad")) throw new RangeError("refused");
  return row;
}

Deno.test("A failed row has the line at which an editor shows it, in each format and block", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  using folder = new Folder();
  const notes = range(3000).map((i) => i % 1000 === 1 || i === 2999 ? `bad ${i}` : `fine ${i}`);
  const ndjson = notes.map((note, i) => `${i % 7 ? "" : "\n"}${i % 11 ? "" : "{oops\n"}{"note":"${note}"}\n`)
    .join("");
  const csv = `\ufeffA title\r\n\r\nid,note\r\n${
    notes.map((note, i) => `${i},"${note}${i % 5 ? "" : "\r\nmore"}"\r\n${i % 13 ? "" : "\r\n"}`).join("")
  }`;
  const small = { blockSize: 9000, badRows: "skip" } as const;
  const sources: [name: string, text: string, read: (path: string) => Bag<unknown>][] = [
    ["a.ndjson", ndjson, (path) => readNdjson(client, path, small)],
    ["a.ndjson.gz", ndjson, (path) => readNdjson(client, path, { ...small, includePath: true })],
    ["a.txt", ndjson, (path) => readText(client, path, small)],
    ["a.csv", csv, (path) => readCsv(client, path, { ...small, skipLines: 2 })],
  ];
  for (const [name, text, read] of sources) {
    const path = folder.file(name, name.endsWith(".gz") ? gzipSync(text) : text);
    const expected = text.split("\n").flatMap((line, i) =>
      line.includes("bad") ? `${path}, line ${i + 1}` : []
    );
    for (const limit of [{}, { concurrency: 50 }]) {
      const found: unknown[] = [];
      await read(path).filter(() => true).map(check, {
        ...limit,
        onFailedRow: ({ source }) => found.push(source),
      })
        .count({ onSkipped() {} });
      assertEquals(found, expected, name);
    }
    const last = read(path).filter((row) => /2999/.test(JSON.stringify(row))).map(check);
    await assertRejects(() => last.count(), RangeError, `refused (in check, at ${expected.at(-1)})`);
  }

  const rows = notes.map((note) => ({ note }));
  const { files: [parquet = ""] } = await from(client, rows, { partitions: 1 }).writeParquet(
    `${folder.path}/out`,
  );
  await assertRejects(() => readParquet(client, parquet).map(check).count(), Error, `${parquet}, row 2)`);
  const json = folder.file("a.json", JSON.stringify(rows));
  await assertRejects(() => readJson(client, json).map(check).count(), Error, `${json}, element 2)`);
});

Deno.test("The job's record has the rows of each step, and neither it nor a log has a failed row", async () => {
  const log: string[] = [];
  using _ = tapLog((line) => log.push(line));
  await using cluster = await startCluster();
  await using client = await cluster.connect({ name: "rows" });
  using folder = new Folder();
  const path = folder.file("a.ndjson", range(100).map((i) => `"${i === 40 ? "bad secret" : i}"\n`).join(""));
  await readNdjson(client, path).map(check, { concurrency: 3, onFailedRow() {} }).count();
  const error = await assertRejects(() => readText(client, path).map(check).count()) as TaskError;
  assertEquals(error.row, '"bad secret"');

  await using pool = new ConnectionPool(await loadCommOptions(cluster.security as Security, "client"));
  const record = await pool.call(cluster.scheduler.address, SCHEDULER_OPERATIONS.get_job, { job: "rows" });
  assertEquals(record.steps.map(({ name, done, failed }) => [name, done, failed]), [
    ["readNdjson", 100, 0],
    ["check", 99 + 40, 2],
    ["readText", 100, 0],
  ]);
  const shown = jobText(record, Date.now() / 1000);
  assert(/^check +139 +2 +[\d.]+ m?s +\d+\/s$/m.test(shown), shown);
  for (const text of [shown, log.join("\n")]) {
    assertStringIncludes(text, `${path}, line 41`);
    assert(!text.includes("secret"), text);
  }
});

Deno.test("Nothing that lacks a failed row is cached, so the next run repeats only its slice", async () => {
  await using cluster = await sharedCluster();
  using folder = new Folder();
  const [calls, outage] = [folder.file("calls", ""), folder.file("outage", "")];
  const call = (x: number) => {
    Deno.writeTextFileSync(calls, `${x}\n`, { append: true });
    if (x === 100 && Deno.readTextFileSync(outage) === "") throw new Error("down");
    return x;
  };
  const run = async (retries: number) => {
    const failed: number[] = [];
    const cached = cluster.client.with({ cache: `${folder.path}/cache`, pure: true });
    const bag = from(cached, range(320), { partitions: 2 })
      .map(call, { concurrency: 8 + retries, retries, onFailedRow: ({ row }) => failed.push(row) });
    folder.file("calls", "");
    const counts = await bag.groupBy((x) => x % 4).map(([, xs]) => xs.length).sortBy((n) => n).toArray();
    return { counts, failed, calls: linesOf(calls).length };
  };
  assertEquals(await run(0), { counts: [79, 80, 80, 80], failed: [100], calls: 320 });
  assertEquals(await run(1), { counts: [79, 80, 80, 80], failed: [100], calls: 33 });
  folder.file("outage", "over");
  assertEquals(await run(2), { counts: [80, 80, 80, 80], failed: [], calls: 32 });
  assertEquals(await run(3), { counts: [80, 80, 80, 80], failed: [], calls: 0 });
});

Deno.test("A row that fails before a limited step does not keep the other rows' calls out of the cache", async () => {
  await using cluster = await sharedCluster();
  using folder = new Folder();
  const calls = folder.file("calls", "");
  const call = (x: number) => (Deno.writeTextFileSync(calls, `${x}\n`, { append: true }), x);
  const parse = (text: string) => {
    if (Deno.readTextFileSync(`${calls}.bad`) === text) throw new Error("bad");
    return Number(text);
  };
  const run = async (bad: number) => {
    const failed: string[] = [];
    folder.file("calls", "");
    folder.file("calls.bad", String(bad));
    const cached = cluster.client.with({ cache: `${folder.path}/cache`, pure: true });
    const rows = await from(cached, range(700).map(String), { partitions: 1 })
      .map(parse, { onFailedRow: ({ row }) => failed.push(row) }).map(call, { concurrency: 50 }).toArray();
    assertEquals([rows, failed], [range(700).filter((x) => x !== bad), [String(bad)]]);
    return linesOf(calls).length;
  };
  assertEquals([await run(5), await run(5), await run(600)], [699, 0, 699]);
});

Deno.test("A lost partition of a pure Bag must lack the same rows when it is computed again", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  using folder = new Folder();
  using stack = new DisposableStack();
  const cases: { kept: Bag<string>; rows: string[]; isSame: boolean }[] = [];
  for (const [before, after] of [["3", "3"], ["3", "none"], ["none", "3"], ["3", "4"]] as const) {
    const failing = folder.file(`${before}-${after}`, before);
    const call = (x: number) => {
      if (Deno.readTextFileSync(failing) === String(x)) throw new Error(`down at ${Date.now()}`);
      return "x".repeat(500) + x;
    };
    const bag = from(cluster.client.with({ pure: true }), range(8), { partitions: 1 });
    const kept = stack.use(await bag.map(call, { onFailedRow() {} }).persist());
    cases.push({ kept, rows: await kept.toArray(), isSame: before === after });
    Deno.writeTextFileSync(failing, after);
  }
  await cluster.workers[0]?.close();
  await cluster.addWorker();
  for (const { kept, rows, isSame } of cases) {
    if (isSame) assertEquals(await kept.toArray(), rows);
    else assertEquals((await assertRejects(() => kept.toArray()) as TaskError).code, "RESULT_CHANGED");
  }
});

Deno.test("An onFailedRow that throws leaves the earlier output, and few files hold the slices", async () => {
  await using cluster = await sharedCluster();
  using folder = new Folder();
  const rows = range(2000).map((i) => i === 1500 ? "bad" : String(i));
  const write = (onFailedRow: (failed: FailedRow<string>) => unknown) =>
    from(cluster.client, rows, { partitions: 1 }).map(check, { concurrency: 20, onFailedRow }).writeNdjson(
      folder.path,
    );
  const { files } = await write(() => {});
  const written = files.flatMap(linesOf);
  assertEquals([files.length, written], [2, rows.filter((row) => row !== "bad").map((row) => `"${row}"`)]);
  rows.fill("other", 0, 100);
  await assertRejects(() => write(({ error }) => Promise.reject(error)), RangeError, "refused");
  rows.fill("bad");
  await assertRejects(() => write(() => {}), Error, "no row is left after 2000 failed");
  assertEquals(files.flatMap(linesOf), written);
});

Deno.test("A module opens its connection once for each thread, and closes it when its program ends", async () => {
  for (const executor of ["threads", "processes", "own cluster"] as const) {
    using folder = new Folder();
    const log = folder.file("log", "");
    await using cluster = await startCluster({ nWorkers: 0 });
    if (executor !== "own cluster") await cluster.addWorker({ nthreads: 2, executor });
    {
      await using client = executor === "own cluster"
        ? await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 2 })
        : await cluster.connect();
      const rows = range(500).map(() => log);
      assertEquals(await from(client, rows).mapBatches(insert, { size: 10, concurrency: 4 }).count(), 50);
      assert(
        linesOf(log).length <= 2 && linesOf(log).every((line) => line === "opened"),
        String(linesOf(log)),
      );
    }
    const count = (event: string) => linesOf(log).filter((line) => line === event).length;
    await pollUntil(() => count("closed") === count("opened"));
    assert(count("opened") >= 1);
  }
});

Deno.test("Persisted rows that have all failed leave the earlier output", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  using folder = new Folder();
  const { files } = await from(cluster.client, [1, 2]).writeNdjson(folder.path);
  using kept = await from(cluster.client, ["bad", "bad"]).map(check, { onFailedRow() {} }).persist();
  await assertRejects(() => kept.writeNdjson(folder.path), Error, "no row is left after 2 failed");
  assertEquals(files.flatMap(linesOf), ["1", "2"]);
});

Deno.test("A limited step whose rows vary is compared after a loss, also behind a pure Bag", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const varying = from(cluster.client, range(200), { partitions: 2 })
    .map(() => Math.floor(Math.random() * 50), { concurrency: 30 });
  const groups = from(cluster.client.with({ pure: true }), [0]).concat(varying)
    .groupBy((key) => key, { partitions: 32 })[Symbol.asyncIterator]();
  await groups.next();
  await cluster.workers[0]?.close();
  await cluster.addWorker();
  const error = await assertRejects(() => Array.fromAsync({ [Symbol.asyncIterator]: () => groups }));
  assertEquals((error as TaskError).code, "RESULT_CHANGED");
});
