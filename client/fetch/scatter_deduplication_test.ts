import { assertEquals, assertRejects } from "@std/assert";
import { ScatterDeduplication } from "./scatter_deduplication.ts";

const X = "x";

function make() {
  let holds = 0;
  const stores = new ScatterDeduplication(() => `hold ${++holds}`);
  const first = Promise.withResolvers<string>();
  const leader = stores.store(X, () => first.promise, undefined);
  const follow = (signal?: AbortSignal) => stores.store(X, () => Promise.resolve("own"), signal);
  return { first, leader, follow };
}

Deno.test("ScatterDeduplication uploads a key once for concurrent calls, and again for later ones", async () => {
  const { first, leader, follow } = make();
  const calls = Promise.all([leader, follow(), follow()]);
  first.resolve("first");
  assertEquals([await calls, await follow()], [["first", "hold 1", "hold 2"], "own"]);
});

Deno.test("ScatterDeduplication lets each call upload by itself if the first one fails", async () => {
  const { first, leader, follow } = make();
  const calls = Promise.all([follow(), follow()]);
  first.reject(new Error("its own time-out"));
  await assertRejects(() => leader, Error, "its own time-out");
  assertEquals(await calls, ["own", "own"]);
});

Deno.test("ScatterDeduplication holds no reference for an aborted call", async () => {
  const { first, follow } = make();
  const controller = new AbortController();
  const [aborted, other] = [follow(controller.signal), follow()];
  controller.abort(new Error("enough"));
  await assertRejects(() => aborted, Error, "enough");
  first.resolve("first");
  assertEquals(await other, "hold 1");
});
