import { assertEquals } from "@std/assert";
import { rateText, Throughput } from "./throughput.ts";

Deno.test("Throughput ignores work done before the first sample, and follows a change of pace", () => {
  const throughput = new Throughput();
  throughput.add(0, 500);
  assertEquals([throughput.perSecond, throughput.secondsFor(10)], [undefined, undefined]);
  for (let at = 1; at <= 100; at++) throughput.add(at, 500 + at);
  assertEquals(throughput.secondsFor(10), 10);
  for (let at = 1; at <= 30; at++) throughput.add(100 + at, 600 + 5 * at);
  assertEquals(throughput.secondsFor(10), 2);
  throughput.add(131, 0);
  assertEquals(throughput.perSecond, undefined);
});

Deno.test("Throughput measures items that take longer than its window", () => {
  const throughput = new Throughput();
  for (let at = 0; at <= 300; at++) throughput.add(at, Math.floor(at / 100));
  assertEquals(throughput.secondsFor(2), 200);
});

Deno.test("rateText picks a unit in which the rate is readable", () => {
  assertEquals([250.4, 2.04, 0.025, 0.001].map(rateText), ["250/s", "2/s", "1.5/min", "3.6/h"]);
});
