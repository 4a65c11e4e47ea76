/** Tests the memory cost of peers that announce huge messages. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { RawPeer } from "../../tests/support/peers/raw_peer.ts";
import { recordingListener } from "../../tests/support/network/recording_listener.ts";
import { CommClosed } from "./errors.ts";

Deno.test("a hostile message drops only its sender's connection", async () => {
  await using watch = await recordingListener("tcp");
  const head = (count: bigint, ...lengths: bigint[]) =>
    new Uint8Array(new BigUint64Array([8n * BigInt(1 + lengths.length), count, ...lengths]).buffer);
  const hostile: [string, Uint8Array][] = [
    ["a frame of 2^60 bytes", head(1n, 2n ** 60n)],
    ["2^63 frames", head(2n ** 63n)],
    ["a million frames", head(1_000_000n)],
  ];
  const before = Deno.memoryUsage().rss;
  for (const [i, [what, sent]] of hostile.entries()) {
    using peer = await RawPeer.greet(watch.address);
    await peer.send(sent);
    await assertRejects(() => watch.comms[i]?.read() ?? Promise.resolve(), CommClosed, "dropped", what);
    assertEquals(await peer.read(), undefined, what);
  }
  const grown = Deno.memoryUsage().rss - before;
  assert(grown < 64 * 2 ** 20, `${grown} bytes more`);
  await watch.stillServes();
});

Deno.test("a frame that is announced but never sent allocates no memory", async () => {
  await using watch = await recordingListener("tcp");
  const before = Deno.memoryUsage().rss;
  using peer = await RawPeer.greet(watch.address);
  await peer.send(new Uint8Array(new BigUint64Array([16n, 1n, 2n ** 39n]).buffer));
  await peer.send(new Uint8Array(1000));
  const reading = assertRejects(
    () => watch.comms[0]?.read() ?? Promise.resolve(),
    CommClosed,
    "in the middle",
  );
  await watch.stillServes();
  assert(Deno.memoryUsage().rss - before < 128 * 2 ** 20);
  peer.close();
  await reading;
});
