import { assertEquals } from "@std/assert";
import { ReadThrottle } from "./read_throttle.ts";

/** Reads of 30 MB each, in a process with a limit of 100 MB. */
class Reads {
  used = 0;
  readonly gate: ReadThrottle = new ReadThrottle((reading) => this.used + reading / 1e6 <= 100, 100);
  readonly #ends: (() => void)[] = [];

  add(count: number): void {
    for (let i = 0; i < count; i++) {
      void this.gate.pass(30e6, (room) => room.then(() => new Promise<void>((end) => this.#ends.push(end))));
    }
  }

  /** Finishes the reads that have started. Returns their number. */
  async end(): Promise<number> {
    await new Promise((resolve) => setTimeout(resolve)); // lets pending promises settle
    const ends = this.#ends.splice(0);
    this.used += 30 * ends.length;
    for (const end of ends) end();
    return ends.length;
  }
}

Deno.test("ReadThrottle admits as many reads as fit in memory", async () => {
  const reads = new Reads();
  reads.used = 50;
  reads.add(10);
  assertEquals([await reads.end(), await reads.end()], [2, 0]);
  reads.used = 20;
  reads.gate.recheck();
  assertEquals([await reads.end(), await reads.end()], [3, 0]);
  reads.gate[Symbol.dispose]();
  assertEquals(await reads.end(), 5);
});

Deno.test("ReadThrottle waits only once for memory that never frees up", async () => {
  const reads = new Reads();
  reads.used = 110;
  reads.add(2);
  reads.gate.recheck();
  assertEquals(await reads.end(), 0);
  for (let i = 0; i < 20; i++) reads.gate.recheck();
  assertEquals(await reads.end(), 2);
  reads.add(1);
  assertEquals([await reads.end(), await reads.end()], [1, 0]);
  reads.used = 90;
  reads.gate.recheck();
  reads.add(2);
  assertEquals([await reads.end(), await reads.end()], [1, 0], "there was room in between");
});

Deno.test("ReadThrottle checks memory once for many small reads", async () => {
  let questions = 0;
  const gate = new ReadThrottle(() => ++questions > 0, 100);
  for (let i = 0; i < 64; i++) await gate.pass(32 * 1024, (room) => room);
  assertEquals(questions, 2);
});
