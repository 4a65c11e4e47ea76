/** Expressions whose meaning depends on how DuckDB binds their types and names. */

import { assertEquals, assertRejects } from "@std/assert";
import { from } from "../../../bag.ts";
import { fromBag } from "../../../table.ts";
import { sharedCluster } from "../../support/clusters/shared_cluster.ts";
import { assertSameAs, openReference } from "../../support/table/reference.ts";

Deno.test("A Table follows DuckDB's binding", async (t) => {
  using reference = await openReference();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const rows = Array.from({ length: 20 }, (_, n) => ({ n }));
  const numbers = fromBag(from(cluster.client, rows, { partitions: 3 }), { n: "int32" });
  await reference.rows("create view numbers as select n::integer as n from range(20) t(n)");

  await t.step("or refuses, for a key of JSON that a shuffle would part from its number", async () => {
    const joined = (key: string) =>
      numbers.select({ a: key }).join(numbers.select({ b: "to_json(n)" }), { a: "b" }, { partitions: 4 });
    await assertRejects(() => joined("n::double").count(), TypeError, '"b" (JSON) have no common type');
    assertEquals(await joined("n::varchar").count(), 20);
  });

  await t.step("in the fields of concatenated structs", async () => {
    await assertSameAs(
      numbers.select({ s: "{userId: n}" }).concat(numbers.select({ s: "{userid: n}" })),
      reference,
      "select {userId: n} as s from numbers union all by name select {userid: n} as s from numbers",
    );
  });

  await t.step("in aggregates of bit strings", async () => {
    const columns = Object.fromEntries(
      ["bit_and", "bit_or", "bit_xor"].map((name) => [name, `${name}(n::bit)::varchar`]),
    );
    const items = Object.entries(columns).map(([name, formula]) => `${formula} as ${name}`);
    await assertSameAs(numbers.aggregate([], columns), reference, `select ${items} from numbers`);
  });

  await t.step("in a structure of from_json whose field, and not its type, says collate", async () => {
    const s = `from_json(json_object('to collate by', n), '{"to collate by": "INTEGER"}')`;
    await assertSameAs(numbers.select({ s }), reference, `select ${s} as s from numbers`);
  });

  await t.step("in a method call of age, which does not depend on today", async () => {
    const [day, years] = ["date '2020-01-01' + 100 * n", "year(day.age(date '2000-06-01'))"];
    await assertSameAs(
      numbers.select({ day }).select({ years }),
      reference,
      `select ${years} as years from (select ${day} as day from numbers)`,
    );
  });
});
