// deno-lint-ignore-file no-console
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import { failure, Harness, success, waitForFile } from "../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../tests/support/logs.ts";
import { isAlive } from "../../../tests/support/processes.ts";
import { currentTask } from "../current_task.ts";
import { ProcessEndedError } from "./task_process.ts";

Deno.test("ProcessExecutor runs tasks on values of every size, in a process of their own", async () => {
  await using harness = await Harness.startProcesses();
  assertEquals(await harness.run(() => Deno.pid), harness.executor.pids[0]);
  assertEquals(await harness.run((x: unknown) => x, [{ a: [1, "é", null, true] }]), {
    a: [1, "é", null, true],
  });
  const large = new Uint8Array(1 << 20).map((_, i) => i % 251);
  assertEquals(
    await harness.run((x: unknown, y: unknown) => [x, y], [null, null], {
      references: [["a", 0], ["b", 1]],
      results: { a: large, b: new Float64Array([0.5]) },
    }),
    [large, new Float64Array([0.5])],
  );
  assertEquals(await harness.run(async () => typeof (await import("node:os")).EOL), "string");
});

Deno.test("ProcessExecutor reports a result as it was when its task returned", async () => {
  await using harness = await Harness.startProcesses();
  const changesLater = () => {
    const result = new Uint8Array(1 << 20).fill(1);
    queueMicrotask(() => result.fill(2));
    return result;
  };
  assertEquals(await harness.run(changesLater), new Uint8Array(1 << 20).fill(1));
});

Deno.test("ProcessExecutor runs every task of a large batch, over all processes", async () => {
  await using harness = await Harness.startProcesses({ nthreads: 2 });
  const threads = new Set<number>();
  // A process that is descheduled for a while loses its tasks to the other process.
  for (let round = 0; round < 10 && threads.size < 2; round++) {
    const batch = Array.from(
      { length: 10_000 },
      (_, i) => harness.request((x: number) => x * 2, [i], { key: `t-${i}` }),
    );
    harness.executor.execute(batch);
    threads.clear();
    for (const [i, { key }] of batch.entries()) {
      const outcome = success(await harness.outcome(key));
      threads.add(outcome.thread);
      if (i % 999 === 0) assertEquals(deserializeValue(outcome.result), i * 2);
    }
  }
  assertEquals([...threads].sort(), [1, 2]);
});

Deno.test("ProcessExecutor takes back requests that have not begun, also behind a call that does not return", async () => {
  await using harness = await Harness.startProcesses({ nthreads: 2 });
  const path = await Deno.makeTempFile();
  const spinIf = (file: string | null) => {
    if (file === null) return 1;
    Deno.writeTextFileSync(file, "begun");
    for (;;);
  };
  const spins = harness.request(spinIf, [path], { key: "spins" });
  const others = Array.from({ length: 6 }, (_, i) => harness.request(spinIf, [null], { key: `other-${i}` }));
  harness.executor.execute([spins, ...others]);
  await waitForFile(path);
  harness.executor.withdraw(["spins" as Key, "other-5" as Key]);
  for (const { key } of others) assert((await harness.outcome(key)).kind !== "failure");
  assert(!harness.has("spins"));
  harness.executor.abandon("spins" as Key, 0);
  assertEquals(await harness.outcome("spins"), { kind: "withdrawn", key: spins.key, runId: spins.runId });
  await Deno.remove(path);
});

Deno.test("ProcessExecutor.abandon kills the process of a task, and no other", async () => {
  await using harness = await Harness.startProcesses({ nthreads: 2 });
  const spin = (file: string) => {
    Deno.writeTextFileSync(file, String(Deno.pid));
    for (;;);
  };
  const path = await Deno.makeTempFile();
  harness.executor.execute([harness.request(spin, [path], { key: "spins" })]);
  const pid = Number(await waitForFile(path));
  const other = harness.executor.pids.find((one) => one !== pid);
  assert(isAlive(pid));
  harness.executor.abandon("spins" as Key, 0);
  await harness.outcome("spins");
  assert(!isAlive(pid), "its core is free");
  assert(other !== undefined && harness.executor.pids.includes(other));
  assertEquals(await harness.run(() => 1), 1);
  await Deno.remove(path);
});

Deno.test("ProcessExecutor.interrupt ends a task by its signal or in its loop, and keeps its process", async () => {
  await using harness = await Harness.startProcesses();
  const [pid] = harness.executor.pids;
  const path = await Deno.makeTempFile();
  const loop = (file: string) => {
    Deno.writeTextFileSync(file, "begun");
    for (;;);
  };
  const wait = (file: string) => {
    const ended = new Promise((_, reject) =>
      currentTask().signal.addEventListener("abort", () => reject(new Error("own")))
    );
    Deno.writeTextFileSync(file, "begun");
    return ended;
  };
  for (const task of [loop, wait]) {
    await Deno.writeTextFile(path, "");
    harness.executor.execute([harness.request(task, [path], { key: "cancelled" })]);
    await waitForFile(path);
    harness.executor.interrupt("cancelled" as Key, "cancelled");
    assertEquals((await harness.outcome("cancelled")).kind, "withdrawn");
  }
  await Deno.writeTextFile(path, "");
  harness.executor.execute([harness.request(loop, [path], { key: "late", timeout: 60_000 })]);
  await waitForFile(path);
  const seconds = harness.executor.runningFor("late" as Key) ?? -1;
  assert(seconds >= 0 && seconds < 60, `${seconds} s`);
  harness.executor.interrupt("late" as Key, "timeout");
  assertMatch(failure(await harness.outcome("late")).exceptionText, /^TaskTimeoutError/);
  assertEquals(harness.executor.pids, [pid]);
  assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
  await Deno.remove(path);
});

Deno.test("ProcessExecutor reports TaskTimeoutError for a task that only killing its process could stop", async () => {
  await using harness = await Harness.startProcesses();
  const path = await Deno.makeTempFile();
  const loop = async (file: string, text: string) => {
    await 0; // the `node:vm` time-out does not apply after an await
    Deno.writeTextFileSync(file, "begun");
    (0, eval)(text);
  };
  harness.executor.execute([harness.request(loop, [path, "for (;;);"], { key: "late", timeout: 60_000 })]);
  await waitForFile(path);
  harness.executor.interrupt("late" as Key, "timeout");
  harness.executor.abandon("late" as Key, 0);
  assertMatch(failure(await harness.outcome("late")).exceptionText, /^TaskTimeoutError/);
  await Deno.remove(path);
});

Deno.test("ProcessExecutor overlaps asynchronous tasks up to the set number, and gives others to idle processes", async () => {
  await using harness = await Harness.startProcesses({ nthreads: 2, tasksPerThread: 3 });
  const path = await Deno.makeTempFile();
  const enter = async (file: string, count: number) => {
    Deno.writeTextFileSync(file, "x", { append: true });
    while (Deno.readTextFileSync(file).length < count) await new Promise((resolve) => setTimeout(resolve, 1));
  };
  const batch = Array.from({ length: 6 }, (_, i) => harness.request(enter, [path, 6], { key: `enter-${i}` }));
  for (const request of batch) harness.executor.execute([request]);
  for (const { key } of batch) success(await harness.outcome(key));
  await Deno.remove(path);
});

Deno.test("ProcessExecutor fails the task that ended its process, and runs the others in a new one", async (t) => {
  await using harness = await Harness.startProcesses({ heapBytes: 2 ** 25, memoryBytes: 2 ** 28 });
  const hog = () => {
    const kept: unknown[] = [];
    for (let i = 0;; i++) kept.push({ i, text: `text ${i}` });
  };
  const grow = () => {
    const kept: Uint8Array[] = [];
    for (let i = 0; i < 30; i++) kept.push(new Uint8Array(2 ** 24).fill(1));
    for (;;);
  };
  const ends = {
    "Deno.exit": [() => Deno.exit(3), /ended \(code 3\): a task must not call Deno.exit/],
    "process.abort": [() => process.abort(), /its process was ended by SIG|its process ended/],
    "a kill from outside": [() => process.kill(process.pid, "SIGKILL"), /was killed \(SIGKILL\)/],
    "Deno.exit beside a program that goes on": [
      () => {
        new Deno.Command("sleep", { args: ["2"] }).spawn();
        Deno.exit(4);
      },
      /ended \(code 4\)/,
    ],
    "an unstable API of Deno": [
      () => new Worker("data:text/javascript,", { type: "module", deno: { permissions: "none" } } as object),
      /its process ended: a task used the unstable API "Worker.deno.permissions"/,
    ],
    "a full heap": [hog, /ran out of memory: "distributed.worker.thread-heap" is 32 MiB/],
    "memory outside of the heap": [grow, /used .* of memory, but its limit is 256/],
  } as const;
  for (const [name, [end, expected]] of Object.entries(ends)) {
    await t.step(name, async () => {
      using _log = new LogWatch();
      harness.executor.execute([
        harness.request(() => "before", [], { key: "before" }),
        harness.request(end, [], { key: "end" }),
        harness.request(() => "after", [], { key: "after" }),
      ]);
      const error = decodeError(failure(await harness.outcome("end")).error);
      assertEquals(error.name, "ProcessEndedError");
      assertMatch(error.message, /^Cannot finish task "end": /);
      assertMatch(error.message, expected);
      for (const key of ["before", "after"]) {
        assertEquals(deserializeValue(success(await harness.outcome(key)).result), key);
      }
    });
  }
});

Deno.test("ProcessExecutor fails none of the tasks that overlap with one that ends their process", async () => {
  await using harness = await Harness.startProcesses({ tasksPerThread: 3 });
  const batch = [() => process.kill(process.pid, "SIGKILL"), () => 1, () => 2].map((fn) =>
    harness.request(fn, [])
  );
  harness.executor.execute(batch);
  const outcomes = await Promise.all(batch.map(({ key }) => harness.outcome(key)));
  assertEquals(outcomes.map(({ kind }) => kind), ["failure", "success", "success"]);
});

Deno.test("ProcessExecutor blames no running task for an exit that an earlier task scheduled", async () => {
  using log = new LogWatch();
  await using harness = await Harness.startProcesses();
  const leave = () => {
    Promise.reject(new Error("unhandled"));
    setTimeout(() => {
      throw new Error("late");
    }, 0);
    setTimeout(() => Deno.exit(5), 150);
  };
  await harness.run(leave);
  for (const text of [/Uncaught error in process 1, thrown by .*: Error: unhandled/, /Error: late/]) {
    await log.line(text);
  }
  const wait = async () => await new Promise((resolve) => setTimeout(() => resolve("ended"), 400));
  assertEquals(await harness.run(wait), "ended");
  const [pid] = harness.executor.pids;
  assert(pid !== undefined);
  Deno.kill(pid, "SIGKILL");
  assertEquals(await harness.run(() => "ran"), "ran");
});

Deno.test("ProcessExecutor goes on after a timer that a task left behind blocks its process", async () => {
  using log = new LogWatch();
  await using harness = await Harness.startProcesses({ nthreads: 1 });
  const leave = () => {
    setTimeout(() => {
      for (;;);
    }, 0);
    return "left";
  };
  assertEquals(await harness.run(leave), "left");
  // A task may be done before the timer is due; then it takes another one to meet the blocked process.
  while (!log.lines.some((line) => line.includes("Process 1 ended"))) {
    assertEquals(await harness.run(() => "ran"), "ran");
  }
  assertMatch(
    await log.line(/Process 1 ended/),
    /its process is blocked and starts no task, perhaps because of a timer/,
  );
});

Deno.test("ProcessExecutor reports a long task whose timer blocks its process right after it", async () => {
  await using harness = await Harness.startProcesses();
  const leave = () =>
    new Promise((resolve) => {
      // Longer than the worker looks for outcomes that are stuck. The call makes both timers due together.
      setTimeout(() => {
        setTimeout(resolve, 0);
        setTimeout(() => (0, eval)("for (;;);"), 0);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      }, 1500);
    });
  harness.executor.execute([harness.request(leave, [], { key: "long" }), harness.request(() => 1, [])]);
  success(await harness.outcome("long"));
});

Deno.test("ProcessExecutor runs other tasks as usual after one that modified built-ins", async () => {
  using log = new LogWatch();
  await using harness = await Harness.startProcesses();
  const change = () => void (Array.prototype.map = () => []);
  const fix = () => {
    Object.defineProperty(Map.prototype, "get", { value: () => 0, configurable: false, writable: false });
  };
  await harness.run(change, [], { key: "first" });
  assertEquals(await harness.run(() => [1, 2].map((x) => x + 1)), [2, 3]);
  assertMatch(await log.line(/changed/), /Task "first" changed Array\.prototype\.map/);
  assertMatch((await harness.fail(fix)).exceptionText, /changed Map\.prototype\.get/);
  assertEquals(await harness.run(() => new Map([[1, 2]]).get(1)), 2);
});

Deno.test("ProcessExecutor keeps tasks away from its IPC pipes", async () => {
  using log = new LogWatch();
  await using harness = await Harness.startProcesses();
  const write = async () => {
    Deno.stdout.writeSync(new TextEncoder().encode("one\n"));
    await Deno.stdout.write(new TextEncoder().encode("two\n"));
    process.stdout.write("three\n");
    console.log("four");
    const buffer = new Uint8Array(10);
    return await Deno.stdin.read(buffer).catch(() => null);
  };
  assertEquals(await harness.run(write, [], { key: "write" }), null);
  for (const word of ["one", "two", "three"]) await log.line(new RegExp(`^${word}$`));
  await log.line(/INFO - write \(attempt 1\): four/);
  const junk = async (text: string) => {
    const { writeSync } = await import("node:fs");
    writeSync(1, text);
    await new Promise(() => {});
  };
  for (const text of ["junk that is long enough to be taken for a message", "result: 42\n", "2^52: 3C"]) {
    const { exceptionText } = await harness.fail(junk, [text]);
    assertMatch(
      exceptionText,
      /its process sent an unreadable report.*a task wrote to file descriptor 1/,
      text,
    );
  }
  assertEquals(await harness.run(() => 1), 1);
});

Deno.test("ProcessExecutor.usage ignores impossible figures from a process", async () => {
  await using harness = await Harness.startProcesses({ memoryBytes: 2 ** 30 });
  const forge = async (memory: number, cpuSeconds: number) => {
    const { writeSync } = await import("node:fs");
    const bytes = (...numbers: number[]) => new Uint8Array(new Float64Array(numbers).buffer);
    // Written in one call, so that no real report is interleaved.
    writeSync(1, Uint8Array.of(...bytes(3, 4, 1, 16), 0x80, ...bytes(memory, cpuSeconds)));
  };
  for (const [memory, seconds] of [[2 ** 31, 0], [NaN, 0], [-1, 0], [0, 1e9], [0, Infinity], [0, NaN]]) {
    await harness.run(forge, [memory, seconds]);
    const { usage } = harness.executor;
    assert(usage.memory >= 0 && usage.memory <= 2 ** 30, `${usage.memory} bytes`);
    assert(usage.cpuSeconds >= 0 && usage.cpuSeconds < 1e6, `${usage.cpuSeconds} s`);
  }
});

Deno.test("ProcessExecutor.start says why a process can't start", async () => {
  const error = await assertRejects(
    () => Harness.startProcesses({ entry: import.meta.resolve("./missing.ts") }),
    ProcessEndedError,
  );
  assertMatch(error.message, /Cannot start a process for tasks: .*missing\.ts/s);
});

Deno.test("ProcessExecutor.usage counts processes, also those that have ended", async () => {
  using _log = new LogWatch();
  await using harness = await Harness.startProcesses();
  const work = () => {
    for (const end = Date.now() + 300; Date.now() < end;);
  };
  await harness.run(work);
  while (harness.executor.usage.memory === 0) await new Promise((resolve) => setTimeout(resolve, 10));
  const { cpuSeconds } = harness.executor.usage;
  assert(cpuSeconds > 0);
  await harness.fail(() => Deno.exit(1));
  assert(harness.executor.usage.cpuSeconds >= cpuSeconds);
});

Deno.test("ProcessExecutor closes at once, whatever runs", async () => {
  const harness = await Harness.startProcesses();
  const [pid] = harness.executor.pids;
  assert(pid !== undefined);
  const path = await Deno.makeTempFile();
  const spin = (file: string) => {
    Deno.writeTextFileSync(file, "begun");
    for (;;);
  };
  harness.executor.execute([harness.request(spin, [path])]);
  await waitForFile(path);
  await Promise.all([harness.executor.close(), harness.executor.close()]);
  assert(!isAlive(pid));
  await Deno.remove(path);
});

Deno.test("ProcessExecutor recovers from a period in which the system can't spawn processes", async () => {
  using _log = new LogWatch();
  await using harness = await Harness.startProcesses({ tasksPerProcess: 1 });
  const { spawn } = Deno.Command.prototype;
  let refusals = 1;
  Deno.Command.prototype.spawn = function () {
    if (refusals-- > 0) throw new Error("Too many open files (os error 24)");
    return spawn.call(this);
  };
  try {
    assertEquals([await harness.run(() => 1), await harness.run(() => 2)], [1, 2]);
    refusals = Infinity;
    assertEquals(await harness.run(() => 3), 3); // runs in the existing process
    assertMatch((await harness.fail(() => 4)).exceptionText, /could not start: Too many open files/);
    refusals = 0;
    assertEquals(await harness.run(() => 5), 5);
  } finally {
    Deno.Command.prototype.spawn = spawn;
  }
});

Deno.test("ProcessExecutor makes a process free a large input before the next ones pile up", async () => {
  await using harness = await Harness.startProcesses({ memoryBytes: 512 * 2 ** 20 });
  const watch = async (x: Uint8Array) => {
    Reflect.set(globalThis, "input", new WeakRef(x.buffer));
    await new Promise((resolve) => setTimeout(resolve)); // a new WeakRef holds its target for one turn
  };
  await harness.run(watch, [null], { references: [["x", 0]], results: { x: new Uint8Array(2 ** 27) } });
  const isFreed = () => Reflect.get(globalThis, "input").deref() === undefined;
  assertEquals(await harness.run(isFreed), true);
});
