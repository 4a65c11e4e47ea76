import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import { runToEnd } from "../testing/processes.ts";
import { KeyTable } from "./key_table.ts";

interface Value {
  readonly number: number;
}

Deno.test("KeyTable does what a Map does", () => {
  const keys = fc.constantFrom("a", "b", "c", "", "__proto__", "1000131072", "7");
  const steps = fc.array(fc.tuple(fc.constantFrom("set", "set", "delete", "delete", "clear"), keys));
  fc.assert(fc.property(steps, (all) => {
    const [table, model] = [new KeyTable<string, Value>(), new Map<string, Value>()];
    for (const [number, [op, key]] of all.entries()) {
      if (op === "delete") assertEquals(table.delete(key), model.delete(key));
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

Deno.test("KeyTable keeps values and their order when most of many go, also while they are walked", () => {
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

Deno.test("Values that pass through a KeyTable never reach the old heap, and those of a Map do", async () => {
  const script = new URL("../testing/fixtures/passing_values.ts", import.meta.url);
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "--no-check", "--v8-flags=--expose-gc", script.href],
  });
  assertEquals(code, 0, stderr);
  const { map, table } = JSON.parse(stdout);
  assert(table < 0.25, `${100 * table} % of the bytes reached it`);
  assert(map > 0.5, "V8 has changed: a KeyTable may no longer be needed");
});
