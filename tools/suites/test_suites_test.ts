import { assert, assertEquals, assertMatch } from "@std/assert";
import { checkoutFiles, root } from "../common/package.ts";
import {
  definesTests,
  MODULE_SUITES,
  PROGRAM_FOLDERS,
  PROGRAM_SUITES,
  programModules,
  suiteOf,
} from "./test_suites.ts";

const files = await checkoutFiles();
const modules = files.filter((path) => path.endsWith("_test.ts"));

/** Helpers that define tests on behalf of the modules that call them. */
const HELPERS = ["tests/support/properties.ts"];

Deno.test("suiteOf chooses the suite by the innermost listed folder", () => {
  assertEquals(suiteOf("client/state/a_test.ts"), "unit");
  assertEquals(suiteOf("tests/a_test.ts"), "integration");
  assertEquals(suiteOf("tests/new/deep/a_test.ts"), "integration");
  assertEquals(suiteOf("tests/api/types/a_test.ts"), "unit");
  assertEquals(suiteOf("tests/api/large_test.ts"), "integration");
  assertEquals(suiteOf("tests/api_more/a_test.ts"), "integration");
});

Deno.test("Every folder that a suite lists has tests of that suite", () => {
  for (const [suite, { folders }] of Object.entries(MODULE_SUITES)) {
    for (const folder of folders) {
      assert(modules.some((path) => `${path}/`.startsWith(`${folder}/`) && suiteOf(path) === suite), folder);
    }
  }
});

Deno.test("Every file that defines tests belongs to a suite", () => {
  const known = new Set([...modules, ...HELPERS]);
  for (const suite of Object.keys(PROGRAM_FOLDERS) as (keyof typeof PROGRAM_FOLDERS)[]) {
    const own = programModules(files, suite);
    assert(own.length > 0, `The suite ${suite} has no tests`);
    for (const path of own) known.add(path);
  }
  assertEquals(files.filter((path) => !known.has(path) && definesTests(path)), []);
});

Deno.test(".ci/run runs the static checks and every suite", async () => {
  const script = await Deno.readTextFile(new URL(".ci/run", root));
  assertMatch(
    script,
    /^step test deno task test static unit$/m,
    "the static checks and the suite unit are not run",
  );
  const run = Array.from(script.matchAll(/^ *suite (\w+)/gm), ([, name]) => name);
  assertEquals(["unit", ...run].sort(), Object.keys({ ...MODULE_SUITES, ...PROGRAM_SUITES }).sort());
});
