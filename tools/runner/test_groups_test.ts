import { assert, assertEquals, assertThrows } from "@std/assert";
import { checkoutFiles, root } from "../common/package.ts";
import { groupsOf, modulesIn } from "./test_groups.ts";

const modules = (await checkoutFiles()).filter((path) => path.endsWith("_test.ts"));

Deno.test("groupsOf puts each module into one group", () => {
  for (const size of [1, 14, Infinity]) assertEquals(groupsOf(modules, size).flat().sort(), modules);
  assert(groupsOf(modules.filter((path) => path.startsWith("comm/")), 3).every(({ length }) => length <= 3));
});

Deno.test("Modules that register test hooks run alone", () => {
  const hasHooks = (path: string) =>
    /^Deno\.test\.(?:before|after)/m.test(Deno.readTextFileSync(new URL(path, root)));
  assertEquals(groupsOf(modules, 14).filter((group) => group.length > 1).flat().filter(hasHooks), []);
});

Deno.test("modulesIn chooses the tests below given folders, and refuses a folder without tests", () => {
  const all = ["comm/a_test.ts", "comm/limits/b_test.ts", "commands/c_test.ts"];
  assertEquals(modulesIn(all, ["comm", "comm/limits/"]), ["comm/a_test.ts", "comm/limits/b_test.ts"]);
  assertEquals(modulesIn(all, ["comm/a_test.ts"]), ["comm/a_test.ts"]);
  assertThrows(() => modulesIn(all, ["comm", "docs"]), Error, '"docs" has no tests');
});
