import { assertEquals } from "@std/assert";
import { covers, type Grant, grantText, includes } from "./access_grant.ts";

Deno.test("includes: each access level includes the lower ones", () => {
  const levels = ["observe", "submit", "administer"] as const;
  for (const [i, has] of levels.entries()) {
    for (const [j, needs] of levels.entries()) assertEquals(includes(has, needs), i >= j, `${has}, ${needs}`);
  }
});

Deno.test("covers and grantText: only a client's access counts", () => {
  const client = (access: Grant["access"]): Grant => ({ role: "client", access });
  const worker: Grant = { role: "worker", access: "observe" };
  assertEquals(covers(client("submit"), client("observe")), true);
  assertEquals(covers(client("observe"), client("submit")), false);
  assertEquals(covers(worker, { role: "worker", access: "administer" }), true);
  assertEquals(covers(client("administer"), worker), false);
  assertEquals([client("submit"), worker].map(grantText), ["a client that may submit", "a worker"]);
});
