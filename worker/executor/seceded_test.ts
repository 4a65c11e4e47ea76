/** Tests of tasks that secede, and then keep their thread or process busy. */

import { assert, assertEquals } from "@std/assert";
import type { TaskServices } from "../../runtime/task_client_interface.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { EndlessTasks } from "../../tests/support/worker/endless_tasks.ts";
import { Harness, success, waitForFile } from "../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import type { Executor } from "./executor.ts";
import { SLOTS } from "./channel/slots.ts";

/** Secedes, writes a file, and computes until that is removed. */
const computes = async (path: string) => {
  void (Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")) as TaskServices).noteClient()
    .secede();
  await new Promise((resolve) => setTimeout(resolve, 0));
  Deno.writeTextFileSync(path, "begun");
  for (;;) {
    try {
      Deno.statSync(path);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return "done";
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  }
};

/** Resolves when the task "long" computes. */
async function startLong(harness: Harness<Executor>, path: string): Promise<void> {
  harness.executor.execute([harness.request(computes, [path], { key: "long" })]);
  await waitForFile(path);
}

/**
 * Resolves when the task "long" has run for the given time, or has ended. Executors react only to long
 * silence.
 */
async function ranFor(harness: Harness<Executor>, seconds: number): Promise<void> {
  while ((harness.executor.runningFor("long" as Key) ?? Infinity) < seconds) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

Deno.test("ThreadExecutor keeps a thread in which a seceded task is computing", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  await using files = new EndlessTasks();
  const path = files.path();
  await startLong(harness, path);
  harness.executor.execute([harness.request(() => 1, [], { key: "behind" })]);
  await ranFor(harness, 8);
  assertEquals(log.lines, []);
  await Deno.remove(path);
  success(await harness.outcome("long"));
  success(await harness.outcome("behind"));
});

for (const [name, start] of [["Thread", Harness.start], ["Process", Harness.startProcesses]] as const) {
  Deno.test(`${name}Executor moves requests that are queued behind a seceded task`, async () => {
    using log = new LogWatch();
    await using harness: Harness<Executor> = await start({ nthreads: 2 });
    await using files = new EndlessTasks();
    const path = files.path();
    await startLong(harness, path);
    await ranFor(harness, 2);
    harness.executor.execute(["a", "b"].map((key) => harness.request(() => 1, [], { key })));
    success(await harness.outcome("a"));
    success(await harness.outcome("b"));
    assert(!harness.has("long"));
    await Deno.remove(path);
    success(await harness.outcome("long"));
    assertEquals(log.lines.filter((line) => !line.includes("INFO")), []);
  });

  Deno.test(`${name}Executor stops a computing seceded task when it times out`, async () => {
    using _log = new LogWatch();
    await using harness: Harness<Executor> = await start();
    await using files = new EndlessTasks();
    await startLong(harness, files.path());
    harness.executor.execute([harness.request(() => 1, [], { key: "behind" })]);
    harness.executor.interrupt("long" as Key, "timeout");
    harness.executor.abandon("long" as Key, 1);
    assertEquals((await harness.outcome("long")).kind, "failure");
    success(await harness.outcome("behind"));
  });
}

/** Secedes, and runs out of memory as soon as {@linkcode disturbs} begins beside it. */
const fillsHeap = async () => {
  const disturbed = (globalThis as Disturbable).disturbed ??= Promise.withResolvers();
  void (Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace")) as TaskServices).noteClient()
    .secede();
  await disturbed.promise;
  const kept: unknown[] = [];
  for (let i = 0; i < 1e9; i++) kept.push({ i, text: `text ${i}` });
};

/** Ends at once, unless {@linkcode fillsHeap} is beside it. */
const disturbs = () => {
  const { disturbed } = globalThis as Disturbable;
  return disturbed && new Promise(() => setTimeout(disturbed.resolve, 0));
};

interface Disturbable {
  disturbed?: PromiseWithResolvers<void>;
}

for (
  const [name, start, tasksPerThread, calls] of [
    ["Thread", Harness.start, 1, [() => 1, disturbs]],
    ["Process", Harness.startProcesses, 2, [disturbs, disturbs, () => 1]],
  ] as const
) {
  Deno.test(`${name}Executor does not fail a suspect for a crash by a seceded task`, async () => {
    using _log = new LogWatch();
    const seceded = { w0: Promise.withResolvers<void>(), w1: Promise.withResolvers<void>() };
    const onSecede = (key: Key) => seceded[key as keyof typeof seceded].resolve();
    await using harness: Harness<Executor> = await start({
      nthreads: 2,
      tasksPerThread,
      heapBytes: 2 ** 25,
      onSecede,
    });
    harness.executor.execute(Object.keys(seceded).map((key) => harness.request(fillsHeap, [], { key })));
    await Promise.all([seceded.w0.promise, seceded.w1.promise]);
    const requests = calls.map((fn) => harness.request(fn, []));
    harness.executor.execute(requests);
    for (const { key } of requests) success(await harness.outcome(key));
  });
}

Deno.test("ProcessExecutor gives a process no more tasks than it has room for beside those that have seceded", async () => {
  using _log = new LogWatch();
  await using harness = await Harness.startProcesses({ nthreads: 1, tasksPerThread: 8 });
  await using files = new EndlessTasks();
  const path = files.path();
  const task = async (part: string, path: string) => {
    const shared = globalThis as { go?: PromiseWithResolvers<void> };
    const go = shared.go ??= Promise.withResolvers();
    const place: TaskServices = Reflect.get(globalThis, Symbol.for("@dask/distributed/taskPlace"));
    if (part === "late") go.resolve();
    else if (part === "busy") Deno.writeTextFileSync(path, "begun");
    else place.noteClient().secede();
    await go.promise;
  };
  const run = (keys: readonly string[], part: string) =>
    harness.executor.execute(keys.map((key) => harness.request(task, [part, path], { key })));
  const seceding = Array.from({ length: SLOTS - 2 }, (_, i) => `seceding-${i}`);
  run(seceding, "seceding");
  run(["busy"], "busy");
  await waitForFile(path);
  const late = ["a", "b", "c", "d"]; // there is room for one
  run(late, "late");
  for (const key of [...seceding, "busy", ...late]) success(await harness.outcome(key));
});
