/** Type-level tests of Tables. The compiler checks them; the functions that contain them never run. */

import { assertEquals } from "@std/assert";
import { from } from "../../../bag.ts";
import type { Client } from "../../../mod.ts";
import {
  type Expressions,
  fromBag,
  fromRows,
  type JoinOptions,
  type PersistedTable,
  query,
  readCsv,
  type ReadCsvOptions,
  readNdjson,
  readParquet,
  type Row,
  type SortOrder,
  sql,
  type Table,
} from "../../../table.ts";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;

/** Compiles if and only if the rows of a Table have exactly the type `Wanted`. */
function has<Wanted>() {
  return <Given>(
    _table: AsyncIterable<Given>,
    ..._same: Same<Given, Wanted> extends true ? [] : [never]
  ) => {};
}

type Sale = { id: bigint; city: string; net: number | null };
type Sales = Table<Sale>;
type Users = Table<{ id: bigint; city: string; tags: string[] | null }>;

function sources(client: Client, options: ReadCsvOptions): void {
  has<Sale>()(readCsv(client, "a", { columns: { id: "bigint", city: "string", net: "number?" } }));
  has<{ a: Date; file: string }>()(readCsv(client, "a", { columns: { a: "day" }, includePath: "file" }));
  has<{ [name: string]: unknown; zip: string | null }>()(readCsv(client, "a", { types: { zip: "string" } }));
  has<{ d: number; t: Date[]; s: { t: bigint } | null }>()(
    readNdjson(client, "a", { columns: { d: "decimal(9,2)", t: "instant(us)[]", s: { t: "time(us)" } } }),
  );
  has<{ [name: string]: unknown; n: bigint | null }>()(readNdjson(client, "a", { types: { n: "bigint" } }));
  has<{ a: number }>()(fromBag(from(client, [{ a: 1 }]), { a: "int32" }));
  has<{ a: number; b: string | null }>()(fromRows(client, [{ a: 1 }, { a: 2, b: "x" }]));
  has<{ a: string }>()(fromRows(client, [{ a: 1 }], { a: "decimal(9,2)" }));
  for (const table of [readParquet(client, "a"), readCsv(client, "a"), readCsv(client, "a", options)]) {
    has<Row>()(table);
  }
  // @ts-expect-error: there is no such option
  readCsv(client, "a", { columns: { a: "string" }, delimeter: ";" });
}

async function methods(sales: Sales, users: Users, any: Table): Promise<void> {
  has<{ CITY: string; gross: unknown }>()(sales.select("CITY", { gross: "net * 1.2" }));
  has<{ id: bigint; city: string; net: unknown }>()(sales.withColumns({ net: "round(net)" }));
  has<{ id: string; city: bigint }>()(sales.rename({ id: "city", city: "id" }).drop("net"));
  has<{ n: number }>()(sales.derive("n", "int32", ["city"], (city) => city.length).select("n"));
  const totals = sales.aggregate(["CITY", { big: "net > 9" }], { n: "count(*)", sum: "sum(net)" });
  has<{ city: string; big: unknown; n: unknown; sum: unknown }>()(totals);
  has<{ n: number; sum: string | null }>()(
    totals.as({ n: "number", sum: "decimal(9,2)?" }).select("n", "sum"),
  );
  has<Sale>()(
    sales.filter("true").sort({ net: "desc" }).distinct(["id", sql`1`]).distinct().limit(1).sample(1),
  );
  has<Sale>()(await sales.concat(sales).union().intersect(sales).persist());
  has<{ id: unknown }>()(sales.select("id").concat(sales.select("id").as({ id: "number" })));
  has<Row>()(sales.concat(users));
  has<{ id: bigint; tags: string }>()(users.drop("city").explode("tags"));
  has<{ tags: string | null }>()(users.select("tags").explode("tags", { keepEmpty: true }));
  has<{ city: string; name: string; value: unknown }>()(sales.unpivot(["id", "net"]));
  has<{ id: bigint; k: string; value: unknown }>()(sales.unpivot({ except: ["id"] }, { name: "k" }));
  has<{ [name: string]: unknown; id: bigint }>()(sales.pivot(["id"], "city", "sum(net)"));
  has<{ [name: string]: unknown; n: number }>()(any.aggregate(["a"], { n: "count(*)" }).as({ n: "number" }));

  const [a, b] = [sales.select("id", "city"), users.select("id", "city")];
  has<{ id: bigint; city: string; town: string }>()(a.join(b.rename({ city: "town" }), "id"));
  has<{ id: bigint; city: string; city2: string | null }>()(a.join(b, ["id"], { how: "left", suffix: "2" }));
  has<{ id: bigint; city: string | null; city2: string }>()(
    a.join(b, { id: "id" }, { how: "right", suffix: "2" }),
  );
  has<{ id: bigint; city: string; id2: bigint; city2: string }>()(
    a.join(b, [], { how: "cross", suffix: "2" }),
  );
  has<{ id: bigint; city: string; city2: string | null }>()(a.joinAsof(b, "id", { suffix: "2" }));
  has<{ id: bigint; city: string }>()(a.joinAsof(b, "id", { by: "city" }));
  has<Sale>()(sales.join(users, "id", { how: "anti" }));
  has<{ [name: string]: unknown; city: string | null }>()(any.join(b, "id", { how: "left" }));

  has<{ city: string; count: bigint }>()(sales.valueCounts("city"));
  (await sales.head())[0]?.city.toUpperCase();
  const _ids: BigInt64Array | bigint[] = (await sales.toColumns()).id;
  const [row] = await sales.toArray();
  row?.city.toUpperCase();
  (await sales.toBag().toArray())[0]?.city.toUpperCase();
}

interface Visit {
  id: bigint;
  url: string;
}

function withInterface(client: Client, sales: Sales): void {
  const visits: Table<Visit> = readCsv(client, "a", { columns: { id: "bigint", url: "string" } });
  has<Visit>()(visits.filter("true").sort({ id: "asc" }));
  has<{ id: bigint; url: string }>()(visits.concat(visits).except(visits));
  has<{ city: string; url: string }>()(sales.join(visits, "id").select("city", "url"));
  query(client, sql`from ${visits}`, { visits });
  // @ts-expect-error: no such column
  visits.select("uri");
}

/** The compiler gives up on types that are nested 100 deep. */
function longChain(table: Table<{ c0: string }>): void {
  has<{ c12: string; x: Date }>()(
    table.rename({ c0: "c1" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c1: "c2" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c2: "c3" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c3: "c4" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c4: "c5" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c5: "c6" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c6: "c7" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c7: "c8" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c8: "c9" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c9: "c10" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c10: "c11" }).withColumns({ x: "1" }).as({ x: "day" })
      .rename({ c11: "c12" }).withColumns({ x: "1" }).as({ x: "day" }),
  );
}

async function mistakes(sales: Sales, users: Users): Promise<void> {
  // @ts-expect-error: no such column
  sales.select("id", "citty");
  // @ts-expect-error: no such column
  sales.rename({ id: "key", citty: "town" });
  // @ts-expect-error: it was dropped
  sales.drop("city").drop("city");
  // @ts-expect-error: no such column
  sales.as({ citty: "string" });
  // @ts-expect-error: no such type
  sales.as({ city: "text" });
  // @ts-expect-error: no such column
  sales.aggregate(["citty"], {});
  // @ts-expect-error: no such column
  sales.window(["citty"], {});
  // @ts-expect-error: no such column
  sales.sort({ id: "asc", citty: "asc" });
  // @ts-expect-error: no such column
  sales.sort([["citty", "asc"]]);
  // @ts-expect-error: no such column
  sales.distinct(["citty"]);
  // @ts-expect-error: no such column
  sales.distinct("id", { order: { citty: "asc" } });
  // @ts-expect-error: no such column
  sales.pivot(["id"], "citty", "count(*)");
  // @ts-expect-error: no such column
  sales.unpivot({ except: ["citty"] });
  // @ts-expect-error: no such column
  users.explode("tag");
  // @ts-expect-error: only the left side has it
  sales.join(users, "net");
  // @ts-expect-error: only the right side has it
  sales.join(users, ["id", "tags"]);
  // @ts-expect-error: only the left side has it
  sales.join(users, { id: "net" });
  // @ts-expect-error: no such column
  sales.joinAsof(users, "id", { by: "citty" });
  // @ts-expect-error: no such option
  sales.join(users, "id", { how: "left", sufix: "2" });
  // @ts-expect-error: the column is text
  sales.derive("year", "int32", ["city"], (day: Date) => day.getFullYear());
  // @ts-expect-error: no such column
  (await sales.toArray())[0]?.citty;
  // @ts-expect-error: a column is missing
  const _: Sales = sales.drop("net");
}

/** What needs no row types compiles with them too. */
async function untyped(client: Client, sales: Sales, users: Users, name: string, more: Expressions) {
  const [order, options]: [SortOrder, JoinOptions] = [{ [name]: "asc" }, {}];
  has<Row>()(sales.select(name, `q${name.length}`));
  sales.select(...[name], more).withColumns(more).sort(order).join(users, name, options).select("any");
  sales.withColumns({ [name]: "1" }).select("any");
  sales.sort(order).sort({ [name]: "asc" }).aggregate([name], more).select("any");
  sales.derive(
    name,
    "number",
    [name, "id + 1", "net"],
    (a: string, b: bigint, net: number) => net + +a + Number(b),
  );
  sales.derive<"number", [bigint, string]>("n", "number", ["id + 1", name], (a, b) => Number(a) + b.length);
  const generic = <N extends string>(table: Table, key: N) =>
    table.select(key).sort([[key, "asc"]]).join(table, key).aggregate([key], {});
  const tables: Table[] = [sales, users, generic(sales, "id"), query(client, sql`from ${sales}`, { users })];
  for (const table of [sales, users]) await table.select("id").distinct().sort({ id: "asc" }).toArray();
  let open = readParquet(client, "a").select("a", "b").withColumns({ c: "1" });
  open = open.aggregate(["a"], { n: "count(*)" }).concat(...tables);
  (await open.toArray())[0]?.[name];
  (await sales.toArray<Row>())[0]?.[name];
  (name ? readCsv : readNdjson)(client, "a", { columns: { a: "string" } }).select("a");
  let closed = sales;
  closed = closed.filter("true").withColumns({ more: "1" });
  for (const one of [name]) closed = closed.withColumns({ [one]: "1" });
  const _given: Table<{ a: number }> = fromRows(client, [{ a: 1 }]);
  using _kept: PersistedTable = await closed.persist();
  const _rows: { other: number }[] = [
    ...await sales.toArray<{ other: number }>(),
    ...await sales.toArray<never>(),
  ];
}

Deno.test("the types of Tables compile", () => {
  assertEquals(
    [sources, methods, withInterface, longChain, mistakes, untyped].map((one) => typeof one),
    Array(6).fill("function"),
  );
});
