import { assertEquals } from "@std/assert";
import { digestsOf } from "./performance_metrics.ts";

function digests(sent: unknown): unknown {
  return digestsOf({ op: "heartbeat_worker", metrics: { digests_total_since_heartbeat: sent } });
}

Deno.test("digestsOf reads sums that have labels, and leaves out all else", () => {
  const labels = ["execute", "inc", "thread-cpu", "seconds"];
  const sent = new Map<unknown, unknown>([
    [labels, 1.5],
    ["latency", 1],
    [["one"], 1],
    [["a", 1], 1],
    [["a", "x".repeat(201)], 1],
    [["a", "b"], NaN],
    [["a", "b", "c", "d", "e", "f"], 1],
  ]);
  assertEquals(digests(sent), [[labels, 1.5]]);
  assertEquals([digests({ latency: 1 }), digests(undefined), digestsOf({ op: "x" })], [[], [], []]);
  const many = new Map(Array.from({ length: 2000 }, (_, i) => [["a", String(i)], i]));
  assertEquals((digests(many) as unknown[]).length, 1000);
});
