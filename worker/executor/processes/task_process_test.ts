import { assert, assertEquals } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { serializeArguments } from "../../../protocol/values/serialize.ts";
import { Programs } from "../programs.ts";
import { Runner, Task } from "../supervisor/records.ts";
import { settingsOf } from "../task_settings.ts";
import { encodeReport } from "./ipc_messages.ts";
import { TaskProcess } from "./task_process.ts";

const SANDBOX = { name: "none", permissions: {}, byClient: false, isChosen: true };

/** Starts a process whose reports the test injects. */
function startPlayed() {
  const status = Promise.withResolvers<unknown>();
  const started = Promise.withResolvers<void>();
  let reports!: ReadableByteStreamController;
  const pipe = { room: Promise.resolve() };
  const child = {
    stdin: new WritableStream({ write: () => pipe.room }),
    stdout: new ReadableStream({ type: "bytes", start: (controller) => void (reports = controller) }),
    stderr: ReadableStream.from([]),
    status: status.promise,
    kill: () => {},
  };
  const settings = settingsOf({ nthreads: 1, onOutcomes: () => {} });
  const options = { command: "deno", entry: import.meta.url, heapMib: 64, memoryBytes: 0, settings };
  const runner = new Runner(1, undefined, 8);
  const { spawn } = Deno.Command.prototype;
  Deno.Command.prototype.spawn = () => child as unknown as Deno.ChildProcess;
  const host = { runner, programs: new Programs(), send: () => started.resolve(), onPendingWork() {} };
  const process = new TaskProcess(host, options, SANDBOX);
  Deno.Command.prototype.spawn = spawn;
  const ready = async () => {
    for (const piece of encodeReport({ op: "ready", timeOrigin: 0 })) reports.enqueue(piece.slice());
    await started.promise;
    Object.assign(runner, { isReady: true, progressAt: performance.now() });
  };
  const run = (key: string) => {
    const ids = { key: key as Key, runId: 1, functionHash: "f" as FunctionHash };
    const task = new Task(
      { ...ids, args: serializeArguments([]), references: [], dependencies: [] },
      undefined,
    );
    runner.add(task, performance.now());
    process.run([task]);
    return task;
  };
  const end = () => {
    reports.close();
    reports.byobRequest?.respond(0);
    status.resolve({ code: 0, signal: null });
    return process.shutDown();
  };
  return { process, pipe, run, ready, end };
}

Deno.test("TaskProcess counts no time for a task while the process starts", async () => {
  const { process, run, ready, end } = startPlayed();
  const task = run("a");
  await nextTurn();
  assertEquals(process.runningFor(task), undefined);
  const before = performance.now();
  await ready();
  const seconds = process.runningFor(task) ?? Infinity;
  assert(seconds <= (performance.now() - before) / 1000, `${seconds} s`);
  await end();
});

Deno.test("TaskProcess counts no time for a task while it is piped, unless the process reads nothing", async () => {
  const { process, pipe, run, ready, end } = startPlayed();
  await ready();
  const { promise, resolve } = Promise.withResolvers<void>();
  pipe.room = promise;
  let now = performance.now() + 1;
  performance.now = () => now;
  try {
    const task = run("a");
    assertEquals(process.runningFor(task), undefined);
    now += 60_000;
    assertEquals(process.runningFor(task)?.toFixed(), "60");
    resolve();
    await nextTurn();
    assertEquals(process.runningFor(task), 0);
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
  await end();
});
