import { assertEquals } from "@std/assert";
import type { Digests, PerformanceInfo } from "../../../protocol/messages/monitoring/performance_metrics.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, B } from "../../../tests/support/scheduler/scheduler_fixture.ts";

const CPU = ["execute", "x", "thread-cpu", "seconds"];

function beat(fixture: ExtensionFixture, digests: Digests, executing: Record<string, number> = {}): void {
  const metrics = { memory: 1, bandwidth: { total: 1, workers: {}, types: {} } } as never;
  fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing, digests });
}

function asked(fixture: ExtensionFixture): PerformanceInfo {
  return fixture.answer("performance") as PerformanceInfo;
}

Deno.test("PerformanceMetrics sums the workers' metrics, and the idle time of their threads", () => {
  const fixture = new ExtensionFixture();
  beat(fixture, []);
  fixture.pass(10);
  beat(fixture, [[CPU, 2], [["gather-dep", "network", "bytes"], 5]], { "x-1": 1 });
  const nthreads = fixture.machine.workers.get(A)?.nthreads ?? 0;
  const idle = (seconds: number) => [["execute", "N/A", "idle", "seconds"], seconds];
  assertEquals(asked(fixture).digests as unknown, [
    [CPU, 2],
    [["gather-dep", "network", "bytes"], 5],
    idle(10 * nthreads - 3),
  ]);
  fixture.pass(1);
  beat(fixture, [[CPU, 1.5]]);
  assertEquals(asked(fixture).digests[0], [CPU, 3.5]);
  assertEquals(asked(fixture).digests[2] as unknown, idle(11 * nthreads - 3.5));
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "s", expected: true });
  assertEquals(asked(fixture).digests.length, 3);
  assertEquals(fixture.machine.workers.has(B), true);
});

Deno.test("PerformanceMetrics reports task durations by prefix, including those of forgotten tasks", () => {
  const fixture = new ExtensionFixture();
  assertEquals(asked(fixture).durations, {});
  fixture.compute("x-1", "x-2");
  const { durations } = asked(fixture);
  const counts = Object.entries(durations).map(([name, { run, wait }]) => {
    return [name, run.counts.reduce((a, b) => a + b), wait.counts.reduce((a, b) => a + b)];
  });
  assertEquals(counts, [["x", 2, 2]]);
});
