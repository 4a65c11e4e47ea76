import { assertEquals } from "@std/assert";
import { SpareRunners } from "./spare_runners.ts";

const IDLE = { isSpent: false, hasPendingWork: false };

/** Adds processes of these sizes, one each second. Returns the sizes of those that are kept at `now`. */
function kept(sizes: readonly number[], memoryLimit: number, now = 1e9, state = IDLE): number[] {
  const spares = new SpareRunners(1, memoryLimit);
  sizes.forEach((memory, i) => spares.add({ ...state, usage: { memory, cpuSeconds: 0 } }, 1000 * i));
  assertEquals(spares.takeSurplus(now).length + [...spares].length, sizes.length);
  return [...spares].map(({ usage }) => usage.memory);
}

Deno.test("SpareRunners keeps the latest 16, and spent ones for a second", () => {
  const sizes = Array.from({ length: 20 }, (_, i) => i + 1);
  assertEquals(kept(sizes, 0), sizes.slice(4));
  assertEquals(kept([1, 2, 3], 0, 2500, { ...IDLE, isSpent: true }), [3]);
});

Deno.test("SpareRunners keeps what fits into a part of the memory limit", () => {
  assertEquals(kept([30, 40, 60, 101], 400), [40, 60]);
});

Deno.test("SpareRunners drops a process that keeps using CPU", () => {
  const [spares, process] = [new SpareRunners(1, 0), { ...IDLE, usage: { memory: 0, cpuSeconds: 5 } }];
  spares.add(process, 0);
  assertEquals(spares.takeSurplus(100), []);
  process.usage.cpuSeconds++;
  assertEquals(spares.takeSurplus(200), [], "its first report may be of its start, and of its tasks");
  process.usage.cpuSeconds++;
  assertEquals(spares.takeSurplus(1000), [process]);
});
