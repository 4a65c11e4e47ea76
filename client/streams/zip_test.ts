import { assertEquals } from "@std/assert";
import { zip } from "./zip.ts";

Deno.test("zip hands over each row before it reads the next one", () => {
  function* reusing() {
    for (const row = { n: 0 }; row.n < 3; row.n++) yield row;
  }
  for (const others of [[], ["abc"]]) {
    const taken = zip([reusing(), ...others], ([row]) => structuredClone(row));
    assertEquals(taken, [{ n: 0 }, { n: 1 }, { n: 2 }]);
  }
});
