/** Large values arrive unchanged over TLS, in both directions and on every kind of connection. */

import { assert, assertEquals } from "@std/assert";
import { Client, Security } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { startSchedulerProcess, startWorkerProcess } from "../support/clusters/role_processes.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { StreamPair } from "../support/tls/tls_pair.ts";
import type { ByteStream } from "../../comm/transport/byte_stream.ts";

/** Sizes in bytes, on both sides of a TLS record (16 KiB), a read buffer (64 KiB) and a write (96 KiB). */
const SIZES = [1, 16_383, 16_385, 65_535, 65_537, 98_305, 800_000, 3_000_001, 20_000_003];

/** Returns pseudo-random bytes, none of them zero. It also runs as a task. */
function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0, state = seed; i < length; i++) {
    state = Math.imul(state, 1664525) + 1013904223 | 0;
    bytes[i] = 1 + (state >>> 16) % 255;
  }
  return bytes;
}

function assertSameBytes(actual: Uint8Array, expected: Uint8Array, what: string): void {
  assertEquals(actual.length, expected.length, `${what}: wrong length`);
  let at = 0;
  while (at < expected.length && actual[at] === expected[at]) at++;
  assert(
    at === expected.length,
    `${what}: byte ${at} of ${expected.length} is ${actual[at]}, expected ${expected[at]}`,
  );
}

/** Fills `bytes` as a comm does: it offers the stream the unfilled rest to write into. */
async function receive(stream: ByteStream, bytes: Uint8Array): Promise<void> {
  const { length } = bytes;
  for (let at = 0; at < length;) {
    const chunk = await stream.read(bytes.subarray(at));
    assert(chunk !== null, `the connection ended after ${at} of ${length} bytes`);
    if (chunk.buffer === bytes.buffer) assertEquals(chunk.byteOffset, at);
    else bytes.set(chunk, at);
    at += chunk.length;
  }
}

// Workers receive large values into shared memory, which their threads can read.
for (const Memory of [ArrayBuffer, SharedArrayBuffer]) {
  Deno.test(`A TLS connection carries large values both ways at once between ${Memory.name}s`, async () => {
    await using pair = await StreamPair.make(await Security.temporary());
    const send = async (from: "dialled" | "accepted", to: "dialled" | "accepted", seed: number) => {
      for (const size of SIZES) {
        const sent = new Uint8Array(new Memory(size));
        sent.set(pattern(size, seed + size));
        const received = new Uint8Array(new Memory(size));
        await Promise.all([pair[from].write([sent]), receive(pair[to], received)]);
        assertSameBytes(received, sent, `at the ${to} end`);
      }
    };
    await Promise.all([send("dialled", "accepted", 1), send("accepted", "dialled", 2)]);
  });
}

for (const protocol of ["tls", "tcp"] as const) {
  Deno.test(`A ${protocol} cluster carries large values unchanged between client, scheduler and workers`, async () => {
    await using cluster = await startCluster({ protocol, nWorkers: 2 });
    const { client } = cluster;
    const [first, second] = cluster.workers.map(({ address }) => ({ workers: [address] }));
    assert(first !== undefined && second !== undefined);
    const identity = (bytes: Uint8Array): Uint8Array => bytes;
    for (const size of SIZES) {
      const expected = pattern(size, size);
      const computed = client.with(first).submit(pattern, size, size);
      assertSameBytes(await computed.result(), expected, "a result");
      const moved = client.with(second).submit(identity, computed);
      assertSameBytes(await moved.result(), expected, "a result from another worker");
      assertSameBytes(await client.submit(identity, expected).result(), expected, "an argument");
      const scattered = await client.scatter(expected);
      assertSameBytes(await scattered.result(), expected, "a scattered value");
    }
  });
}

/** Returns the SHA-256 of `bytes`. It also runs as a task. */
async function sha256(bytes: Uint8Array): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(bytes))).toHex();
}

// Only a sender in another process gets far enough ahead for many chunks to arrive in one event-loop turn.
Deno.test("Processes with and without a memory limit exchange many values at once, with equal hashes", async () => {
  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await Certificates.make(await Security.temporary()));
  const [scheduler, address] = await startSchedulerProcess(certificates);
  stack.use(scheduler);
  for (const [name, limit] of [["unlimited", "0"], ["limited", "2GiB"]] as const) {
    stack.use(await startWorkerProcess(address, certificates, "--name", name, "--memory-limit", limit));
  }
  const client = stack.use(await Client.connect(address, { security: certificates.security }));
  const on = (worker: string) => client.with({ workers: [worker] });
  const check = async (size: number, seed: number) => {
    const [from, to] = seed % 2 === 0 ? ["limited", "unlimited"] : ["unlimited", "limited"];
    const bytes = pattern(size, seed);
    const expected = await sha256(bytes);
    using scattered = await client.scatter(bytes, { workers: [from] });
    using uploaded = on(from).submit(sha256, scattered);
    using moved = on(to).submit(sha256, scattered);
    const hashes = await Promise.all([uploaded.result(), moved.result(), scattered.result().then(sha256)]);
    assertEquals(hashes, [expected, expected, expected], `${size} bytes from the ${from} worker`);
  };
  const twoShards = 2 ** 26 + 70_001;
  const similar = Array.from({ length: 24 }, (_, i) => 1_000_000 + i);
  await Promise.all([...SIZES, ...SIZES, ...similar, twoShards].map(check));
});
