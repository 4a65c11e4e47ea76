/** `docs/reference/parity.md` covers every public name of the installed Dask. */

import { assertEquals } from "@std/assert";
import { namesOf, parityPage } from "../../tools/docs/parity.ts";
import { root } from "../../tools/common/package.ts";

const page = await Deno.readTextFile(new URL("docs/reference/parity.md", root));
const names = await namesOf(Deno.env.get("DASK_PYTHON") ?? "python3");

Deno.test({
  name: "docs/reference/parity.md covers every public name of the Dask version that it cites",
  ignore: !page.includes(`\`distributed\` ${names.version},`), // a newer one is installed
  fn: () => assertEquals(page, parityPage(names), "run deno task docs parity"),
});
