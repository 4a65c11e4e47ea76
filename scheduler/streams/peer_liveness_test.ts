import { assertEquals, assertRejects } from "@std/assert";
import { connect } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { LivenessMonitor, WatchedConnection } from "../../comm/rpc/liveness.ts";
import { CommPair } from "../../tests/support/network/comm_pair.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { PeerLiveness } from "./peer_liveness.ts";
import { type ClientPeer, PeerRegistry, type WorkerPeer } from "../driver/peer_registry.ts";
import { Scheduler } from "../scheduler.ts";

Deno.test("PeerLiveness accepts a client's heartbeats only with the client's secret", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using stream = await connect(scheduler.address);
  await using other = await connect(scheduler.address);
  const client = "Client-a" as ClientId;
  const versions = { host: {}, packages: {} };
  const register = SCHEDULER_OPERATIONS["register-client"];
  const [{ pulse: secret = "" }] = await call(stream, register, { client, versions });
  const { client_pulse: row } = SCHEDULER_OPERATIONS;
  const guess = { client, secret: "guessed", ends: false };
  await assertRejects(() => call(other, row, guess), RpcError, "is not registered");
  const stranger = { client: "Client-b" as ClientId, secret, ends: false };
  await assertRejects(() => call(other, row, stranger), RpcError, "is not registered");
  assertEquals(await call(other, row, { client, secret, ends: false }), null);
});

Deno.test("PeerLiveness tells a returning worker that it was declared lost, until it has registered again", async () => {
  using _log = new LogWatch();
  await using pair = await CommPair.make("tcp");
  const links: WatchedConnection[] = [];
  const liveness = { watch: (link: WatchedConnection) => void links.push(link) };
  const watch = new PeerLiveness(liveness as unknown as LivenessMonitor, new PeerRegistry());
  const address = "tcp://10.0.0.1:1" as Address;
  const peer = { comm: pair.server } as Parameters<PeerLiveness["addWorker"]>[1];
  watch.addWorker(address, peer, true);
  assertEquals(watch.heartbeat(address, { status: "OK" }, 0), { status: "OK" });
  links[0]?.onGone?.(new CommClosed(address, "silent"), true);
  await assertRejects(() => pair.server.read(), CommClosed, "silent");
  assertEquals(watch.heartbeat(address, { status: "missing" }, 0), { status: "missing", lost: true });
  watch.addWorker(address, peer, true);
  assertEquals(watch.heartbeat(address, { status: "OK" }, 0), { status: "OK" });
});

Deno.test("PeerLiveness tells a removed worker that it was not lost, as long as it has its stream", () => {
  const peers = new PeerRegistry();
  const watch = new PeerLiveness({} as LivenessMonitor, peers);
  const address = "tcp://10.0.0.1:1" as Address;
  assertEquals(watch.heartbeat(address, { status: "missing" }, 0), { status: "missing" });
  peers.workers.set(address, { heartbeats: 0 } as WorkerPeer);
  assertEquals(watch.heartbeat(address, { status: "missing" }, 0), { status: "missing", lost: false });
});

Deno.test("PeerLiveness watches a multiplexed connection once for all its clients, which are removed with it", async () => {
  using log = new LogWatch();
  await using pair = await CommPair.make("tcp");
  const links: WatchedConnection[] = [];
  const liveness = { watch: (link: WatchedConnection) => void links.push(link) };
  const watch = new PeerLiveness(liveness as unknown as LivenessMonitor, new PeerRegistry());
  const channels = pair.client.startMultiplexing?.();
  const comms = [channels?.open(), channels?.open()];
  for (const [i, comm] of comms.entries()) {
    assertEquals(watch.addClient(`Client-${i}` as ClientId, { comm } as ClientPeer), {}, "it gets no pulse");
  }
  assertEquals(links.map(({ comm, timeoutFactor }) => [comm === pair.client, timeoutFactor()]), [[
    true,
    Infinity,
  ]]);
  links[0]?.onGone?.(new CommClosed(pair.client.peerAddress, "silent"), true);
  for (const comm of comms) await assertRejects(async () => await comm?.read(), CommClosed);
  await log.line(/silent\. The clients of its tasks are removed/);
});
