import { assert, assertEquals } from "@std/assert";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";
import { freeDropped, freeIfIdle, noteDropped } from "./shared_memory.ts";

const MIB = 2 ** 20;

/** Calls `look` until too few dropped bytes remain to trigger a collection. */
async function untilFree(look: () => void): Promise<void> {
  for (let looks = 0; freeDropped(false); looks++) {
    assert(looks < 3000, "nobody looks for garbage"); // cool-downs are longer on a busy machine
    look();
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

Deno.test("freeDropped collects when the thread is idle, and between tasks only above a higher threshold", async () => {
  noteDropped(16 * MIB);
  assertEquals(freeDropped(true), false, "it is not worth while");
  noteDropped(50 * MIB);
  assertEquals([freeDropped(false), freeDropped(false)], [true, true], "it is when the thread is idle");
  await untilFree(() => freeDropped(true));
  noteDropped(200 * MIB);
  await untilFree(() => {});
});

Deno.test("freeIfIdle treats a thread that drops little as idle", async () => {
  noteDropped(50 * MIB);
  freeIfIdle();
  assertEquals(freeDropped(false), true, "much came since the last call");
  await untilFree(() => {
    noteDropped(1000);
    freeIfIdle();
  });
});

// Runs in a separate process, as the behaviour depends on the size of the heap.
Deno.test("makeRoom collects synchronously for a paused worker, unless the heap is large", async () => {
  const program = `
    import { onCollected } from "${import.meta.resolve("./garbage_collection.ts")}";
    import { makeRoom, noteDropped } from "${import.meta.resolve("./shared_memory.ts")}";

    let looks = 0;
    onCollected(() => looks++);
    const heap = [];
    for (const [grown, dropped, isPaused] of [[20, 1, true], [0, 40, false], [0, 0, true], [40, 40, true]]) {
      for (let i = 0; i < grown; i++) heap.push(new Array(2 ** 17).fill(0.5));
      noteDropped(dropped * 2 ** 20);
      makeRoom(isPaused);
      console.log(looks);
    }
  `;
  const ended = await runToEnd({ command: programCommand(program) });
  assertEquals(ended, { code: 0, stdout: "0\n0\n1\n1\n", stderr: "" });
});
