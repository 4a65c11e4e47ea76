import { assert, assertEquals, assertMatch } from "@std/assert";
import { outsideOfTasks } from "../../../tests/support/worker/outside_of_tasks.ts";
import { remoteModule } from "../../../client/functions/remote_module.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import {
  type AnyFunction,
  failure,
  Harness,
  success,
  waitForFile,
} from "../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../tests/support/logs.ts";
import { currentTask } from "../current_task.ts";

/** Source that a task evaluates has no stop checks, like the code of modules. */
const ENDLESS = "for (;;);";

const key = (text: string) => text as Key;

/** A file that tasks write when they have begun. */
class Begun implements AsyncDisposable {
  readonly path = Deno.makeTempFileSync();

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.path);
  }
}

Deno.test("ThreadExecutor ends a loop that is cancelled, keeps its thread, and takes no result from it", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  await using begun = new Begun();
  const loop = (path: string) => {
    Deno.writeTextFileSync(path, "begun");
    let rounds = 0;
    try {
      while (path !== "") rounds++;
    } catch {
      // The task returns a partial result.
    }
    return rounds;
  };
  harness.executor.execute([harness.request(loop, [begun.path], { key: "loop" })]);
  await waitForFile(begun.path);
  harness.executor.interrupt(key("loop"), "cancelled");
  assertEquals((await harness.outcome("loop")).kind, "withdrawn");
  assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
  assertEquals(log.lines, []);
});

Deno.test("ThreadExecutor ends a recursion of functions that catch what they throw, however deep it is", async () => {
  await using harness = await Harness.start();
  await using begun = new Begun();
  const recurse = (path: string) => {
    let isReported = false;
    const report = () => {
      Deno.writeTextFileSync(path, "begun"); // fails as long as the stack is full
      return true;
    };
    const down = (n: number): number => again(n + 1);
    const again = (n: number): number => {
      try {
        return down(n);
      } catch {
        isReported ||= report();
        return down(0);
      }
    };
    return down(0);
  };
  harness.executor.execute([harness.request(recurse, [begun.path], { key: "deep" })]);
  await waitForFile(begun.path);
  harness.executor.interrupt(key("deep"), "cancelled");
  assertEquals((await harness.outcome("deep")).kind, "withdrawn");
  assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
});

Deno.test("ThreadExecutor fails a slow task with a TaskTimeoutError that shows its line, and continues", async () => {
  await using harness = await Harness.start();
  await using begun = new Begun();
  const loop = (path: string) => {
    Deno.writeTextFileSync(path, "begun");
    for (;;);
  };
  harness.executor.execute([harness.request(loop, [begun.path], { key: "loop", timeout: 60_000 })]);
  await waitForFile(begun.path);
  const seconds = harness.executor.runningFor(key("loop")) ?? -1;
  assert(seconds >= 0 && seconds < 60, `${seconds} s`);
  harness.executor.interrupt(key("loop"), "timeout");
  const outcome = failure(await harness.outcome("loop"));
  const { name, message, fields } = decodeError(outcome.error);
  assertEquals(
    [name, message],
    ["TaskTimeoutError", `Task "loop" took longer than its time-out of 60000 ms`],
  );
  assertEquals(fields, { code: "TASK_TIMEOUT", timeout: 60_000 });
  assertMatch(outcome.tracebackText, /task:loop\/\w+, <anonymous>:3:/);
  assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
});

Deno.test("ThreadExecutor ends code without checks by its time-out, as long as it is synchronous", async () => {
  await using harness = await Harness.start({ grace: 10 });
  const outcome = await harness.fail((text: string) => (0, eval)(text), [ENDLESS], { key: "x", timeout: 50 });
  assertEquals(
    outcome.exceptionText,
    `TaskTimeoutError("Task \\"x\\" took longer than its time-out of 50 ms")`,
  );
  const slowRegExp = () => /^(a+)+$/.test("a".repeat(40) + "b");
  assertMatch((await harness.fail(slowRegExp, [], { timeout: 50 })).exceptionText, /^TaskTimeoutError/);
  assertEquals(await harness.run((x: number) => x + 1, [1], { timeout: 60_000 }), 2);
});

Deno.test("ThreadExecutor ends code of a module by its time-out, also the call that imports it", async () => {
  await using harness = await Harness.start({ grace: 10 });
  // Calls can't be counted: the import may leave the first one no time to begin.
  await harness.run(() => void Object.assign(globalThis, { mark: 1 }));
  const text = "export function mark(isEndless) { while (isEndless); return globalThis.mark; }";
  const { mark } = remoteModule<{ mark: AnyFunction }>(`data:text/javascript,${encodeURIComponent(text)}`);
  for (let i = 0; i < 2; i++) {
    assertMatch((await harness.fail(mark, [true], { timeout: 50 })).exceptionText, /^TaskTimeoutError/);
  }
  assertEquals(await harness.run(mark, [false]), 1, "it is the same thread");
});

Deno.test("currentTask tells a task its key, attempt and worker, also after an await", async () => {
  await using harness = await Harness.start({ address: "tls://h:1" as Address });
  const ask = async () => {
    const { key, attempt, worker } = currentTask();
    await new Promise((resolve) => setTimeout(resolve, 1));
    return [key, attempt, worker, currentTask().key, currentTask().signal.aborted];
  };
  assertEquals(await harness.run(ask, [], { key: "k", attempt: 3 }), ["k", 3, "tls://h:1", "k", false]);
  let message = "";
  try {
    outsideOfTasks(currentTask);
  } catch (error) {
    message = (error as Error).message;
  }
  assertMatch(message, /^There is no current task/);
});

Deno.test("ThreadExecutor aborts the signal of a task first, and lets it end by itself", async () => {
  await using harness = await Harness.start();
  await using begun = new Begun();
  const syncForgotten = async (path: string) => {
    const { signal } = currentTask();
    const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
    await Deno.writeTextFile(path, "begun");
    await aborted;
    await Deno.writeTextFile(path, `${currentTask().key}: ${(signal.reason as Error).name}`);
  };
  const patient = (path: string) => {
    Deno.writeTextFileSync(path, currentTask().signal.aborted ? "too soon" : "begun");
    while (!currentTask().signal.aborted);
    Deno.writeTextFileSync(path, "tidied up");
  };
  harness.executor.execute([harness.request(syncForgotten, [begun.path], { key: "tidy" })]);
  await waitForFile(begun.path);
  harness.executor.interrupt(key("tidy"), "cancelled");
  assertEquals((await harness.outcome("tidy")).kind, "withdrawn");
  assertEquals(await Deno.readTextFile(begun.path), "tidy: CancelledError");
  await Deno.writeTextFile(begun.path, "");
  harness.executor.execute([harness.request(patient, [begun.path], { key: "patient", timeout: 60_000 })]);
  await waitForFile(begun.path);
  harness.executor.interrupt(key("patient"), "timeout");
  assertMatch(failure(await harness.outcome("patient")).exceptionText, /^TaskTimeoutError/);
  assertEquals(await Deno.readTextFile(begun.path), "tidied up");
});

/** Waits for ever, unless it ran before. */
async function waitsOnce(path: string): Promise<number> {
  const isFirst = Deno.readTextFileSync(path) === "";
  await Deno.writeTextFile(path, "begun");
  if (isFirst) await new Promise(() => {});
  return currentTask().attempt;
}

Deno.test("ThreadExecutor replaces the thread of a task that does not end, and runs its neighbours again", async () => {
  await using harness = await Harness.start({ tasksPerThread: 2 });
  using log = new LogWatch();
  await using stuck = new Begun();
  await using beside = new Begun();
  harness.executor.execute([
    harness.request(waitsOnce, [stuck.path], { key: "stuck" }),
    harness.request(waitsOnce, [beside.path], { key: "beside" }),
  ]);
  await Promise.all([waitForFile(stuck.path), waitForFile(beside.path)]);
  harness.executor.interrupt(key("stuck"), "cancelled");
  harness.executor.abandon(key("stuck"), 12.34);
  await log.line(/Task "stuck" was cancelled 12\.3 s ago and still runs: replacing thread 1/);
  assertEquals((await harness.outcome("stuck")).kind, "withdrawn");
  assertEquals(
    deserializeValue(success(await harness.outcome("beside")).result),
    1,
    "it is the same attempt",
  );
});

/** Things that a task can do that might keep its thread from exiting on request. */
const HINDRANCES: Readonly<Record<string, string>> = {
  "gave all objects a then, so that no message arrives": "Object.prototype.then = () => {}",
  "did that, and throws when its thread ends":
    'Object.prototype.then = () => {}; process.on("exit", () => { throw new Error("own error") })',
};

for (const [name, hindrance] of Object.entries(HINDRANCES)) {
  Deno.test(`ThreadExecutor ends the thread of a task that does not end, and ${name}`, async () => {
    await using harness = await Harness.start();
    using _log = new LogWatch();
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const connect = async (port: number) => {
      Reflect.set(globalThis, "conn", await Deno.connect({ hostname: "127.0.0.1", port }));
    };
    await harness.run(connect, [listener.addr.port]);
    using conn = await listener.accept();
    const stay = (hindrance: string) => {
      (0, eval)(hindrance);
      Reflect.get(globalThis, "conn").write(new Uint8Array(1));
      return new Promise(() => {});
    };
    harness.executor.execute([harness.request(stay, [hindrance], { key: "stay" })]);
    assertEquals(await conn.read(new Uint8Array(1)), 1);
    harness.executor.interrupt(key("stay"), "cancelled");
    harness.executor.abandon(key("stay"), 1);
    assertEquals(await conn.read(new Uint8Array(1)), null, "its sockets end with the thread");
    assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
  });
}

Deno.test("ThreadExecutor finds out which of the tasks in a thread filled its heap", async () => {
  await using harness = await Harness.start({ tasksPerThread: 2, heapBytes: 2 ** 25 });
  await using beside = new Begun();
  const hog = async (path: string) => {
    while (Deno.readTextFileSync(path) === "") await new Promise((go) => setTimeout(go, 1));
    const kept: unknown[] = [];
    for (let i = 0;; i++) kept.push({ i });
  };
  harness.executor.execute([
    harness.request(hog, [beside.path], { key: "hog" }),
    harness.request(waitsOnce, [beside.path], { key: "beside" }),
  ]);
  assertMatch(
    failure(await harness.outcome("hog")).exceptionText,
    /task \\"hog\\": its thread ran out of memory/,
  );
  assertEquals(deserializeValue(success(await harness.outcome("beside")).result), 1);
});

Deno.test("ThreadExecutor overlaps asynchronous tasks in a thread, up to tasksPerThread", async () => {
  await using harness = await Harness.start({ tasksPerThread: 3 });
  const meet = async (wanted: number) => {
    const here = globalThis as unknown as { count?: number; most?: number };
    here.count = (here.count ?? 0) + 1;
    here.most = Math.max(here.most ?? 0, here.count);
    const { key } = currentTask();
    for (let i = 0; (here.most ?? 0) < wanted || i < 3; i++) await new Promise((go) => setTimeout(go, 1));
    here.count--;
    return [currentTask().key === key, here.most];
  };
  const keys = Array.from({ length: 7 }, (_, i) => `meet-${i}`);
  harness.executor.execute(keys.map((key) => harness.request(meet, [3], { key })));
  for (const key of keys) {
    assertEquals(deserializeValue(success(await harness.outcome(key)).result), [true, 3], key);
  }
});

Deno.test("Functions in a task stringify without stop checks, so that their source runs elsewhere too", async () => {
  await using harness = await Harness.start();
  const [text, isNative, sum] = await harness.run(async () => {
    const { runInNewContext } = await import("node:vm");
    const add = (xs: number[]) => {
      let sum = 0;
      for (const x of xs) sum += x;
      return xs.map((x) => x + sum);
    };
    const isNative = String(Function.prototype.toString).includes("[native code]");
    return [`${add}`, isNative, `${runInNewContext(`(${add})([1, 2])`)}`];
  }) as [string, boolean, string];
  assertEquals([text.includes("dask"), isNative, sum], [false, true, "4,5"]);
});
