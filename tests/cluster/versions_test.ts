/** Roles of other versions either work, or get an error that says why not. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { handshakeInfo, WIRE_VERSION } from "../../comm/core/handshake.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { listen } from "../../comm/core/listen.ts";
import { Client, CommClosed, Scheduler, Worker } from "../../mod.ts";
import { RawPeer } from "../support/links.ts";
import { registration } from "../support/matrix/peer_scripts.ts";

const LOCAL = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

/** What version 0.1.0 says first. */
const FIRST_RELEASE = { ...handshakeInfo("tcp://a", "tcp://b", null), javascript: { protocol: 1 } };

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
  const answer = await ask(address, { ...registration("old", "tcp://127.0.0.1:9"), versions });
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
    await peer.write({ ...registration(name, listener.contactAddress), versions, server_id });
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

Deno.test("Scheduler and Worker refuse peers with a different wire protocol version, and name both versions", async () => {
  await using scheduler = await Scheduler.start(LOCAL);
  await using worker = await Worker.start(scheduler.address, { nthreads: 1 });
  const why =
    `the other end speaks version 1 of the wire protocol, but this end speaks version ${WIRE_VERSION}: ` +
    "run the same release of @dask/distributed at both ends";
  const client = await ask(scheduler.address, registerClient({}), FIRST_RELEASE);
  assertEquals(client, [{ op: "stream-start", error: `The scheduler refuses "register-client": ${why}` }]);
  const old = await ask(scheduler.address, registration("old", "tcp://127.0.0.1:9"), FIRST_RELEASE);
  const message = `The scheduler refuses "register-worker": ${why}`;
  assertEquals({ ...old as object, time: 0 }, { status: "error", message, time: 0 });
  const request = { op: "get_data", keys: ["x"], who: null };
  const data = await ask(worker.address, request, FIRST_RELEASE) as { exception_text: string };
  assertMatch(data.exception_text, /^PermissionError.*speaks version 1 of the wire/);
});

Deno.test("Client and Worker name both wire protocol versions if the scheduler's differs", async () => {
  const javascript = { protocol: 1, wire: WIRE_VERSION + 1 } as const;
  await using stack = new AsyncDisposableStack();
  const onComm = (comm: Comm) => void stack.use(comm);
  const other = stack.use(await listen("tcp://127.0.0.1:0", { onComm, handshake: { javascript } }));
  const address = other.contactAddress;
  const why = `speaks version ${
    WIRE_VERSION + 1
  } of the wire protocol, but this end speaks version ${WIRE_VERSION}`;
  await assertRejects(() => Client.connect(address, { timeout: "20s" }), CommClosed, why);
  await assertRejects(() => Worker.start(address, { nthreads: 1, deathTimeout: 20_000 }), CommClosed, why);
});
