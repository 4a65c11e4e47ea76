// The test moves the records between two channels itself, because a multiplexer pauses when it is busy.
import { assert, assertEquals } from "@std/assert";
import type { ByteStream } from "./byte_stream.ts";
import { Channel, Kind, WINDOW_BYTES, WINDOW_MAX_BYTES } from "./channel.ts";

Deno.test("A channel's window grows while its reader keeps up, and shrinks when it falls behind", async () => {
  const host = { connection: {} as ByteStream, onReady() {}, onEnd() {} };
  const [writer, reader] = [new Channel(1, host, true), new Channel(1, host, false)];
  void writer.write([new Uint8Array(8 * WINDOW_MAX_BYTES)]);
  /** Delivers one slice. Returns false if the writer has no credit. */
  const deliver = () => {
    const before = writer.sentBytes;
    writer.take((_, value) => typeof value !== "number" && reader.receive(value));
    return writer.sentBytes > before;
  };
  const grant = () => reader.take((kind, bytes) => kind === Kind.credit && writer.addCredit(bytes as number));
  let [read, reading] = [0, reader.read()];
  const readNext = async () => {
    read += (await reading)?.length ?? 0;
    reading = reader.read();
  };

  const windows: number[] = [];
  while (windows.length < 5) {
    const before = read;
    while (deliver()) await readNext();
    windows.push(Math.round((read - before) / WINDOW_BYTES));
    grant();
  }
  assertEquals(windows, [1, 2, 4, 8, 8]);

  for (const end = read + 2 * WINDOW_MAX_BYTES; read < end; grant()) {
    while (deliver());
    await readNext();
  }
  assert(writer.sentBytes - read < 2 * WINDOW_BYTES, `${writer.sentBytes - read}`);
});
