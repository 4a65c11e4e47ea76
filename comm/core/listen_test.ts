import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { VERSION } from "../../internal/versions.ts";
import { EVENT_LOOP } from "../../internal/async/event_loop_id.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import { loadTlsContext } from "../../security/live/tls_context.ts";
import { setLogLevel } from "../../runtime/config/logging.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { Security } from "../../security/security.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage, MsgpackError } from "../../protocol/framing/message.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { PYTHON_HANDSHAKE, RawPeer } from "../../tests/support/peers/raw_peer.ts";
import { SCHEMES, sidesOf, tlsSides } from "../../tests/support/network/comm_pair.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { recordingListener } from "../../tests/support/network/recording_listener.ts";
import { nodeTls } from "../transport/tls/node_tls.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import type { Comm } from "./comm.ts";
import { connect, type ConnectOptions } from "./connect.ts";
import { AddressError, CommAuthError, CommClosed, CommTimeoutError } from "./errors.ts";
import { DEFAULT_CONNECTION_LIMITS } from "./limits/limits.ts";
import { listen } from "./listen.ts";
import { messageLimitsFor } from "./message_limits.ts";
import { acceptAll } from "../transport/tcp.ts";
import { parseAddress } from "./address.ts";

/** Retries without delay, and never times out an attempt. */
const shortTimeouts = {
  clock: { ...systemClock, now: () => 0, sleep: () => Promise.resolve(), timer: () => () => {} },
} satisfies ConnectOptions;

const bytes = (...values: number[]) => new Uint8Array(values);

Deno.test("listen survives peers that send garbage, and serves the next one", async () => {
  await using watch = await recordingListener("tcp");
  const clientHello = bytes(0x16, 3, 1, 0, 0xf4, 1, 0, 0, 0xf0, 3, 3);
  const http = new TextEncoder().encode("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  const tooMany = new Uint8Array(16).fill(0xff);
  const tooLong = bytes(16, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10);
  const notMsgpack = bytes(17, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0xc1);
  const garbage = [clientHello, http, tooMany, tooLong, notMsgpack];
  for (const [i, sent] of garbage.entries()) {
    using peer = await RawPeer.dial(watch.address);
    await peer.send(sent);
    await watch.refused(i + 1);
    await peer.read(); // the listener's handshake, if it got through
    assertEquals(await peer.read(), undefined, "the link is closed");
  }
  assert(watch.refusals[0]?.includes("speaks TLS"), watch.refusals[0]);
  for (const refusal of watch.refusals.slice(1)) {
    assert(refusal.includes("does not speak Dask's protocol"), refusal);
  }
  await watch.stillServes();
});

Deno.test("listen logs a port check on a tls port only at debug level", async () => {
  await using watch = await recordingListener("tls");
  using log = new LogWatch();
  setLogLevel("distributed", "debug");
  try {
    (await RawPeer.dial(watch.address))[Symbol.dispose]();
    const line = await log.line(/disconnected before the handshake/);
    assert(/DEBUG - tls:\/\/127\.0\.0\.1:\d+ disconnected before the handshake$/.test(line), line);
    await watch.stillServes();
    assertEquals(watch.refusals, []);
  } finally {
    setLogLevel("distributed", "info");
  }
});

/** Returns the bytes that a dialler sends to a busy peer: its ClientHello, and the alert when it cancels. */
async function abandonedDial(): Promise<readonly [hello: Uint8Array, end: Uint8Array]> {
  using busy = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { client } = await tlsSides();
  const giveUp = new AbortController();
  const failed = assertRejects(() =>
    connect(`tls://127.0.0.1:${busy.addr.port}`, { ...client, signal: giveUp.signal })
  );
  const reader = (await busy.accept()).readable.getReader();
  const { value: hello = bytes() } = await reader.read();
  giveUp.abort();
  await failed;
  const end: number[] = [];
  for (let read; !(read = await reader.read()).done;) end.push(...read.value);
  return [hello, bytes(...end)];
}

Deno.test("listen over TLS does not warn about a peer that cancelled its handshake", async () => {
  const [hello, end] = await abandonedDial();
  await using watch = await recordingListener("tls");
  const { host, port = 0 } = parseAddress(watch.address);
  using log = new LogWatch();
  setLogLevel("distributed", "debug");
  try {
    // The listener was busy until the peer had left, or its response crossed with the peer's close.
    for (const [i, isAnswered] of [false, true].entries()) {
      using peer = await Deno.connect({ hostname: host, port });
      await peer.write(isAnswered ? hello : bytes(...hello, ...end));
      if (isAnswered) {
        await peer.read(new Uint8Array(1));
        await peer.write(end);
      }
      await peer.closeWrite();
      assertMatch(await log.line(/disconnected before the handshake|Refused/, i + 1), /DEBUG/);
    }
    assertEquals(watch.refusals, []);
    await watch.stillServes();
  } finally {
    setLogLevel("distributed", "info");
  }
});

Deno.test("listen over TLS charges a cancelled handshake like a refused one", async () => {
  const [hello, end] = await abandonedDial();
  await using watch = await recordingListener("tls", { limits: { acceptsPerSecond: 1 } });
  const { host, port = 0 } = parseAddress(watch.address);
  using log = new LogWatch();
  const first = await Deno.connect({ hostname: host, port });
  await first.write(bytes(...hello, ...end));
  await first.readable.pipeTo(new WritableStream());
  using _second = await Deno.connect({ hostname: host, port });
  assertMatch(await log.line(/Rate-limiting 127\.0\.0\.1/), /accepts-per-second.* distributed\.comm\.limits/);
});

const linkLocal = Deno.networkInterfaces().find(({ address }) => address.startsWith("fe80:"));

Deno.test({
  name: "listen and connect tell a link-local address with its interface, without which nobody can dial it",
  ignore: linkLocal === undefined,
  async fn() {
    const host = `[${linkLocal?.address}%${linkLocal?.name}]`;
    const accepted = Promise.withResolvers<Comm>();
    await using listener = await listen(`tcp://${host}:0`, { onComm: accepted.resolve });
    const comm = await connect(listener.contactAddress);
    const other = await accepted.promise;
    const zones = [listener.contactAddress, comm.localAddress].map((one) => one.startsWith(`tcp://${host}:`));
    assertEquals(zones, [true, true]);
    await Promise.all([comm.close(), other.close()]);
  },
});

Deno.test({
  name: "listen and connect say what to do instead of TLS on a link-local address",
  ignore: linkLocal === undefined,
  async fn() {
    const { server, client } = await sidesOf("tls");
    const address = `tls://[${linkLocal?.address}%${linkLocal?.name}]`;
    const errors = [
      await assertRejects(() => listen(`${address}:0`, { ...server, onComm: () => {} })),
      await assertRejects(() => connect(`${address}:9`, { ...client, tries: 1 })),
    ];
    for (const error of errors) assertMatch(String(error), /link-local address.*: use another address/);
  },
});

Deno.test("listen reports an address that this machine does not have", async () => {
  for (const scheme of ["tcp", "tls"] as const) {
    const { server } = await sidesOf(scheme);
    const error = await assertRejects(() =>
      listen(`${scheme}://192.0.2.9:0`, { ...server, onComm: () => {} })
    );
    assertMatch(String(error), /"t[cl][ps]:\/\/192\.0\.2\.9:0": this machine has no address 192\.0\.2\.9\. /);
  }
});

Deno.test("listen refuses a first message that is not a handshake", async () => {
  await using watch = await recordingListener("tcp");
  for (const [i, first] of ["hello", ["list"], {}, { compression: 1, "pickle-protocol": 5 }].entries()) {
    using peer = await RawPeer.dial(watch.address);
    await peer.write(first);
    await watch.refused(i + 1);
  }
  assert(watch.refusals[2]?.includes("compression"), watch.refusals[2]);
  await watch.stillServes();
});

Deno.test("listen sends its handshake without waiting for the peer's, as in Dask", async () => {
  await using watch = await recordingListener("tcp");
  using peer = await RawPeer.dial(watch.address);
  const first = await peer.read() as Record<string, unknown>;
  const limits = messageLimitsFor(DEFAULT_CONNECTION_LIMITS, undefined, true);
  assertEquals(first, {
    compression: null,
    python: [0, 0, 0],
    "pickle-protocol": 5,
    javascript: { protocol: 1, wire: 22, version: VERSION, limits, loop: EVENT_LOOP },
  });
});

Deno.test("listen drops a peer that sends no handshake in time, and one that stops in the middle", async () => {
  const clock = new ManualClock();
  await using watch = await recordingListener("tcp", { limits: { handshakeTimeout: 50 }, clock });
  using silent = await RawPeer.dial(watch.address);
  using half = await RawPeer.dial(watch.address);
  await half.send(bytes(32, 0, 0, 0));
  for (const peer of [silent, half]) await peer.read(); // the listener's handshake
  assertEquals([...clock.timers.values()], [50, 50]);
  clock.expire();
  await watch.refused(2);
  for (const refusal of watch.refusals) {
    assert(refusal.includes("no handshake message within 0.05 s"), refusal);
  }
  assertEquals(await silent.read(), undefined);
  await watch.stillServes();
});

Deno.test("listen logs who was refused, why, and on which of several ports", async () => {
  for (const scheme of ["tcp", "tls"] as const) {
    using log = new LogWatch();
    await using watch = await recordingListener(scheme, { limits: { handshakeTimeout: 50 } });
    using peer = await RawPeer.dial(watch.address);
    await peer.send(bytes(0x16, 3, 1, 0));
    const line = await log.line(/Refused a connection from t\w+:\/\/127\.0\.0\.1:\d+ on /);
    assert(line.includes(` on ${watch.address}: `), `${line} is of ${watch.address}`);
  }
});

Deno.test("listen over TLS logs that a peer which disconnects right after TLS may have refused its certificate", async () => {
  using log = new LogWatch();
  await using watch = await recordingListener("tls");
  const { host, port = 0 } = parseAddress(watch.address);
  const { client } = await sidesOf("tls");
  const { context } = client;
  if (context === undefined) throw new Error("no certificates");
  const stream = await nodeTls.dial({ hostname: host, port, context });
  await stream.close();
  await log.line(
    / Refused a connection from .*: the peer closed the connection after the TLS handshake, before sending its first message: either it shut down, or it refuses our certificate "CN=.*"; its log has the reason$/,
  );
});

Deno.test("listen over TLS drops a silent peer in time", async () => {
  await using watch = await recordingListener("tls", { limits: { handshakeTimeout: 50 } });
  const { host, port = 0 } = parseAddress(watch.address);
  using silent = await Deno.connect({ hostname: host, port });
  await watch.refused(1);
  assertEquals(await silent.read(new Uint8Array(10)).catch(() => null), null);
});

Deno.test("listen over TLS serves others while a peer is silent", async () => {
  await using watch = await recordingListener("tls", { limits: { handshakeTimeout: 3_600_000 } });
  const { host, port = 0 } = parseAddress(watch.address);
  using _silent = await Deno.connect({ hostname: host, port });
  await watch.stillServes();
  assertEquals(watch.refusals, []);
});

Deno.test("connect without TLS to a TLS port says so", async () => {
  await using watch = await recordingListener("tls");
  const plain = watch.address.replace("tls:", "tcp:");
  const error = await assertRejects(() => connect(plain, shortTimeouts), CommAuthError);
  assert(error.message.includes(`use "tls://" at both ends`), error.message);
  await watch.refused(1);
  await watch.stillServes();
});

Deno.test("connect with TLS to a plain port says so", async () => {
  await using watch = await recordingListener("tcp");
  const { client } = await tlsSides();
  const tls = watch.address.replace("tcp:", "tls:");
  const error = await assertRejects(() => connect(tls, { ...client, ...shortTimeouts }), CommAuthError);
  assert(/plain|not speak TLS|tcp:\/\//.test(error.message), error.message);
  await watch.stillServes();
});

Deno.test("connect and listen refuse each other's certificates if the CA differs", async () => {
  await using watch = await recordingListener("tls");
  const foreign = { context: await loadTlsContext(await Security.temporary(), "client") };
  await assertRejects(() => connect(watch.address, { ...foreign, ...shortTimeouts }), CommAuthError);
  await watch.refused(1);
  await watch.stillServes();
  assertEquals(watch.comms.length, 1);
});

Deno.test("connect reports the likely causes when the listener refuses its certificate", async () => {
  const [ours, theirs] = [await Security.temporary(), await Security.temporary()];
  const context = await loadTlsContext(ours, "scheduler");
  await using watch = await recordingListener("tls", { context });
  const { tlsClientCert = "", tlsClientKey = "" } = theirs;
  const { tlsCaFile = "" } = ours;
  const foreign = { context: await loadTlsContext({ tlsCaFile, tlsClientCert, tlsClientKey }, "client") };
  const error = await assertRejects(
    () => connect(watch.address, { ...foreign, ...shortTimeouts }),
    CommAuthError,
  );
  assert(/certificate/.test(error.message), error.message);
  await watch.refused(1);
  assertEquals(watch.comms, []);
});

Deno.test("connect and listen refuse plain text where encryption is required", async () => {
  const options = { requireEncryption: true };
  await assertRejects(() => connect("tcp://127.0.0.1:1", options), SecurityError, "encryption is required");
  await assertRejects(
    () => listen("tcp://127.0.0.1:0", { ...options, onComm: () => {} }),
    SecurityError,
    `Cannot listen on "tcp://127.0.0.1:0": encryption is required`,
  );
  await assertRejects(() => connect("127.0.0.1:1", options), SecurityError, "encryption is required");
  await using listener = await listen("inproc://", { ...options, onComm: (comm) => comm.abort() });
  (await connect(listener.contactAddress, options)).abort();
});

Deno.test("connect and listen take the requirement from the certificates' context", async () => {
  const { client } = await tlsSides();
  assertEquals(client.context?.requireEncryption, true);
  await assertRejects(() => connect("tcp://127.0.0.1:1", client), SecurityError, "encryption is required");
});

Deno.test("connect and listen need certificates for tls", async () => {
  await assertRejects(() => connect("tls://127.0.0.1:1"), SecurityError, "TLS needs certificates");
  await assertRejects(
    () => listen("tls://127.0.0.1:0", { onComm: () => {} }),
    SecurityError,
    "TLS needs certificates",
  );
});

Deno.test("connect refuses foreign schemes before it dials", async () => {
  await assertRejects(() => connect("ucx://127.0.0.1:1"), AddressError, "not supported");
});

Deno.test("connect retries a closed port until its timeout", async () => {
  const free = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = free.addr;
  free.close();
  let now = 0;
  const clock: Clock = {
    ...systemClock,
    now: () => now,
    sleep: (milliseconds) => Promise.resolve(void (now += milliseconds)),
    timer: () => () => {},
  };
  const error = await assertRejects(
    () => connect(`tcp://127.0.0.1:${port}`, { timeout: "1s", clock, random: () => 0.9 }),
    CommTimeoutError,
    "after 1 s",
  );
  assert(/refused/i.test(error.message), error.message);
});

Deno.test("connect times out on a peer that never sends anything", async () => {
  const silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const accepted: Deno.Conn[] = [];
  const loop = acceptAll(() => silent.accept(), (conn) => accepted.push(conn), () => {});
  const error = await assertRejects(
    () => connect(`tcp://127.0.0.1:${silent.addr.port}`, { timeout: 100 }),
    CommTimeoutError,
  );
  assert(error.message.includes("accepted the connection, but sent nothing within"), error.message);
  assert(error.message.includes("MTU"), error.message);
  loop.abort();
  silent.close();
  await loop.finished;
  for (const conn of accepted) conn.close();
});

Deno.test("connect rejects with the reason of its signal, before and while it dials", async () => {
  const silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const reason = new Error("no longer wanted");
  const controller = new AbortController();
  const accepting = silent.accept().then((conn) => {
    controller.abort(reason);
    return conn;
  });
  const address = `tcp://127.0.0.1:${silent.addr.port}`;
  await assertRejects(() => connect(address, { signal: controller.signal }), Error, "no longer wanted");
  (await accepting).close();
  await assertRejects(() => connect(address, { signal: controller.signal }), Error, "no longer wanted");
  silent.close();
});

Deno.test("connect's signal does not close an established connection", async () => {
  await using watch = await recordingListener("tcp");
  const controller = new AbortController();
  const comm = await connect(watch.address, { signal: controller.signal });
  controller.abort();
  await comm.write("still here");
  assertEquals(await watch.comms[0]?.read(), "still here");
  comm.abort();
});

Deno.test("connect to an inproc address where nobody listens fails at once", async () => {
  await assertRejects(() => connect("inproc://127.0.0.1/0/0"), CommClosed, "nothing listens there");
});

Deno.test("a truncated message and a dying peer are distinguished from a graceful close", async () => {
  await using watch = await recordingListener("tcp");
  const wire = bytes(20, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0xa3, 0x61);
  const half = await RawPeer.greet(watch.address);
  await half.send(wire);
  half.close();
  await assertRejects(
    () => watch.comms[0]?.read() ?? Promise.resolve(),
    CommClosed,
    "in the middle of a message",
  );
  const whole = await RawPeer.greet(watch.address);
  whole.close();
  const error = await assertRejects(() => watch.comms[1]?.read() ?? Promise.resolve(), CommClosed);
  assert(!error.message.includes("middle"), error.message);
});

Deno.test("a truncated message is distinguished from a graceful close over TLS, too", async () => {
  await using watch = await recordingListener("tls");
  const { client } = await tlsSides();
  const { host, port = 0 } = parseAddress(watch.address);
  assert(client.context !== undefined);
  const stream = await nodeTls.dial({ hostname: host, port, context: client.context });
  await stream.write(encodeFrames(encodeMessage(PYTHON_HANDSHAKE)));
  while (watch.comms.length === 0) await stream.read();
  await stream.write([bytes(20, 0, 0, 0, 0, 0, 0, 0, 1)]);
  const reading = assertRejects(
    () => watch.comms[0]?.read() ?? Promise.resolve(),
    CommClosed,
    "in the middle",
  );
  await Promise.all([stream.close(), reading]);
});

Deno.test("deep nesting is refused message by message", async () => {
  await using watch = await recordingListener("tcp");
  using peer = await RawPeer.greet(watch.address);
  const deep = new Uint8Array(24 + 100_001).fill(0x91, 24);
  new DataView(deep.buffer).setBigUint64(0, 100_017n, true);
  new DataView(deep.buffer).setBigUint64(8, 1n, true);
  new DataView(deep.buffer).setBigUint64(16, 100_001n, true);
  deep[deep.length - 1] = 0xc0;
  await peer.send(deep);
  await assertRejects(() => watch.comms[0]?.read() ?? Promise.resolve(), MsgpackError, "deep");
  await peer.write("next");
  assertEquals(await watch.comms[0]?.read(), "next");
});

Deno.test("a comm that is aborted while it yields to the event loop returns no message", async () => {
  await using watch = await recordingListener("tcp");
  using peer = await RawPeer.greet(watch.address);
  await watch.stillServes(); // by then the handshake is complete
  const both = ["first", "second"].flatMap((message) =>
    encodeFrames(encodeMessage(message, { compression: null }))
  );
  // Abort immediately, while the second message is already buffered.
  await peer.send(new Uint8Array(await new Blob(both as BlobPart[]).arrayBuffer()));
  const comm = watch.comms[0] as Comm;
  assertEquals(await comm.read(), "first");
  while (pauseIfBusy("begin") === undefined);
  const reading = comm.read();
  comm.abort();
  await assertRejects(() => reading, CommClosed, "aborted by this side");
});

Deno.test("listen enforces the given limits on peers", async () => {
  await using watch = await recordingListener("tcp", {
    limits: { messageDepth: 16, messageFrames: 20, messageBytes: 70_000, messageValues: 1000 },
  });
  const nested = (depth: number): unknown => depth === 0 ? 1 : [nested(depth - 1)];
  using deep = await RawPeer.greet(watch.address);
  await deep.write(nested(17));
  await assertRejects(() => watch.comms[0]?.read() ?? Promise.resolve(), MsgpackError, "deeper than 16");
  await deep.write(nested(16));
  assertEquals(await watch.comms[0]?.read(), nested(16));
  // Each value takes one byte on the wire, and about 50 bytes in memory.
  await deep.write([Array(400).fill({}), Array(599).fill(null)]);
  await assertRejects(
    () => watch.comms[0]?.read() ?? Promise.resolve(),
    MsgpackError,
    "more than 1000 values",
  );
  await deep.write([Array(400).fill({}), Array(598).fill(null)]);
  assertEquals((await watch.comms[0]?.read() as unknown[]).length, 2);

  const payloads = (count: number) => Array.from({ length: count }, () => new Serialized({}, []));
  using many = await RawPeer.greet(watch.address);
  await many.write(payloads(19));
  assertEquals((await watch.comms[1]?.read() as unknown[]).length, 19);
  await many.write(payloads(20));
  await assertRejects(
    () => watch.comms[1]?.read() ?? Promise.resolve(),
    CommClosed,
    "at most 20 are allowed",
  );

  using large = await RawPeer.greet(watch.address);
  await large.write("x".repeat(70_000));
  await assertRejects(
    () => watch.comms[2]?.read() ?? Promise.resolve(),
    CommClosed,
    "at most 70000 are allowed",
  );
  await watch.stillServes();
});

Deno.test("listen over TLS rejects a host that opens too many connections, and counts the rejections", async () => {
  const { server } = await tlsSides();
  const { context } = server;
  await using watch = await recordingListener("tls", { limits: { handshakesPerHost: 2 } });
  const { host, port = 0 } = parseAddress(watch.address);
  const open = () => Deno.connect({ hostname: host, port });
  using _first = await open();
  using _second = await open();
  const before = context?.refusals.keptOut ?? 0;
  using third = await open();
  assertEquals(await third.read(new Uint8Array(10)).catch(() => null), null);
  assertEquals([context?.refusals.keptOut, watch.refusals], [before + 1, []]);
});

Deno.test("a burst of dials that a TLS listener rate-limits all succeed eventually", async () => {
  const { client } = await tlsSides();
  await using watch = await recordingListener("tls", { limits: { handshakesPerHost: 1 } });
  const { host, port = 0 } = parseAddress(watch.address);
  const first = await Deno.connect({ hostname: host, port });
  const herd = 12;
  let pauses = 0;
  const sleep = () => {
    if (++pauses === herd * 5) first.close();
    return Promise.resolve();
  };
  const clock = { ...shortTimeouts.clock, sleep };
  const comms = await Promise.all(
    Array.from({ length: herd }, () => connect(watch.address, { ...client, clock })),
  );
  for (const comm of comms) comm.abort();
  assert(pauses >= herd * 5);
});

Deno.test("Listener closes once, keeps accepted comms, and drops handshakes that wait", async () => {
  const watch = await recordingListener("tcp");
  const comm = await connect(watch.address);
  using waiting = await RawPeer.dial(watch.address);
  await waiting.read();
  await watch.listener.close();
  await watch.listener.close();
  assertEquals(await waiting.read(), undefined);
  await comm.write("alive");
  assertEquals(await watch.comms[0]?.read(), "alive");
  comm.abort();
  assertEquals(watch.refusals, []);
  await watch[Symbol.asyncDispose]();
});

Deno.test("listen ends with its signal", async () => {
  const controller = new AbortController();
  const listener = await listen("tcp://127.0.0.1:0", { signal: controller.signal, onComm: () => {} });
  controller.abort();
  await listener.close();
  const { port = 0 } = parseAddress(listener.listenAddress);
  await assertRejects(() => Deno.connect({ hostname: "127.0.0.1", port }));
  await assertRejects(() => listen("tcp://127.0.0.1:0", { signal: controller.signal, onComm: () => {} }));
});

Deno.test("listen reports concrete contact addresses for wildcards", async () => {
  await using listener = await listen("tcp://0.0.0.0:0", { contactHost: "10.0.0.9", onComm: () => {} });
  const { port } = parseAddress(listener.listenAddress);
  assertEquals(listener.listenAddress, `tcp://0.0.0.0:${port}` as never);
  assertEquals(listener.contactAddress, `tcp://10.0.0.9:${port}` as never);
});

for (const scheme of ["tcp", "tls"] as const) {
  Deno.test(`listen over ${scheme} distinguishes a port in use from an unavailable address`, async () => {
    const { server } = await sidesOf(scheme);
    const options = { ...server, onComm: () => {} };
    await using first = await listen(SCHEMES[scheme], options);
    const taken = first.listenAddress;
    await assertRejects(() => listen(taken, options), Deno.errors.AddrInUse, `Cannot listen on "${taken}"`);
    const elsewhere = `${scheme}://192.0.2.1:0`;
    await assertRejects(() => listen(elsewhere, options), AddressError, `Cannot listen on "${elsewhere}"`);
  });
}

Deno.test("an onComm callback that throws aborts the comm, not the listener", async () => {
  let first = true;
  const taken = Promise.withResolvers<Comm>();
  await using listener = await listen("tcp://127.0.0.1:0", {
    onComm: (comm) => {
      if (!first) return taken.resolve(comm);
      first = false;
      throw new Error("not this one");
    },
  });
  const dropped = await connect(listener.contactAddress);
  await assertRejects(() => dropped.read(), CommClosed);
  const kept = await connect(listener.contactAddress);
  await kept.write(1);
  const comm = await taken.promise;
  assertEquals(await comm.read(), 1);
  kept.abort();
  comm.abort();
});

Deno.test("acceptAll goes on after errors such as too many open files, with longer pauses", async () => {
  const outcomes: (Error | string)[] = [
    new Error("EMFILE"),
    new Error("EMFILE"),
    "peer",
    new Error("EMFILE"),
    "next",
  ];
  const accepted: string[] = [];
  const errors: unknown[] = [];
  const done = Promise.withResolvers<void>();
  const accept = (): Promise<string> => {
    const outcome = outcomes.shift();
    if (outcome === undefined) {
      done.resolve();
      return Promise.withResolvers<string>().promise;
    }
    return typeof outcome === "string" ? Promise.resolve(outcome) : Promise.reject(outcome);
  };
  const loop = acceptAll(accept, (peer) => accepted.push(peer), (error) => errors.push(error), [1, 4]);
  await done.promise;
  assertEquals(accepted, ["peer", "next"]);
  assertEquals(errors.length, 3);
  loop.abort();
});
