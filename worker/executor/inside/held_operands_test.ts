import { assertEquals } from "@std/assert";
import { HeldOperands } from "./held_operands.ts";

const MB = 1e6;
const [a, b, c] = [{ nbytes: MB }, { nbytes: 2 * MB }, { nbytes: 4 * MB }];

Deno.test("HeldOperands releases the least recently used for room, and takes none that is tiny or too large", () => {
  const held = new HeldOperands(6 * MB, () => {});
  const used = [a, b, a, c, { nbytes: 7 * MB }, { nbytes: 5000 }];
  assertEquals(used.map((one) => (held.use(one), held.nbytes / MB)), [1, 3, 3, 5, 5, 5]);
});

Deno.test("HeldOperands releases what no task took for a period, and then sets no more timers", () => {
  const timers: (() => void)[] = [];
  const held = new HeldOperands(6 * MB, (act) => timers.push(act));
  const after = [[a, b], [a], [], []].map((used) => {
    for (const one of used) held.use(one);
    timers.shift()?.();
    return held.nbytes / MB;
  });
  assertEquals([after, timers], [[3, 1, 0, 0], []]);
});
