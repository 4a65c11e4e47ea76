/** An output folder holds one job's rows, and reads back as they were. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import { from, readCsv, readNdjson, readParquet, readText } from "../../bag.ts";
import { sinkOf } from "../../collections/formats/options.ts";
import { beginOutput, commitOutput } from "../../collections/formats/output_folder.ts";
import { writePart } from "../../collections/formats/write.ts";
import type { Client } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { Folder, readRows } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";

const filesIn = (path: string) => (readdirSync(path, { recursive: true }) as string[]).sort();

Deno.test("Writers", async (t) => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const step = (name: string, run: (client: Client, out: string, folder: Folder) => Promise<void>) =>
    t.step(name, async () => {
      using folder = new Folder();
      await run(cluster.client, `${folder.path}/out`, folder);
    });

  await step(
    "replace the earlier parts, keep their mode, and touch nothing else",
    async (client, out, folder) => {
      await from(client, [1, 2, 3]).writeNdjson(out);
      folder.file("out/notes.md", "");
      Deno.chmodSync(`${out}/part-00000.ndjson`, 0o600);
      assertEquals(await from(client, [4]).writeNdjson(out), {
        files: [`${out}/part-00000.ndjson`],
        rows: 1,
      });
      assertEquals(filesIn(out), [".dask-manifest", "notes.md", "part-00000.ndjson"]);
      assertEquals((Deno.statSync(`${out}/part-00000.ndjson`).mode ?? 0) & 0o777, 0o600);
    },
  );

  await step("leave the earlier output if the job fails", async (client, out) => {
    await from(client, [1, 2]).writeNdjson(out);
    const before = filesIn(out);
    const failing = from(client, [7, 8, 9]).map((x) => x < 9 ? x : Promise.reject(new RangeError("last")));
    await assertRejects(() => failing.writeNdjson(out), RangeError);
    assertEquals([await readNdjson(client, out).toArray(), filesIn(out)], [[1, 2], before]);
  });

  await step(
    "refuse other parts before the job runs, unless told to overwrite",
    async (client, out, folder) => {
      folder.file("out/k=1/part-0.parquet", "");
      const never = from(client, [1]).map(() => Promise.reject(new RangeError("ran")));
      await assertRejects(
        () => never.writeNdjson(out),
        TypeError,
        "k=1/part-0.parquet, which no Bag has listed",
      );
      await from(client, ["a", ""]).writeText(out, { overwrite: true });
      assertEquals(filesIn(out), [".dask-manifest", "part-00000.txt", "part-00001.txt"]);
      assertEquals(await readText(client, out).toArray(), ["a", ""]);
      await assertRejects(() => from(client, ["a\nb"]).writeText(out), TypeError, "line break");
    },
  );

  await step(
    "delete nothing through a link, and readers miss no listed part",
    async (client, out, folder) => {
      const { files: [first = ""] } = await from(client, [1, 2]).writeNdjson(out);
      Deno.removeSync(first);
      await assertRejects(() => readNdjson(client, out).count(), Error, "lacks part-00000.ndjson");
      assertEquals(await readNdjson(client, `${out}/**`).toArray(), [2]);
      folder.file("archive/part-00000.csv", "");
      Deno.symlinkSync(`${folder.path}/archive`, `${out}/year=2020`);
      await assertRejects(
        () => from(client, [1]).writeNdjson(out, { overwrite: true }),
        TypeError,
        "is a link",
      );
    },
  );

  await step(
    "write CSV that reads back from one file, and from a rewritten sub-folder",
    async (client, out) => {
      const rows = [{ n: 1.234, text: "a\nb\tc" }];
      await from(client, rows).writeCsv(`${out}.tsv`, { singleFile: true, delimiter: "\t" });
      assertEquals(
        await readCsv(client, `${out}.tsv`, { columns: { n: "number", text: "string" } }).toArray(),
        rows,
      );
      await from(client, [["a", "x"]]).writeCsv(out, { columns: ["k", "v"], partitionBy: ["k"] });
      await from(client, [{ v: "=1" }]).writeCsv(`${out}/k=a`, { overwrite: true });
      assertEquals(await readCsv(client, out).toArray(), [{ v: "=1", k: "a" }]);
    },
  );

  await step("write an empty result that can be read", async (client, out) => {
    const none = from<object>(client, []);
    await none.writeParquet(out);
    await none.writeParquet(`${out}.parquet`, { singleFile: true });
    await none.writeCsv(`${out}.csv`, { singleFile: true, columns: ["a"] });
    for (const path of [out, `${out}/*.parquet`, `${out}.parquet`]) {
      assertEquals(await readParquet(client, path).count(), 0);
    }
    assertEquals(Deno.readTextFileSync(`${out}.csv`), "a\n");
  });

  await step("give all Parquet parts one schema, or fail", async (client, out) => {
    const write = (rows: object[]) => from(client, rows).writeParquet(out);
    const { files } = await write([{ v: null }, { v: 2.5, w: 1 }, { w: 2n ** 60n }]);
    const each = await Promise.all(files.map((file) => readRows("parquet", file)));
    assertEquals(each.flat(), [{ v: null, w: null }, { v: 2.5, w: 1n }, { v: null, w: 2n ** 60n }]);
    await assertRejects(() => write([{ v: 1n }, { v: 2.5 }]), TypeError, "give the column another type");
    await assertRejects(() => write([{ v: "1" }, { v: 1 }]), TypeError, "pass columns");
    assertEquals(await readParquet(client, out).count(), 3);
  });

  await step("refuse a name that no row has", async (client, out) => {
    const rows = from<object>(client, [{ a: 1 }, { a: 2, b: 1 }]);
    await rows.writeCsv(out, { columns: ["a", "b"] });
    await assertRejects(
      () => rows.writeCsv(out, { columns: ["a", "B"] }),
      TypeError,
      'no row has the property "B"',
    );
    await assertRejects(
      () => rows.writeCsv(out, { partitionBy: ["c"], overwrite: true }),
      TypeError,
      'no row has the property "c"',
    );
  });

  await step("escape formulas once, say so, and readCsv undoes it", async (client, out, folder) => {
    using log = new LogWatch();
    const rows = [{ "@at": "=1+1", b: "'=x" }, { "@at": "-", b: "-1,234.50" }];
    const { files: [first = ""] } = await from(client, rows).writeCsv(out);
    assertEquals(log.lines.filter((line) => /before 4 cells.*escapeFormulas/.test(line)).length, 1);
    assertEquals(Deno.readTextFileSync(first), "'@at,b\n'=1+1,''=x\n");
    const single = `${out}.csv`;
    await from(client, rows).writeCsv(single, { singleFile: true });
    folder.file("other.csv", "@at,b\n'=1,2\n");
    for (const path of [out, `${out}/*.csv`, single]) {
      assertEquals(await readCsv(client, path).toArray(), rows);
    }
    assertEquals(await readCsv(client, first).toArray(), rows.slice(0, 1));
    assertEquals(await readCsv(client, `${folder.path}/*.csv`).toArray(), [
      { "@at": "'=1", b: "2" },
      ...rows,
    ]);
    await from(client, rows).writeCsv(single, { singleFile: true, escapeFormulas: false });
    assertEquals(await readCsv(client, single).toArray(), rows);
    assert(!filesIn(folder.path).some((name) => name.startsWith(".out")));
  });

  await step("keep the types of partitionBy, and the order of numeric names", async (client, out, folder) => {
    const rows = [
      { n: 1, code: "42", day: new Date(0), v: 1 },
      { n: null, code: "NULL", day: new Date(5), v: 2 },
    ];
    await from(client, rows).writeParquet(out, { partitionBy: ["n", "code", "day"] });
    assertEquals(await readParquet(client, out).toArray(), rows);
    const years = readCsv(client, folder.file("years.csv", "country,2024,2023\nPeru,2,1\n"), {
      header: true,
    });
    await years.writeCsv(out, { overwrite: true });
    assertEquals(filesIn(out), [".dask-manifest", "part-00000.csv"]);
    assertEquals(Deno.readTextFileSync(`${out}/part-00000.csv`), "country,2024,2023\nPeru,2,1\n");
  });
});

Deno.test("Readers refuse a folder that is half replaced, and a second commit or a new job completes it", async () => {
  for (const isResumed of [true, false]) {
    using folder = new Folder();
    const stage = async (job: string, count: number) => {
      const destination = await beginOutput(sinkOf("ndjson", folder.path), job, []);
      const files = [];
      for (let i = 0; i < count; i++) files.push(...(await writePart(destination, i, [[job]])).files);
      const outcome = { files, escaped: [] };
      return () => commitOutput(destination, outcome);
    };
    await (await stage("old", 1))();
    const commit = await stage("new", 2);
    const obstacle = folder.file("part-00001.ndjson/file", "");
    await assertRejects(commit);
    Deno.removeSync(obstacle.slice(0, -5), { recursive: true });
    for (const path of ["", "/*.ndjson", "/part-00000.ndjson"]) {
      await assertRejects(() => readRows("ndjson", folder.path + path), Error, "has failed to finish");
    }
    await (isResumed ? commit : await stage("new", 2))();
    assertEquals(await readRows("ndjson", folder.path), ["new", "new"]);
    assertEquals(filesIn(folder.path), [".dask-manifest", "part-00000.ndjson", "part-00001.ndjson"]);
  }
});

Deno.test("Of two jobs that write to one folder, only the later one commits", async () => {
  using folder = new Folder();
  const begin = (job: string) => beginOutput(sinkOf("ndjson", folder.path), job, []);
  const jobs = [await begin("first"), await begin("second")];
  const parts = await Promise.all(jobs.map((destination) => writePart(destination, 0, [[destination.job]])));
  const commits = jobs.map((destination, i) =>
    commitOutput(destination, { files: parts[i]?.files ?? [], escaped: [] })
  );
  assertEquals((await Promise.allSettled(commits)).map(({ status }) => status), ["rejected", "fulfilled"]);
  assertEquals(await readRows("ndjson", folder.path), ["second"]);
});

Deno.test("A manifest of format 1 is read", async () => {
  using folder = new Folder();
  folder.file("k=7/part-00000.csv", "v\n'=1\n");
  const parts = '["k=7/part-00000.csv"]';
  folder.file(
    ".dask-manifest",
    `{"format":1,"job":"j","isComplete":true,"parts":${parts},"escaped":${parts},"folderTypes":{"k":"number"}}`,
  );
  assertEquals(await readRows("csv", folder.path), [{ v: "=1", k: "7" }]);
});
