/** docs/reliability.md names tests, which must exist. */

import { assert } from "@std/assert";
import { root } from "../../tools/package.ts";

Deno.test("docs/reliability.md: the tests that it cites for each guarantee exist", async () => {
  const page = await Deno.readTextFile(new URL("docs/reliability.md", root));
  const named = page.matchAll(/`([\w/]+_test\.ts)`: (.*?)(?=<br>| \|)/g);
  let count = 0;
  for (const [, file = "", title = ""] of named) {
    count++;
    const text = await Deno.readTextFile(new URL(file, root));
    assert(text.includes(title), `There is no test "${title}" in ${file}`);
  }
  assert(count >= 20, `Only ${count} tests are named`);
});
