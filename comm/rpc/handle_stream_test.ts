import { assert, assertEquals } from "@std/assert";
import type { Comm } from "../core/comm.ts";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import { handleStream } from "./handle_stream.ts";

/** One end writes a lot, while the other sends a last message and closes. */
async function partWhileWriting(writer: Comm, reader: Comm): Promise<void> {
  const received = Promise.withResolvers<void>();
  const handling = handleStream(reader, () => received.resolve());
  const writing: Promise<unknown>[] = [];
  for (let i = 0; i < 5; i++) writing.push(writer.write([{ op: "words", bytes: new Uint8Array(3_000_000) }]));
  await received.promise;
  const closing = reader.write([{ op: "bye" }]).then(() => reader.close());
  await handling;
  await Promise.all(writing);
  assertEquals(await writer.read(), [{ op: "bye" }]);
  await writer.close();
  await closing;
}

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`A peer's last messages are read even if this side was writing: ${scheme}`, async () => {
    await using pair = await CommPair.make(scheme);
    await partWhileWriting(pair.client, pair.server);
    await using other = await CommPair.make(scheme);
    await partWhileWriting(other.server, other.client);
  });
}

Deno.test("handleStream delivers fewer messages at a time if each has many keys", async () => {
  await using pair = await CommPair.make("inproc");
  const counts = [1000, 1000, 400, 400, 400, 0, 1];
  const batch = counts.map((length) => ({ op: "many", keys: Array(length).fill("x") }));
  await pair.client.write([...batch, { op: "close-stream" }]);
  const seen: number[][] = [];
  await handleStream(pair.server, (some) => void seen.push(some.map(({ keys }) => (keys as []).length)));
  assertEquals(seen, [[1000], [1000], [400, 400, 400], [0, 1]]);
});

Deno.test("handleStream lets timers run between the parts of a message, also within a process", async () => {
  await using pair = await CommPair.make("inproc");
  const parts = Array.from({ length: 100 }, () => ({ op: "part", more: true }));
  const written = Promise.all([...parts, { op: "close-stream" }].map((one) => pair.client.write([one])));
  let [hasRung, before] = [false, 0];
  setTimeout(() => hasRung = true);
  await handleStream(pair.server, () => {
    if (hasRung) return;
    before++;
    for (const until = performance.now() + 5; performance.now() < until;);
  });
  await written;
  assert(before < 100);
});
