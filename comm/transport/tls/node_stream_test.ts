import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { createHash } from "node:crypto";
import type { ByteStream } from "../byte_stream.ts";
import { systemClock } from "../../../internal/async/clock.ts";
import { readAll, StreamPair, TestListener } from "../../../tests/support/tls/tls_pair.ts";
import { Security } from "../../../security/security.ts";

const security = await Security.temporary();
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Both directions: a dialled end reads by other means than an accepted one. */
function directions(
  { dialled, accepted }: StreamPair,
): readonly (readonly [string, ByteStream, ByteStream])[] {
  return [["to the dialled end", accepted, dialled], ["to the accepted end", dialled, accepted]];
}

/** Bytes without a period that a buffer's length could hide. */
function pattern(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let state = 1;
  for (let i = 0; i < length; i++) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    bytes[i] = state >>> 24;
  }
  return bytes;
}

function sha(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

Deno.test("NodeStream carries many chunks in order, both ways, and then the end", async () => {
  await using pair = await StreamPair.make(security);
  for (const [way, from, to] of directions(pair)) {
    const sent = Array.from({ length: 50 }, (_, i) => encoder.encode(`${way} ${i};`));
    const writes = [
      from.write(sent.slice(0, 20)),
      from.write(sent.slice(20, 21)),
      from.write(sent.slice(21)),
    ];
    let text = "";
    while (!text.endsWith(";") || text.split(";").length <= 50) {
      text += decoder.decode(await to.read() ?? undefined);
    }
    await Promise.all(writes);
    assertEquals(text, sent.map((chunk) => decoder.decode(chunk)).join(""));
  }
  const closing = pair.dialled.close();
  assertEquals(await pair.accepted.read(), null);
  assertEquals(await pair.accepted.read(), null);
  await closing;
});

Deno.test("NodeStream carries 32 MiB unharmed past a reader that is slower than the writer", async () => {
  await using pair = await StreamPair.make(security);
  const half = pattern(16 * 1024 * 1024);
  const parts = [half.subarray(0, 5), half.subarray(5, 70_000), half.subarray(70_000), half];
  for (const [way, from, to] of directions(pair)) {
    const written = from.write(parts);
    const hash = createHash("sha256");
    for (let length = 0; length < 2 * half.length;) {
      const chunk = await to.read();
      assert(chunk !== null, way);
      // Other turns of the loop between receiving a chunk and using it: it must not change meanwhile.
      const before = sha(chunk);
      await new Promise((resolve) => setImmediate(resolve));
      assertEquals(sha(chunk), before, way);
      hash.update(chunk);
      length += chunk.length;
    }
    await written;
    assertEquals(hash.digest("hex"), createHash("sha256").update(half).update(half).digest("hex"), way);
  }
});

Deno.test("NodeStream.write waits for the reader: back-pressure", async () => {
  await using pair = await StreamPair.make(security);
  await using other = await StreamPair.make(security);
  for (const [way, from, to] of directions(pair)) {
    const big = new Uint8Array(64 * 1024 * 1024);
    let written = false;
    const write = from.write([big]).then(() => written = true);
    let length = (await to.read())?.length ?? 0;
    // A measure of time: these round trips on another connection take longer than the write would without
    // back-pressure.
    const byte = Uint8Array.of(1);
    for (let i = 0; i < 3000; i++) {
      await other.dialled.write([byte]);
      await other.accepted.read();
    }
    assertEquals(written, false, way);
    while (length < big.length) length += (await to.read())?.length ?? 0;
    await write;
  }
});

Deno.test("NodeStream.close flushes pending writes", async () => {
  for (const side of ["dialled", "accepted"] as const) {
    await using pair = await StreamPair.make(security);
    const from = pair[side];
    const to = side === "dialled" ? pair.accepted : pair.dialled;
    const bytes = pattern(3_000_000);
    const write = from.write([bytes]);
    const closed = from.close();
    assertEquals(sha(await readAll(to)), sha(bytes));
    await write;
    await closed;
    await from.close();
  }
});

Deno.test("NodeStream.close completes although the peer keeps sending and never reads", async () => {
  // Closing sockets do not keep the process alive, but `close` must still resolve.
  using stack = new DisposableStack();
  stack.defer(systemClock.every(1000, () => {}));
  await using pair = await StreamPair.make(security);
  const flood = pair.accepted.write([new Uint8Array(8 * 1024 * 1024)]).catch(() => {});
  await pair.dialled.close();
  await assertRejects(() => pair.dialled.read(), Error, "closed by this side");
  await assertRejects(() => pair.dialled.write([new Uint8Array(1)]), Error, "closed by this side");
  await flood;
});

Deno.test("NodeStream.abort rejects pending operations, and closes the peer's end", async () => {
  for (const side of ["dialled", "accepted"] as const) {
    await using pair = await StreamPair.make(security);
    const from = pair[side];
    const to = side === "dialled" ? pair.accepted : pair.dialled;
    const reading = assertRejects(() => from.read(), Error, "aborted by this side");
    const writing = assertRejects(() => from.write([new Uint8Array(64 * 1024 * 1024)]), Error);
    from.abort();
    from.abort();
    await reading;
    await writing;
    await assertRejects(() => from.write([new Uint8Array(1)]), Error);
    await to.close();
  }
});

Deno.test("NodeStream sends writes of all sizes that overlap whole and in order, and counts their bytes", async () => {
  await using pair = await StreamPair.make(security);
  const bytes = pattern(3_000_000);
  for (const [name, from, to] of directions(pair)) {
    const writes: Promise<void>[] = [];
    for (let at = 0, i = 0; at < bytes.length; i++) {
      const part = bytes.subarray(at, at += [1, 300, 0, 50_000, 200_000][i % 5] ?? 0);
      writes.push(from.write(i % 2 === 0 ? [part] : [part.subarray(0, 7), part.subarray(7)]));
    }
    const hash = createHash("sha256");
    for (let left = bytes.length; left > 0;) {
      const chunk = await to.read();
      assert(chunk !== null, name);
      hash.update(chunk);
      left -= chunk.length;
    }
    await Promise.all(writes);
    assertEquals([hash.digest("hex"), from.sentBytes], [sha(bytes), bytes.length], name);
  }
});

Deno.test("NodeStream rejects all writes that wait, and later ones, when the peer is gone", async () => {
  for (const end of ["dialled", "accepted"] as const) {
    await using pair = await StreamPair.make(security);
    const [from, to] = end === "dialled" ? [pair.dialled, pair.accepted] : [pair.accepted, pair.dialled];
    const writes = Promise.allSettled([64 * 2 ** 20, 1].map((size) => from.write([new Uint8Array(size)])));
    await to.read();
    to.abort();
    assertEquals((await writes).map(({ status }) => status), ["rejected", "rejected"], end);
    await assertRejects(() => from.write([new Uint8Array(1)]), Error);
    await from.close();
  }
});

Deno.test("NodeStream aborts the connection, without crashing, if the buffer of a queued write is transferred", async () => {
  await using pair = await StreamPair.make(security);
  const moved = new Uint8Array(100);
  const [first, second] = [pair.dialled.write([pattern(100)]), pair.dialled.write([moved])];
  moved.buffer.transfer();
  await Promise.all([first, assertRejects(() => second, TypeError, "transferred")]);
});

Deno.test("NodeStream refuses a second reader", async () => {
  await using pair = await StreamPair.make(security);
  const first = pair.dialled.read();
  await assertRejects(() => pair.dialled.read(), TypeError, "another read is pending");
  await pair.accepted.write([encoder.encode("x")]);
  assertEquals(decoder.decode(await first ?? undefined), "x");
});

Deno.test("NodeStream writes nothing for no chunks", async () => {
  await using pair = await StreamPair.make(security);
  await pair.dialled.write([]);
  await pair.dialled.write([new Uint8Array(0), new Uint8Array(0)]);
  await pair.dialled.write([encoder.encode("x")]);
  assertEquals(decoder.decode(await pair.accepted.read() ?? undefined), "x");
});

Deno.test("NodeStream describes its peer", async () => {
  await using pair = await StreamPair.make(security);
  const { dialled, accepted } = pair;
  assertEquals(dialled.remoteAddr, accepted.localAddr);
  assertEquals(accepted.remoteAddr, dialled.localAddr);
  assertEquals(dialled.tls?.peer.subject, "CN=scheduler,O=dask-internal");
  assertEquals(accepted.tls?.peer.subject, "CN=client,O=dask-internal");
  assertMatch(dialled.tls?.peer.fingerprint256 ?? "", /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
  assertEquals([dialled.tls?.protocol, dialled.tls?.cipher], ["TLSv1.3", "TLS_AES_256_GCM_SHA384"]);
});

Deno.test("nodeTls.dial is cancelled by its signal before and during the dial, but not after", async () => {
  const reason = new Error("changed my mind");
  await using listener = await TestListener.start(security);
  await assertRejects(() => listener.dial(security, AbortSignal.abort(reason)), Error, "changed my mind");
  // A port that accepts and says nothing.
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const accepted = silent.accept();
  const controller = new AbortController();
  const { loadTlsContext } = await import("../../../security/live/tls_context.ts");
  const { nodeTls } = await import("./node_tls.ts");
  const context = await loadTlsContext(security, "client");
  const { hostname, port } = silent.addr;
  const dialled = nodeTls.dial({ hostname, port, context, signal: controller.signal });
  const link = await accepted;
  controller.abort(reason);
  assertEquals(await dialled.catch((error: unknown) => error), reason);
  link.close();
  // Aborting after the dial leaves the connection open.
  const late = new AbortController();
  const stream = await listener.dial(security, late.signal);
  late.abort(reason);
  const peer = await listener.streams.next();
  await peer.write([encoder.encode("x")]);
  assertEquals(decoder.decode(await stream.read() ?? undefined), "x");
  await Promise.all([stream.close(), peer.close()]);
});

Deno.test("nodeTls.dial finds a listener by name, and reports a closed port", async () => {
  const { loadTlsContext } = await import("../../../security/live/tls_context.ts");
  const { nodeTls } = await import("./node_tls.ts");
  const context = await loadTlsContext(security, "client");
  let port: number;
  {
    await using listener = await TestListener.start(security);
    port = listener.port;
    const stream = await nodeTls.dial({ hostname: "localhost", port, context });
    const peer = await listener.streams.next();
    await Promise.all([stream.close(), peer.close()]);
  }
  const error = await assertRejects(() => nodeTls.dial({ hostname: "127.0.0.1", port, context }), Error);
  assertMatch(error.message, new RegExp(`^Cannot connect to "127\\.0\\.0\\.1:${port}": .*refused`, "i"));
  assertEquals("code" in error && error.code, "ECONNREFUSED");
});

Deno.test({
  name: "nodeTls.dial without permission for the network throws Deno's error, so that nobody tries again",
  permissions: { net: false, read: true },
  async fn() {
    const { loadTlsContext } = await import("../../../security/live/tls_context.ts");
    const { nodeTls } = await import("./node_tls.ts");
    const context = await loadTlsContext(security, "client");
    const dialling = nodeTls.dial({ hostname: "127.0.0.1", port: 1, context });
    const error = await assertRejects(() => dialling, Deno.errors.NotCapable);
    assertMatch(error.message, /^Cannot connect to "127\.0\.0\.1:1": Requires net access .*--allow-net/);
  },
});

Deno.test("nodeTls.listen reports a port that is in use", async () => {
  await using listener = await TestListener.start(security);
  const { loadTlsContext } = await import("../../../security/live/tls_context.ts");
  const { nodeTls } = await import("./node_tls.ts");
  const context = await loadTlsContext(security, "scheduler");
  const taken = {
    hostname: "127.0.0.1",
    port: listener.port,
    context,
    onConnection: () => {},
    onRefused: () => {},
  };
  await assertRejects(() => nodeTls.listen(taken), Error, `Cannot listen on "127.0.0.1:${listener.port}"`);
});

Deno.test("TlsListener.close leaves accepted connections open", async () => {
  // `StreamPair.make` closes the listener before the pair is used.
  await using pair = await StreamPair.make(security);
  await pair.dialled.write([encoder.encode("x")]);
  assertEquals(decoder.decode(await pair.accepted.read() ?? undefined), "x");
});

Deno.test("NodeStream.close flushes a large write in progress, and the writes queued behind it", async () => {
  await using pair = await StreamPair.make(security);
  for (const [way, from, to] of directions(pair).slice(0, 1)) {
    const large = pattern(5 * 1024 * 1024);
    const last = encoder.encode("last");
    const written = Promise.all([from.write([large]), from.write([last])]);
    const closing = from.close();
    const got = await readAll(to);
    await written;
    assertEquals(got.length, large.length + last.length, way);
    assertEquals(sha(got.subarray(0, large.length)), sha(large));
    assertEquals(decoder.decode(got.subarray(large.length)), "last");
    await Promise.all([closing, to.close()]);
  }
});

Deno.test("NodeStream does not mix up the bytes of connections that are read concurrently", async () => {
  await using stack = new AsyncDisposableStack();
  const all = pattern(3 * 1024 * 1024);
  const ways = [];
  for (let i = 0; i < 4; i++) ways.push(...directions(stack.use(await StreamPair.make(security))));
  await Promise.all(ways.map(async ([way, from, to], i) => {
    const sent = all.subarray(1000 * i);
    const [, got] = await Promise.all([from.write([sent]), readBytes(to, sent.length)]);
    assertEquals(sha(got), sha(sent), way);
  }));
});

/** Reads `length` bytes into one array. */
async function readBytes(stream: ByteStream, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const chunk = await stream.read();
    assert(chunk !== null);
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}
