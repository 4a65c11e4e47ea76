import { assertEquals, assertRejects } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { ConnectionRelay } from "./connection_relay.ts";

/** Relays 12 chunks of 64 KiB, each filled with its number, and then an error. */
function relayed() {
  const pieces: number[][] = [];
  const relay = new ConnectionRelay((bytes) => pieces.push([...new Set(new Uint8Array(bytes))]));
  const chunk = new Uint8Array(2 ** 16);
  const stream = {
    count: 0,
    read: () =>
      stream.count < 12 ? Promise.resolve(chunk.fill(++stream.count)) : Promise.reject(new Error("reset")),
  };
  return { relay, pieces, stream, end: relay.run(stream) };
}

Deno.test("ConnectionRelay coalesces a bounded number of bytes, and delivers all of them before an error", async () => {
  const { relay, pieces, stream, end } = relayed();
  const piecesAtEnd = assertRejects(() => end, Error, "reset").then(() => [...pieces]);
  for (const count of [9, 12, 12]) {
    await setImmediate();
    assertEquals(stream.count, count);
    relay.onTaken();
  }
  assertEquals(await piecesAtEnd, [[1], [2, 3, 4, 5, 6, 7, 8, 9], [10, 11, 12]]);
});

Deno.test("ConnectionRelay sends nothing after it was stopped", async () => {
  const { relay, pieces, end } = relayed();
  await setImmediate();
  relay.stop();
  await end;
  assertEquals(pieces, [[1]]);
});
