import { assertEquals } from "@std/assert";
import { pressureResponse } from "./memory_pressure.ts";

const THRESHOLDS = { target: 0.6, spill: 0.7, pause: 0.8, terminate: 0.95 };

Deno.test("pressureResponse spills first, then pauses", () => {
  const at = (used: number) => pressureResponse(used, 1000, THRESHOLDS);
  assertEquals(at(700), { evict: 0, isPaused: false });
  assertEquals(at(701), { evict: 101, isPaused: false });
  assertEquals(at(800), { evict: 200, isPaused: false });
  assertEquals(at(801), { evict: 201, isPaused: true });
});

Deno.test("pressureResponse ignores disabled thresholds", () => {
  assertEquals(pressureResponse(990, 1000, { ...THRESHOLDS, pause: Infinity }), {
    evict: 390,
    isPaused: false,
  });
  assertEquals(pressureResponse(990, 1000, { ...THRESHOLDS, spill: Infinity }), { evict: 0, isPaused: true });
  assertEquals(pressureResponse(990, 1000, { ...THRESHOLDS, target: Infinity }), {
    evict: 290,
    isPaused: true,
  });
});
