import { assertEquals } from "@std/assert";
import { checkoutFiles, root } from "./package.ts";
import { groupsOf } from "./test_groups.ts";

const modules = (await checkoutFiles()).filter((path) => path.endsWith("_test.ts"));

Deno.test("groupsOf puts each module into one group", () => {
  assertEquals(groupsOf(modules).flat().sort(), modules);
});

Deno.test("groupsOf keeps a module with hooks from the tests of others", () => {
  const hasHooks = (path: string) =>
    /^Deno\.test\.(?:before|after)/m.test(Deno.readTextFileSync(new URL(path, root)));
  assertEquals(groupsOf(modules).filter((group) => group.length > 1).flat().filter(hasHooks), []);
});
