import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import { SendQueueLimits } from "./fairness/send_queue_limits.ts";
import { BatchedSend } from "./batched.ts";
import type { Comm } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";

/** Returns a function that tells how many batches `comm` has been given to write. */
function countBatches(comm: Comm): () => number {
  const prepare = comm.prepare.bind(comm);
  let count = 0;
  comm.prepare = (...args) => {
    count++;
    return prepare(...args);
  };
  return () => count;
}

Deno.test("BatchedSend sends the messages of one event-loop turn as one batch, in order", async () => {
  await using pair = await CommPair.make("tcp");
  const batches = countBatches(pair.client);
  const stream = new BatchedSend(pair.client);
  for (let i = 0; i < 1000; i++) stream.send({ op: "n", i });
  assertEquals(stream.queuedMessages, 1000);
  const batch = await pair.server.read() as { i: number }[];
  assertEquals(batch.map((message) => message.i), Array.from({ length: 1000 }, (_, i) => i));
  pair.server.abort();
  await stream.close();
  assertEquals(batches(), 1);
});

for (const scheme of ["tcp", "tls", "inproc"] as const) {
  Deno.test(`BatchedSend over ${scheme} splits a large batch to fit the peer's limits, in order`, async () => {
    await using pair = await CommPair.make(scheme);
    const stream = new BatchedSend(pair.client);
    for (let i = 0; i < 4001; i++) stream.send({ op: "n", i });
    const closing = stream.close();
    const sizes: number[] = [];
    const seen: number[] = [];
    while (seen.length < 4001) {
      const part = await pair.server.read() as { i: number }[];
      sizes.push(part.length);
      for (const { i } of part) seen.push(i);
    }
    assertEquals(sizes, [2000, 2000, 1]);
    assertEquals(seen, Array.from({ length: 4001 }, (_, i) => i));
    await closing;
  });
}

Deno.test("BatchedSend writes the parts of a message separately and in order, without counting them as backlog", async () => {
  await using pair = await CommPair.make("tcp");
  const partsOf = (word: string) => word.length > 1 ? [...word] : undefined;
  const stream = new BatchedSend(pair.client, { partsOf, maxQueuedBytes: 1 });
  for (const word of ["a", "b", "cd", "ef", "g", "h"]) stream.send(word);
  for (const batch of ["ab", "c", "d", "e", "f", "gh"]) assertEquals(await pair.server.read(), [...batch]);
  assert(!stream.closed);
  pair.server.abort();
  await stream.close();
});

Deno.test("BatchedSend sends a lone message at once", async () => {
  await using pair = await CommPair.make("inproc");
  const batches = countBatches(pair.client);
  const stream = new BatchedSend(pair.client);
  for (let i = 0; i < 3; i++) {
    stream.send({ op: "n", i });
    assertEquals(await pair.server.read(), [{ op: "n", i }]);
  }
  assertEquals(batches(), 3);
  await stream.close();
});

/** Messages with the op "patient" linger until the returned function is called. */
function linger() {
  let end: (() => void) | undefined;
  const begun = Promise.withResolvers<void>();
  let time = 0;
  const timer = (milliseconds: number, callback: () => void) => {
    begun.resolve();
    assertEquals(end, undefined, "There is one timer at a time");
    end = callback;
    time = milliseconds;
    return () => end = undefined;
  };
  const mayLinger = ({ op }: { readonly op: string }) => op === "patient";
  return {
    option: { clock: { timer }, mayLinger },
    isTimed: () => end !== undefined,
    /** Milliseconds that messages wait. */
    time: () => time,
    /** Resolves when messages wait for the first time. */
    begun: begun.promise,
    end() {
      const callback = end;
      end = undefined;
      callback?.();
    },
  };
}

Deno.test("BatchedSend lets non-urgent messages linger for others, in order", async () => {
  await using pair = await CommPair.make("inproc");
  const { option, isTimed, end } = linger();
  const batches = countBatches(pair.client);
  const stream = new BatchedSend(pair.client, { linger: option });
  stream.send({ op: "patient" });
  stream.send({ op: "patient" });
  await Promise.resolve();
  assertEquals([batches(), stream.queuedMessages, isTimed()], [0, 2, true]);
  stream.send({ op: "urgent" });
  assertEquals(await pair.server.read(), [{ op: "patient" }, { op: "patient" }, { op: "urgent" }]);
  stream.send({ op: "patient" });
  assertEquals(stream.queuedMessages, 1);
  end();
  assertEquals(await pair.server.read(), [{ op: "patient" }]);
  stream.send({ op: "patient" });
  stream.hurry();
  assertEquals(await pair.server.read(), [{ op: "patient" }]);
  stream.send({ op: "patient" });
  const closing = stream.close();
  assertEquals(await pair.server.read(), [{ op: "patient" }]);
  await closing;
  assertEquals(isTimed(), false);
});

Deno.test("BatchedSend sends lingering messages together with one that has a shorter delay", async () => {
  await using pair = await CommPair.make("inproc");
  const { option, time, end } = linger();
  const batches = countBatches(pair.client);
  await using stream = new BatchedSend(pair.client, { linger: option });
  stream.send({ op: "patient" });
  const longest = time();
  stream.send({ op: "soon" }, true);
  const shorter = time();
  assert(shorter < longest, `${shorter} < ${longest}`);
  stream.send({ op: "patient" });
  assertEquals([time(), batches(), stream.queuedMessages], [shorter, 0, 3]);
  end();
  assertEquals(await pair.server.read(), [{ op: "patient" }, { op: "soon" }, { op: "patient" }]);
});

Deno.test("BatchedSend lets non-urgent messages linger also behind a batch that is being written", async () => {
  await using pair = await CommPair.make("tcp");
  const { option, isTimed, begun, end } = linger();
  const batches = countBatches(pair.client);
  const stream = new BatchedSend<{ op: string; data?: Uint8Array }>(pair.client, { linger: option });
  stream.send({ op: "big", data: new Uint8Array(32 * 2 ** 20) }); // more than the sockets hold
  await Promise.resolve();
  stream.send({ op: "patient" });
  assertEquals((await pair.server.read() as unknown[]).length, 1);
  await begun;
  assertEquals(batches(), 1);
  end();
  assertEquals(await pair.server.read(), [{ op: "patient" }]);
  stream.abort();
  assertEquals(isTimed(), false);
});

Deno.test("BatchedSend collects the messages that are sent while a batch is being written", async () => {
  await using pair = await CommPair.make("tcp");
  const batches = countBatches(pair.client);
  const stream = new BatchedSend(pair.client);
  const data = new Uint8Array(32 * 2 ** 20); // more than the sockets hold
  stream.send({ op: "big", data });
  await Promise.resolve();
  for (let i = 0; i < 10; i++) {
    stream.send({ op: "n", i });
    await Promise.resolve();
  }
  assertEquals(stream.queuedMessages, 10);
  assertEquals((await pair.server.read() as unknown[]).length, 1);
  assertEquals((await pair.server.read() as unknown[]).length, 10);
  pair.server.abort();
  await stream.close();
  assertEquals(batches(), 2);
});

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`BatchedSend over ${scheme} reports its queued bytes`, async () => {
    await using pair = await CommPair.make(scheme);
    const stream = new BatchedSend(pair.client);
    assertEquals(stream.queuedBytes, 0);
    const size = 32 * 2 ** 20; // more than the sockets hold
    stream.send({ op: "big", data: new Uint8Array(size) });
    await Promise.resolve();
    assert(stream.queuedBytes > size - 1);
    await pair.server.read();
    await stream.close();
    assertEquals(stream.queuedBytes, 0);
  });
}

Deno.test("BatchedSend close flushes queued messages, then closes the comm", async () => {
  await using pair = await CommPair.make("tls");
  const stream = new BatchedSend(pair.client);
  stream.send({ op: "last" });
  const closing = stream.close();
  assert(stream.closed);
  assertThrows(() => stream.send({ op: "late" }), CommClosed);
  assertEquals(await pair.server.read(), [{ op: "last" }]);
  await assertRejects(() => pair.server.read(), CommClosed);
  await closing;
  await stream.close();
  assert(pair.client.closed);
});

Deno.test("BatchedSend abort discards queued messages", async () => {
  await using pair = await CommPair.make("inproc");
  const errors: unknown[] = [];
  const stream = new BatchedSend(pair.client, { onError: (error) => errors.push(error) });
  stream.send({ op: "lost" });
  stream.abort();
  await assertRejects(() => pair.server.read(), CommClosed);
  assertThrows(() => stream.send({ op: "late" }), CommClosed, "aborted by this side");
  await stream.close();
  assertEquals(errors, []);
});

Deno.test("BatchedSend fails when its comm closes, and reports that once", async () => {
  await using pair = await CommPair.make("tcp");
  const failed = Promise.withResolvers<unknown>();
  let errors = 0;
  const stream = new BatchedSend(pair.client, {
    onError: (error) => {
      errors++;
      failed.resolve(error);
    },
  });
  pair.server.abort();
  await assertRejects(() => pair.client.read(), CommClosed);
  assert(stream.closed);
  assertThrows(() => stream.send({ op: "x" }), CommClosed, pair.client.peerAddress);
  const other = await CommPair.make("inproc");
  const sending = new BatchedSend(other.client, { onError: failed.resolve });
  sending.send({ op: "x" });
  other.server.abort(); // before the turn ends
  assert(await failed.promise instanceof CommClosed);
  assertThrows(() => sending.send({ op: "y" }), CommClosed);
  await other[Symbol.asyncDispose]();
  assertEquals(errors, 0);
});

Deno.test("BatchedSend drops the stream if a message can't be encoded", async () => {
  await using pair = await CommPair.make("tcp");
  const failed = Promise.withResolvers<unknown>();
  const stream = new BatchedSend(pair.client, { onError: failed.resolve });
  stream.send({ op: "odd", f: () => 1 });
  const error = await failed.promise as Error;
  assert(error.message.includes("function"), error.message);
  assertThrows(() => stream.send({ op: "next" }), CommClosed, "function");
  await assertRejects(() => pair.server.read(), CommClosed);
});

Deno.test("BatchedSend drops a peer that does not read", async () => {
  await using pair = await CommPair.make("inproc");
  const errors: unknown[] = [];
  const stream = new BatchedSend(pair.client, { maxQueued: 3, onError: (error) => errors.push(error) });
  for (let i = 0; i < 3; i++) stream.send({ op: "n" });
  assertThrows(
    () => stream.send({ op: "n" }),
    CommClosed,
    "is not reading fast enough, and 3 messages are queued",
  );
  assert(pair.client.closed && stream.closed);
  assertEquals(errors.length, 1);
});

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`BatchedSend over ${scheme} need not wait for a peer that does not read to close`, async () => {
    await using pair = await CommPair.make(scheme);
    const stream = new BatchedSend(pair.client);
    stream.send({ op: "big", data: new Uint8Array(64 * 2 ** 20) });
    await Promise.resolve();
    const controller = new AbortController();
    const closing = stream.close(controller.signal);
    controller.abort();
    await closing;
    await stream.close();
    assert(pair.client.closed);
  });
}

const bounds = [
  ["tcp", "counts with others", {
    backlogs: new SendQueueLimits({ queuedBytes: 1_000_000, queuedBytesPerHost: 2 ** 30 }),
  }],
  ["tls", "counts with others", {
    backlogs: new SendQueueLimits({ queuedBytes: 1_000_000, queuedBytesPerHost: 2 ** 30 }),
  }],
  ["tcp", "counts alone", { maxQueuedBytes: 1_000_000 }],
  ["tls", "counts alone", { maxQueuedBytes: 1_000_000 }],
] as const;
for (const [scheme, counts, bound] of bounds) {
  Deno.test(`BatchedSend over ${scheme} that ${counts} drops a peer for which too many bytes wait`, async () => {
    await using pair = await CommPair.make(scheme);
    const errors: unknown[] = [];
    const stream = new BatchedSend(pair.client, {
      ...bound,
      onError: (error) => void errors.push(error),
    });
    stream.send({ op: "big", data: new Uint8Array(32 * 2 ** 20) }); // more than the sockets hold
    await Promise.resolve(); // the batch is being written, so it is not backlog
    let sent = 0;
    while (!stream.closed && sent < 2000) {
      stream.send({ op: "n", data: new Uint8Array(4000) });
      sent++;
      await Promise.resolve();
    }
    assert(sent * 4000 > 1_000_000 && sent * 4000 < 4_000_000, `${sent} messages`);
    assertThrows(() => stream.send({ op: "n" }), CommClosed, "is not reading fast enough");
    assertEquals([errors.length, pair.client.closed, stream.queuedMessages], [1, true, 0]);
    await stream.close();
  });
}

Deno.test("BatchedSend reports a lagging peer before it drops it, until the peer has caught up", async () => {
  await using pair = await CommPair.make("tcp");
  const stream = new BatchedSend(pair.client, {
    backlogs: new SendQueueLimits({ queuedBytes: 4_000_000, queuedBytesPerHost: 2 ** 30 }),
  });
  stream.send({ op: "big", data: new Uint8Array(32 * 2 ** 20) });
  let sent = 1;
  for (; !stream.isBehind; sent++) {
    await Promise.resolve();
    stream.send({ op: "n", data: new Uint8Array(4000) });
  }
  for (let read = 0; read < sent;) read += (await pair.server.read() as unknown[]).length;
  assertEquals([stream.isBehind, stream.closed], [false, false]);
  pair.server.abort();
  await stream.close();
});

Deno.test("BatchedSend counts what its peer has read also while more is being written", async () => {
  await using slow = await CommPair.make("tcp");
  await using other = await CommPair.make("tcp");
  const mib = 2 ** 20;
  const backlogs = new SendQueueLimits({ queuedBytes: 2 ** 30, queuedBytesPerHost: 70 * mib });
  const batches = countBatches(slow.client);
  const stream = new BatchedSend(slow.client, { backlogs });
  for (const size of [mib / 16, mib / 8]) { // 16 and 32 MiB
    for (let i = 0; i < 256; i++) stream.send({ op: "n", data: new Uint8Array(size) });
    await Promise.resolve();
  }
  assertEquals(batches(), 2);
  await slow.server.read();
  await other.client.write("some turns of the event loop");
  await other.server.read();
  const next = new BatchedSend(other.client, { backlogs });
  next.send({ op: "n", data: new Uint8Array(32 * mib) });
  await Promise.resolve();
  assertEquals([stream.closed, next.closed], [false, false]);
  slow.server.abort();
  other.server.abort();
  await Promise.all([stream.close(), next.close()]);
});
