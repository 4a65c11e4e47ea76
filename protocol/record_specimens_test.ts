import { assertEquals } from "@std/assert";
import { KINDS_MAX, RecordSpecimens } from "./record_specimens.ts";

function specimensOf(records: Iterable<object>): object[] {
  const specimens = new RecordSpecimens();
  for (const record of records) specimens.note(record, Object.keys(record).length);
  return [...specimens.values()];
}

Deno.test("RecordSpecimens keeps the names of each kind once, in their order, and no values", () => {
  const secret = new Uint8Array(8);
  const kept = specimensOf([{ op: "a", run_id: 7, start: 1 }, { data: secret }, {
    op: "b",
    run_id: 8,
    start: 1.25,
  }]);
  assertEquals(JSON.stringify(kept), `[{"data":null},{"op":null,"run_id":0,"start":0.5}]`);
});

Deno.test("RecordSpecimens leaves out tables, and names that no field has", () => {
  const table = Object.fromEntries(Array.from({ length: 21 }, (_, i) => ["x".repeat(i + 1), i]));
  const odd = ["inc-12ab", "7", "__proto__", "x".repeat(33)].map((name) => ({ [name]: {} }));
  assertEquals(specimensOf([table, ...odd]), []);
});

Deno.test("RecordSpecimens has a limit, however many kinds a peer makes up, and has room for later ones", () => {
  const nameOf = (i: number) => i.toString(26).replace(/\d/g, (digit) => "qrstuvwxyz".charAt(Number(digit)));
  const records = Array.from({ length: 100_000 }, (_, i) => ({ [nameOf(i)]: i }));
  const kept = specimensOf([...records, ...Array.from({ length: 100 }, () => ({ op_name: 0 }))]);
  assertEquals([kept.length, kept.at(-1)], [KINDS_MAX, { op_name: 0 }]);
});

Deno.test("RecordSpecimens sees kinds that take turns, also after many records", () => {
  const early = Array.from({ length: 100_000 }, () => ({ a: 0 }));
  const late = Array.from({ length: 1000 }, (_, i) => ({ ["bcde".charAt(i % 4)]: 0 }));
  assertEquals(specimensOf([...early, ...late]).flatMap(Object.keys).sort(), [..."abcde"]);
});
