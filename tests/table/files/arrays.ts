/** Arrays of fixed size with `NULL`, for which DuckDB's Parquet writer adds entries that no row has. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { announceMemory, taskMemory } from "../../../runtime/memory/task_memory.ts";
import { query } from "../../../table.ts";
import { pythonWithDask } from "../../../tools/setup/python.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { cutSplits, Folder, readRows, rowsOfSplits } from "../../support/files/files.ts";
import { runToEnd } from "../../support/processes.ts";
import { openReference } from "../../support/table/reference.ts";

const unless = (divisor: number, value: string) => `case when i % ${divisor} <> 1 then ${value} end`;
const PAIR = unless(3, `[i, ${unless(4, "i + 10")}]::integer[2]`);
const COLUMNS = {
  floats: unless(3, "[i, i + 10, 0.5]::float[3]"),
  texts: unless(2, "['a' || i, 'b']::varchar[2]"),
  flags: unless(2, "[i % 4 = 0, true]::boolean[2]"),
  nulls: "null::integer[2]",
  nested: unless(5, `[${PAIR}, [i, 1]]::integer[2][2]`),
  inList: unless(5, `[[i, 1]::integer[2], ${PAIR}, ${PAIR}][:i % 4]`),
  ofLists: unless(3, `[${unless(2, "[i, i]")}, []]::integer[][2]`),
  inStruct: unless(5, `{ 'a[2]': ${PAIR}, n: i }`),
  ofStructs: unless(3, `array_value({ x: i, y: 'a' }, ${unless(2, "{ x: i + 1, y: 'b' }")})`),
  inMap: unless(5, `map { 'k': ${PAIR}, 'l': [i, 2]::integer[2] }`),
};
const ITEMS = Object.entries(COLUMNS).map(([name, value]) => `${value} as ${name}`).join(", ");
const statementOf = (rows: number) => `select ${ITEMS} from (select range::integer as i from range(${rows}))`;
/** Through JSON, a map is an object, as in a Bag. */
const asJson = (statement: string) => `select to_json(t)::varchar as json from (${statement}) t`;

Deno.test("Arrays of fixed size with NULL", async (t) => {
  using folder = new Folder();
  using reference = await openReference();
  const rowsOf = async (statement: string): Promise<unknown[]> =>
    (await reference.rows(asJson(statement))).map(({ json }) => JSON.parse(json as string));

  await t.step("are written by a Table so that pyarrow reads them", async () => {
    await using cluster = await sharedCluster({ nWorkers: 1 });
    const statement = statementOf(60);
    const { files } = await query(cluster.client, statement).writeParquet(`${folder.path}/out`);
    const script = fileURLToPath(new URL("../testdata/read_parquet.py", import.meta.url));
    const { code, stdout, stderr } = await runToEnd({ command: [await pythonWithDask(), script, ...files] });
    assertEquals(code, 0, stderr);
    assertEquals(JSON.parse(stdout), await rowsOf(statement));
  });

  const path = `${folder.path}/duckdb.parquet`;
  const statement = statementOf(3000);
  const expected = await rowsOf(statement);
  for (
    const options of [
      "compression zstd",
      "parquet_version v2",
      "row_group_size 2048",
      "data_page_size_limit 500",
    ]
  ) {
    await t.step(`are read by a Bag from DuckDB's file with ${options}`, async () => {
      await reference.rows(`copy (${statement}) to '${path}' (format parquet, ${options})`);
      assertEquals(await readRows("parquet", path), expected);
      assertEquals(await rowsOfSplits(await cutSplits("parquet", path, { blockSize: 100_000 })), expected);
      // With little memory, a few rows at a time are taken out of each page.
      const usual = taskMemory;
      using restore = new DisposableStack();
      restore.defer(() => announceMemory(usual));
      announceMemory({ ...usual, readAheadBytes: () => 50_000 });
      assertEquals(await readRows("parquet", path), expected);
    });
  }
});

Deno.test("A Bag reads the arrays of fixed size that DuckDB 1.1 wrote (`../testdata/old_arrays.py`)", async () => {
  const path = fileURLToPath(new URL("../testdata/old_arrays.parquet", import.meta.url));
  assertEquals(await readRows("parquet", path), [
    { pair: [1, 2], struct: { array: [[1, 2], null] } },
    { pair: null, struct: { array: null } },
    { pair: [3, null], struct: { array: [null, [3, 4]] } },
  ]);
});
