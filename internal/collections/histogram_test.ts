import { assertEquals } from "@std/assert";
import { Histogram } from "./histogram.ts";

function rangeOf(seconds: number): number {
  const histogram = new Histogram();
  histogram.add(seconds);
  return histogram.counts.indexOf(1);
}

Deno.test("Histogram counts durations below each power of two of a microsecond", () => {
  assertEquals([0, 0.9e-6, 1e-6, 1.9e-6, 2e-6, 1, 4293, 4294, Infinity].map(rangeOf), [
    ...[0, 0, 1, 1, 2, 20, 32],
    ...[33, 33],
  ]);
  assertEquals([-1, NaN].map(rangeOf), [0, 0]);
});

Deno.test("Histogram.mean averages all durations, and is NaN if there are none", () => {
  const histogram = new Histogram();
  assertEquals(histogram.mean, NaN);
  for (const seconds of [0, 1, 5000, 5003]) histogram.add(seconds);
  assertEquals(histogram.mean, 2501);
});

Deno.test("Histogram.merge adds the counts of another histogram", () => {
  const [one, other] = [new Histogram(), new Histogram()];
  one.add(1);
  other.add(1);
  other.add(0.5);
  one.merge(other);
  assertEquals([one.counts[20], one.counts[19], one.sum], [2, 1, 2.5]);
});
