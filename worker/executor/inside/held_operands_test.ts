import { assertEquals } from "@std/assert";
import { HeldOperands } from "./held_operands.ts";

const MB = 1e6;
const of = (own: number, lent = 0) => ({ ownBytes: own * MB, lentBytes: lent * MB });
const [a, b, c] = [of(1), of(2), of(4)];

Deno.test("HeldOperands releases the least recently used for room, and lets one have large lent arrays", () => {
  const held = new HeldOperands(6 * MB, () => {});
  const after = [a, b, a, c, of(1, 50), a].map((one) => {
    held.hold(one);
    held.makeRoom((other) => other === one);
    return held.nbytes / MB;
  });
  assertEquals(after, [1, 3, 3, 5, 51, 1]);
});

Deno.test("HeldOperands releases what no task took for a period, and then sets no more timers", () => {
  const timers: (() => void)[] = [];
  const held = new HeldOperands(3 * MB, (act) => timers.push(act));
  const after = [[a, b, c], [a], [], []].map((used) => {
    for (const one of used) held.holdIfItFits(one);
    timers.shift()?.();
    return held.nbytes / MB;
  });
  assertEquals([after, timers], [[3, 1, 0, 0], []]);
});
