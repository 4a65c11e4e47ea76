import { assertEquals } from "@std/assert";
import { remoteModule } from "../../../client/functions/remote_module.ts";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import { type AnyFunction, Harness, success } from "../../../tests/support/worker/executor_harness.ts";
import { KeptFrames, PipedFrames } from "./frame_cache.ts";

/** Both sides of a frame cache of 100 bytes. */
function ends() {
  const [worker, process] = [new PipedFrames(100), new KeptFrames()];
  /** Sends a batch, and checks what arrives. Returns the bytes that were piped. */
  const send = (...frames: Uint8Array[]) => {
    const [piped, keeping = { numbers: [], dropped: [] }] = worker.pipe(frames);
    const arrived = process.complete(piped.map((frame) => frame.slice().buffer), keeping);
    assertEquals(arrived.map((buffer) => [...new Uint8Array(buffer)]), frames.map((frame) => [...frame]));
    // A task may overwrite the buffers that it owns.
    for (const buffer of arrived) if (buffer instanceof ArrayBuffer) new Uint8Array(buffer).fill(0);
    return piped.reduce((bytes, { length }) => bytes + length, 0);
  };
  const poll = (times: number) => Array.from({ length: times }, () => worker.poll());
  return { worker, send, poll };
}

Deno.test("PipedFrames counts towards the worker's cache budget, and drops its frames under pressure", () => {
  const before = processLedger.cached;
  const { worker, send } = ends();
  const frame = new Uint8Array(60);
  assertEquals([[1, 2, 3, 4].map(() => send(frame)), processLedger.cached - before], [[60, 60, 60, 0], 60]);
  worker.shed();
  assertEquals([send(frame), processLedger.cached - before], [60, 0]);
});

Deno.test("PipedFrames pipes a frame three times, and those that don't fit each time", () => {
  const { send } = ends();
  const [a, b, c] = [60, 50, 40].map((size) => new Uint8Array(size).fill(size)) as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  assertEquals([1, 2, 3, 4, 5].map(() => send(a, b, c)), [150, 150, 150, 50, 50]);
  assertEquals([send(), send(c, c, a), send(a.slice())], [0, 0, 60]);
});

Deno.test("PipedFrames drops a frame that no task takes, which makes room for others", () => {
  const { worker, send, poll } = ends();
  const [a, b] = [new Uint8Array(100).fill(1), new Uint8Array(100).fill(2)];
  assertEquals(send(a, a, a, a), 300);
  for (const _ of [1, 2]) {
    poll(9);
    assertEquals([worker.hasDropped, send(a)], [false, 0]);
  }
  poll(10);
  assertEquals([worker.hasDropped, send(b, b, b, b), worker.hasDropped, send(a)], [true, 300, false, 100]);
});

Deno.test("ProcessExecutor pipes a widely used input only a few times, and no task changes it for others", async () => {
  await using harness = await Harness.startProcesses({ permissions: {} });
  const size = 2 ** 23;
  const input = serializeValue(new Uint8Array(size).fill(7));
  const ofModule = (fn: AnyFunction) =>
    remoteModule<{ fn: AnyFunction }>(`data:text/javascript,export const fn = ${encodeURIComponent(`${fn}`)}`)
      .fn;
  const uses: readonly AnyFunction[] = [
    (x: Uint8Array) => x[0],
    (x: Uint8Array) => (x[0] as number)++,
    (x: Uint8Array) => new Uint8Array((x.buffer as ArrayBuffer).transfer())[0],
    (x: Uint8Array) => x.subarray(0, 100_000),
  ];
  const { write } = WritableStreamDefaultWriter.prototype;
  let piped = 0;
  WritableStreamDefaultWriter.prototype.write = function (bytes) {
    if (bytes.buffer === input.frames[0]?.buffer) piped += bytes.length / size;
    return write.call(this, bytes);
  };
  try {
    const all = [...uses, ...uses, ...uses.map(ofModule), ...uses];
    for (const fn of all) {
      const request = harness.request(fn, [null], { references: [["x", 0]] });
      harness.executor.execute([{ ...request, dependencies: [["x" as Key, input]] }]);
      const result = deserializeValue(success(await harness.outcome(request.key)).result);
      assertEquals(result instanceof Uint8Array ? result.at(-1) : result, 7);
    }
    assertEquals(piped, 3);
  } finally {
    WritableStreamDefaultWriter.prototype.write = write;
  }
});
