/** Small tables with nulls, skewed keys and values that are equal across types, in uneven files. */

import { openReference } from "./reference.ts";

const KEYS = ["null", "null", "-1", "0", "1", "1", "1", "1", "2", "3", "4", "5"];
const DAYS = ["null", "'1969-12-31'", "'2024-02-28'", "'2024-02-29'", "'2024-03-01'"];

/** The type and the values of each column besides `id`, which numbers the rows. */
const COLUMNS = {
  k: ["INTEGER", ...KEYS, "2147483647"],
  g: ["TINYINT", "null", "0", "1", "2"],
  // The two large ones equal the same DOUBLE, but not each other.
  n: ["BIGINT", ...KEYS, "9007199254740992", "9007199254740993", "-9223372036854775807"],
  d: ["DECIMAL(9,2)", "null", "-1", "0", "1", "1", "2", "0.01", "1.5", "9999999.99"],
  f: ["DOUBLE", "null", "'nan'", "'inf'", "0", "'-0.0'", "1", "1", "1.5", "-1", "9007199254740992"],
  s: ["VARCHAR", "null", "''", "'a'", "'a'", "'A'", "'1'", "'é'", "'it''s'", "'😀 longer than twelve bytes'"],
  t: ["DATE", ...DAYS],
  m: ["TIMESTAMP", ...DAYS, "'2024-02-29 00:00:00.000001'"],
  l: ["INTEGER[]", "null", "[]", "[null]", "[1]", "[1, 2]", "[2, null]"],
};

/** The number of rows in each file of each table. All have the same columns. */
const FILES = { a: [20, 0, 1, 24], b: [9, 21], c: [6, 5, 7], one: [1], nothing: [0] };

/**
 * Writes a folder of Parquet files for each table into `folder`. The `seed` chooses their values, and the
 * number of files of the table `many`, which have a row each.
 */
export async function writeAwkwardTables(folder: string, seed = 0): Promise<void> {
  using reference = await openReference();
  const many = new Array<number>(20 * (1 + seed % 20)).fill(1);
  for (const [table, counts] of Object.entries({ ...FILES, many })) {
    const items = Object.entries(COLUMNS).map(([name, [type, ...values]]) => {
      const choice = `md5_number(concat('${seed} ${table} ${name} ', range)) % ${values.length}`;
      return `[${values.map((value) => `(${value})::${type}`)}][1 + abs(${choice})::integer] as ${name}`;
    });
    await Deno.mkdir(`${folder}/${table}`, { recursive: true });
    let first = 0;
    for (const [i, count] of counts.entries()) {
      const rows = `select range::integer as id, ${items} from range(${first}, ${first += count})`;
      await reference.rows(`copy (${rows}) to '${folder}/${table}/${i}.parquet'`);
    }
  }
}
