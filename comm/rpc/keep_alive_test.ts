import { assertEquals } from "@std/assert";
import { connect } from "../core/connect.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { RawPeer } from "../../tests/support/peers/raw_peer.ts";
import { pollUntil } from "../../tests/support/poll.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import { call } from "./send_recv.ts";
import { Server } from "./server.ts";

/** A server that answers `hold` on demand, and sends keep-alives every 10 ms meanwhile. */
function holding(): { readonly server: Server; readonly answer: PromiseWithResolvers<string> } {
  const answer = Promise.withResolvers<string>();
  const server = new Server({
    name: "Test",
    silenceTimeout: 60,
    operations: testOperations({ hold: () => answer.promise, echo: ({ x }) => x }),
  });
  return { server, answer };
}

Deno.test("A server sends keep-alives until it replies", async () => {
  const { server, answer } = holding();
  await using _server = server;
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using comm = await connect(contactAddress);
  const before = comm.receivedBytes ?? 0;
  const reply = call(comm, untyped("hold"), {});
  await pollUntil(() => (comm.receivedBytes ?? 0) >= before + 100);
  answer.resolve("done");
  assertEquals(await reply, "done");
  assertEquals(await call(comm, untyped("echo"), { x: 1 }), 1);
});

Deno.test("A server sends no keep-alives to Python peers", async () => {
  const { server, answer } = holding();
  await using _server = server;
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using ours = await connect(contactAddress);
  using python = await RawPeer.greet(contactAddress);
  await python.write({ op: "hold" });
  const other = call(ours, untyped("hold"), {});
  const before = ours.receivedBytes ?? 0;
  await pollUntil(() => (ours.receivedBytes ?? 0) >= before + 50);
  answer.resolve("done");
  assertEquals([await python.read(), await other], ["done", "done"]);
});
