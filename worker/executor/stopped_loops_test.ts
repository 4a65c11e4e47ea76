/** Tests that a stop request reaches the loops of its own task, and no others. */

import { assertEquals } from "@std/assert";
import type { TaskServices } from "../../runtime/task_client_interface.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { EndlessTasks } from "../../tests/support/worker/endless_tasks.ts";
import { Harness, success, waitForFile } from "../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import type { Executor } from "./executor.ts";

const endless = (path: string) => {
  Deno.writeTextFileSync(path, "begun");
  for (;;);
};

const counts = (count: number) => {
  let sum = 0;
  for (let i = 0; i < count; i++) sum += i;
  return sum;
};

/** Secedes, and goes on to count as soon as another task has ended its wait. */
const waits = async () => {
  void (Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")) as TaskServices).noteClient()
    .secede();
  await new Promise((goOn) => Object.assign(globalThis, { goOn }));
  for (let i = 0; i < 1000; i++);
};

const wakesAndLoops = (path: string) => {
  Reflect.get(globalThis, "goOn")();
  Deno.writeTextFileSync(path, "begun");
  for (;;);
};

async function cancelWhenBegun(harness: Harness<Executor>, key: Key, path: string): Promise<void> {
  await waitForFile(path);
  harness.executor.interrupt(key, "cancelled");
  assertEquals((await harness.outcome(key)).kind, "withdrawn");
}

for (const [name, start] of [["Thread", Harness.start], ["Process", Harness.startProcesses]] as const) {
  Deno.test(`${name}Executor does not stop the loops of the task behind one that is cancelled`, async () => {
    await using harness: Harness<Executor> = await start();
    await using files = new EndlessTasks();
    for (let round = 0; round < 10; round++) {
      const path = files.path();
      const [first, next] = [harness.request(endless, [path]), harness.request(counts, [1000])];
      harness.executor.execute([first, next]);
      await cancelWhenBegun(harness, first.key, path);
      success(await harness.outcome(next.key));
    }
  });

  for (const tasksPerThread of [1, 2]) {
    Deno.test(`${name}Executor stops all branches of a task, of ${tasksPerThread} at a time`, async () => {
      using log = new LogWatch();
      await using harness: Harness<Executor> = await start({ tasksPerThread });
      await using files = new EndlessTasks();
      const branches = async (path: string) => {
        Deno.writeTextFileSync(path, "begun");
        await Promise.all([1, 10, 100].map(async (count) => {
          for (;;) await Array.fromAsync(Array(count).keys());
        }));
      };
      const path = files.path();
      const request = harness.request(branches, [path]);
      harness.executor.execute([request]);
      await cancelWhenBegun(harness, request.key, path);
      assertEquals(await harness.run(counts, [3]), 3);
      assertEquals(log.lines.filter((line) => !line.includes("INFO")), []);
    });
  }

  Deno.test(`${name}Executor stops a loop beside a task that has seceded, and spares that one`, async () => {
    await using files = new EndlessTasks();
    const seceded = Promise.withResolvers<void>();
    await using harness: Harness<Executor> = await start({ onSecede: () => seceded.resolve() });
    const path = files.path();
    const [waiting, looping] = [harness.request(waits, []), harness.request(wakesAndLoops, [path])];
    harness.executor.execute([waiting]);
    await seceded.promise;
    harness.executor.execute([looping]);
    await cancelWhenBegun(harness, looping.key, path);
    success(await harness.outcome(waiting.key));
  });
}
