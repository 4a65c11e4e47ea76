import { assertEquals } from "@std/assert";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { serializeArguments } from "../../../protocol/values/serialize.ts";
import { OutcomeBatch } from "../guest/outcome_batch.ts";
import { OutcomeKind } from "../channel/batch_format.ts";
import { SLOTS } from "../channel/shared_task_status.ts";
import { Programs } from "../programs.ts";
import { settingsOf } from "../task_settings.ts";
import { encodeReport, encodeWithdraw } from "./ipc_messages.ts";
import { encodeIpcMessage, IpcKind } from "./ipc_framing.ts";
import { Entry, TaskProcess } from "./task_process.ts";

const SANDBOX = { name: "none", permissions: {}, byClient: false, isChosen: true };

/** Starts a process whose reports the test injects. In a real process, two threads race to write them. */
async function startPlayed(keepsState = false, isReady = true) {
  const written: Uint8Array[] = [];
  const takenBack: Entry[] = [];
  const status = Promise.withResolvers<unknown>();
  const closed = Promise.withResolvers<void>();
  let reports!: ReadableByteStreamController;
  const pipe = { room: Promise.resolve() };
  const write = (bytes: Uint8Array) => (written.push(bytes), pipe.room);
  const child = {
    stdin: new WritableStream({ write, close: closed.resolve }),
    stdout: new ReadableStream({ type: "bytes", start: (controller) => void (reports = controller) }),
    stderr: ReadableStream.from([]),
    status: status.promise,
  };
  let heard = () => {};
  const ignore = () => {};
  const settings = settingsOf({ nthreads: 1, onOutcomes: ignore, keepsState });
  const options = {
    command: "deno",
    entry: import.meta.url,
    heapMib: 64,
    memoryBytes: 0,
    keptBytes: 0,
    settings,
  };
  const { spawn } = Deno.Command.prototype;
  Deno.Command.prototype.spawn = () => child as unknown as Deno.ChildProcess;
  const process = new TaskProcess(1, SANDBOX, options, {
    onReady: () => heard(),
    onOutcomes: () => heard(),
    onTakenBack: (_, entries) => (takenBack.push(...entries), heard()),
    onStray: ignore,
    onLog: ignore,
    onSecede: ignore,
    onEnd: ignore,
  }, new Programs());
  Deno.Command.prototype.spawn = spawn;
  const report = (pieces: readonly Uint8Array[]) =>
    new Promise<void>((resolve) => {
      heard = resolve;
      for (const piece of pieces) reports.enqueue(piece.slice());
    });
  const run = (key: string) => {
    const task = { key: key as Key, runId: 1, functionHash: "f" as FunctionHash };
    const request = { ...task, args: serializeArguments([]), references: [], dependencies: [] };
    const entry = new Entry(request, undefined, SANDBOX);
    process.run([entry]);
    return entry;
  };
  /** Polls for queued tasks more often than it takes to trigger a withdrawal. */
  const look = async () => {
    await new Promise((resolve) => setImmediate(resolve)); // writes end, if the pipe has room
    for (let i = 0; i < 20; i++) process.releaseWaiting();
  };
  /** Stops the process, and returns everything that was sent to it. */
  const end = async () => {
    reports.close();
    reports.byobRequest?.respond(0);
    status.resolve({ code: 0, signal: null });
    await closed.promise;
    return written;
  };
  if (isReady) await report(encodeReport({ op: "ready", timeOrigin: 0 }));
  return { process, pipe, run, look, report, takenBack, end };
}

function row({ slot }: Entry, kind: "skipped" | "rescheduled"): Uint8Array[] {
  const batch = new OutcomeBatch((frame) => frame);
  batch.empty(slot, OutcomeKind[kind]);
  return encodeReport(batch.take());
}

function withdrawn({ slot }: Entry): Uint8Array[] {
  return encodeIpcMessage(IpcKind.withdraw, {}, [Float64Array.of(slot).buffer]);
}

for (const first of ["withdrawn", "skipped"]) {
  Deno.test(`TaskProcess is free once it has skipped the withdrawn requests (${first} first)`, async () => {
    const { process, run, report, takenBack } = await startPlayed();
    const entry = run("a");
    process.takeBack([entry]);
    const reports = [withdrawn(entry), row(entry, "skipped")];
    for (const one of first === "withdrawn" ? reports : reports.toReversed()) await report(one);
    assertEquals([takenBack.length, process.canTake(1), process.room], [1, true, SLOTS]);
  });
}

Deno.test("TaskProcess keeps a request that reuses the slot of one withdrawn too late", async () => {
  const { process, run, look, report, takenBack } = await startPlayed();
  await report(row(run("first"), "rescheduled"));
  const ended = run("a");
  await look();
  await report(row(ended, "rescheduled"));
  assertEquals(run("b").slot, ended.slot);
  await report(withdrawn(ended));
  assertEquals([takenBack.length, process.load], [0, 1]);
});

Deno.test("TaskProcess takes back finished requests only if they can be rerun", async () => {
  for (const keepsState of [false, true]) {
    const { run, look, report, end } = await startPlayed(keepsState);
    await report(row(run("first"), "rescheduled"));
    const { slot } = run("a");
    await look();
    assertEquals((await end()).slice(2), encodeWithdraw([slot], !keepsState));
  }
});

Deno.test("TaskProcess waits longer each time for a request that was next when it was taken back", async () => {
  const { process, run, look, report, end } = await startPlayed();
  await report(row(run("first"), "rescheduled"));
  const entry = run("a");
  await look();
  await report(withdrawn(entry));
  await report(row(entry, "skipped"));
  process.run([entry]);
  await look();
  assertEquals((await end()).slice(4), []);
});

Deno.test("TaskProcess takes nothing back while the process starts", async () => {
  const { run, look, end } = await startPlayed(false, false);
  run("a");
  run("b");
  await look();
  assertEquals((await end()).slice(2), []);
});

Deno.test("TaskProcess takes nothing back that is still being piped", async () => {
  const { pipe, run, look, end } = await startPlayed();
  const { promise, resolve } = Promise.withResolvers<void>();
  pipe.room = promise;
  run("a");
  run("b");
  await look();
  resolve();
  assertEquals((await end()).slice(2), []);
});

Deno.test("TaskProcess never takes back the first and only task of a process", async () => {
  const { run, look, end } = await startPlayed();
  run("a");
  await look();
  assertEquals((await end()).slice(1), []);
});

Deno.test("TaskProcess counts no time for a task while the process starts", async () => {
  const { process, run, look, report, end } = await startPlayed(false, false);
  const entry = run("a");
  await look();
  assertEquals(process.runningFor(entry), undefined);
  const before = performance.now();
  await report(encodeReport({ op: "ready", timeOrigin: 0 }));
  assertEquals([typeof process.runningFor(entry), entry.since >= before], ["number", true]);
  await end();
});

Deno.test("TaskProcess counts no time for a task while it is piped, unless the process reads nothing", async () => {
  const { process, pipe, run, look, end } = await startPlayed();
  const { promise, resolve } = Promise.withResolvers<void>();
  pipe.room = promise;
  let now = performance.now() + 1;
  performance.now = () => now;
  try {
    const entry = run("a");
    assertEquals(process.runningFor(entry), undefined);
    now += 60_000;
    assertEquals(process.runningFor(entry)?.toFixed(), "60");
    resolve();
    await look();
    assertEquals(process.runningFor(entry), 0);
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
  await end();
});
