import { assertEquals } from "@std/assert";
import { Fifo } from "./fifo.ts";

Deno.test("Fifo behaves like an array", () => {
  const [fifo, array] = [new Fifo<number>(), [] as number[]];
  for (let i = 0; i < 500; i++) {
    if (i % 7 < 5) {
      fifo.push(i);
      array.push(i);
    } else if (i % 3 === 0) {
      assertEquals(fifo.shift(), array.shift());
    } else {
      const count = i % 100 === 96 ? 1000 : i % 4;
      fifo.drop(count);
      array.splice(0, count);
    }
    assertEquals([fifo.size, [...fifo]], [array.length, array]);
    assertEquals(fifo.slice(1, 4), array.slice(1, 4));
    for (const index of [-20, -2, -1, 0, 1, 20]) assertEquals(fifo.at(index), array.at(index));
  }
});
