import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import * as fc from "fast-check";
import { GRAPH_SHAPES, type GraphShape } from "../../tests/support/scheduler/graph_shapes.ts";
import { AdjacencyLists } from "./adjacency_lists.ts";
import { heldResults, lowMemoryOrder, lowMemoryOrderSync } from "./low_memory_order.ts";
import { DepthFirstOrder } from "./depth_first_order.ts";

const range = (length: number, first = 0) => Array.from({ length }, (_, i) => first + i);
const roots = (count: number): number[][] => range(count).map(() => []);
/** Two maps, and a map over both. */
const zip = (pairs: number) => [...roots(2 * pairs), ...range(pairs).map((i) => [i, pairs + i])];

function submit(graph: GraphShape): [AdjacencyLists, Uint32Array] {
  const inputs = new AdjacencyLists(graph.length, graph.flat().length);
  for (const list of graph) {
    for (const input of list) inputs.add(input);
    inputs.endList();
  }
  return [inputs, Uint32Array.from(graph.keys())];
}

function walk(graph: GraphShape, takesDetours: boolean): number[] {
  const [inputs, submitted] = submit(graph);
  const walk = new DepthFirstOrder(inputs, inputs.reversed(submitted), submitted, takesDetours);
  while (walk.advance(7));
  return [...walk.order()];
}

function heldAfterOrdering(graph: GraphShape) {
  const [inputs, submitted] = submit(graph);
  return heldResults(inputs, lowMemoryOrderSync(inputs, submitted));
}

Deno.test("DepthFirstOrder orders each task once, after its inputs", async () => {
  await fc.assert(fc.property(GRAPH_SHAPES, fc.boolean(), (graph, takesDetours) => {
    const order = walk(graph, takesDetours);
    assertEquals(order.toSorted((a, b) => a - b), range(graph.length));
    order.forEach((task, place) => assert(graph[task]?.every((input) => order.indexOf(input) < place)));
  }));
});

Deno.test("DepthFirstOrder runs the last dependent of a result at once, to free the result", () => {
  assertEquals(walk([[], [0], [], [1, 2], [0], [3, 4]], false), [0, 1, 4, 2, 3, 5]);
});

Deno.test("heldResults counts the results that are computed and still needed", () => {
  const of = (...graph: number[][]) => heldResults(...submit(graph));
  assertEquals(of([], [], [], [0, 1, 2]), { all: 3, passing: 3, needed: 3 });
  assertEquals(of([], [0], [], [2], [1, 3]), { all: 3, passing: 3, needed: 2 });
  assertEquals(of([], [], []), { all: 0, passing: 0, needed: 0 });
  assertEquals(of(...roots(20), [0], range(21)), { all: 21, passing: 1, needed: 21 });
});

Deno.test("lowMemoryOrder keeps the order of submission if that holds few results, or no other holds far fewer", () => {
  const allToAll = [...roots(30), ...range(900).map((i) => [i % 30, Math.floor(i / 30)])];
  for (const graph of [zip(5), [...roots(100), range(100)], allToAll]) {
    const [inputs, submitted] = submit(graph);
    assertStrictEquals(lowMemoryOrderSync(inputs, submitted), submitted);
  }
});

Deno.test("lowMemoryOrder does not reorder a shuffle, which would reread each input many times", () => {
  const cuts = range(20).flatMap((row) => [[], ...range(20).map(() => [21 * row])]);
  const joins = range(20, 1).map((column) => range(20).map((row) => 21 * row + column));
  const [inputs, submitted] = submit([...cuts, ...joins]);
  assert(lowMemoryOrderSync(inputs, submitted) === submitted);
});

Deno.test("lowMemoryOrder keeps unrelated work before a graph of which only one input was submitted earlier", () => {
  const stores = range(50).map((i) => [3 + i, 53 + i, 0]);
  const order = lowMemoryOrderSync(...submit([[], [], [1], ...roots(100), ...stores]));
  assertEquals([...order.subarray(0, 6)], [1, 2, 0, 3, 53, 103]);
});

Deno.test("lowMemoryOrder frees inputs early even if a final task collects all results", () => {
  assertEquals(heldAfterOrdering([...zip(100), [...range(100, 200), 0]]).passing, 2);
});

Deno.test("lowMemoryOrder runs all dependents of an input before it continues to a distant goal", () => {
  const [first, second] = [range(100).map((i) => [i]), range(100).map((i) => [i, 100 + i])];
  assertEquals(heldAfterOrdering([...roots(200), ...first, ...second, range(200, 200)]).passing, 2);
});

Deno.test("lowMemoryOrder yields before its search, and after every 10,000 tasks", () => {
  assertEquals([...lowMemoryOrder(...submit(zip(10_000)))].length, 1 + 3);
});
