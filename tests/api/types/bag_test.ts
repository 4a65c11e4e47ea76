/**
 * Type-level tests of Bags. The compiler checks them; the function that contains them never runs.
 */

import { assertEquals } from "@std/assert";
import { type Bag, from, readCsv, readNdjson, readParquet, readText } from "../../../bag.ts";
import { type Client, closure } from "../../../mod.ts";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;

/** Compiles if and only if `value` has exactly the type `Wanted`. */
function has<Wanted>() {
  return <Given>(_value: Given, ..._same: Same<Given, Wanted> extends true ? [] : [never]) => {};
}

async function programs(client: Client): Promise<void> {
  const sales = readCsv(client, "sales/*.csv", { columns: { city: "string", amount: "number" } });
  const totals = await sales
    .filter((row) => row.amount > 0)
    .reduceBy((row) => row.city, (sum, row) => sum + row.amount, 0, (a, b) => a + b)
    .toArray();
  has<[string, number][]>()(totals);

  has<Bag<Record<string, string>>>()(readCsv(client.with({ retries: 1 }), "a.csv", { delimiter: ";" }));
  has<Bag<{ at: Date | null }>>()(readParquet(client, ["a", "b"], { columns: { at: "date?" } }));
  const cities = sales.map(({ city }) => Promise.resolve(city), {
    concurrency: 2,
    onFailedRow: ({ row }) => has<{ city: string; amount: number }>()(row),
  });
  has<Bag<number>>()(
    cities.mapBatches((all) => Promise.resolve(all.map(({ length }) => length)), { size: 2 }),
  );
  has<Bag<string>>()(cities.sortBy((city) => [city.length, city]).concat(cities));
  has<Bag<string | number | boolean>>()(cities.concat(from(client, [1]), from(client, [true])));
  // @ts-expect-error: objects have no order
  sales.sortBy((row) => row);
  // @ts-expect-error: a batch needs its size
  sales.mapBatches((rows) => rows, {});
  has<Bag<unknown>>()(readNdjson(client, "a.ndjson"));
  // @ts-expect-error: there is no such column
  sales.map((row) => row.town);
  // @ts-expect-error: there is no such column type
  readCsv(client, "a.csv", { columns: { city: "text" } });

  const [lines, limit] = [readText(client, "a.txt"), 3];
  has<Bag<number>>()(lines.map((line) => Promise.resolve(line.length)));
  has<Bag<string>>()(lines.filter(closure({ limit }, (line) => line.length > limit)));
  has<Bag<string>>()(lines.flatMap((line) => Promise.resolve(line.split(" "))));
  has<Bag<number>>()(lines.mapPartitions((all) => [all.length]));
  has<Bag<number>>()(from(client, [1, null]).filter((x) => x !== null));
  has<Bag<[number, string[]]>>()(lines.groupBy((line) => line.length));
  const numbers = from(client, [1, 2]);
  has<Bag<[string, number]>>()(lines.join(numbers, (line) => line.length, (x) => x));
  has<Bag<[string, number | undefined]>>()(lines.join(numbers, Number, (x) => x, { how: "left" }));
  // @ts-expect-error: a string never equals a number
  lines.join(numbers, (line) => line, (x) => x);

  has<number>()(await lines.reduce((sum, line) => sum + line.length, 0, (a, b) => a + b));
  has<number[]>()(await numbers.topK(1));
  // @ts-expect-error: rows need a score
  await sales.topK(1);
  // @ts-expect-error: a CSV record is an object
  await lines.writeCsv("out");
  using kept = await lines.persist();
  for await (const line of kept) has<string>()(line);
}

Deno.test("The types of Bags follow from their sources and functions", () => {
  assertEquals(programs.length, 1);
});
