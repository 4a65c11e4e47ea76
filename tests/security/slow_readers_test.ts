/** Peers with a good certificate that don't read, or not quickly; real processes. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { CancelledError } from "../../mod.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { PYTHON_HANDSHAKE, RawPeer } from "../support/peers/raw_peer.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import type { TestProcess } from "../support/processes.ts";

const MIB = 2 ** 20;

async function dial(cluster: ProcessCluster): Promise<Comm> {
  return await connect(cluster.address, await loadCommOptions(cluster.certificates.security, "client"));
}

/** A comm that is a client's stream from here on, of which nothing was read yet. */
async function register(cluster: ProcessCluster, client: string): Promise<Comm> {
  const comm = await dial(cluster);
  await comm.write({ op: "register-client", client, reply: false, versions: {} });
  return comm;
}

/** Bytes of memory that a process ever took; nothing where the system does not tell. */
function peakBytes(process: TestProcess): number | undefined {
  if (Deno.build.os !== "linux") return undefined;
  const [, kib] = /VmHWM:\s+(\d+) kB/.exec(Deno.readTextFileSync(`/proc/${process.pid}/status`)) ?? [];
  return Number(kib) * 1024;
}

/** Asks again and again what became of a key, until the link ends. Returns how often. */
async function askOn(comm: Comm, key: Key): Promise<number> {
  const batch = Array.from({ length: 1000 }, () => ({ op: "report-key", key }));
  let asked = 0;
  try {
    for (;; asked += batch.length) await comm.write(batch);
  } catch {
    return asked;
  }
}

Deno.test("a client that never reads is disconnected, uses little memory, and does not affect other clients", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {queued-bytes: 16MiB}}}",
  });
  const { client, scheduler } = cluster;
  const done = client.submit((x: number) => x + 1, 1);
  await done.result();
  const before = peakBytes(scheduler) ?? 0;
  await using hostile = await register(cluster, "hostile");
  const asking = askOn(hostile, done.key);
  const dropped = scheduler.line(
    /Stream to "tls:\S+ dropped: the peer is not reading fast enough, and (\d+) bytes are queued/,
    {
      stream: "stderr",
    },
  );
  let isOver = false;
  dropped.then(() => isOver = true, () => isOver = true);
  let rounds = 0;
  do {
    assertEquals(await client.submit((x: number) => x + 1, ++rounds).result({ timeout: "60s" }), rounds + 1);
  } while (!isOver);
  const [, bytes] = await dropped;
  assert(Number(bytes) < 17 * MIB, bytes);
  const asked = await asking;
  assert(asked > 50_000, `${asked} questions`);
  assertEquals(hostile.closed, true);
  const grown = (peakBytes(scheduler) ?? 0) - before;
  assert(grown < 150 * MIB, `${grown / MIB} MiB more`);
  await scheduler.line(/Remove client hostile/, { stream: "stderr" });
});

Deno.test("many clients from one host that never read are disconnected before they use much memory in total", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {queued-bytes-per-host: 16MiB}}}",
  });
  const { client, scheduler } = cluster;
  const done = client.submit((x: number) => x + 1, 1);
  await done.result();
  const before = peakBytes(scheduler) ?? 0;
  const links = await Promise.all(Array.from({ length: 8 }, (_, i) => register(cluster, `hostile-${i}`)));
  await using stack = new AsyncDisposableStack();
  for (const link of links) stack.use(link);
  const asking = links.map((link) => askOn(link, done.key));
  const first = await Promise.race(asking);
  await scheduler.line(
    /peers on 127\.0\.0\.1 are not reading fast enough, and \d+ bytes are queued for them/,
  );
  assert(first > 10_000, `${first} questions`);
  assertEquals(await client.submit((x: number) => x + 1, 41).result({ timeout: "60s" }), 42);
  await Promise.all(asking);
  const grown = (peakBytes(scheduler) ?? 0) - before;
  assert(grown < 400 * MIB, `${grown / MIB} MiB more`); // it was 1.6 GB for one of them
});

Deno.test("small results are not pushed to a client that falls behind, and it can fetch them later", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {queued-bytes: 64MiB}}}",
  });
  const { client } = cluster;
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const inc = (x: number) => x + 1;
  const known = client.with({ key: "k".repeat(1000) }).submit(inc, 1);
  await known.result();
  const gate = client.submit(async (port: number) => {
    using conn = await Deno.connect({ hostname: "127.0.0.1", port });
    return await conn.read(new Uint8Array(1)) ?? 5;
  }, listener.addr.port);
  const marker = client.submit(inc, gate);
  const held = await listener.accept();
  await using slow = await register(cluster, "slow");
  const keys = [gate.key];
  const filler = Array.from({ length: 1000 }, () => ({ op: "report-key", key: known.key }));
  await slow.write([{ op: "client-desires-keys", keys }]);
  // Answers of some 60 MiB: sockets take up to 36 MiB of them, and a quarter of the limit is much.
  for (let i = 0; i < 55; i++) await slow.write(filler);
  await slow.write([{ op: "cancel-keys", keys: [marker.key], force: true, reason: "heard all", msg: null }]);
  await assertRejects(() => marker.result({ timeout: "60s" }), CancelledError, "heard all");
  held.close();
  assertEquals(await gate.result({ timeout: "60s" }), 5);
  const reports: Record<string, unknown>[] = [];
  while (!reports.some(({ op, key }) => op === "key-in-memory" && key === gate.key)) {
    reports.push(...await slow.read() as Record<string, unknown>[]);
  }
  const [report] = reports.filter(({ key }) => key === gate.key);
  assertEquals([report?.["op"], report?.["result"]], ["key-in-memory", undefined]);
  await using other = await dial(cluster);
  const { data } = await call(other, SCHEDULER_OPERATIONS.gather, { keys }) as {
    data: Record<string, unknown>;
  };
  assertEquals(Object.keys(data), keys);
});

Deno.test("a peer that reads none of a reply is disconnected after stall-timeout", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {stall-timeout: 400ms}}}",
  });
  const { client, scheduler } = cluster;
  const big = client.submit((bytes: number) => new Uint8Array(bytes), 64 * MIB);
  await client.submit((value: Uint8Array) => value.length, big).result();
  await using hostile = await dial(cluster);
  await hostile.write({ op: "gather", keys: [big.key] });
  await scheduler.line(
    /Scheduler dropped the connection from tls:\S+ \d+ bytes are queued, and it read nothing for 0\.4 s/,
    { stream: "stderr" },
  );
  assertEquals(await client.submit((x: number) => x + 1, 41).result(), 42);
});

Deno.test("a client whose messages are too large is disconnected, and the log names the exceeded limit", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {message-values: 100000, message-bytes: 1MiB}}}",
  });
  const { context } = await loadCommOptions(cluster.certificates.security, "client");
  const registerRaw = async (client: string) => {
    const peer = await RawPeer.greet(cluster.address, PYTHON_HANDSHAKE, context);
    await peer.write({ op: "register-client", client, reply: false, versions: {} });
    await peer.read();
    return peer;
  };
  using wordy = await registerRaw("wordy");
  await wordy.write([{ op: "client-desires-keys", keys: Array(100_000).fill("x") }]);
  await cluster.scheduler.line(
    /Dropped client wordy: Cannot decode: the message has more than 100000 values \(limits are set in distributed\.comm\.limits\)/,
  );
  using large = await registerRaw("large");
  await large.write([{ op: "client-desires-keys", keys: ["x".repeat(2 * MIB)] }]).catch(() => {});
  await cluster.scheduler.line(
    /Dropped client large: Cannot read a message of \d+ bytes or more: at most 1048576 /,
  );
  assertEquals(await cluster.client.submit((x: number) => x + 1, 41).result(), 42);
});

Deno.test("a client that reads gets large results through the scheduler, however low the queue limit", async () => {
  await using cluster = await ProcessCluster.start(1, {
    settings: "{comm: {limits: {queued-bytes: 64KiB, queued-bytes-per-host: 64KiB}}}",
  });
  const big = cluster.client.submit((bytes: number) => new Uint8Array(bytes), 64 * MIB);
  await cluster.client.submit((value: Uint8Array) => value.length, big).result();
  await using reader = await dial(cluster);
  const reply = await call(reader, SCHEDULER_OPERATIONS.gather, { keys: [big.key] }) as { data: unknown };
  const value = (reply.data as Record<string, unknown>)[big.key];
  assert(value instanceof Serialized && value.nbytes === 64 * MIB);
  const who: Address[] = Object.values(await cluster.client.whoHas([big])).flat();
  assertEquals(who.length, 1);
});
