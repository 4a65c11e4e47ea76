import { assertEquals } from "@std/assert";
import { nameOn } from "./non_index_properties.ts";

Deno.test("nameOn finds non-index properties on views of any length", () => {
  const symbol = Symbol("s");
  for (const length of [0, 1, 16, 17, 100_000]) {
    const seen = (name?: PropertyKey, enumerable = true) =>
      [new Float64Array(length), new Uint8Array(length), new DataView(new ArrayBuffer(length))].map(
        (view) => {
          if (name !== undefined) Object.defineProperty(view, name, { value: 1, enumerable });
          return nameOn(view);
        },
      );
    assertEquals(seen(), [undefined, undefined, undefined]);
    assertEquals(seen("unit"), ["unit", "unit", "unit"]);
    assertEquals(seen(symbol), [symbol, symbol, symbol]);
    assertEquals(seen("hidden", false), [undefined, undefined, undefined]);
  }
});
