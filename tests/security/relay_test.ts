/** Who may use the relay, and with which rights a relayed worker serves its callers. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { isConnectionFailure } from "../../comm/core/errors.ts";
import { handshakeInfo } from "../../comm/core/handshake.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { newRelayedAddress } from "../../comm/relay/relayed_address.ts";
import { ConnectionPool, type ConnectionPoolOptions } from "../../comm/rpc/pool.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { SharedConnections } from "../../comm/rpc/shared_connections.ts";
import { CommAuthError, CommClosed, Config, Scheduler, type Security, Worker } from "../../mod.ts";
import { RELAY_OPERATIONS } from "../../protocol/messages/requests/relay.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { decodeToken, tokenContext } from "../../security/join/token.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { LogWatch } from "../support/logs.ts";
import { reachingOnly, startDecoy } from "../support/network/relayed.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";

const config = new Config();
const pki = await RuledPki.make();
const [ofScheduler, ofWorker] = [await pki.security("schedulers"), await pki.security("workers")];
const [ECHO, RUN, TERMINATE] = [untyped("echo"), untyped("run"), untyped("terminate")];

/** Starts a scheduler with a relayed worker. `poolOf` returns the connections of a caller. */
async function start(stack: AsyncDisposableStack, security: Security = ofScheduler, limits = {}) {
  const log = stack.use(new LogWatch());
  const scheduler = stack.use(
    await Scheduler.start({ host: "127.0.0.1", port: 0, security, config, limits }),
  );
  const { options: hidden } = stack.use(await startDecoy(ofWorker));
  const add = async (more = {}) =>
    stack.use(await Worker.start(scheduler.address, { security: ofWorker, config, nthreads: 1, ...more }));
  const optionsOf = (caller: Security) => loadCommOptions(caller, "client", config);
  const poolOf = async (caller: Security, more: ConnectionPoolOptions = {}) =>
    stack.use(new ConnectionPool({ ...await optionsOf(caller), scheduler: scheduler.address, ...more }));
  const dial = async (caller: Security) =>
    stack.adopt(await connect(scheduler.address, await optionsOf(caller)), (comm) => comm.abort());
  return { log, scheduler, worker: await add(hidden), hidden, add, poolOf, dial };
}

function revoking(security: Security, { tlsClientCert = "" }: Security): Security {
  return { ...security, tlsRevoked: [fingerprint256(parseCertificate(tlsClientCert).raw)] };
}

/** Returns the comm that `pool` has used for a request to `worker`. */
async function commTo(pool: ConnectionPool, worker: Address): Promise<Comm> {
  assertEquals(await pool.call(worker, ECHO, { data: 1 }), 1);
  const comm = pool.openComms.find(({ peerAddress }) => peerAddress === worker);
  assert(comm !== undefined);
  return comm;
}

async function untilClosed(comm: Comm): Promise<void> {
  while (!comm.closed) await systemPlatform.clock.sleep(10);
}

Deno.test("A relayed worker applies its own rules to the caller, even if the scheduler has none", async () => {
  await using stack = new AsyncDisposableStack();
  const { authorization: _, ...lenient } = ofScheduler;
  const { worker: { address }, poolOf, log } = await start(stack, lenient);
  for (const unit of ["users", "workers"]) {
    const pool = await poolOf(await pki.lenient(unit));
    await commTo(pool, address);
    await assertRejects(() => pool.call(address, TERMINATE, {}), Error, `the certificate "CN=${unit},`);
  }
  const stranger = await poolOf(await pki.lenient("strangers"));
  await assertRejects(() => commTo(stranger, address), CommAuthError, "the worker refuses the certificate");
  await log.line(/Refused a relayed connection: .*no rule of "authorization" fits/);
});

Deno.test("The relay passes on a caller's sandbox, and refuses observers", async () => {
  await using stack = new AsyncDisposableStack();
  const { worker: { address }, poolOf } = await start(stack);
  const handshake = handshakeInfo("", "", null, { sandbox: { net: true } });
  const sandboxed = await poolOf(await pki.security("admins"), { handshake });
  await assertRejects(() => sandboxed.call(address, RUN, {}), Error, "sandbox");
  const observer = await poolOf(await pki.security("watchers"));
  await assertRejects(() => commTo(observer, address), CommAuthError, 'The scheduler refuses "relay"');
});

Deno.test("The relay forwards only to registered workers, and only its owner opens a tunnel", async () => {
  await using stack = new AsyncDisposableStack();
  const { scheduler, worker, dial } = await start(stack);
  const { open_tunnel: OPEN, relay: RELAY } = RELAY_OPERATIONS;
  const own = newRelayedAddress(worker.address, scheduler.address, systemPlatform.ids);
  const stolen = { ...own, address: worker.address };
  assertMatch((await call(await dial(ofWorker), OPEN, stolen)).error ?? "", /secret does not belong/);
  const user = await pki.security("users");
  assertMatch((await call(await dial(user), OPEN, own)).error ?? "", /refuses "open_tunnel"/);
  assertEquals(await call(await dial(ofWorker), OPEN, own), {});
  for (const address of [own.address, scheduler.address]) {
    const { unavailable = "" } = await call(await dial(user), RELAY, { address });
    assertMatch(unavailable, /no worker with this address/);
  }
});

Deno.test("Only a worker with an open port can open its tunnel, on which it applies its own rules", async () => {
  await using stack = new AsyncDisposableStack();
  const { authorization: _, ...lenient } = ofScheduler;
  const { scheduler, add, dial, poolOf } = await start(stack, lenient);
  const { address } = await add();
  const claim = async () => {
    const request = { address, secret: systemPlatform.ids.uuid() };
    const { error = "" } = await call(await dial(ofWorker), RELAY_OPERATIONS.open_tunnel, request);
    assertMatch(error, /secret does not belong/); // despite the worker's own certificate
  };
  await claim();
  const cutOff = { platform: reachingOnly(scheduler.address), fallsBackToRelay: true };
  const user = await pki.lenient("users");
  const pool = await poolOf(user, cutOff);
  assert((await commTo(pool, address)).carrier !== undefined);
  await claim();
  await assertRejects(() => pool.call(address, TERMINATE, {}), Error, 'the certificate "CN=users,');

  const handshake = handshakeInfo("", "", null, { sandbox: { net: true } });
  const sandboxed = await connect(scheduler.address, {
    ...await loadCommOptions(user, "client", config),
    handshake,
  });
  stack.defer(() => sandboxed.abort());
  assertMatch((await call(sandboxed, RELAY_OPERATIONS.relay, { address })).error ?? "", /sandboxed task/);
});

Deno.test("Revoking either end, at the scheduler or at the worker, closes relayed connections", async () => {
  await using stack = new AsyncDisposableStack();
  const { scheduler, worker, poolOf } = await start(stack);
  const cases = [
    (caller: Security) => worker.reloadSecurity(revoking(ofWorker, caller)),
    (caller: Security) => scheduler.reloadSecurity(revoking(ofScheduler, caller)),
    () => scheduler.reloadSecurity(revoking(ofScheduler, ofWorker)),
  ];
  for (const revoke of cases) {
    const caller = await pki.security("users");
    const pool = await poolOf(caller);
    const comm = await commTo(pool, worker.address);
    await revoke(caller);
    await untilClosed(comm);
    const again = pool.call(worker.address, ECHO, { data: 1 }, undefined, { timeout: 30_000, tries: 1 });
    assert(isConnectionFailure(await assertRejects(() => again)));
  }
});

Deno.test("A caller reaches all relayed workers over one connection, within the limit on channels", async () => {
  await using stack = new AsyncDisposableStack();
  const { worker, add, hidden, poolOf } = await start(stack);
  const strict = await add({ ...hidden, limits: { channels: 2 } });
  const pool = await poolOf(await pki.security("users"));
  const [first, second] = [await commTo(pool, worker.address), await commTo(pool, strict.address)];
  assert(first.carrier !== undefined && first.carrier === second.carrier);
  const other = await poolOf(await pki.security("users"));
  await assertRejects(() => commTo(other, strict.address), CommClosed);
});

Deno.test("Without rules, a joined worker has only a worker's rights through the relay, and a token none", async () => {
  using _log = new LogWatch();
  await using stack = new AsyncDisposableStack();
  const joinPki = await JoinPki.make();
  const { security } = joinPki;
  const { address } = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, security, config }));
  const { options } = stack.use(await startDecoy(security));
  const worker = stack.use(await Worker.start(address, { security, config, nthreads: 1, ...options }));
  const joined = await loadCommOptions((await joinPki.joined()).security, "worker", config);
  const pool = stack.use(new ConnectionPool({ ...joined, scheduler: address }));
  await commTo(pool, worker.address);
  await assertRejects(() => pool.call(worker.address, TERMINATE, {}), Error, "is a worker");
  const context = await tokenContext(decodeToken(await joinPki.token(address)));
  const ofToken = stack.use(new ConnectionPool({ context, scheduler: address }));
  await assertRejects(() => commTo(ofToken, worker.address), CommAuthError, 'refuses "relay"');
});

Deno.test("The relay drops callers that read nothing once their host exceeds its limit", async () => {
  await using stack = new AsyncDisposableStack();
  const { worker: { address }, scheduler, poolOf, log } = await start(stack, ofScheduler, {
    queuedBytesPerHost: 4 * 2 ** 20,
  });
  const user = await pki.lenient("users");
  const data = new Uint8Array(3 * 2 ** 20);
  const reading = await poolOf(user, { compression: null });
  const echoed = async () => (await reading.call(address, ECHO, { data }) as Uint8Array).length;
  assertEquals(await echoed(), data.length);
  // Channels, because the buffers of a socket would take a whole reply.
  const { network, clock } = systemPlatform;
  const shared = stack.adopt(new SharedConnections(network, clock), (all) => all.abort());
  const options = await loadCommOptions(user, "client", config);
  for (let i = 0; i < 6; i++) {
    const stalled = await shared.connect(scheduler.address, options);
    await call(stalled, RELAY_OPERATIONS.relay, { address });
    await stalled.read(); // the worker's handshake
    stalled.write({ op: "echo", data }).catch(() => {}); // it may be dropped first
  }
  await log.line(/Dropped a relayed connection of .*: peers on 127\.0\.0\.1 are not reading fast enough/);
  await commTo(reading, address);
});
