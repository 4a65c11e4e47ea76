import { assert, assertEquals } from "@std/assert";
import {
  A,
  ALICE,
  B,
  METRICS,
  SchedulerFixture,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import type { MemoryMeasure } from "../../../../protocol/messages/requests/diagnostics.ts";
import { memoryOf, memoryUsed } from "./worker_memory.ts";
import { UnmanagedMemory } from "./worker_state.ts";

Deno.test("UnmanagedMemory keeps the minimum reading of the last thirty seconds", () => {
  const memory = new UnmanagedMemory();
  const old = (time: number, bytes: number): number => {
    memory.add(time, bytes);
    return memory.old;
  };
  assertEquals(memory.old, 0);
  const readings = [
    [0, 50],
    [10, 20],
    [20, 30],
    [25, 30],
    [40, 90],
    [40.1, 90],
    [55.1, 60],
    [70, 0],
  ] as const;
  assertEquals(readings.map(([time, bytes]) => old(time, bytes)), [50, 20, 20, 20, 20, 30, 60, 0]);
});

Deno.test("UnmanagedMemory takes the length of its window as an argument", () => {
  const fixture = new SchedulerFixture({ recentToOldTime: 5 });
  fixture.addWorker(A);
  const beat = (memory: number) => {
    fixture.state.heartbeat(A, { ...METRICS, memory }, {}, fixture.now++);
    return memoryOf(fixture.state.workers.values()).unmanaged_old;
  };
  assertEquals([10, 50, 50, 50, 50, 50, 50, 50].map(beat), [10, 10, 10, 10, 10, 10, 50, 50]);
});

Deno.test("memoryUsed equals memoryOf for one worker, but is at least the size of its current results", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  const ws = fixture.state.workers.get(A);
  assert(ws !== undefined);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.finish("x", 100);
  const measures = ["process", "managed", "optimistic", "managed_total", "spilled"] as const;
  const used = (): number[] => measures.map((measure) => memoryUsed(ws, measure));
  assertEquals(used(), [100, 100, 100, 100, 0], "it has reported nothing yet");
  const metrics = { ...METRICS, memory: 1000, spilled_bytes: { memory: 40, disk: 30 } };
  fixture.state.heartbeat(A, metrics, {}, fixture.now++);
  fixture.state.heartbeat(A, { ...metrics, memory: 1500 }, {}, fixture.now++);
  const all = memoryOf([ws]);
  assertEquals(used(), [1500, 60, 1000, 90, 30]);
  for (const [measure, bytes] of Object.entries(all)) {
    assertEquals(memoryUsed(ws, measure as MemoryMeasure), bytes, measure);
  }
});

Deno.test("memoryOf sums workers' reports, and reconciles parts that were measured at different times", () => {
  const fixture = new SchedulerFixture();
  for (const worker of [A, B]) fixture.addWorker(worker);
  for (const [key, worker] of [["x", A], ["y", B]] as const) {
    fixture.client(ALICE, updateGraph([[key]], { workers: [worker] }));
    fixture.finish(key, 100);
  }
  const all = () => Object.values(memoryOf(fixture.state.workers.values()));
  assertEquals(all(), [0, 0, 0, 0, 0, 0, 0, 0]);
  const beat = (worker: typeof A, memory: number, inMemory: number, disk: number): void => {
    const metrics = { ...METRICS, memory, spilled_bytes: { memory: inMemory, disk } };
    fixture.state.heartbeat(worker, metrics, {}, fixture.now++);
  };
  beat(A, 1000, 40, 30);
  assertEquals(memoryOf(fixture.state.workers.values()), {
    process: 1000,
    managed: 60,
    managed_total: 90,
    spilled: 30,
    unmanaged: 940,
    unmanaged_old: 940,
    unmanaged_recent: 0,
    optimistic: 1000,
  });
  beat(A, 1500, 40, 30);
  beat(B, 70, 0, 0);
  assertEquals(all(), [1570, 130, 160, 30, 1440, 940, 500, 1070]);
});
