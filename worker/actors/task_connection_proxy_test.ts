import { assertEquals, assertRejects } from "@std/assert";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { Config } from "../../runtime/config/config.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { HangingFile } from "../../tests/support/files/hanging_file.ts";
import { tlsSides } from "../../tests/support/network/comm_pair.ts";
import { TestCa } from "../../tests/support/pki/pki.ts";
import { RuledPki } from "../../tests/support/pki/authorization_rules.ts";
import type { ProxyMessage } from "../executor/connection_proxy.ts";
import { ProxiedConnections } from "../executor/guest/proxied_connections.ts";
import { loadConfig } from "../../runtime/config/load.ts";
import { type Permissions, permissionsFrom } from "../../protocol/messages/types/permissions.ts";
import { TaskCredentials } from "./task_credentials.ts";
import { rulesOfTasks, TaskConnectionProxy } from "./task_connection_proxy.ts";

/** A task's side and the worker's side of the proxy, joined by an asynchronous, ordered channel. */
function joined(
  permissions?: Permissions,
  options: CommOptions = {},
): { readonly connections: ProxiedConnections; readonly server: TaskConnectionProxy } {
  const soon = (take: (message: ProxyMessage) => void) => (message: ProxyMessage) => {
    const moved = structuredClone(message, { transfer: message.kind === "bytes" ? [message.bytes] : [] });
    queueMicrotask(() => take(moved));
  };
  const server = new TaskConnectionProxy(
    () => Promise.resolve(options),
    soon((message) => connections.handle(message)),
    rulesOfTasks(permissions && { permissions, isChosen: false }),
  );
  const connections = new ProxiedConnections(soon((message) => server.handle(message)));
  return { connections, server };
}

/** Listens, and serves one connection. */
function listen(serve: (conn: Deno.Conn) => Promise<void>): AsyncDisposable & { readonly address: string } {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const served = listener.accept().then(async (conn) => {
    await serve(conn);
    conn.close();
  });
  const dispose = async () => {
    await served;
    listener.close();
  };
  return { address: `tcp://127.0.0.1:${listener.addr.port}`, [Symbol.asyncDispose]: dispose };
}

Deno.test("ProxiedConnections carries bytes both ways in order, and sees the peer close", async () => {
  await using echo = listen(async (conn) => {
    const buffer = new Uint8Array(65_536);
    for (let left = 3_000_000; left > 0;) {
      const count = await conn.read(buffer) ?? 0;
      left -= count;
      for (let at = 0; at < count;) at += await conn.write(buffer.subarray(at, count));
    }
  });
  const { connections } = joined();
  const connection = await connections.open(echo.address, "worker");
  const sent = Uint8Array.from({ length: 1_000_000 }, (_, i) => i % 251);
  const written = Promise.all([
    connection.write([sent]),
    connection.write([sent.subarray(0, 7), sent.subarray(7)]),
    connection.write([sent]),
  ]);
  let sum = 0;
  let count = 0;
  for (let chunk = await connection.read(); chunk !== null; chunk = await connection.read()) {
    for (const byte of chunk) if (byte === (count++ % 1_000_000) % 251) sum++;
  }
  await written;
  assertEquals([count, sum, connection.sentBytes], [3_000_000, 3_000_000, 3_000_000]);
  await connection.close();
});

/** Waits for the end of a connection. */
async function untilGone(conn: Deno.Conn): Promise<void> {
  while (await conn.read(new Uint8Array(8)).catch(() => null) !== null);
}

/** A task's connection, for which the test plays the worker. */
async function played() {
  const posted: ProxyMessage["kind"][] = [];
  const connections = new ProxiedConnections(({ kind }) => posted.push(kind));
  const opening = connections.open("tcp://peer:1", "worker");
  const place = { hostname: "peer", port: 1 };
  connections.handle({ kind: "opened", id: 1, local: place, remote: place });
  return { connections, posted, connection: await opening };
}

Deno.test("ProxiedConnections batches acknowledgements of small chunks, and reads all data before an error", async () => {
  const { connections, posted, connection } = await played();
  for (let i = 0; i < 16; i++) connections.handle({ kind: "bytes", id: 1, bytes: Uint8Array.of(i).buffer });
  connections.handle({ kind: "end", id: 1, error: "reset" });
  for (let i = 0; i < 16; i++) assertEquals(await connection.read(), Uint8Array.of(i));
  await assertRejects(() => connection.read(), Error, "reset");
  assertEquals(posted, ["open", "taken"]);
});

Deno.test("ProxiedConnections waits for an acknowledgement after many chunks or many bytes", async () => {
  for (const [bytes, ahead] of [[1, 15], [20_000, 1]] as const) {
    const { connections, connection } = await played();
    const writes = Array.from({ length: ahead + 1 }, () => connection.write([new Uint8Array(bytes)]));
    connections.handle({ kind: "end", id: 1, error: "reset" });
    assertEquals((await Promise.allSettled(writes)).findIndex(({ status }) => status === "rejected"), ahead);
  }
});

Deno.test("TaskConnectionProxy sends bytes that arrive in the same event-loop turn as the close", async () => {
  const got = new Uint8Array(1);
  {
    await using peer = listen(async (conn) => void await conn.read(got));
    const { connections, server } = joined();
    await connections.open(peer.address, "worker");
    server.handle({ kind: "bytes", id: 1, bytes: Uint8Array.of(7).buffer });
    server.handle({ kind: "end", id: 1, error: null });
  }
  assertEquals(got, Uint8Array.of(7));
});

Deno.test("ProxiedConnections reports why a connection failed", async () => {
  const { connections } = joined();
  await assertRejects(
    () => connections.open("tls://127.0.0.1:1", "scheduler"),
    Error,
    "TLS needs certificates",
  );
  await assertRejects(() => connections.open("inproc://127.0.0.1/1/2", "scheduler"), Error, "use tls://");
});

Deno.test("ProxiedConnections probes a host without TLS, which would look like a rejected handshake", async () => {
  const { connections } = joined(undefined, (await tlsSides()).client);
  let received: number | null | undefined;
  {
    await using peer = listen(async (conn) => void (received = await conn.read(new Uint8Array(1))));
    (await connections.open(peer.address.replace("tcp:", "tls:"), "machine")).abort();
  }
  assertEquals(received, null);
});

Deno.test("A task's connections close on request, and with its thread", async () => {
  const { connections, server } = joined();
  await using first = listen(untilGone);
  const connection = await connections.open(first.address, "scheduler");
  const reading = assertRejects(() => connection.read(), Error, "closed locally");
  connection.abort();
  await reading;
  await assertRejects(() => connection.write([new Uint8Array(1)]), Error, "closed locally");
  await using second = listen(untilGone);
  await connections.open(second.address, "scheduler");
  server.close(); // the test hangs unless the peers see the close
});

Deno.test("A task's connections are limited by its net permission", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const place = `127.0.0.1:${listener.addr.port}`;
  for (const permissions of ["none", "read,run", "net=example.com", `net=${place}0`]) {
    const { connections } = joined(permissionsFrom(permissions));
    const refused = () => connections.open(`tcp://${place}`, "worker");
    await assertRejects(refused, Error, `Requires net access to "${place}"`, permissions);
  }
  const { connections } = joined(permissionsFrom(`net=${place}`));
  (await connections.open(`tcp://${place}`, "worker")).abort();
});

Deno.test("Connections that a task opens twice under one ID are all closed", async () => {
  const answers: ProxyMessage[] = [];
  const server = new TaskConnectionProxy(() => Promise.resolve({}), (message) => void answers.push(message));
  await using first = listen(untilGone);
  await using second = listen(untilGone);
  for (const { address } of [first, second]) {
    server.handle({ kind: "open", id: 1, address, expect: "worker" });
    const count = answers.length;
    while (answers.length === count) await new Promise((resolve) => setTimeout(resolve, 1));
  }
  server.close(); // the test hangs unless the peers see the close
});

Deno.test("TaskCredentials presents the latest client certificate, and never one with the worker role", async () => {
  const pki = await RuledPki.make();
  const config = new Config();
  const { tlsClientCert: _, tlsClientKey: __, ...own } = await pki.security("workers");
  const ownOptions = await loadCommOptions(own, "worker", config);
  await using without = new TaskCredentials(own, config, ownOptions);
  await assertRejects(() => without.options(), SecurityError, "is a worker");
  const record = async (name: string) => {
    const { cert, key } = await pki.pair("users", name);
    return { ...own, tlsClientCert: cert, tlsClientKey: key };
  };
  await using connections = new TaskCredentials(await record("ann"), config, ownOptions);
  const shown = async () => (await connections.options()).context?.certificate.subject.at(-1)?.[1];
  assertEquals(await shown(), "ann");
  await connections.reload(await record("bob"));
  assertEquals(await shown(), "bob");
});

Deno.test("TaskCredentials takes a certificate that was added to a file of the worker's configuration", async () => {
  const pki = await RuledPki.make();
  const file = await Deno.makeTempFile({ suffix: ".json" });
  await using _file = { [Symbol.asyncDispose]: () => Deno.remove(file) };
  await Deno.writeTextFile(file, "{}");
  const config = loadConfig({ path: file, env: {} });
  const { tlsClientCert: _, tlsClientKey: __, ...own } = await pki.security("workers");
  const ownOptions = await loadCommOptions(own, "worker", config);
  await using connections = new TaskCredentials(own, config, ownOptions);
  await assertRejects(() => connections.options(), SecurityError, "is a worker");
  const { cert, key } = await pki.pair("users");
  await Deno.writeTextFile(
    file,
    JSON.stringify({ distributed: { comm: { tls: { client: { cert, key } } } } }),
  );
  await ownOptions.context?.reload(); // as the worker does when it sees the change
  assertEquals((await connections.options()).context?.role, "client");
});

Deno.test({
  name: "TaskCredentials closes although the first read of its certificate hangs",
  ignore: Deno.build.os === "windows",
}, async () => {
  const ca = await TestCa.make();
  const { cert, key } = await ca.issue("one");
  await using file = new HangingFile(cert + key);
  const own = { tlsCaFile: ca.pem, tlsWorkerCert: cert + key };
  const config = new Config();
  const ownOptions = await loadCommOptions(own, "worker", config);
  const connections = new TaskCredentials({ ...own, tlsClientCert: file.path }, config, ownOptions);
  // No timer that watches the file may be left.
  await file.hang(() => connections.options(), () => connections[Symbol.asyncDispose]());
});
