// Bounds the bytes that scheduler, worker and client allocate per task. The bounds hold for unoptimized code;
// optimized code allocates less. They include the simulated messages of the other roles.

import { assert } from "@std/assert";
import { getHeapStatistics } from "node:v8";
import { Client } from "../client/client.ts";
import { listen } from "../comm/core/listen.ts";
import { finishAtOnce } from "../tests/support/peers/fake_scheduler.ts";
import { computeTasks, live } from "../tests/support/worker/worker_lives.ts";
import { WarmScheduler } from "./scheduler_state.ts";

const TASKS = 5000;

const allocated = () => Number(Reflect.get(getHeapStatistics(), "total_allocated_bytes"));

/** Fails unless `run` allocates less than `most` bytes for each of its `tasks`. */
async function assertAllocates(most: number, tasks: number, run: () => unknown): Promise<void> {
  let least = Infinity;
  // Take the minimum of several rounds, because compiling code allocates too.
  for (let round = 0; round < 4; round++) {
    const before = allocated();
    await run();
    least = Math.min(least, (allocated() - before) / tasks);
  }
  assert(least < most, `${least} bytes per task, not ${most}`);
}

for (const [kind, chain, most] of [["alone", 1, 9500], ["in a chain", 10, 12_500]] as const) {
  Deno.test(`The scheduler allocates a few kilobytes for the whole life of a task ${kind}`, async () => {
    const scheduler = new WarmScheduler(10, chain, 0);
    await assertAllocates(most, TASKS, () => scheduler.graph(TASKS));
  });
}

for (const [inputs, most] of [[0, 4600], [3, 13_000]] as const) {
  Deno.test(`A worker allocates a few kilobytes for the whole life of a task with ${inputs} inputs`, async () => {
    const commands = computeTasks(inputs);
    await assertAllocates(most, commands.length, () => live(commands));
  });
}

Deno.test("A client allocates a few kilobytes to submit, gather and release a task", async () => {
  await using listener = await listen("inproc://", { onComm: (comm) => void finishAtOnce(comm) });
  await using client = await Client.connect(listener.contactAddress);
  let next = 0;
  await assertAllocates(11_000, TASKS, async () => {
    const futures = client.map((x: number) => x + 1, Array.from({ length: TASKS }, () => next++));
    await client.gather(futures);
    for (const future of futures) future.release();
  });
});
