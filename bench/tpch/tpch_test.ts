import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { SchedulerStimulus } from "../../scheduler/state/model/stimulus.ts";
import { longestChain } from "./chain.ts";
import { measure } from "./measure.ts";
import { failures, summary, targets } from "./results.ts";

/** A graph, as the inputs of each task. */
function graph(inputs: Record<string, string[]>) {
  const tasks = Object.entries(inputs).map(([key, keys]) => [key, [], keys.map((input) => [input, 0])]);
  return { op: "client-messages", messages: [{ op: "update-graph", groups: [{ tasks }] }] };
}

function finished(key: string, seconds: number) {
  const startstops = [
    { action: "transfer", start: 0, stop: 50 },
    { action: "compute", start: 50, stop: 50 + seconds },
  ];
  return { op: "worker-messages", messages: [{ op: "task-finished", key, startstops }] };
}

function outcomes(seconds: Record<number, number>, problems: [number, string][] = []) {
  const times = new Map(Object.entries(seconds).map(([number, wall]) => [Number(number), { wall }]));
  return { times, problems: new Map(problems) };
}

Deno.test("longestChain follows inputs and the client's waits, but not the order on a worker", () => {
  const first = [graph({ a: [], b: [], c: ["a"] }), finished("b", 4), finished("a", 2), finished("c", 3)];
  const second = [graph({ d: [], e: [] }), finished("d", 1), finished("e", 2)];
  assertEquals(longestChain(first as unknown as SchedulerStimulus[]), 5);
  assertEquals(longestChain([...first, ...second] as unknown as SchedulerStimulus[]), 7);
});

Deno.test("summary and targets compare a peer only on the queries that it has finished", () => {
  const systems = { ours: outcomes({ 1: 1, 2: 9 }), dask: outcomes({ 1: 3 }, [[2, "too slow"]]) };
  const measured = { scale: 1, queries: [1, 2], systems };
  const large = { scale: 10, queries: [1, 2], systems: { ours: outcomes({ 1: 20, 2: 60 }) } };
  const text = summary([measured, large]);
  assertStringIncludes(text, "| scale 1, sum | 10.00 s | 3.00 s for 1 of 2 (3.00×) |");
  assertStringIncludes(text, "| growth from scale 1 | 8.00× |  |");
  assertStringIncludes(text, "Dask DataFrame, Q2: too slow.");
  assertMatch(targets(measured).join(), /^met .* Dask: 0.33×/);
  assertEquals(failures(measured), []);
});

Deno.test("failures has this package's failed queries, and at scale 1 those far slower than DuckDB", () => {
  const systems = {
    ours: outcomes({ 1: 3.9, 2: 4.1 }, [[3, "wrong"]]),
    duckdb1: outcomes({ 1: 1, 2: 1, 3: 1 }),
  };
  const failed = (scale: number) => failures({ scale, queries: [1, 2, 3], systems }).join().match(/Q\d/g);
  assertEquals([failed(1), failed(10)], [["Q3", "Q2"], ["Q3"]]);
});

Deno.test("measure reports a wrong result and a time-out, and goes on in a new session", async () => {
  const [data, warmUp] = [1, 0.01].map((scale) => ({ scale, exact: "", floats: "" })) as [never, never];
  let ended = 0;
  const session = {
    async run(number: number, tables: unknown, signal: AbortSignal) {
      if (number === 2 && tables === data) await new Promise((_, reject) => signal.onabort = reject);
      return { wall: number, rows: [[number, "1995-01-02"]] };
    },
    [Symbol.asyncDispose]: () => Promise.resolve(void ended++),
  };
  const day = new Date("1995-01-02");
  const expected = new Map([[1, [[1.001, day]]], [3, [[3n, day]]]]);
  const plan = { queries: [1, 2, 3], rounds: 1, data, warmUp, timeoutMs: 1, budgetMs: Infinity, expected };
  assertEquals(
    await measure(() => Promise.resolve(session), plan),
    outcomes({ 3: 3 }, [[1, "its rows are not DuckDB's"], [2, "not done within 0.001 s"]]),
  );
  assertEquals(ended, 3);
});
