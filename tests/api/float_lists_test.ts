import { assertEquals } from "@std/assert";
import { printedWithNatives } from "../support/protocol/natives.ts";

Deno.test("A list of floats keeps its compact form in V8 when it is sent as an argument", async () => {
  const program = `
    import { extractFutures } from "${import.meta.resolve("../../client/submit/arguments.ts")}";
    import { serializeArguments } from "${import.meta.resolve("../../protocol/values/serialize.ts")}";
    const isCompact = new Function("list", "return %HasDoubleElements(list)");
    const text = JSON.stringify(Array.from({ length: 1000 }, Math.random));
    let converted = 0;
    for (let i = 0; i < 500; i++) {
      const list = JSON.parse(text);
      serializeArguments(extractFutures([list, [1, "a"]]).args);
      if (!isCompact(list)) converted++;
    }
    console.log(String(converted));`;
  assertEquals(await printedWithNatives(program), "0\n");
});
