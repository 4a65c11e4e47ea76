import { KeyTable } from "./string_hash_table.ts";

const COUNT = 10_000;

for (const Table of [KeyTable<string, number>, Map<string, number>]) {
  const table = new Table();
  Deno.bench(`${Table.name}: 10,000 new keys are added, found and removed`, { group: "keys" }, (bench) => {
    const keys = Array.from({ length: COUNT }, () => ["lambda", crypto.randomUUID()].join("-"));
    bench.start();
    for (const key of keys) if (!table.has(key)) table.set(key, 1);
    for (const key of keys) table.get(key);
    for (const key of keys) table.delete(key);
    bench.end();
  });
}
