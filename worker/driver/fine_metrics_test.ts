import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { ExecutionFailure, ExecutionSuccess } from "../executor/executor.ts";
import { digestsOf } from "../../protocol/messages/monitoring/performance_metrics.ts";
import { FineMetrics } from "./fine_metrics.ts";

function ran(key: string, more: Partial<ExecutionSuccess> = {}): ExecutionSuccess {
  return { kind: "success", key: key as Key, start: 10, stop: 11, ...more } as ExecutionSuccess;
}

Deno.test("FineMetrics sums task times by prefix since the last take", () => {
  const metrics = new FineMetrics();
  metrics.ran(ran("inc-1", { deserialize: 0.25, waited: 0.5 }));
  metrics.ran(ran("inc-2", { serialize: 0.125 }));
  metrics.ran({ ...ran("inc-3"), kind: "failure" } as unknown as ExecutionFailure);
  metrics.gathered(0.5, 100);
  metrics.gathered(0.5, 200);
  metrics.read("inc-4" as Key, 2);
  assertEquals(Object.fromEntries(metrics.take().map(([labels, sum]) => [labels.join(" "), sum])), {
    "gather-dep network seconds": 1,
    "gather-dep network bytes": 300,
    "execute inc disk-read seconds": 2,
    "execute inc deserialize seconds": 0.25,
    "execute inc thread-cpu seconds": 1.125,
    "execute inc thread-noncpu seconds": 0.5,
    "execute inc serialize seconds": 0.125,
    "execute inc failed seconds": 1,
  });
  assertEquals(metrics.take(), []);
});

Deno.test("FineMetrics distinguishes keys with a common start, or without a number", () => {
  const metrics = new FineMetrics();
  const keys = ["load", "sum", "load-data", "load-model", "load-2", "load-3", "load-4f", "x1"];
  for (const key of keys) metrics.ran(ran(key));
  assertEquals(Object.fromEntries(metrics.take().map(([[, prefix = ""], sum]) => [prefix, sum])), {
    "load": 4,
    "sum": 1,
    "load-data": 1,
    "load-model": 1,
    "x1": 1,
  });
});

Deno.test("FineMetrics stays within the scheduler's limit on metrics without losing any time", () => {
  const metrics = new FineMetrics();
  for (let i = 0; i < 5000; i++) {
    const key = `job${i}x-1`;
    metrics.read(key as Key, 1);
    metrics.ran(ran(key, { deserialize: 0.25, waited: 0.25, serialize: 0.25 }));
    metrics.ran({ ...ran(key), kind: "failure" } as unknown as ExecutionFailure);
  }
  metrics.gathered(1, 1);
  const sent = metrics.take();
  const read = digestsOf({ metrics: { digests_total_since_heartbeat: new Map(sent) } } as never);
  assertEquals(read.length, sent.length);
  assertEquals(read.reduce((sum, [, value]) => sum + value, 0), 3 * 5000 + 2);
});
