import { assertEquals } from "@std/assert";
import { Claims, Demand } from "./resource_demand.ts";

Deno.test("Demand counts the rounds of the scarcest resource that a task needs", () => {
  const demand = new Demand();
  const has = { GPU: 2, RAM: 8, SLOT: Infinity };
  for (let i = 0; i < 3; i++) demand.add({ GPU: 1, RAM: 1, SLOT: 1 });
  const needs = [{ GPU: 1, RAM: 1 }, { RAM: 5 }, { RAM: 7 }, { GPU: 0 }, { SLOT: 9 }];
  assertEquals(needs.map((one) => demand.roundsBefore(one, has)), [1, 0, 0.25, 0, 0]);
  assertEquals([demand.exceeds(has), demand.exceeds({ ...has, GPU: 3 })], [true, false]);
});

Deno.test("Demand takes no error of rounding for a lack, and a copy goes its own way", () => {
  const demand = new Demand();
  for (let i = 0; i < 3; i++) demand.add({ GPU: 0.1 });
  const copy = new Demand(demand);
  copy.add({ GPU: 0.1 });
  assertEquals([demand, copy].map((one) => one.exceeds({ GPU: 0.3 })), [false, true]);
});

Deno.test("Claims gives back what a task needed when it came, once", () => {
  const claims = new Claims<string>();
  for (const task of ["x", "y", "z"]) claims.add(task, { GPU: 1 });
  for (const task of ["x", "x", "unknown"]) claims.delete(task);
  assertEquals([[...claims.tasks.keys()], claims.demand.roundsBefore({ GPU: 1 }, { GPU: 1 })], [
    ["y", "z"],
    2,
  ]);
});
