import { assertEquals, assertRejects } from "@std/assert";
import { type Operation, untyped } from "../../protocol/messages/types/operation_table.ts";
import { SCHEMES, sidesOf } from "../../tests/support/network/comm_pair.ts";
import { pollUntil } from "../../tests/support/poll.ts";
import type { Comm, HandshakeInfo } from "../core/comm.ts";
import { serve } from "./handlers.ts";
import { ConnectionPool } from "./pool.ts";
import { Server } from "./server.ts";

const HOLD: Operation = { ...untyped("hold"), answer: "small", mayWait: true };

/** Aborts a waiting request three times. Returns the number of connections that the server saw. */
async function connectionsForThreeAborts(handshake: Partial<HandshakeInfo>): Promise<number> {
  const sides = await sidesOf("tls");
  const comms = new Set<Comm>();
  let [abort, ended] = [new AbortController(), Promise.withResolvers<void>()];
  const hold = async (_: unknown, comm: Comm, signal: AbortSignal) => {
    comms.add(comm);
    signal.addEventListener("abort", () => ended.resolve());
    abort.abort(new RangeError("enough"));
    await ended.promise;
    throw signal.reason;
  };
  await using server = new Server({ name: "Peer", operations: serve({ hold: HOLD }, { hold }) });
  const { contactAddress } = await server.listen(SCHEMES.tls, { ...sides.server, handshake });
  await using pool = new ConnectionPool(sides.client);
  for (let i = 0; i < 3; i++) {
    [abort, ended] = [new AbortController(), Promise.withResolvers<void>()];
    await assertRejects(() => pool.call(contactAddress, HOLD, {}, abort.signal), RangeError, "enough");
    await ended.promise;
    await pollUntil(() => pool.active === 0);
  }
  return comms.size;
}

Deno.test("ConnectionPool.call cancels an aborted wait on the server, and keeps the connection", async () => {
  assertEquals(await connectionsForThreeAborts({}), 1);
});

Deno.test("ConnectionPool.call closes the connection of an aborted wait if the peer is Python", async () => {
  assertEquals(await connectionsForThreeAborts({ javascript: undefined } as never), 3);
});

Deno.test("ConnectionPool.call finishes the dial of an aborted wait, for the caller's next attempt", async () => {
  const sides = await sidesOf("tls");
  await using server = new Server({ name: "Peer", operations: serve({ hold: HOLD }, { hold: () => null }) });
  const { contactAddress } = await server.listen(SCHEMES.tls, sides.server);
  await using pool = new ConnectionPool(sides.client);
  const abort = new AbortController();
  const waiting = pool.call(contactAddress, HOLD, {}, abort.signal);
  assertEquals([pool.open, pool.openComms.length], [1, 0], "the dial has begun");
  abort.abort(new RangeError("enough"));
  await assertRejects(() => waiting, RangeError, "enough");
  await pollUntil(() => pool.active === 0);
  assertEquals(pool.openComms.length, 1);
});
