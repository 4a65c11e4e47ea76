import { assertEquals, assertNotEquals, assertThrows } from "@std/assert";
import { delayed } from "../graph/delayed.ts";
import { functionBody, FunctionSourceError } from "./function_source.ts";
import { readOnly } from "./read_only_inputs.ts";
import { WITHOUT_SYS } from "../../tests/support/without_sys.ts";

const size = (table: unknown[]) => table.length;

Deno.test("readOnly returns a marked function, and leaves the original unchanged", () => {
  const marked = readOnly(size);
  const { hash, name } = functionBody(marked);
  assertEquals([marked([1]), marked.name, marked.length, name], [1, "size", 1, "size"]);
  assertNotEquals(hash, functionBody(size).hash);
  assertEquals(hash, functionBody(readOnly(readOnly(size))).hash);
});

Deno.test("readOnly refuses what can't be submitted", WITHOUT_SYS, () => {
  assertThrows(() => readOnly([] as never), TypeError, "needs a function, not Array");
  for (const n of [1]) assertThrows(() => readOnly(() => n), FunctionSourceError, '"n"');
});

Deno.test("readOnly of a delayed function suggests delayed(readOnly(fn))", () => {
  assertThrows(() => readOnly(delayed(() => 1)), FunctionSourceError, "delayed(readOnly(fn))");
});
