import { assertEquals } from "@std/assert";
import { AdmissionQueue } from "./admission_queue.ts";

Deno.test("AdmissionQueue admits as many allocations as fit, counting those in progress", async () => {
  let used = 40e6;
  const queue = new AdmissionQueue((nbytes) => used + nbytes <= 100e6);
  const ends: (() => void)[] = [];
  for (let i = 0; i < 10; i++) {
    void queue.pass(30e6, (room) => room.then(() => new Promise<void>((end) => ends.push(end))));
  }
  /** Finishes the allocations that have started. Returns their number. */
  const finish = async () => {
    await new Promise((resolve) => setTimeout(resolve)); // lets pending promises settle
    used += 30e6 * ends.length;
    return ends.splice(0).map((end) => end()).length;
  };
  assertEquals([await finish(), await finish(), queue.wanted], [2, 0, 30e6]);
  used = 10e6;
  queue.recheck();
  assertEquals([await finish(), await finish()], [3, 0]);
});

Deno.test("AdmissionQueue measures memory once for many small allocations", async () => {
  let questions = 0;
  const queue = new AdmissionQueue(() => ++questions > 0);
  for (let i = 0; i < 512; i++) await queue.pass(32 * 1024, (room) => room);
  assertEquals(questions, 2);
});
