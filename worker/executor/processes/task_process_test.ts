import { assertEquals } from "@std/assert";
import type { FunctionHash, Key } from "../../../messages/common.ts";
import { serializeArguments } from "../../../protocol/values.ts";
import { OutcomeBatch } from "../inside/outcome_batch.ts";
import { OutcomeKind, SLOTS } from "../inside/packing.ts";
import { rulesOf } from "../inside/task_rules.ts";
import { reportParcel, withdrawParcel } from "./messages.ts";
import { parcel, ParcelKind } from "./parcel.ts";
import { Entry, TaskProcess } from "./task_process.ts";

const SANDBOX = { name: "none", permissions: {}, byClient: false };

/** Starts a process whose reports the test makes: in a real one, two threads race to write them. */
async function startPlayed(keepsState = false, isReady = true) {
  const written: Uint8Array[] = [];
  const takenBack: Entry[] = [];
  const status = Promise.withResolvers<unknown>();
  const closed = Promise.withResolvers<void>();
  let reports!: ReadableByteStreamController;
  const child = {
    stdin: new WritableStream({ write: (bytes) => void written.push(bytes), close: closed.resolve }),
    stdout: new ReadableStream({ type: "bytes", start: (controller) => void (reports = controller) }),
    stderr: ReadableStream.from([]),
    status: status.promise,
  };
  let heard = () => {};
  const ignore = () => {};
  const rules = rulesOf({ nthreads: 1, onOutcomes: ignore, keepsState });
  const options = { command: "deno", entry: import.meta.url, heapMib: 64, memoryBytes: 0, rules };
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
  });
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
  /** Ends it. Returns all that it was sent. */
  const end = async () => {
    reports.close();
    reports.byobRequest?.respond(0);
    status.resolve({ code: 0, signal: null });
    await closed.promise;
    return written;
  };
  if (isReady) await report(reportParcel({ op: "ready", timeOrigin: 0 }));
  return { process, run, report, takenBack, end };
}

function row({ slot }: Entry, kind: "skipped" | "rescheduled"): Uint8Array[] {
  const batch = new OutcomeBatch((frame) => frame);
  batch.empty(slot, OutcomeKind[kind]);
  return reportParcel(batch.take());
}

function withdrawn({ slot }: Entry): Uint8Array[] {
  return parcel(ParcelKind.withdraw, {}, [Float64Array.of(slot).buffer]);
}

for (const first of ["withdrawn", "skipped"]) {
  Deno.test(`TaskProcess is free once it has passed what was taken back (${first} first)`, async () => {
    const { process, run, report, takenBack } = await startPlayed();
    const entry = run("a");
    process.takeBack([entry]);
    const reports = [withdrawn(entry), row(entry, "skipped")];
    for (const one of first === "withdrawn" ? reports : reports.toReversed()) await report(one);
    assertEquals([takenBack.length, process.canTake(1), process.room], [1, true, SLOTS]);
  });
}

Deno.test("TaskProcess keeps a request that got the slot of one which it asked for too late", async () => {
  const { process, run, report, takenBack } = await startPlayed();
  const ended = run("a");
  for (let look = 0; look < 20; look++) process.releaseWaiting();
  await report(row(ended, "rescheduled"));
  assertEquals(run("b").slot, ended.slot);
  await report(withdrawn(ended));
  assertEquals([takenBack.length, process.load], [0, 1]);
});

Deno.test("TaskProcess asks for requests that have ended only if they can run again", async () => {
  for (const keepsState of [false, true]) {
    const { process, run, end } = await startPlayed(keepsState);
    const { slot } = run("a");
    for (let look = 0; look < 20; look++) process.releaseWaiting();
    assertEquals((await end()).slice(1), withdrawParcel([slot], !keepsState));
  }
});

Deno.test("TaskProcess counts no time for a task while the process starts", async () => {
  const { process, run, report, end } = await startPlayed(false, false);
  const entry = run("a");
  assertEquals(process.runningFor(entry), undefined);
  const before = performance.now();
  await report(reportParcel({ op: "ready", timeOrigin: 0 }));
  assertEquals([typeof process.runningFor(entry), entry.since >= before], ["number", true]);
  await end();
});
