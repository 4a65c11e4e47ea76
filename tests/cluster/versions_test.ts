/** Roles of other versions either work, or get an error that says why not. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { handshakeInfo } from "../../comm/core/handshake.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { listen } from "../../comm/core/listen.ts";
import { MINOR_RELEASE, VERSION } from "../../internal/versions.ts";
import { Client, CommClosed, Scheduler, Worker } from "../../mod.ts";
import { RawPeer } from "../support/peers/raw_peer.ts";
import { registration } from "../support/peers/registration.ts";

const LOCAL = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

function packages(distributed: string): { host: object; packages: object } {
  return { host: {}, packages: { dask: distributed, distributed } };
}

/** Asks on a link of its own, and returns the answer. */
async function ask(address: string, request: object, handshake?: unknown): Promise<unknown> {
  using peer = await RawPeer.greet(address, handshake);
  await peer.write(request);
  return await peer.read();
}

function registerClient(versions: object): object {
  return { op: "register-client", client: "c", versions, reply: false };
}

Deno.test("Scheduler tells clients and workers of an old Dask which version they need", async () => {
  await using scheduler = await Scheduler.start(LOCAL);
  const { address } = scheduler;
  const refusal =
    "distributed 2022.12.1 is too old for this scheduler, which needs 2025.4.0 or later. Upgrade it with: " +
    'pip install --upgrade "dask[distributed]"';
  const versions = packages("2022.12.1");
  assertEquals(await ask(address, registerClient(versions)), [{ op: "stream-start", error: refusal }]);
  const answer = await ask(address, { ...registration("tcp://127.0.0.1:9", "old"), versions });
  assertEquals({ ...answer as object, time: 0 }, { status: "error", message: refusal, time: 0 });
});

Deno.test("Scheduler warns Python clients and workers whose versions differ, as Dask's scheduler does", async () => {
  await using scheduler = await Scheduler.start(LOCAL);
  const { address } = scheduler;
  await using stack = new AsyncDisposableStack();
  const register = async (name: string, version: string): Promise<unknown> => {
    const onComm = (comm: Comm) => void stack.use(comm);
    const listener = stack.use(await listen("tcp://127.0.0.1:0", { onComm, handshake: PYTHON }));
    const peer = stack.use(await RawPeer.greet(address));
    const versions = packages(version);
    const server_id = `Worker-${name}`;
    await peer.write({ ...registration(listener.contactAddress, name), versions, server_id });
    return (await peer.read() as { readonly warning?: unknown }).warning;
  };
  assertEquals(await register("a", "2026.8.0"), "");
  assertMatch(
    String(await register("b", "2025.4.1")),
    /\| distributed \| 2025\.4\.1 \| 202.*\{'2025\.4\.1', '2026\.8\.0'\} \|/,
  );
  const [same] = await ask(address, registerClient(packages("2026.8.0"))) as [{ warning: string }];
  assertMatch(
    same.warning,
    /^Mismatched versions found\n\n\+-+\+-+\+-+\+-+\+\n\| Package +\| Client +\| Scheduler \|/,
  );
  await using client = await Client.connect(address); // has no packages of Python
  assertEquals(client.id.startsWith("Client-"), true);
});

/** Python's handshake, as an override of ours. */
const PYTHON = { python: [3, 12, 1], javascript: undefined } as never;

/** The `javascript` field of the handshakes of other releases, by the name that errors give the release. */
const OTHER_RELEASES = {
  "99.0.0": { protocol: 1, version: "99.0.0" },
  "0.2 or earlier": { protocol: 1 },
} as const;

for (const [release, javascript] of Object.entries(OTHER_RELEASES)) {
  const why =
    `the other end runs @dask/distributed ${release}, and this end runs ${VERSION}. The scheduler, ` +
    "workers and clients of a cluster need the same minor release: upgrade the older end";

  Deno.test(`Scheduler and Worker refuse a peer of ${release}, and name both versions`, async () => {
    await using scheduler = await Scheduler.start(LOCAL);
    await using worker = await Worker.start(scheduler.address, { nthreads: 1 });
    const hello = { ...handshakeInfo("tcp://a", "tcp://b", null), javascript };
    const client = await ask(scheduler.address, registerClient({}), hello);
    assertEquals(client, [{ op: "stream-start", error: `The scheduler refuses "register-client": ${why}` }]);
    const other = await ask(scheduler.address, registration("tcp://127.0.0.1:9", "other"), hello);
    const message = `The scheduler refuses "register-worker": ${why}`;
    assertEquals({ ...other as object, time: 0 }, { status: "error", message, time: 0 });
    const request = { op: "get_data", keys: ["x"], who: null };
    const data = await ask(worker.address, request, hello) as { exception_text: string };
    assertMatch(data.exception_text, /^PermissionError.*need the same minor release/);
  });

  Deno.test(`Client and Worker refuse a scheduler of ${release}, and name both versions`, async () => {
    await using stack = new AsyncDisposableStack();
    const onComm = (comm: Comm) => void stack.use(comm);
    const other = stack.use(await listen("tcp://127.0.0.1:0", { onComm, handshake: { javascript } }));
    const address = other.contactAddress;
    await assertRejects(() => Client.connect(address, { timeout: "20s" }), CommClosed, why);
    await assertRejects(() => Worker.start(address, { nthreads: 1, deathTimeout: 20_000 }), CommClosed, why);
  });
}

Deno.test("Scheduler accepts a client of another patch release", async () => {
  await using scheduler = await Scheduler.start(LOCAL);
  const javascript = { protocol: 1, version: `${MINOR_RELEASE}.99` };
  const hello = { ...handshakeInfo("tcp://a", "tcp://b", null), javascript };
  const [start] = await ask(scheduler.address, registerClient({}), hello) as [
    { id?: string; error?: string },
  ];
  assertEquals([start.id, start.error], [scheduler.identity().id, ""]);
});
