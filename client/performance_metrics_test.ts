import { assertAlmostEquals, assertEquals } from "@std/assert";
import { Histogram } from "../internal/collections/histogram.ts";
import { metricsFrom } from "./performance_metrics.ts";

Deno.test("metricsFrom reads labels from both ends, as their number differs", () => {
  const digests = [
    [["execute", "inc", "thread-cpu", "seconds"], 2],
    [["gather-dep", "network", "bytes"], 3],
  ] as const;
  assertEquals(metricsFrom({ digests, spans: [], durations: {} }).spent, [
    { context: "execute", prefix: "inc", activity: "thread-cpu", unit: "seconds", value: 2 },
    { context: "gather-dep", activity: "network", unit: "bytes", value: 3 },
  ]);
});

Deno.test("metricsFrom computes the distribution of durations", () => {
  const run = new Histogram();
  for (let i = 1; i <= 1000; i++) run.add(i / 1000);
  const { durations } = metricsFrom({
    digests: [],
    spans: [],
    durations: { inc: { run, wait: new Histogram() } },
  });
  const { count, sum, median, p95, ranges } = durations["inc"]?.run ?? {} as never;
  assertEquals([count, ranges.at(-1)], [1000, { below: 2 ** 20 / 1e6, count: 476 }]);
  assertAlmostEquals(sum, 500.5);
  assertAlmostEquals(median, 0.5, 0.02);
  assertAlmostEquals(p95, 0.95, 0.05);
  assertEquals(durations["inc"]?.wait.median, 0);
});
