import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { Buffer } from "node:buffer";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import { Copied, frameView, Packer, shared, transferList, unpackPayload } from "./batch_format.ts";

const SEED = 20260801;

Deno.test("Packer and unpackPayload give back frames and headers", async () => {
  const packer = new Packer(shared);
  const frames = fc.array(
    fc.oneof(
      fc.uint8Array({ maxLength: 50 }),
      fc.integer({ min: 65_000, max: 70_000 }).map((n) => new Uint8Array(n).fill(n % 256)),
    ),
    { maxLength: 5 },
  );
  await fc.assert(
    fc.property(fc.array(frames, { maxLength: 5 }), (payloads) => {
      const rows = payloads.map((given, i) => {
        const row: (number | string)[] = [];
        return { header: packer.payload(new Serialized({ serializer: "javascript", i }, given), row), row };
      });
      const bytes = packer.take();
      rows.forEach(({ header, row }, i) => {
        const payload = unpackPayload(bytes, header, row, 0, Copied.small);
        assertEquals(payload.header, { serializer: "javascript", i });
        assertEquals([...payload.frames], payloads[i]);
      });
    }),
    { seed: SEED, numRuns: 50 },
  );
});

Deno.test("Packer gives medium frames buffers of their own once they are many, and small ones never", () => {
  const packer = new Packer(shared, shared);
  const frames = Array.from({ length: 400 }, (_, i) => new Uint8Array(i % 2 === 0 ? 60_000 : 100).fill(i));
  const places = frames.map((frame) => packer.frame(frame));
  const bytes = packer.take();
  assert(bytes.arena.byteLength < 5e6, `An arena of ${bytes.arena.byteLength} bytes`);
  assert(bytes.buffers.every(({ byteLength }) => byteLength === 60_000));
  assert(
    frames.every((frame, i) => Buffer.compare(frameView(bytes, places[i] ?? 0, frame.length), frame) === 0),
  );
  assertEquals(packer.frame(new Uint8Array(60_000)), 0, "the next batch begins anew");
});

Deno.test("Packer omits the header of plain data", () => {
  const packer = new Packer(shared);
  const row: (number | string)[] = [];
  const header = packer.payload(serializeValue([1, "two"]), row);
  const bytes = packer.take();
  assertEquals(bytes.headers, []);
  assertEquals(deserializeValue(unpackPayload(bytes, header, row, 0, Copied.small)), [1, "two"]);
});

Deno.test("Packer keeps the header of a frame that came compressed", () => {
  const packer = new Packer(shared);
  const payload = new Serialized({ serializer: "msgpack", compression: ["lz4"] }, [new Uint8Array(3)]);
  packer.payload(payload, []);
  assertEquals(packer.take().headers, [payload.header]);
});

Deno.test("Packer copies what only this thread has, and shares large frames", () => {
  const packer = new Packer(shared);
  const small = new Uint8Array([1, 2]);
  const large = new Uint8Array(100_000).fill(7);
  const places = [packer.frame(small), packer.frame(large)];
  const bytes = packer.take();
  const moved = structuredClone(bytes, { transfer: transferList(bytes) });
  assertEquals([small, large.byteLength], [new Uint8Array([1, 2]), 100_000]);
  assertEquals(bytes.arena.byteLength, 0);
  assertEquals(frameView(moved, places[0] as number, 2), small);
  assertEquals(frameView(moved, places[1] as number, 100_000), large);
  const [buffer] = bytes.buffers;
  assert(buffer instanceof SharedArrayBuffer);
  packer.frame(new Uint8Array(buffer));
  packer.frame(new Uint8Array(buffer, 1));
  const [same, part] = packer.take().buffers;
  assertStrictEquals(same, buffer, "no copy");
  assertEquals(part?.byteLength, 99_999);
});

Deno.test("unpackPayload copies small frames, and shared ones if they are to be changed", () => {
  const packer = new Packer(shared);
  const row: (number | string)[] = [];
  const header = packer.payload(
    new Serialized({ serializer: "dask" }, [new Uint8Array(3), new Uint8Array(100_000)]),
    row,
  );
  const bytes = packer.take();
  const [small, large] = unpackPayload(bytes, header, row, 0, Copied.small).frames;
  const [, copied] = unpackPayload(bytes, header, row, 0, Copied.shared).frames;
  assert(small !== undefined && large !== undefined && copied?.buffer instanceof ArrayBuffer);
  assertEquals(small.buffer.byteLength, 3);
  assertStrictEquals(large.buffer, bytes.buffers[0]);
});

Deno.test("unpackPayload rejects buffers and headers that the batch lacks", () => {
  const bytes = new Packer(shared).take();
  assertThrows(() => unpackPayload(bytes, 0, [], 0, Copied.small), RangeError, "header 0 is missing");
  assertThrows(() => unpackPayload(bytes, -1, [-1, 5], 0, Copied.small), RangeError, "buffer 0 is missing");
  assertThrows(() => frameView(bytes, 0, 1), RangeError);
});
