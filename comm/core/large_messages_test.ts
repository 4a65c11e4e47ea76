import { assert, assertEquals } from "@std/assert";
import { CommPair } from "../../tests/support/network/comm_pair.ts";

/** Upper bound on the bytes sent before the message, such as the handshake. */
const FIRST_BYTES = 1000;

Deno.test("Small messages are received while a large one is being decoded", async () => {
  await using large = await CommPair.make("tcp");
  await using small = await CommPair.make("tcp");
  for (const comm of [large.client, large.server]) comm.becomeStream(); // requests are never as large
  const writing = large.client.write(Array.from({ length: 800_000 }, (_, i) => [`key-${i}`, [], {}]));
  let isDecoded = false;
  const reading = large.server.read().then(() => isDecoded = true);
  let received = 0;
  while (!isDecoded) {
    await small.client.write("ping");
    await small.server.read();
    const [{ sentBytes = 0 }, { receivedBytes = 0 }] = [large.client, large.server];
    // the large message has fully arrived
    if (receivedBytes > FIRST_BYTES && receivedBytes >= sentBytes - FIRST_BYTES) received++;
  }
  await Promise.all([writing, reading]);
  assert(received > 3, `${received} small messages were heard meanwhile`);
});

Deno.test("A small message waits for at most one busy peer at each step", async () => {
  await using pair = await CommPair.make("tcp");
  let parts = 0;
  let isOver = false;
  const work = async (): Promise<void> => {
    while (!isOver) {
      for (const start = performance.now(); performance.now() - start < 25;);
      parts++;
      await pair.server.pause();
    }
  };
  const working = [work(), work(), work()];
  const most: number[] = [];
  for (let i = 0; i < 10; i++) {
    const before = parts;
    await pair.client.write("ping");
    assertEquals(await pair.server.read(), "ping");
    most.push(parts - before);
  }
  isOver = true;
  await Promise.all(working);
  assert(Math.max(...most) <= 5, `${most} parts of other work were done meanwhile`);
});
