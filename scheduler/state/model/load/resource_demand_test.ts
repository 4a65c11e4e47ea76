import { assertEquals } from "@std/assert";
import { Claims, Demand, roundsOf } from "./resource_demand.ts";

Deno.test("roundsOf counts how often a resource must become free", () => {
  assertEquals([roundsOf(2, 2), roundsOf(4, 2), roundsOf(10, 8), roundsOf(9, Infinity)], [0, 1, 0.25, 0]);
});

Deno.test("Demand does not mistake rounding errors for a shortage, and its copies are independent", () => {
  const demand = new Demand();
  for (let i = 0; i < 3; i++) demand.add({ GPU: 0.1 });
  const copy = new Demand(demand);
  copy.add({ GPU: 0.1 });
  assertEquals([demand, copy].map((one) => one.exceeds({ GPU: 0.3 })), [false, true]);
});

Deno.test("Claims releases a task's resources once, and tracks when each resource was last released", () => {
  const claims = new Claims<string>();
  for (const [now, task] of ["x", "y", "z"].entries()) claims.add(task, { GPU: 1 }, now);
  claims.add("other", { DB: 1 }, 3);
  for (const task of ["x", "x", "unknown"]) claims.delete(task, undefined);
  claims.delete("other", 4);
  assertEquals([[...claims.tasks.keys()], claims.demand.of("GPU")], [["y", "z"], 2]);
  const held = (now: number) => ["GPU", "DB"].map((name) => claims.secondsHeld(name, 1, now));
  assertEquals(held(10), [10, 0]);
  claims.add("next", { DB: 1 }, 10);
  claims.delete("y", 11);
  assertEquals(held(12), [1, 2]);
  claims.setBack(100);
  assertEquals(held(-88), [1, 2]);
});
