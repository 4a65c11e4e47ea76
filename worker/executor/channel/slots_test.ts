import { assertEquals } from "@std/assert";
import { ALL, NOBODY, Slots, STOP, StopOrder } from "./slots.ts";

function cancel(slots: Slots, slot: number): void {
  slots.setCount(1);
  slots.order(slot, StopOrder.cancelled);
}

Deno.test("Slots stops the loops of a task, whether its order comes before or after it runs", () => {
  const [early, late] = [new Slots(), new Slots()];
  cancel(early, 5);
  early.setRunner(5);
  late.setRunner(5);
  cancel(late, 5);
  assertEquals([early.stops[0], late.stops[0]], [STOP, STOP]);
});

Deno.test("Slots does not stop the loops of the next task, whenever the order comes", () => {
  const slots = new Slots();
  slots.setRunner(5);
  cancel(slots, 5);
  slots.setRunner(6);
  assertEquals(slots.stops[0], 6);
  cancel(slots, 5);
  assertEquals(slots.stops[0], 6);
});

Deno.test("Slots stops all loops for good if the thread is to end", () => {
  const slots = new Slots();
  slots.setCount(ALL);
  for (const slot of [5, NOBODY]) {
    slots.setRunner(slot);
    assertEquals(slots.stops[0], STOP);
  }
});
