import { assertEquals } from "@std/assert";
import { MemorySampler } from "./memory_sampler.ts";

function sampled(series: Readonly<Record<string, readonly (readonly [time: number, bytes: number])[]>>) {
  const sampler = new MemorySampler();
  for (const [label, samples] of Object.entries(series)) {
    sampler.samples[label] = samples.map(([time, bytes]) => ({ time: new Date(time), bytes }));
  }
  return sampler;
}

Deno.test("MemorySampler.toTable merges all labels in time order", () => {
  const sampler = sampled({ a: [[1000, 1], [3000, 2]], b: [[2000, 5], [4000, 6]] });
  assertEquals(sampler.toTable(), [
    { time: new Date(1000), bytes: { a: 1, b: null } },
    { time: new Date(2000), bytes: { a: 1, b: 5 } },
    { time: new Date(3000), bytes: { a: 2, b: 5 } },
    { time: new Date(4000), bytes: { a: null, b: 6 } },
  ]);
  assertEquals(new MemorySampler().toTable(), []);
});

Deno.test("MemorySampler.toTable with align starts each label at time 0", () => {
  const sampler = sampled({ a: [[1000, 1], [1500, 2]], b: [[9000, 5], [9500, 6], [9900, 7]] });
  assertEquals(sampler.toTable({ align: true }), [
    { time: 0, bytes: { a: 1, b: 5 } },
    { time: 500, bytes: { a: 2, b: 6 } },
    { time: 900, bytes: { a: null, b: 7 } },
  ]);
});
