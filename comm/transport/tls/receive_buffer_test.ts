import { assertEquals, assertRejects } from "@std/assert";
import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { ReceiveBuffer } from "./receive_buffer.ts";

const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values);

Deno.test("ReceiveBuffer returns chunks in order, then null on every read", async () => {
  const receiveBuffer = new ReceiveBuffer();
  receiveBuffer.push(bytes(1));
  receiveBuffer.push(bytes(2));
  receiveBuffer.end();
  assertEquals([await receiveBuffer.read(), await receiveBuffer.read()], [bytes(1), bytes(2)]);
  assertEquals([await receiveBuffer.read(), await receiveBuffer.read()], [null, null]);
});

Deno.test("ReceiveBuffer returns the chunks from before a failure, then rejects with the first error", async () => {
  const receiveBuffer = new ReceiveBuffer();
  receiveBuffer.push(bytes(1));
  receiveBuffer.fail(new Error("first"));
  receiveBuffer.fail(new Error("second"));
  receiveBuffer.end();
  assertEquals(await receiveBuffer.read(), bytes(1));
  await assertRejects(() => receiveBuffer.read(), Error, "first");
  await assertRejects(() => receiveBuffer.read(), Error, "first");
});

Deno.test("ReceiveBuffer pauses the socket at two unread chunks, and resumes it after a read", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const flow: boolean[] = [];
  receiveBuffer.onFlow((on) => flow.push(on));
  receiveBuffer.push(bytes(1));
  assertEquals(flow, []);
  receiveBuffer.push(bytes(2));
  // Chunks that were in flight still arrive, and are kept.
  receiveBuffer.push(bytes(3));
  assertEquals(flow, [false]);
  assertEquals(await receiveBuffer.read(), bytes(1));
  assertEquals(flow, [false]);
  assertEquals(await receiveBuffer.read(), bytes(2));
  assertEquals(flow, [false, true]);
  assertEquals(await receiveBuffer.read(), bytes(3));
  const waiting = receiveBuffer.read();
  receiveBuffer.push(bytes(4));
  assertEquals(await waiting, bytes(4));
  assertEquals(flow, [false, true]);
});

Deno.test("ReceiveBuffer copies all chunks of one turn into the reader's room, and queues what is left", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const flow: boolean[] = [];
  receiveBuffer.onFlow((on) => flow.push(on));
  const memory = new Uint8Array(new SharedArrayBuffer(7));
  const reading = receiveBuffer.read(memory.subarray(1, 6));
  for (const chunk of [bytes(1), bytes(2, 3), bytes(4), bytes(5, 6, 7)]) receiveBuffer.push(chunk);
  assertEquals(await reading, bytes(1, 2, 3, 4, 5));
  assertEquals([...memory], [0, 1, 2, 3, 4, 5, 0]);
  assertEquals(await receiveBuffer.read(), bytes(6, 7));
  assertEquals(flow, []);
});

Deno.test("ReceiveBuffer returns a partly filled room, and writes no more into it", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const room = new Uint8Array(4);
  const reading = receiveBuffer.read(room);
  receiveBuffer.push(bytes(1, 2));
  assertEquals(await reading, bytes(1, 2));
  receiveBuffer.push(bytes(3));
  assertEquals(room, bytes(1, 2, 0, 0));
  assertEquals(await receiveBuffer.read(), bytes(3));
});

Deno.test("ReceiveBuffer returns the bytes in a room before an end or a failure of the same turn", async () => {
  const [ending, failing] = [new ReceiveBuffer(), new ReceiveBuffer()];
  const reads = [ending, failing].map((receiveBuffer) => receiveBuffer.read(new Uint8Array(4)));
  ending.push(bytes(1));
  ending.end();
  failing.push(bytes(2));
  failing.fail(new Error("broken"));
  assertEquals(await Promise.all(reads), [bytes(1), bytes(2)]);
  assertEquals(await ending.read(new Uint8Array(4)), null);
  await assertRejects(() => failing.read(new Uint8Array(4)), Error, "broken");
});

Deno.test("ReceiveBuffers keep their bytes apart and in order, with any chunks, rooms and pace", async () => {
  const size = fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.integer({ min: 1, max: 65_536 }));
  const connection = fc.record({
    isDialled: fc.boolean(),
    bursts: fc.array(fc.array(size, { maxLength: 5 }), { maxLength: 8 }),
    rooms: fc.array(fc.option(fc.integer({ min: 1000, max: 200_000 }), { freq: 3, nil: undefined })),
  });
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  await fc.assert(fc.asyncProperty(fc.array(connection, { minLength: 2, maxLength: 4 }), async (all) => {
    await Promise.all(all.map(async ({ isDialled, bursts, rooms }) => {
      const receiveBuffer = new ReceiveBuffer();
      const { buffer, callback } = receiveBuffer.onRead();
      const [sent, received] = [createHash("sha256"), createHash("sha256")];
      const send = async () => {
        for (const burst of bursts) {
          for (const length of burst) {
            const chunk = isDialled ? buffer.subarray(0, length) : new Uint8Array(length);
            sent.update(crypto.getRandomValues(chunk as Uint8Array<ArrayBuffer>));
            if (isDialled) callback(length, buffer);
            else receiveBuffer.push(chunk);
          }
          await turn();
        }
        receiveBuffer.end();
      };
      const receive = async () => {
        for (let i = 0;; i++) {
          const room = rooms[i];
          const chunk = await receiveBuffer.read(room === undefined ? undefined : new Uint8Array(room));
          if (chunk === null) return;
          if (i % 3 === 0) await turn(); // the chunk must stay valid while all sockets receive
          received.update(chunk);
        }
      };
      await Promise.all([send(), receive()]);
      assertEquals(received.digest("hex"), sent.digest("hex"));
    }));
  }));
});

Deno.test("ReceiveBuffer.discard drops present and future chunks, and resumes the socket", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const flow: boolean[] = [];
  receiveBuffer.onFlow((on) => flow.push(on));
  receiveBuffer.push(bytes(1));
  receiveBuffer.push(bytes(2));
  receiveBuffer.discard(new Error("over"));
  receiveBuffer.push(bytes(3));
  assertEquals(flow, [false, true]);
  await assertRejects(() => receiveBuffer.read(), Error, "over");
});

Deno.test("ReceiveBuffer frees a socket's large chunk at once, unless it is part of a buffer", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const [whole, part] = [new Uint8Array(32_768).fill(1), new Uint8Array(32_768).fill(1).subarray(1)];
  for (const chunk of [whole, part]) receiveBuffer.push(chunk);
  assertEquals([whole.length, part.length], [0, 32_767]);
  assertEquals(await receiveBuffer.read(), new Uint8Array(65_535).fill(1));
});
