/** Parquet files of pyarrow (`../testdata/make_files.py`) that DuckDB misreads with its default options. */

import { assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import * as bag from "../../../bag.ts";
import { fromBag, readParquet } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

const pathOf = (name: string) => fileURLToPath(new URL(`../testdata/${name}.parquet`, import.meta.url));

Deno.test("A Table sees NaN in Parquet, although the statistics leave it out", async (t) => {
  using reference = await openReference();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const values = [1, NaN, 2, 5, NaN, 5, NaN, NaN, NaN, 0, null, 3];
  const rows = values.map((value, id) => `(${id}, ${value === null ? null : `'${value}'`}::double)`);
  await reference.rows(`create table t as from (values ${rows}) v(id, x)`);
  // Each row group is a partition.
  const file = readParquet(cluster.client, pathOf("nan"), { blockSize: 1 });

  for (const x of ['"double"', '"float"::double', '"struct".x', "list[1]"]) {
    await t.step(`in ${x}`, async () => {
      const table = file.select("id", { x });
      for (const test of ["isnan(x)", "isfinite(x)", "x > 9", "x <> 5"]) {
        await assertSameAs(table.filter(test), reference, `from t where ${test}`);
      }
    });
  }

  await t.step("in other operators", async () => {
    const table = readParquet(cluster.client, pathOf("nan")).select("id", { x: '"double"' });
    await assertSameAs(table.select({ is: "x > 9" }), reference, 'select x > 9 as "is" from t');
    await assertSameAs(table.aggregate([], { x: "max(x)" }), reference, "select max(x) as x from t");
    const top = table.sort({ x: "desc", id: "asc" }, { limit: 2 });
    await assertSameAs(top, reference, "from t order by x desc, id limit 2");
    const nan = table.filter("id = 6").select("x");
    await assertSameAs(table.join(nan, "x"), reference, "from t where isnan(x)");
  });

  await t.step("and so does a Bag", async () => {
    const read = bag.readParquet(cluster.client, pathOf("nan"), { columns: { double: "number?" } });
    assertEquals(await read.filter(({ double }) => Number.isNaN(double)).count(), 5);
  });
});

Deno.test("A Table refuses decimals of more than 38 digits, which DuckDB would round", async () => {
  using folder = new Folder();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const amounts = ["100000000000000000001", "100000000000000000002"];
  const table = readParquet(client, pathOf("wide_decimals"));
  for (const name of ["wide", "list", "struct", "map"]) {
    const message = `wide_decimals.parquet: the column "${name}" has decimals of 39 digits`;
    await assertRejects(() => table.select(name).distinct().count(), Error, message);
  }
  await assertRejects(() => table.filter("wide > 0").select("fits").count(), Error, 'the type "string"');

  const advised = fromBag(bag.readParquet(client, pathOf("wide_decimals"), { columns: { wide: "string" } }), {
    wide: "string",
  });
  assertEquals(await advised.toArray(), amounts.map((wide) => ({ wide })));
  assertEquals(
    await table.select({ fits: "fits::varchar" }, "nulls").toArray(),
    amounts.map((fits) => ({ fits, nulls: null })),
  );

  // Only a later file has them.
  await bag.from(client, [{ wide: 0.5 }]).writeParquet(`${folder.path}/year=1`);
  folder.file("year=2/a.parquet", Deno.readFileSync(pathOf("wide_decimals")));
  const years = readParquet(client, folder.path);
  await assertRejects(() => years.select("wide").toArray(), Error, "year=2/a.parquet: the column");
  assertEquals(await years.filter("year = 1").select("wide").toArray(), [{ wide: 0.5 }]);
});
