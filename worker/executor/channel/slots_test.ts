import { assertEquals } from "@std/assert";
import { ALL, NOBODY, Slots, STOP, StopRequest } from "./slots.ts";

function cancel(slots: Slots, slot: number): void {
  slots.setCount(1);
  slots.order(slot, StopRequest.cancelled);
}

Deno.test("Slots stops a task's loops, whether the stop request comes before or after it starts", () => {
  const [early, late] = [new Slots(), new Slots()];
  cancel(early, 5);
  early.setRunner(5);
  late.setRunner(5);
  cancel(late, 5);
  assertEquals([early.stops[0], late.stops[0]], [STOP, STOP]);
});

Deno.test("Slots never applies a stop request to the next task", () => {
  const slots = new Slots();
  slots.setRunner(5);
  cancel(slots, 5);
  slots.setRunner(6);
  assertEquals(slots.stops[0], 6);
  cancel(slots, 5);
  assertEquals(slots.stops[0], 6);
});

Deno.test("Slots stops all loops permanently when the thread closes", () => {
  const slots = new Slots();
  slots.setCount(ALL);
  for (const slot of [5, NOBODY]) {
    slots.setRunner(slot);
    assertEquals(slots.stops[0], STOP);
  }
});
