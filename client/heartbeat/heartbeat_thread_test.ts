import { assertEquals, assertStringIncludes } from "@std/assert";
import { EventEmitter, once } from "node:events";
import type { Comm } from "../../comm/core/comm.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { Server } from "../../comm/rpc/server.ts";
import type { Security } from "../../security/security.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import { HeartbeatThread } from "./heartbeat_thread.ts";

Deno.test("HeartbeatThread serves all clients with one thread, also after one has failed or left", async () => {
  const events = new EventEmitter();
  await using server = new Server({
    name: "Scheduler",
    operations: testOperations({
      client_pulse: ({ client }, comm) => (events.emit(String(client), comm), null),
    }),
  });
  const scheduler = (await server.listen("tcp://127.0.0.1:0")).contactAddress as Address;
  using ends = new DisposableStack();
  const { startThread } = runtime;
  let threads = 0;
  runtime.startThread = (...args) => (threads++, startThread(...args));
  ends.defer(() => runtime.startThread = startThread);
  function join(client: string, security: Security = {}): () => void {
    const { send, end } = HeartbeatThread.join((reason) => events.emit("failure", client, reason));
    send({ scheduler, client: client as ClientId, secret: "", intervalMs: 5, security });
    ends.defer(end);
    return end;
  }

  const [endA, endB] = [join("a"), join("b")];
  join("c", { tlsCaFile: "missing.pem", tlsClientCert: "missing.pem" });
  const [failed, reason] = await once(events, "failure");
  assertEquals(failed, "c");
  assertStringIncludes(reason, "missing.pem");
  const [connection] = await once(events, "a") as [Comm];
  endA();
  do await once(events, "b"); while (!connection.closed);
  assertEquals(threads, 1);
  endB();
  join("d");
  await once(events, "d");
  assertEquals(threads, 2);
});
