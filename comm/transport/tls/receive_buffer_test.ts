import { assertEquals, assertRejects } from "@std/assert";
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

Deno.test("ReceiveBuffer hands no buffer to the socket that the reader or the queue holds", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const held = new Set<ArrayBufferLike>();
  const receive = (value: number): void => {
    const buffer = receiveBuffer.buffer();
    assertEquals(held.has(buffer.buffer), false);
    buffer[0] = value;
    held.add(buffer.buffer);
    receiveBuffer.push(buffer.subarray(0, 1));
  };
  let lent: ArrayBufferLike | undefined;
  let next = 0;
  let read = 0;
  // Bursts of 1, 2, 3 chunks: reader behind, level, waiting.
  for (let round = 0; round < 30; round++) {
    const burst = round % 3 + 1;
    for (let i = 0; i < burst; i++) receive(next++ % 251);
    for (let i = 0; i < burst; i++) {
      if (lent !== undefined) held.delete(lent);
      const chunk = await receiveBuffer.read();
      assertEquals(chunk, bytes(read++ % 251));
      lent = chunk?.buffer;
    }
  }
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

Deno.test("ReceiveBuffer allocates no memory for chunks that it discards", () => {
  const receiveBuffer = new ReceiveBuffer();
  receiveBuffer.discard(new Error("closed"));
  const buffers = new Set<ArrayBufferLike>();
  for (let i = 0; i < 100; i++) {
    const memory = receiveBuffer.onRead.buffer();
    buffers.add(memory.buffer);
    receiveBuffer.onRead.callback(1, memory);
  }
  assertEquals(buffers.size, 1);
});

Deno.test("ReceiveBuffer frees a socket's large chunk at the next read, unless it is part of a buffer", async () => {
  const receiveBuffer = new ReceiveBuffer();
  const [whole, part] = [new Uint8Array(65_536), new Uint8Array(65_536).subarray(1)];
  for (const chunk of [whole, part]) receiveBuffer.push(chunk);
  receiveBuffer.end();
  assertEquals((await receiveBuffer.read())?.length, 65_536);
  while (await receiveBuffer.read() !== null);
  assertEquals([whole.length, part.length], [0, 65_535]);
});
