import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { GRAPH_SHAPES } from "../../../tests/support/scheduler/graph_shapes.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { GraphRow, orderRows } from "./graph_order.ts";

/** Rows of a graph, given as the numbers of the rows before each that it depends on. */
function rowsOf(graph: readonly (readonly number[])[]): GraphRow[] {
  const rows = graph.map((_, i) =>
    new GraphRow({ function: "f" as FunctionHash, tasks: [] }, [`${i}` as Key, new Uint8Array(), []], "")
  );
  graph.forEach((inputs, i) => {
    for (const input of inputs) rows[i]?.addDependency(rows[input] as GraphRow);
  });
  return rows;
}

/** Blocks that are submitted row by row and used column by column. */
function columns(size: number): GraphRowSpec[] {
  const numbers = Array.from({ length: size }, (_, i) => i);
  return [
    ...numbers.flatMap((row) => numbers.map((column): GraphRowSpec => [`b-${row}-${column}`, [], "b"])),
    ...numbers.map((
      column,
    ): GraphRowSpec => [`s-${column}`, numbers.map((row) => `b-${row}-${column}`), "s"]),
  ];
}

Deno.test("orderRows puts each task after its dependencies", async () => {
  await fc.assert(fc.property(GRAPH_SHAPES, (graph) => {
    const rows = rowsOf(graph);
    orderRows(rows);
    assertEquals(rows.map(({ order }) => order).sort((a, b) => a - b), rows.map((_, i) => i));
    for (const { dependencies, order } of rows) assert(dependencies.every((input) => input.order < order));
  }));
});

Deno.test("SchedulerState keeps few results in memory if inputs are submitted in another order than they are used", () => {
  const size = 20;
  const fixture = new SchedulerFixture({ validate: false, workerQueueTime: 0 });
  for (const worker of [A, B]) fixture.addWorker(worker);
  const graph = columns(size);
  fixture.client(ALICE, updateGraph(graph));
  const blocks = graph.slice(0, size * size).map(([key]) => key as Key);
  fixture.client(ALICE, { op: "client-releases-keys", keys: blocks });
  let most = 0;
  for (let ended = 0; ended < graph.length; ended++) {
    const running = [...fixture.state.workers.values()].flatMap(({ processing }) => [...processing]);
    const [next] = running.sort((a, b) => (a.priority[2] ?? 0) - (b.priority[2] ?? 0));
    assert(next !== undefined);
    fixture.finish(next.key);
    most = Math.max(most, blocks.filter((key) => fixture.stateOf(key) === "memory").length);
  }
  assert(
    most <= size + 4,
    `${most} of ${size * size} blocks were held; in the order of submission it is ${size * size - size}`,
  );
});
