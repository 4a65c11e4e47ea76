/** The readers that Tables share with Bags advise only what a Table's user can do, and that advice works. */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import * as bag from "../../../bag.ts";
import { fromBag, readCsv, readNdjson, readParquet, type Table } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { openReference } from "../../support/table/reference.ts";

async function refusalOf(table: Table): Promise<string> {
  return (await assertRejects(() => table.toArray(), Error)).message;
}

Deno.test("A Table's errors advise what it has", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const write = (name: string, query: string) =>
    reference.rows(`copy (${query}) to '${folder.file(name, "")}'`);

  await t.step("for Parquet files that disagree on a type", async () => {
    const path = `${folder.path}/types`;
    await write("types/1.parquet", "select 'a' as x");
    await write("types/2.parquet", "select 2 as x");
    assertMatch(await refusalOf(readParquet(client, path)), /separately, or as a Bag with .*"json"/);
    const columns = { x: "json" } as const;
    assertEquals(await fromBag(bag.readParquet(client, path, { columns }), columns).toArray(), [
      { x: "a" },
      { x: 2 },
    ]);
  });

  await t.step("for a folder of Parquet without files", async () => {
    const path = `${folder.path}/nothing`;
    await bag.from(client, []).writeParquet(path);
    assertMatch(await refusalOf(readParquet(client, path)), /no columns\. Read it as a Bag/);
    assertEquals(await fromBag(bag.readParquet(client, path), { n: "int32" }).count(), 0);
  });

  await t.step("for the value of a folder that does not fit its column", async () => {
    const cases = [
      ["date '2024-01-01'", "01-02-2024"],
      ["date '2024-01-01'", "soon"],
      ["0.5::double", "9007199254740993"],
    ];
    for (const [i, [stored, named]] of cases.entries()) {
      await write(`folders${i}/a.parquet`, `select 1 as n, ${stored} as v`);
      await write(`folders${i}/v=${named}/a.parquet`, "select 2 as n");
      const message = await refusalOf(readParquet(client, `${folder.path}/folders${i}`));
      assertMatch(message, /in the folder "v" .*Rename the folder/);
      assertNotMatch(message, /dateFormat|the type "/);
    }
    const path = folder.file("v=01-02-2024/a.ndjson", "{}\n");
    assertNotMatch(await refusalOf(readNdjson(client, path, { columns: { v: "day" } })), /dateFormat/);
  });

  await t.step("for a column that `as` can't convert", async () => {
    const path = folder.file(
      "films.ndjson",
      '{"title": "A \\"B\\"", "year": "1979", "tags": ["a", [1]]}\n{"title": 1776, "year": 1972, "tags": []}\n',
    );
    const films = readNdjson(client, path, { types: { title: "json" } });
    const cases = [["title", "string", ['A "B"', "1776"]], ["year", "number", [1979, 1972]]] as const;
    for (const [name, type, values] of cases) {
      const [, advised] = (await refusalOf(films.as({ [name]: type }))).split("withColumns, as in ");
      const rows = await films.select({ x: `${advised}` }).as({ x: type }).toArray();
      assertEquals(new Set(rows.map(({ x }) => x)), new Set<unknown>(values));
    }
    // An item of a list has no name that an expression could use.
    assertMatch(
      await refusalOf(films.as({ tags: "string[]" })),
      /"tags\[\]" has the type JSON.*withColumns$/,
    );
  });

  await t.step("for a JSON array", async () => {
    const [path, columns] = [folder.file("a.json", '[{"n": 1}]'), { n: "int32" } as const];
    assertMatch(await refusalOf(readNdjson(client, path, { columns })), /a Bag's readJson/);
    assertEquals(await fromBag(bag.readJson<object>(client, path), columns).toArray(), [{ n: 1 }]);
  });

  await t.step("for a result of derive that does not fit its type", async () => {
    const table = fromBag(bag.from(client, [{ n: 1 }]), { n: "int32" }).derive("m", "int32", [], () => 0.5);
    assertMatch(await refusalOf(table), /^Table.derive: .*Convert it, or give the column another type/);
  });

  await t.step("for a declared decimal of more than 38 digits", async () => {
    const path = folder.file("wide.csv", "n\n1\n");
    const tables = [
      () => readCsv(client, path, { columns: { n: "decimal(39,0)" } }),
      () =>
        readNdjson(client, folder.file("wide.ndjson", '{"n": [1]}\n'), { columns: { n: "decimal(39,0)[]" } }),
      () => fromBag(bag.from(client, [{ n: 1 }]), { n: "decimal(39,0)" }),
      () => readCsv(client, path).derive("m", "decimal(39,0)", [], () => "1"),
    ];
    for (const table of tables) {
      await assertRejects(async () => await table().count(), TypeError, 'fewer digits or the type "string"');
    }
  });

  await t.step("for a CSV file whose first line could be a row", async () => {
    const path = folder.file("numbers.csv", "Oslo,1,2.5\nRome,3,4\n");
    assertMatch(await refusalOf(readCsv(client, path)), /line 1: .*header: false.*header: true/);
    assertEquals(await readCsv(client, path, { types: { Oslo: "string" } }).count(), 1);
    const answers = [
      [true, "header = true"],
      [false, "header = false"],
      [["a", "b", "c"], "header = false, names = ['a', 'b', 'c']"],
    ] as const;
    for (const [header, inSql] of answers) {
      assertEquals(
        await readCsv(client, path, { header }).toArray(),
        await reference.rows(`from read_csv('${path}', ${inSql})`),
      );
    }
    // The header of a Table's own file is known.
    const years = readCsv(client, path, { header: true });
    for (const [i, table] of [years, years.limit(0)].entries()) {
      for (const singleFile of [false, true]) {
        const copy = `${folder.path}/copy-${i}-${singleFile}`;
        await table.writeCsv(copy, { singleFile });
        assertEquals(await readCsv(client, copy).toArray(), await table.toArray());
      }
    }
  });
});
