import { assertEquals } from "@std/assert";
import { cpuProfileOf, mergeSampled, type SampledCall } from "./sampled_calls.ts";

function call(parent: number, name: string, self: number): SampledCall {
  return { parent, name, url: "file:///a.ts", line: 3, column: 5, self, lines: [[4, self]] };
}

Deno.test("mergeSampled adds the times of calls that have the same callers", () => {
  const merged = mergeSampled([
    { calls: [call(-1, "load", 1), call(0, "parse", 2)], notes: ["a"] },
    { calls: [call(-1, "parse", 4), call(-1, "load", 8), call(1, "parse", 16)], notes: ["a", "b"] },
  ]);
  assertEquals(merged, {
    calls: [call(-1, "load", 9), call(0, "parse", 18), call(-1, "parse", 4)],
    notes: ["a", "b"],
  });
});

Deno.test("cpuProfileOf keeps the samples of a call and its callees together", () => {
  const profile = cpuProfileOf([call(-1, "load", 1000), call(-1, "sum", 1000), call(0, "parse", 2000)]);
  const nameOf = (id: number) => profile.nodes.find((node) => node.id === id)?.callFrame.functionName;
  assertEquals(profile.samples.map(nameOf), ["load", "parse", "parse", "sum"]);
  assertEquals(profile.nodes[0]?.children?.map(nameOf), ["load", "sum"]);
  assertEquals([profile.nodes[1]?.callFrame.lineNumber, profile.endTime], [2, 4000]);
});

Deno.test("cpuProfileOf keeps the total time of many threads in a bounded number of samples", () => {
  const { samples, endTime } = cpuProfileOf([call(-1, "load", 1e10)]);
  assertEquals([samples.length, endTime], [200_000, 1e10]);
});
