/** Tests that large messages are handled in slices, with event-loop yields in between. */

import { assert, assertEquals } from "@std/assert";
import type { RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { clientStreamParts } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { PART_SIZE } from "../../protocol/messages/types/message_splitting.ts";
import { connect } from "../core/connect.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { Entries } from "../../protocol/framing/incremental_encoding.ts";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import { call } from "./send_recv.ts";
import { Server } from "./server.ts";
import { handleStream } from "./handle_stream.ts";

/** Keeps the process busy for some milliseconds, as a state machine does. */
function work(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

Deno.test("handleStream delivers large batches and messages in slices, in order", async () => {
  await using pair = await CommPair.make("tcp");
  pair.client.becomeStream();
  pair.server.becomeStream();
  const keys = Array.from({ length: PART_SIZE + 5 }, (_, i) => `k${i}`);
  const small = Array.from({ length: 700 }, (_, n) => ({ op: "heartbeat-client", n }));
  await pair.client.write([...small, { op: "client-releases-keys", keys }, { op: "close-client" }]);
  await pair.client.write([{ op: "close-stream" }]);
  const sizes: number[] = [];
  const received: RawMessage[] = [];
  await handleStream(pair.server, (messages) => {
    sizes.push(messages.length);
    received.push(...messages);
  }, clientStreamParts);
  assertEquals(sizes, [500, 200, 1, 2]);
  assertEquals(received.slice(0, 700).map(({ n }) => n), small.map(({ n }) => n));
  assertEquals(received.slice(700, 702).flatMap((message) => message["keys"]), keys);
  assertEquals(received[702], { op: "close-client" });
});

Deno.test("handleStream yields to the event loop in the middle of a large message", async () => {
  await using hostile = await CommPair.make("tcp");
  await using honest = await CommPair.make("tcp");
  const keys = Array.from({ length: 40 * PART_SIZE }, (_, i) => `k${i}`);
  const isOver = Promise.withResolvers<void>();
  let parts = 0;
  const handling = handleStream(hostile.server, () => {
    work(5);
    if (++parts === 40) isOver.resolve();
  }, clientStreamParts);
  // Another comm in the same process exchanges requests meanwhile.
  const answering = (async () => {
    for (;;) await honest.server.write([await honest.server.read(), parts]);
  })().catch(() => {});
  await hostile.client.write([{ op: "client-releases-keys", keys }]);
  const seen = new Set<number>();
  while (parts < 40) {
    await honest.client.write("how far?");
    seen.add((await honest.client.read() as [string, number])[1]);
  }
  await isOver.promise;
  assert([...seen].some((n) => n > 0 && n < 40), `answers came after ${[...seen].join(", ")} parts`);
  hostile.client.abort();
  honest.client.abort();
  await Promise.all([handling, answering]);
});

Deno.test("Server answers other peers while it encodes a very long reply", async () => {
  const count = 200_000;
  let pongs = 0;
  const seen = new Set<number>();
  function* entries(): Generator<readonly [string, readonly string[]], undefined> {
    for (let i = 0; i < count; i++) {
      seen.add(pongs);
      yield [`key-${i}`, ["tls://10.0.0.1:1"]];
    }
  }
  await using server = new Server({
    name: "Server",
    operations: testOperations(
      { all: () => new Entries(entries()), ping: () => "pong" },
      { all: { answer: "question" } },
    ),
  });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using one = await connect(contactAddress);
  await using other = await connect(contactAddress);
  let isOver = false;
  const all = call(one, untyped("all"), {}).finally(() => isOver = true);
  for (; !isOver; pongs++) assertEquals(await call(other, untyped("ping"), {}), "pong");
  assertEquals(Object.keys(await all as object).length, count);
  assert(seen.size > 3, `the answer was written after ${[...seen].join(", ")} others`);
});

Deno.test("Server skips queued requests whose connections have closed", async () => {
  let begun = 0;
  const server = new Server({
    name: "Scheduler",
    operations: testOperations(
      {
        much: () => {
          begun++;
          return new Uint8Array(32 * 2 ** 20); // more than the sockets hold
        },
        little: () => begun,
      },
      { much: { answer: "large" } },
    ),
    limits: { answersPerPeer: 1 },
  });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using one = await connect(contactAddress);
  await using two = await connect(contactAddress);
  for (const connection of [one, two]) await connection.write({ op: "much" });
  await using other = await connect(contactAddress);
  while (begun < 1) await call(other, untyped("little"), {});
  for (let i = 0; i < 5; i++) assertEquals(await call(other, untyped("little"), {}), 1); // the second waits
  await server.close();
  assertEquals(begun, 1);
});
