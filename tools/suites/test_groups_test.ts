import { assertEquals, assertThrows } from "@std/assert";
import { checkoutFiles, root } from "../common/package.ts";
import { groupsOf, ISOLATED, testModules } from "./test_groups.ts";

const modules = (await checkoutFiles()).filter((path) => path.endsWith("_test.ts"));

Deno.test("groupsOf puts each module into one group", () => {
  assertEquals(groupsOf(modules).flat().sort(), modules);
});

Deno.test("The modules in ISOLATED exist", () => {
  assertEquals(ISOLATED.filter((path) => !modules.includes(path)), []);
});

Deno.test("groupsOf isolates modules that register test hooks", () => {
  const hasHooks = (path: string) =>
    /^Deno\.test\.(?:before|after)/m.test(Deno.readTextFileSync(new URL(path, root)));
  assertEquals(groupsOf(modules).filter((group) => group.length > 1).flat().filter(hasHooks), []);
});

Deno.test("testModules chooses the tests below given folders, and refuses a folder without tests", () => {
  const files = [
    "comm/a.ts",
    "comm/a_test.ts",
    "comm/limits/b_test.ts",
    "commands/c_test.ts",
    "docs/reference/tasks.md",
  ];
  assertEquals(testModules(files).length, 3);
  assertEquals(testModules(files, ["comm", "comm/limits/"]), ["comm/a_test.ts", "comm/limits/b_test.ts"]);
  assertEquals(testModules(files, ["comm/a_test.ts"]), ["comm/a_test.ts"]);
  assertThrows(() => testModules(files, ["comm", "docs"]), Error, '"docs" has no tests');
});
