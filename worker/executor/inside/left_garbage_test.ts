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

Deno.test("LeftGarbage collects large buffers, and leaves smaller ones to V8", () => {
  const garbage = new LeftGarbage(48 * 2 ** 20);
  const buffers = [new ArrayBuffer(128 * 2 ** 20)];
  garbage.before(Infinity); // learns what is alive, also of other tests
  let collections = 0;
  using stack = new DisposableStack();
  stack.defer(onCollected(() => collections++));
  buffers.push(new ArrayBuffer(64 * 2 ** 20));
  garbage.before(Infinity);
  assertEquals(collections, 0);
  buffers.push(new ArrayBuffer(512 * 2 ** 20));
  garbage.before(Infinity);
  garbage.before(Infinity);
  assertEquals([collections, buffers.length], [1, 3], "what is alive is no reason for another one");
});
