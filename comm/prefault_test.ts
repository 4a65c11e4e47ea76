import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { runtime } from "../internal/runtime.ts";
import type { Address } from "../messages/common.ts";
import { encodeFrames } from "../protocol/frames.ts";
import { encodeMessage } from "../protocol/message.ts";
import { Serialized } from "../protocol/serialized.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { CommClosed } from "./errors.ts";
import { handshakeInfo } from "./handshake.ts";
import { PIECE_BYTES, Prefault, type ZeroFill } from "./prefault.ts";
import { openStreamComm } from "./stream_comm.ts";

const MIB = 2 ** 20;
const address = "tcp://127.0.0.1:1" as Address;

const onWire = (message: unknown) =>
  Buffer.concat(encodeFrames(encodeMessage(message, { compression: null })));
const ones = (bytes: number) => new Serialized({ serializer: "dask" }, [new Uint8Array(bytes).fill(1)]);

/** Threads that are slower than any link: they write only when it waits. */
function slowThreads() {
  const counts = { cleared: 0, atWork: 0 };
  const zeroFill: ZeroFill = async (memory) => {
    counts.atWork++;
    await setImmediate();
    memory.fill(0);
    counts.cleared += memory.length;
    counts.atWork--;
  };
  return { counts, zeroFill };
}

/** Opens a comm that gets `bytes` in chunks, and then ends. With `inPlace` it fills all room at once. */
function commOf(bytes: Uint8Array, chunkBytes: number, inPlace: boolean, zeroFill: ZeroFill) {
  let handshake: Uint8Array | undefined = onWire(handshakeInfo(address, address, null));
  let at = 0;
  const next = (room?: Uint8Array) => {
    if (at >= bytes.length) return null;
    if (room === undefined || !inPlace) return bytes.subarray(at, at += chunkBytes);
    const chunk = bytes.subarray(at, at += room.length);
    room.set(chunk);
    return room.subarray(0, chunk.length);
  };
  const place = { hostname: "127.0.0.1", port: 1 };
  const stream: ByteStream = {
    localAddr: place,
    remoteAddr: place,
    sentBytes: 0,
    read(room) {
      const chunk = handshake ?? next(room);
      handshake = undefined;
      return Promise.resolve(chunk);
    },
    write: () => Promise.resolve(),
    close: () => Promise.resolve(),
    abort() {},
  };
  const ends = { localAddress: address, peerAddress: address };
  return openStreamComm(stream, { ...ends, isAccepted: false, compression: null, zeroFill });
}

Deno.test("Prefault never clears bytes that have come, also across shards and frames", async () => {
  const values = [ones(77 * MIB + 3), ones(21 * MIB)];
  const bytes = onWire({ values });
  for (const [chunkBytes, inPlace] of [[65_537, true], [65_537, false], [9 * MIB + 1, false]] as const) {
    const { counts, zeroFill } = slowThreads();
    await using comm = await commOf(bytes, chunkBytes, inPlace, zeroFill);
    const got = await comm.read() as { values: Serialized[] };
    assertEquals(counts.atWork, 0);
    assert(counts.cleared > 60 * MIB, `threads cleared ${counts.cleared} bytes`);
    assertEquals(got.values.map(({ nbytes }) => nbytes), values.map(({ nbytes }) => nbytes));
    for (const frame of got.values.flatMap(({ frames }) => frames)) assertEquals(frame.indexOf(0), -1);
  }
});

Deno.test("Prefault takes at most twice the memory that a peer has sent, and a few pieces more", async () => {
  const memory = new Uint8Array(64 * MIB);
  let taken = 0;
  const prefault = Prefault.of(memory, (piece) => {
    taken = piece.byteOffset + piece.length;
    return Promise.resolve();
  });
  assert(prefault !== undefined);
  for (let sent = MIB / 2; !prefault.isFull; sent += MIB / 2) {
    await prefault.admit(MIB / 2);
    assert(taken <= Math.min(2 * sent, sent + 4 * PIECE_BYTES), `${taken} bytes after ${sent}`);
  }
  assertEquals(taken, memory.length);
});

Deno.test("Prefault leaves no thread at work when the link breaks", async () => {
  const { counts, zeroFill } = slowThreads();
  await using comm = await commOf(onWire([ones(40 * MIB)]).subarray(0, 13 * MIB), MIB, false, zeroFill);
  await assertRejects(() => comm.read(), CommClosed, "in the middle of a message");
  assert(counts.cleared > 0);
  assertEquals(counts.atWork, 0);
});

Deno.test("Prefault does without threads that fail", async () => {
  const failing = () => Promise.reject(new Error("Too many open files"));
  await using comm = await commOf(onWire([ones(20 * MIB)]), MIB, true, failing);
  assertEquals((await comm.read() as Serialized[])[0]?.frames[0]?.indexOf(0), -1);
});

Deno.test("runtime.zeroFillInThread clears just the view, of own and of shared memory", {
  ignore: Deno.build.os !== "linux" || navigator.hardwareConcurrency === 1,
}, async () => {
  for (const buffer of [new ArrayBuffer(4), new SharedArrayBuffer(4)]) {
    const memory = new Uint8Array(buffer).fill(1);
    await runtime.zeroFillInThread?.(memory.subarray(1, 3));
    assertEquals([...memory], [1, 0, 0, 1]);
  }
});

Deno.test(
  "runtime.zeroFillInThread does nothing without the permission",
  { permissions: "none" },
  async () => {
    const memory = Uint8Array.of(1);
    await runtime.zeroFillInThread?.(memory);
    assertEquals(memory[0], 1);
  },
);
