import { assert, assertEquals, assertMatch } from "@std/assert";
import { checkoutFiles, root } from "../common/package.ts";
import { isTestModule, MODULE_SUITES, PROGRAM_SUITES, suiteOf } from "./test_suites.ts";

const files = await checkoutFiles();
const modules = files.filter(isTestModule);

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

Deno.test("Every file that defines tests is a test module", () => {
  const definesTests = (path: string) =>
    path.endsWith(".ts") && /^\s*Deno\.test\(/m.test(Deno.readTextFileSync(new URL(path, root)));
  const others = files.filter((path) => !modules.includes(path) && definesTests(path));
  assertEquals(others.filter((path) => !HELPERS.includes(path)), []);
});

Deno.test(".ci/run runs the static checks, all test modules and every other suite", async () => {
  const script = await Deno.readTextFile(new URL(".ci/run", root));
  assertMatch(script, /^step test deno task test static modules --slowest 5$/m);
  for (const name of Object.keys(PROGRAM_SUITES)) {
    assertMatch(script, new RegExp(`deno task test ${name}\\b`));
  }
});
