import { assertEquals } from "@std/assert";
import { onCollected } from "../../../internal/garbage.ts";
import { LeftGarbage } from "./left_garbage.ts";

Deno.test("LeftGarbage collects before a long task if the heap has grown, and only then", () => {
  let collections = 0;
  using stack = new DisposableStack();
  stack.defer(onCollected(() => collections++));
  const garbage = new LeftGarbage(64e6);
  const rows = Array.from({ length: 3e6 }, (_, id) => ({ id }));
  new LeftGarbage(0).before(Infinity);
  garbage.before(1);
  assertEquals(collections, 0);
  garbage.before(Infinity);
  garbage.before(Infinity);
  assertEquals([collections, rows.length], [1, 3e6], "what is alive is no reason for another one");
});
