import { assert, assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { serializeValue } from "../../../protocol/values/serialize.ts";
import type { ThreadReport } from "../channel/messages.ts";
import { Packer } from "../channel/batch_format.ts";
import { KeptFrames, PipedFrames } from "./frame_cache.ts";
import {
  commandFrom,
  encodeCommand,
  encodeReport,
  encodeRun,
  type Frame,
  outcomesFrom,
  reportFrom,
} from "./ipc_messages.ts";
import { encodeIpcMessage, IpcKind, type IpcMessage, IpcReader, recordOf } from "./ipc_framing.ts";

const SEED = 20261220;

/** Reads `bytes` in chunks of these sizes, which are used again and again. */
function readerOf(bytes: Uint8Array, sizes: readonly number[]): IpcReader {
  let at = 0;
  let reads = 0;
  return new IpcReader((view) => {
    const count = Math.min(sizes[reads++ % sizes.length] as number, view.byteLength, bytes.byteLength - at);
    if (count === 0) return Promise.resolve(undefined);
    view.set(bytes.subarray(at, at += count));
    return Promise.resolve(view.subarray(0, count));
  });
}

/** Concatenates the chunks of a message. */
async function joined(pieces: readonly Uint8Array[]): Promise<Uint8Array> {
  return new Uint8Array(await new Blob(pieces as Uint8Array<ArrayBuffer>[]).arrayBuffer());
}

/** Reads back a single encoded message. */
async function sent(pieces: readonly Uint8Array[]): Promise<IpcMessage> {
  const reader = readerOf(await joined(pieces), [65_536]);
  const given = await reader.next();
  assert(given !== undefined);
  assertEquals(await reader.next(), undefined);
  return given;
}

/** A string long enough to break the worker's connection to its scheduler. */
const LONG = "x".repeat(17 * 2 ** 20);

Deno.test("IpcReader reads a message back, however the stream is chunked", async () => {
  const buffers = fc.array(
    fc.oneof(
      fc.uint8Array({ maxLength: 50 }),
      fc.integer({ min: 65_000, max: 140_000 }).map((n) => new Uint8Array(n).fill(n % 256)),
    ),
    { maxLength: 4 },
  );
  await fc.assert(
    fc.property(
      fc.array(fc.record({ kind: fc.nat(9), text: fc.string(), buffers }), { maxLength: 4 }),
      fc.array(fc.integer({ min: 1, max: 100_000 }), { minLength: 1, maxLength: 5 }),
      async (given, sizes) => {
        const pieces = given.flatMap(({ kind, text, buffers }) => encodeIpcMessage(kind, { text }, buffers));
        const reader = readerOf(await joined(pieces), [...sizes, 70_000]);
        for (const { kind, text, buffers } of given) {
          const read = await reader.next();
          assert(read !== undefined);
          assertEquals([read.kind, recordOf(read)], [kind, { text }]);
          assertEquals(read.buffers.map((buffer) => new Uint8Array(buffer)), buffers);
        }
        assertEquals(await reader.next(), undefined);
      },
    ),
    { seed: SEED, numRuns: 30 },
  );
});

Deno.test("commandFrom gives the task loop what encodeRun was given, after the relay took the slots", async () => {
  const packer = new Packer<Frame>((frame) => frame);
  packer.frame(new Uint8Array([1, 2]));
  packer.frame(new Uint8Array(70_000).fill(3));
  packer.payload(serializeValue(new Float64Array(1)), []);
  const bytes = packer.take();
  const given = await sent(encodeRun({ op: "run", text: "[]", bytes }, [7, 8], new PipedFrames(0)));
  assertEquals([...new Float64Array(given.buffers[0] ?? [])], [7, 8]);
  const command = commandFrom({ ...given, buffers: given.buffers.slice(1) }, new KeptFrames());
  assertEquals(command, {
    ...{ op: "run", text: "[]" },
    bytes: { ...bytes, buffers: [new Uint8Array(70_000).fill(3).buffer] },
  });
});

Deno.test("commandFrom attaches the data buffer to a proxied connection's message", async () => {
  for (
    const message of [
      { kind: "bytes", id: 4, bytes: new Uint8Array([5, 6]).buffer },
      { kind: "taken", id: 4 },
    ] as const
  ) {
    const given = await sent(encodeCommand({ op: "proxy", message }));
    assertEquals(commandFrom({ ...given, buffers: given.buffers.slice(1) }, new KeptFrames()), {
      op: "proxy",
      message,
    });
  }
});

Deno.test("reportFrom accepts valid reports, and rejects anything that a task may have forged", async () => {
  const reports: readonly Exclude<ThreadReport<Frame>, { op: "outcomes" | "calls" | "out-of-memory" }>[] = [
    { op: "ready", timeOrigin: 1.5 },
    { op: "stray", text: "Error" },
    { op: "log", level: "info", text: "a", slot: -1 },
    { op: "log", level: "info", text: "a", slot: 1, only: "job", dropped: 7 },
    { op: "unusable", reason: "a task did it", functionHash: undefined },
    { op: "secede", slot: 3 },
    { op: "proxy", message: { kind: "open", id: 1, address: "tls://h:1", expect: "scheduler" } },
    { op: "proxy", message: { kind: "bytes", id: 1, bytes: new Uint8Array([1, 2]).buffer } },
    { op: "proxy", message: { kind: "taken", id: 1 } },
    { op: "proxy", message: { kind: "end", id: 1, error: null } },
  ];
  for (const report of reports) assertEquals(reportFrom(await sent(encodeReport(report))), report);
  const wrong: readonly Readonly<Record<string, unknown>>[] = [
    ...[{}, { op: "run" }, { op: "ready" }, { op: "stray", text: 1 }, { op: "log", text: "a", slot: 0 }],
    ...[{ op: "log", level: "fatal", text: "a", slot: 0 }, { op: "outcomes", text: "[]" }],
    ...[{ op: "outcomes", text: "[]", headers: [1] }, { op: "unusable" }, { op: "exit", slot: "0" }],
    ...[
      { op: "proxy" },
      { op: "proxy", message: { kind: "open", id: 1 } },
      { op: "proxy", message: { id: 1 } },
    ],
    { op: "proxy", message: { kind: "end", id: 1, error: 5 } },
    { op: "log", level: "info", text: "a", slot: 1, only: "job", dropped: -1 },
    ...[{ op: "stray", text: LONG }, { op: "log", level: "info", text: LONG, slot: 0 }],
  ];
  for (const record of wrong) {
    const given = await sent(encodeIpcMessage(IpcKind.tasks, record, []));
    assertThrows(() => reportFrom(given), TypeError, undefined, JSON.stringify(record));
  }
  const unknown = await sent(encodeIpcMessage(99, {}, []));
  assertThrows(() => reportFrom(unknown), TypeError);
});

Deno.test("outcomesFrom refuses rows that would fail later", () => {
  const row = [0, 1, 2, 3, "number", "", -1, 0, 5];
  assertEquals(outcomesFrom(JSON.stringify([row])).length, 1);
  for (
    const [at, value] of [
      [0, "0"],
      [2, null],
      [4, 5],
      [5, null],
      [7, "x"],
      [8, {}],
      [4, "x".repeat(1001)],
      [5, LONG],
    ] as const
  ) {
    assertThrows(() => outcomesFrom(JSON.stringify([row.with(at, value as number)])), TypeError);
  }
  const whole = [0, 1, 2, 3, "number", "", 0, 0, 0, -1];
  assertEquals(outcomesFrom(JSON.stringify([[...whole, 0, 5]])).length, 1);
  for (const places of [[0], [0, -0.9], [0.5, 1], [0, 1, 1]]) {
    assertThrows(() => outcomesFrom(JSON.stringify([[...whole, ...places]])), TypeError);
  }
  for (const text of ["{}", "[1]", "[[]]", "null"]) assertThrows(() => outcomesFrom(text), TypeError);
  assertThrows(() => outcomesFrom("junk"), SyntaxError);
});

Deno.test("reportFrom accepts actor calls only if their frames are present", async () => {
  const bytes = { arena: new ArrayBuffer(10), buffers: [], headers: [] };
  const messageOf = (request: unknown) =>
    sent(encodeReport({ op: "calls", text: JSON.stringify(request), bytes }));
  assertEquals(reportFrom(await messageOf([1, "w", "a", [[-1, 0, 10]]])).op, "calls");
  const wrongRows = [
    [[-1, 0, 10], [-1, 0, 10]],
    [[-1, 0, -5]],
    [[-1, 0]],
    [[-1, 0, "1"]],
    Array(1001).fill([-1]),
  ];
  for (
    const request of [
      {},
      [1, 2, "a", []],
      [1, "w".repeat(1001), "a", []],
      ...wrongRows.map((rows) => [1, "w", "a", rows]),
    ]
  ) {
    const given = await messageOf(request);
    assertThrows(() => reportFrom(given), TypeError, "malformed fields");
  }
});
