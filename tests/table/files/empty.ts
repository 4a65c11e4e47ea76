/** A Table without rows: it is written with its columns, and later jobs treat that output as empty. */

import { assertEquals, assertRejects } from "@std/assert";
import * as bag from "../../../bag.ts";
import { fromBag, readCsv, readNdjson, readParquet } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

Deno.test("A Table without rows", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const columns = { day: "string", n: "int32" } as const;
  const rows = [{ day: "mon", n: 1 }, { day: "tue", n: 2 }];
  const all = fromBag(bag.from(client, rows, { partitions: 2 }), columns);
  const none = all.filter("n < 0");
  const dayOf = (day: string) => all.filter(`day = '${day}'`);
  const namesIn = (path: string) =>
    Array.from(Deno.readDirSync(path), ({ name }) => name).filter((name) => !name.startsWith(".")).sort();

  await t.step("keeps its types in Parquet", async () => {
    const path = `${folder.path}/typed`;
    const more = { price: "1.5::decimal(9,2)", at: "date '2024-01-01'", nested: "[{x: n}]" };
    const written = await none.withColumns(more).writeParquet(path);
    assertEquals(written, { files: [`${path}/part-empty.parquet`], rows: 0 });
    const table = readParquet(client, path);
    assertEquals(await table.schema(), await none.withColumns(more).schema());
    await assertSameAs(table, reference, `from '${path}/*.parquet'`);
    await assertSameAs(
      table.aggregate([], { sum: "sum(price)" }),
      reference,
      `select sum(price) as sum from '${path}/*.parquet'`,
    );
    assertEquals(await bag.readParquet(client, path).toArray(), []);
  });

  await t.step("whatever step has left no rows", async () => {
    const tables = [
      fromBag(bag.from(client, []), columns),
      all.limit(0),
      none.sort({ n: "asc" }, { partitions: 3 }),
      all.join(none.select("n"), "n", { partitions: 3 }),
      readParquet(client, `${folder.path}/typed`).select("day", "n"),
    ];
    for (const [i, table] of tables.entries()) {
      await table.writeParquet(`${folder.path}/step${i}`);
      const schema = await readParquet(client, `${folder.path}/step${i}`).schema();
      assertEquals(schema, { day: "VARCHAR", n: "INTEGER" });
    }
  });

  await t.step("keeps its header in CSV, and needs no file in NDJSON", async () => {
    for (const options of [{}, { compression: "gzip", delimiter: ";" }, { partitionBy: ["day"] }] as const) {
      const path = `${folder.path}/csv`;
      await none.writeCsv(path, options);
      await assertSameAs(readCsv(client, path), reference, `from read_csv('${path}/part-*', header = true)`);
      assertEquals(await readCsv(client, path).schema(), { day: "VARCHAR", n: "VARCHAR" });
    }
    assertEquals(await none.writeNdjson(`${folder.path}/json`), { files: [], rows: 0 });
    assertEquals(await readNdjson(client, `${folder.path}/json`, { columns }).toArray(), []);
  });

  await t.step("has the columns of its folders", async () => {
    for (const [write, read] of [["writeParquet", readParquet], ["writeCsv", readCsv]] as const) {
      const path = `${folder.path}/${write}/city=Oslo`;
      await none[write](path);
      assertEquals(await read(client, path).filter("city = 'Oslo'").select("city", "n").toArray(), []);
    }
  });

  await t.step("replaces rows, and leaves no file beside later ones", async () => {
    const path = `${folder.path}/replaced`;
    await all.writeParquet(path);
    await none.writeParquet(path);
    assertEquals(namesIn(path), ["part-empty.parquet"]);
    // Its first partition has no rows.
    assertEquals((await dayOf("tue").writeParquet(path)).files, [`${path}/part-00001.parquet`]);
    assertEquals(namesIn(path), ["part-00001.parquet"]);
  });

  await t.step("is the first day of a partitioned output, and changes no later one", async () => {
    const path = `${folder.path}/daily`;
    const daily = { partitionBy: ["day"], overwrite: "partitions" } as const;
    for (const _ of ["first", "again"]) {
      await none.writeParquet(path, daily);
      for (const source of [path, `${path}/*/*.parquet`]) {
        assertEquals(await readParquet(client, source).filter("day = 'mon' and n > 0").toArray(), []);
      }
    }
    await dayOf("mon").writeParquet(path, { partitionBy: ["day"] });
    assertEquals(await none.writeParquet(path, daily), { files: [], rows: 0 });
    await assertRejects(() => none.writeParquet(path, { partitionBy: ["day"] }), TypeError, "delete day=mon");
    await dayOf("tue").writeParquet(path, daily);
    assertEquals(namesIn(path), ["day=mon", "day=tue"]);
    await assertSameAs(readParquet(client, path), reference, `from '${path}/**/*.parquet'`);
  });

  await t.step("does not replace a file of that name that another program has written", async () => {
    folder.file("foreign/part-empty.csv", "a\n1\n");
    await assertRejects(() => none.writeCsv(`${folder.path}/foreign`), TypeError, "part-empty.csv");
  });
});
