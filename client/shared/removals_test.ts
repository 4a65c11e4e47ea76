import { assert, assertEquals } from "@std/assert";
import type { SharedHost } from "./host.ts";
import { Removals } from "./removals.ts";

const newRemovals = () => Removals.of({ answered: () => Promise.resolve() } as unknown as SharedHost);

Deno.test("Removals has only requests for a removed name wait, until the scheduler has answered", async () => {
  const removals = newRemovals();
  removals.note("a");
  assertEquals(removals.heard("b", undefined), undefined);
  const waits = [removals.heard("a", undefined), removals.heard("a", undefined)];
  assert(waits.every((wait) => wait !== undefined));
  removals.note("b"); // after the question
  await Promise.all(waits);
  assertEquals(removals.heard("a", undefined), undefined);
  assert(removals.heard("b", undefined) !== undefined);
});

Deno.test("Removals has a request wait for a name that it has forgotten", () => {
  const removals = newRemovals();
  for (let i = 0; i < 5000; i++) removals.note(`name-${i}`);
  assert(removals.heard("name-0", undefined) !== undefined);
});
