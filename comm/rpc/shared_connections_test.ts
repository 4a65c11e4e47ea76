import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Comm } from "../core/comm.ts";
import { connect, type ConnectOptions } from "../core/connect.ts";
import { CommClosed } from "../core/errors.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { CHANNEL_OPERATIONS } from "../../protocol/messages/requests/open_channels.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { SCHEMES, sidesOf } from "../../tests/support/network/comm_pair.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { testOperations } from "../../tests/support/network/test_operations.ts";
import { TcpProxy } from "../../tests/support/network/tcp_proxy.ts";
import { call } from "./send_recv.ts";
import { Server, type ServerOptions } from "./server.ts";
import { SharedConnections, type SharingOptions } from "./shared_connections.ts";

/** Fires the timers that are currently set. */
function passTime({ timers }: ManualClock): void {
  for (const callback of [...timers.keys()]) if (timers.delete(callback)) callback();
}

/** An echo server, and `SharedConnections` to it that record each connection they open. */
async function start(
  options: Partial<ServerOptions> = {},
  scheme: keyof typeof SCHEMES = "tls",
  sharing: SharingOptions = {},
) {
  const sides = await sidesOf(scheme);
  const operations = testOperations({ echo: ({ data }) => data });
  const server = new Server({ name: "Scheduler", operations, takesChannels: true, ...options });
  const { contactAddress: address } = await server.listen(SCHEMES[scheme], sides.server);
  const clock = new ManualClock();
  const connections: Comm[] = [];
  const dial = async (to: string, given?: ConnectOptions) => {
    const comm = await connect(to, { ...sides.client, ...given });
    connections.push(comm);
    return comm;
  };
  const shared = new SharedConnections({ connect: dial }, clock, sharing);
  return {
    server,
    clock,
    passTime: () => passTime(clock),
    connections,
    address,
    dial: () => dial(address),
    open: (given?: ConnectOptions, to = address) => shared.connect(to, given),
    async [Symbol.asyncDispose]() {
      for (const connection of connections) connection.abort();
      await server.close();
    },
  };
}

const echo = (comm: Comm, data: unknown) => call(comm, untyped("echo"), { data });

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`SharedConnections opens many comms on one connection, with that connection's certificate, ${scheme}`, async () => {
    await using peer = await start({ limits: { links: 1 } }, scheme);
    const comms = await Promise.all(Array.from({ length: 300 }, () => peer.open()));
    assertEquals(await Promise.all(comms.map((comm, i) => echo(comm, i))), [...comms.keys()]);
    const [first] = comms;
    assert(first !== undefined);
    const large = Uint8Array.from({ length: 5e6 }, (_, i) => i % 251);
    assert((await echo(first, large) as Uint8Array).every((byte, i) => byte === large[i]));
    assertEquals(peer.connections.length, 1);
    const [connection, ...channels] = peer.server.comms();
    assertEquals(
      channels.filter(({ carrier, tls }) => carrier === connection && tls === connection?.tls).length,
      300,
    );
  });
}

Deno.test("SharedConnections dials again after a while, and closes the old connection with its last channel", async () => {
  await using peer = await start();
  const old = await peer.open();
  peer.passTime();
  await echo(await peer.open(), 1);
  assertEquals([peer.connections.length, await echo(old, 2), peer.server.comms().size], [2, 2, 4]);
  await old.close();
  const asking = await peer.open();
  while (peer.server.comms().size > 3) await echo(asking, 0);
});

Deno.test("SharedConnections with keepsUsed keeps one connection for as long as it has channels", async () => {
  await using peer = await start({}, "tls", { keepsUsed: true });
  const first = await peer.open();
  peer.passTime();
  const second = await peer.open();
  assertEquals([await echo(second, 1), peer.connections.length], [1, 1]);
  for (const comm of [first, second]) comm.abort();
  peer.passTime();
  assertEquals([await echo(await peer.open(), 2), peer.connections.length], [2, 2]);
});

Deno.test("Comm.splice forwards both ways with back-pressure, and passes on a close", async () => {
  const operations = testOperations({
    echo: ({ data }) => data,
    async forward(_request, comm) {
      const next = await target.open();
      await comm.write(null);
      await comm.splice?.(next);
    },
    async flood(_request, comm) {
      for (; written < 100; written++) await comm.write(new Uint8Array(2 ** 20).fill(written));
      await comm.close();
    },
  });
  let written = 0;
  await using target = await start({ operations });
  await using relay = await start({ operations });
  const [comm, other] = [await relay.open(), await relay.open()];
  await call(comm, untyped("forward"), {});
  await comm.write({ op: "flood" });
  for (let i = 0; i < 500; i++) await echo(other, i); // time enough to forward most of it
  assert(written < 10, `${written} MiB were written, and none read`);
  for (let i = 0; i < 100; i++) assertEquals((await comm.read() as Uint8Array).at(-1), i);
  await assertRejects(() => comm.read(), CommClosed, "closed by the peer");
});

Deno.test("SharedConnections drops a stalled connection once all its channels were aborted", async () => {
  await using peer = await start({}, "tcp");
  await using proxy = new TcpProxy(peer.address);
  const comms = await Promise.all(Array.from({ length: 40 }, () => peer.open({}, proxy.address as Address)));
  proxy.dropTraffic();
  const writes = Promise.allSettled(comms.map((comm) => comm.write(new Uint8Array(2e6))));
  for (let i = 0; i < 3; i++) peer.passTime();
  assertEquals(peer.connections.map(({ closed }) => closed), [false]);
  for (const comm of comms) comm.abort();
  peer.passTime();
  assertEquals(peer.connections.map(({ closed }) => closed), [true]);
  await writes;
});

Deno.test("SharedConnections dials again when the connection has closed, and for a probe", async () => {
  await using peer = await start();
  const first = await peer.open();
  assertEquals((await peer.open({ isProbe: true })).carrier, undefined);
  for (const comm of peer.server.comms()) comm.abort();
  await assertRejects(() => first.read(), CommClosed);
  await first.carrier?.close();
  assertEquals(await echo(await peer.open(), 1), 1);
});

Deno.test("SharedConnections keeps dialling if the first caller cancels, and does not cache a failure", async () => {
  await using peer = await start();
  const controller = new AbortController();
  const [first, second] = [peer.open({ signal: controller.signal }), peer.open()];
  controller.abort(new RangeError("no longer"));
  await assertRejects(() => first, RangeError);
  assertEquals([await echo(await second, 1), peer.connections.length], [1, 1]);
  let dials = 0;
  const failing = new SharedConnections(
    { connect: () => Promise.reject(new Error(`dial ${++dials}`)) },
    peer.clock,
  );
  for (const text of ["dial 1", "dial 2"]) {
    await assertRejects(() => failing.connect("tcp://127.0.0.1:1" as Address), Error, text);
  }
});

Deno.test("SharedConnections waits for a dial as long as a caller does, and no longer", async () => {
  const clock = new ManualClock();
  const dials: AbortSignal[] = [];
  const hang = (_: string, { signal }: ConnectOptions = {}) => {
    dials.push(signal as AbortSignal);
    return orAborted(new Promise<never>(() => {}), signal);
  };
  const shared = new SharedConnections({ connect: hang }, clock);
  const caller = new AbortController();
  const waiting = shared.connect("tcp://127.0.0.1:1" as Address, { signal: caller.signal });
  for (let i = 0; i < 5; i++) passTime(clock);
  assertEquals(dials.map(({ aborted }) => aborted), [false]);
  caller.abort();
  await assertRejects(() => waiting);
  passTime(clock);
  assertEquals([dials.map(({ aborted }) => aborted), clock.timers.size], [[true], 0]);
});

Deno.test("SharedConnections uses separate connections if the peer refuses or lacks channels", async () => {
  const access = (op: string) => op === "open_channels" ? "not for observers" : undefined;
  for (const [options, scheme] of [[{ access }, "tls"], [{}, "inproc"]] as const) {
    await using peer = await start(options, scheme);
    for (const comm of await Promise.all([peer.open(), peer.open()])) {
      assertEquals([comm.carrier, await echo(comm, 1)], [undefined, 1]);
    }
  }
});

Deno.test("Server has a separate channel limit, half of it per host, and names the setting", async () => {
  using log = new LogWatch();
  await using peer = await start({ limits: { channels: 4 } });
  const [first, second, third] = [await peer.open(), await peer.open(), await peer.open()];
  await assertRejects(() => echo(third, 1), CommClosed, "closed by the peer");
  await log.line(
    /too many channels: 2 are open, 2 of them from its host \(distributed\.comm\.limits\.channels\)/,
  );
  assertEquals([await echo(second, 1), await echo(await peer.dial(), 2)], [1, 2]);
  await first.close();
  await echo(second, 0);
  assertEquals(await echo(await peer.open(), 3), 3);
});

Deno.test("Server checks each request on a channel, and opens no channels within one", async () => {
  using _log = new LogWatch();
  await using peer = await start({ access: (op) => op === "echo" ? "not for you" : undefined });
  const comm = await peer.open();
  await assertRejects(() => echo(comm, 1), Error, "not for you");
  const { error = "" } = await call(comm, CHANNEL_OPERATIONS.open_channels, {});
  assertMatch(error, /Cannot open channels/);
});

Deno.test("Server drops a multiplexed connection whose peer sends messages instead of records, and logs that", async () => {
  using log = new LogWatch();
  await using peer = await start();
  const comm = await peer.dial();
  assertEquals(await call(comm, CHANNEL_OPERATIONS.open_channels, {}), {});
  await assertRejects(() => echo(comm, 1), CommClosed);
  await log.line(/dropped the connection from .*: Channel \d+ was/);
});
