import { assertEquals } from "@std/assert";
import { printedWithNatives } from "../../../tests/support/protocol/natives.ts";
import { joinRecords, splitRecords } from "./records.ts";

Deno.test("splitRecords puts numbers into the smallest typed array, and a field with other values into a list", () => {
  for (const count of [2, 2000]) { // 2000 records get a cached shape
    const record = (i: number) => ({
      byte: i % 2,
      int: -1 - i,
      float: i + 0.5,
      some: i === 1 ? undefined : i,
    });
    const records = Array.from({ length: count }, (_, i) => record(i));
    const names = Object.keys(record(0));
    const columns = splitRecords(records, names);
    assertEquals(columns.map(({ constructor }) => constructor), [
      Uint8Array,
      Int32Array,
      Float64Array,
      Array,
    ]);
    assertEquals(joinRecords(columns, names, count), records);
  }
});

Deno.test("joinRecords makes wide records in fast mode, and retains none of their data", async () => {
  const program = `
    import { joinRecords } from "${import.meta.resolve("./records.ts")}";
    import { collectGarbageSync } from "${import.meta.resolve("../../../internal/v8/garbage_collection.ts")}";
    const isFast = new Function("object", "return %HasFastProperties(object)");
    const names = Array.from({ length: 100 }, (_, i) => "field" + i);
    function join(count) {
      const data = {};
      const records = joinRecords(names.map(() => Array(count).fill(data)), names, count);
      console.log(records.every(isFast));
      return new WeakRef(data);
    }
    const held = [70, 2000].map(join);
    await new Promise((resolve) => setTimeout(resolve));
    collectGarbageSync();
    console.log(held.every((data) => data.deref() === undefined));`;
  assertEquals(await printedWithNatives(program), "true\ntrue\ntrue\n");
});
