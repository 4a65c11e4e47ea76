import { assert, assertEquals } from "@std/assert";
import { evaluate } from "./evaluate.ts";
import { workloads } from "./graph.ts";

Deno.test("The benchmark graphs are in dependency order, and evaluate to known results", () => {
  const known = {
    "merge-10k": 10 * 9999 * 5000,
    "tree-13": 2 ** 12 * (2 ** 13 + 1),
    "chain-1000": 1000,
    "fold-500": 250 * 501,
    "fork-16": 8 ** 16,
    "split-127": Array.from({ length: 127 }, () => 1),
    "empty-10k": Array.from({ length: 10_000 }, () => null),
    "sleep-10": Array.from({ length: 400 }, (_, i) => i),
  };
  for (const [name, result] of Object.entries(known)) {
    assertEquals(evaluate(workloads[name]?.graph() ?? { tasks: [] }), result, name);
  }
  for (const name of ["bag-20", "shuffle-60", "wordbag-20"]) {
    assert(Number(evaluate(workloads[name]?.graph() ?? { tasks: [] })) > 0, name);
  }
});

Deno.test("Workload.graph builds about the requested fraction of the tasks", () => {
  for (const name of ["merge-10k", "tree-13", "busy-1", "bag-20", "groupby-30", "shuffle-60"]) {
    const [whole = NaN, quarter = NaN] = [1, 0.25].map((part) => workloads[name]?.graph(part).tasks.length);
    assert(Math.abs(quarter / whole - 0.25) < 0.03, `${name}: ${quarter} of ${whole}`);
  }
});
