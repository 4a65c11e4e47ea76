import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { runToEnd } from "../../tests/support/processes.ts";
import { KeyTable } from "./string_hash_table.ts";
import { StringMap } from "./string_map.ts";

interface Value {
  readonly number: number;
}

Deno.test("KeyTable behaves like a Map", async () => {
  const keys = fc.oneof(
    fc.constantFrom("a", "b", "c", "", "__proto__", "1000131072", "7"),
    fc.constantFrom("a", "b", "c").map((name) => `${name} collides`),
    fc.nat(40).map((number) => `key-${number}`),
  );
  const ops = fc.constantFrom("set", "set", "set", "set", "delete", "delete", "delete", "walk", "walk");
  const steps = fc.array(fc.tuple(fc.oneof({ arbitrary: ops, weight: 50 }, fc.constant("clear")), keys), {
    size: "large",
    maxLength: 300,
  });
  await fc.assert(fc.property(steps, (all) => {
    const [table, model] = [new KeyTable<string, Value>(), new Map<string, Value>()];
    let [ours, theirs] = [table.keys(), model.keys()];
    for (const [number, [op, key]] of all.entries()) {
      if (op === "walk") {
        const next = theirs.next();
        assertEquals(ours.next(), next);
        if (next.done) [ours, theirs] = [table.keys(), model.keys()];
      } else if (op === "delete") assertEquals(table.delete(key), model.delete(key));
      else for (const one of [table, model]) op === "set" ? one.set(key, { number }) : one.clear();
      assertEquals([table.get(key), table.has(key), table.size], [
        model.get(key),
        model.has(key),
        model.size,
      ]);
      assertEquals([...table], [...model]);
      assertEquals([[...table.keys()], [...table.values()]], [[...model.keys()], [...model.values()]]);
    }
  }));
});

Deno.test("KeyTable keeps values and order when most entries are removed, even during iteration", () => {
  const table = new KeyTable<string, Value>();
  const count = 50_000;
  for (let number = 0; number < count; number++) table.set(`${1e9 + number}`, { number });
  let seen = 0;
  table.forEach(({ number }, key) => {
    assertEquals([number, key], [seen, `${1e9 + seen++}`]);
    if (number % 100 !== 0) table.delete(key);
  });
  assertEquals(seen, count);
  table.set("new", { number: count });
  assertEquals(
    Array.from(table.values(), ({ number }) => number),
    Array.from({ length: count / 100 + 1 }, (_, i) => 100 * i),
  );
});

Deno.test("KeyTable finds keys with equal hashes or crowded slots", () => {
  for (const keyOf of [(i: number) => `${1e9 + i} collides`, (i: number) => `x-${i}`]) {
    const table = new KeyTable<string, number>();
    const numbers = Array.from({ length: 2 ** 17 }, (_, i) => i);
    for (const i of numbers) table.set(keyOf(i), i);
    assert(numbers.every((i) => i % 2 === 0 || table.delete(keyOf(i))));
    assert(numbers.every((i) => table.get(keyOf(i)) === (i % 2 === 0 ? i : undefined)));
    assertEquals(table.size, numbers.length / 2);
  }
});

Deno.test("KeyTable hashes tuples by their token and all indices, and keeps no key that was removed", () => {
  const { set, delete: remove } = StringMap.prototype;
  let collided = 0;
  StringMap.prototype.set = function (key, value) {
    if (!this.has(key)) collided++;
    return set.call(this, key, value);
  };
  StringMap.prototype.delete = function (key) {
    return remove.call(this, key) && collided-- > 0;
  };
  try {
    const table = new KeyTable<string, number>();
    for (const key of ["a collides", "b collides", "c collides"]) table.set(key, 0);
    assertEquals(collided, 3);
    for (const key of table.keys()) table.delete(key);
    assertEquals(collided, 0);
    for (let i = 0; i < 10_000; i++) table.set(`\u0001["add-${i % 4}c0ffee",${i >> 2},0,100000]`, i);
    assert(collided < 100, `${collided} keys have no slot`);
  } finally {
    Object.assign(StringMap.prototype, { set, delete: remove });
  }
});

Deno.test("Values that pass through a KeyTable never reach the old heap, and those of a Map do", async () => {
  const script = new URL("../../tests/support/fixtures/passing_values.ts", import.meta.url);
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "--no-check", "--v8-flags=--expose-gc", script.href],
  });
  assertEquals(code, 0, stderr);
  const { map, table } = JSON.parse(stdout);
  assert(table < 0.25, `${100 * table} % of the bytes reached it`);
  assert(map > 0.5, "V8 has changed: one reason for a KeyTable is gone");
});

Deno.test("KeyTable finds its oldest key in constant time after many removals", () => {
  const count = 2 ** 20; // it takes many minutes if each walk passes all gaps
  const table = new KeyTable<string, number>();
  for (let i = 0; i < count; i++) table.set(`x-${i}`, i);
  for (let i = 0; i < count; i++) {
    const [oldest] = table.keys();
    assert(oldest === `x-${i}` && table.delete(oldest));
  }
});
