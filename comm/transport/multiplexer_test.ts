import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import * as fc from "fast-check";
import { Buffer } from "node:buffer";
import { setImmediate as nextTurn } from "node:timers/promises";
import { FrameError } from "../../protocol/framing/frames.ts";
import type { ByteStream } from "./byte_stream.ts";
import { Multiplexer } from "./multiplexer.ts";
import { Kind, WINDOW_BYTES } from "./channel.ts";
import { SLICE_BYTES } from "./write_queue.ts";

/** One end of an in-memory connection. It returns chunks of given sizes, and overwrites each afterwards. */
class End implements ByteStream {
  readonly localAddr = { hostname: "here", port: 1 };
  readonly remoteAddr = { hostname: "there", port: 2 };
  sentBytes = 0;
  writes = 0;
  peer: End = this;
  /** Writes block until this resolves. */
  open: Promise<void> = Promise.resolve();
  readonly #sizes: readonly number[];
  readonly #unread: (Uint8Array | null)[] = [];
  #reads = 0;
  #last: Uint8Array | undefined;
  #error: Error | undefined;
  #wake = Promise.withResolvers<void>();

  constructor(sizes: readonly number[]) {
    this.#sizes = sizes;
  }

  async read(): Promise<Uint8Array | null> {
    this.#last?.fill(0xee);
    while (this.#unread.length === 0 && this.#error === undefined) await this.#wake.promise;
    if (this.#error !== undefined) throw this.#error;
    const bytes = this.#unread.shift() ?? null;
    const size = this.#sizes[this.#reads++ % this.#sizes.length] ?? Infinity;
    if (bytes !== null && bytes.length > size) this.#unread.unshift(bytes.subarray(size));
    return this.#last = bytes?.subarray(0, size), this.#last ?? null;
  }

  async write(chunks: readonly Uint8Array[]): Promise<void> {
    this.writes++;
    await this.open;
    if (this.#error !== undefined) throw this.#error;
    for (const chunk of chunks) this.peer.#take(chunk.slice());
  }

  close(): Promise<void> {
    this.abort();
    return Promise.resolve();
  }

  abort(error = new Error("aborted")): void {
    this.#error ??= error;
    this.#wake.resolve();
    this.peer.#take(null);
  }

  #take(bytes: Uint8Array | null): void {
    this.#unread.push(bytes);
    this.#wake.resolve();
    this.#wake = Promise.withResolvers();
  }
}

function link(sizes: readonly number[] = []): [End, End] {
  const [near, far] = [new End(sizes), new End(sizes)];
  [near.peer, far.peer] = [far, near];
  return [near, far];
}

/** Both multiplexers of one connection. `pair` returns both ends of a new channel. */
function carriers(sizes?: readonly number[]) {
  const [near, far] = link(sizes);
  const waiting: ((channel: ByteStream) => void)[] = [];
  const [dialling, accepting] = [
    new Multiplexer(near),
    new Multiplexer(far, (one) => waiting.shift()?.(one)),
  ];
  const pair = async (): Promise<[ByteStream, ByteStream]> => {
    const own = dialling.open();
    assert(own !== undefined);
    return [own, await new Promise((resolve) => waiting.push(resolve))];
  };
  return { near, far, dialling, accepting, pair };
}

function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = (i + seed) % 251;
  return bytes;
}

/** Reads `length` bytes as a frame reader does; with `hasRoom`, it passes a destination buffer. */
async function readExactly(stream: ByteStream, length: number, hasRoom = false): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const chunk = await stream.read(hasRoom ? bytes.subarray(at) : undefined);
    assert(chunk !== null && chunk.length > 0);
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

const isSame = (left: Uint8Array, right: Uint8Array) => Buffer.compare(left, right) === 0;

function record(id: number, kind: number, count = 0, data: Uint8Array = new Uint8Array()): Uint8Array {
  const bytes = new Uint8Array(8 + data.length);
  new DataView(bytes.buffer).setUint32(0, id, true);
  new DataView(bytes.buffer).setUint32(4, kind * 2 ** 24 + count, true);
  bytes.set(data, 8);
  return bytes;
}

Deno.test("Multiplexer delivers each channel's bytes in order, both ways, however the connection fragments them", async () => {
  const length = fc.oneof(fc.nat(20), fc.nat(3 * SLICE_BYTES), fc.constant(WINDOW_BYTES + SLICE_BYTES));
  const channel = fc.record({ lengths: fc.array(length, { maxLength: 3 }), hasRoom: fc.boolean() });
  const sizes = fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 5 }).chain((small) =>
    fc.integer({ min: 20_000, max: 300_000 }).map((large) => [...small, large])
  );
  await fc.assert(
    fc.property(fc.array(channel, { maxLength: 4 }), sizes, async (channels, sizes) => {
      const { dialling, accepting, pair } = carriers(sizes);
      await Promise.all(channels.map(async ({ lengths, hasRoom }, seed) => {
        const [own, other] = await pair();
        const all = pattern(lengths.reduce((a, b) => a + b, 0), seed);
        const send = (stream: ByteStream) => {
          let at = 0;
          return Promise.all(lengths.map((one) => stream.write([all.subarray(at, at += one)])));
        };
        const read = (stream: ByteStream) => readExactly(stream, all.length, hasRoom);
        const [back, there] = await Promise.all([read(own), read(other), send(own), send(other)]);
        assert(isSame(back, all) && isSame(there, all));
        assertEquals([own.sentBytes, other.sentBytes], [all.length, all.length]);
        await (hasRoom ? own : other).close();
        assertEquals(await (hasRoom ? other : own).read(), null);
      }));
      dialling.retire();
      assertEquals(await Promise.all([dialling.ended, accepting.ended]), [undefined, undefined]);
    }),
    { seed: 20261229, numRuns: 60 },
  );
});

Deno.test("Multiplexer is not blocked by an unread channel, and buffers at most one window for it", async () => {
  const { near, pair } = carriers();
  const [[stuck, stuckEnd], [own, other]] = await Promise.all([pair(), pair()]);
  const much = pattern(3 * WINDOW_BYTES, 0);
  const writing = stuck.write([much]);
  for (let i = 0; i < 100; i++) {
    await own.write([pattern(5, i)]);
    assertEquals(await readExactly(other, 5), pattern(5, i));
  }
  assert(stuck.sentBytes >= WINDOW_BYTES && stuck.sentBytes < WINDOW_BYTES + SLICE_BYTES);
  assert(isSame(await readExactly(stuckEnd, much.length), much));
  await writing;
  near.abort();
});

Deno.test("Multiplexer batches the writes of many channels in one event-loop turn", async () => {
  const { near, dialling } = carriers();
  await Promise.all(Array.from({ length: 500 }, () => dialling.open()?.write([pattern(50, 0)])));
  assertEquals([near.writes, dialling.writtenBytes], [1, 500 * (8 + 8 + 50)]);
  near.abort();
});

Deno.test("A channel keeps its peer's last bytes, even if it writes after the peer has closed", async () => {
  const { near, pair } = carriers();
  const [own, other] = await pair();
  const unsent = own.write([pattern(2 * WINDOW_BYTES, 0)]);
  void other.write([pattern(3, 1)]);
  await other.close();
  await unsent;
  await own.write([pattern(1, 0)]);
  assertEquals([await own.read(), await own.read()], [pattern(3, 1), null]);
  await assertRejects(() => other.read(), Error, "closed by this side");
  await assertRejects(() => other.write([pattern(1, 0)]), Error, "closed by this side");
  near.abort();
});

Deno.test("A channel closes even if both sides have more than a window of unsent data", async () => {
  const { near, pair } = carriers();
  const ends = await pair();
  const writes = ends.map((end) => end.write([pattern(3 * WINDOW_BYTES, 0)]));
  await Promise.all([...ends.map((end) => end.close()), ...writes]);
  near.abort();
});

Deno.test("Aborting a channel closes it immediately, and no other channel", async () => {
  const { near, pair } = carriers();
  const [[own, other], [second, secondEnd]] = await Promise.all([pair(), pair()]);
  const waits = [own.read(), own.write([pattern(2 * WINDOW_BYTES, 0)])];
  own.abort();
  await Promise.all(waits.map((wait) => assertRejects(() => wait, Error, "aborted by this side")));
  assertEquals(await other.read(), null);
  const gone = pattern(9, 0);
  const failing = second.write([gone]);
  (gone.buffer as ArrayBuffer).transfer();
  await assertRejects(() => failing, TypeError, "transferred");
  assertEquals(await secondEnd.read(), null);
  await pair();
  near.abort();
});

Deno.test("Multiplexer reports a broken connection to all channels, after their buffered data", async () => {
  const { near, dialling, pair } = carriers();
  const [[own, other], [second]] = await Promise.all([pair(), pair()]);
  await other.write([pattern(3, 0)]);
  await nextTurn();
  const reading = second.read();
  const reason = new Error("revoked");
  near.abort(reason);
  assertEquals(await assertRejects(() => reading), reason);
  assertEquals([await dialling.ended, dialling.open(), await own.read()], [reason, undefined, pattern(3, 0)]);
  await assertRejects(() => own.read(), Error, "revoked");
  await assertRejects(() => own.write([pattern(1, 0)]), Error, "revoked");
  await own.close();
});

Deno.test("A retired Multiplexer opens no channels, and closes its connection after the last channel", async () => {
  const { dialling, accepting, pair } = carriers();
  const [own, other] = await pair();
  dialling.retire();
  assertEquals(dialling.open(), undefined);
  await Promise.all([own.write([pattern(3, 0)]), own.close()]);
  assertEquals(await accepting.ended, undefined);
  assertEquals([await other.read(), await other.read()], [pattern(3, 0), null]);
});

Deno.test("Multiplexer drops the connection of a peer that violates the protocol", async () => {
  const open = record(1, Kind.open);
  const slice = record(1, Kind.data, SLICE_BYTES, new Uint8Array(SLICE_BYTES));
  const cases: [boolean, Uint8Array[], RegExp][] = [
    [true, [record(2, Kind.open)], /2 was opened out of order: .* was 0/],
    [true, [open, record(1, Kind.end), open], /1 was opened out of order: .* was 1/],
    [true, [open, record(2, Kind.data, 1)], /2, which was never opened/],
    [true, [open, record(0, Kind.credit, 1)], /0, which was never opened/],
    [true, [open, record(1, 4)], /unknown kind 4/],
    [
      true,
      [open, ...Array(Math.ceil(WINDOW_BYTES / SLICE_BYTES) + 1).fill(slice)],
      /than its flow-control credit/,
    ],
    [false, [open], /only this side may open/],
  ];
  for (const [accepts, records, reason] of cases) {
    const [near, far] = link();
    const carrier = new Multiplexer(far, accepts ? () => {} : undefined);
    await near.write(records);
    const error = await carrier.ended;
    assertInstanceOf(error, FrameError);
    assertMatch(error.message, reason);
    assertEquals(await near.read(), null);
  }
});

Deno.test("Multiplexer drops a peer that opens channels without end, and reads nothing", async () => {
  const [near, far] = link();
  far.open = new Promise(() => {});
  const reason = new Error("too many");
  const carrier = new Multiplexer(far, (channel) => (channel as End).abort(reason));
  const records = new Uint8Array(8 * 2 ** 19);
  for (let id = 1; id <= 2 ** 19; id++) records.set(record(id, Kind.open), 8 * (id - 1));
  await near.write([records]);
  assertMatch(String(await carrier.ended), /Too many channels are open/);
});

Deno.test("Multiplexer closes cleanly after arbitrary records", async () => {
  const one = fc.tuple(fc.nat(3), fc.nat(4), fc.oneof(fc.nat(20), fc.nat(2 ** 24 - 1)), fc.uint8Array());
  await fc.assert(
    fc.property(fc.array(one), async (rows) => {
      const [near, far] = link();
      const echoes: Promise<unknown>[] = [];
      const echo = async (channel: ByteStream) => {
        for (let chunk; (chunk = await channel.read()) !== null;) await channel.write([chunk]);
      };
      const carrier = new Multiplexer(far, (channel) => echoes.push(echo(channel).catch((error) => error)));
      const records = rows.map(([id, kind, count, data]) =>
        record(id, kind, count, kind === Kind.data ? data.subarray(0, count) : undefined)
      );
      await near.write([record(1, Kind.open), record(2, Kind.open), ...records]);
      await near.close();
      for (const end of [await carrier.ended, ...await Promise.all(echoes)]) {
        assert(end === undefined || end instanceof FrameError, String(end));
      }
    }),
    { seed: 20261229, numRuns: 500 },
  );
});
