// The refusals of joining, over real TLS, with and without authorization rules.
import { assertEquals, assertMatch, assertNotEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { connect } from "node:tls";
import { Client, Config, Scheduler, type Security, Worker } from "../../mod.ts";
import { connect as dial } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { messageOf } from "../../internal/errors.ts";
import { JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import { CHANNEL_OPERATIONS } from "../../protocol/messages/requests/open_channels.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { makeRequest } from "../../security/join/certificate_request.ts";
import { decodeToken } from "../../security/join/token.ts";
import { LogWatch } from "../support/logs.ts";
import { registration } from "../support/peers/registration.ts";
import {
  dialAs,
  join,
  type Member,
  requestOn,
  revoke,
  securityOfToken,
} from "../support/peers/token_holder.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { pollUntil } from "../support/poll.ts";

const [PKI, FOREIGN] = [await JoinPki.make(), await JoinPki.make()];

/** A scheduler, and a new token for it that allows submitting. */
interface Setting {
  readonly scheduler: Scheduler;
  readonly address: string;
  /** The ordinary certificates. */
  readonly security: Security;
  readonly token: string;
}

/** Asks for a certificate with a token, and adds `fields` to the request. */
async function joinWith({ address, token }: Setting, fields: object): Promise<unknown> {
  await using comm = await dialAs(address, securityOfToken(token), "client");
  const { request } = await makeRequest(decodeToken(token).id);
  return await call(comm, JOIN_OPERATIONS.join_cluster, { request: { ...request, ...fields } });
}

/** Sends `request` over plain `node:tls`. Returns the start of the answer; empty if the peer hangs up. */
async function firstBytes(url: string, security: Security, request = ""): Promise<string> {
  const { hostname: host, port } = new URL(url);
  const { tlsCaFile: ca, tlsClientCert: cert, tlsClientKey: key } = security;
  const socket = connect({ host, port: Number(port), ca, cert, key, checkServerIdentity: () => undefined });
  const { promise, resolve } = Promise.withResolvers<string>();
  socket.on("data", (bytes) => resolve(String(bytes)));
  for (const event of ["end", "error", "close"]) socket.on(event, () => resolve(""));
  if (request !== "") socket.write(request);
  return await promise.finally(() => socket.destroy());
}

/** Asserts that the scheduler hangs up on the worker's certificate in `shown`, and checks its reason. */
async function assertNoConnection(
  { address, security }: Setting,
  shown: Security,
  why: RegExp,
): Promise<void> {
  // This package's roles would not even dial with an expired certificate.
  const { tlsWorkerCert: tlsClientCert = "", tlsWorkerKey: tlsClientKey = "" } = shown;
  assertEquals(await firstBytes(address, { ...security, tlsClientCert, tlsClientKey }), "");
  await using comm = await dialAs(address, security, "client");
  const { body } = await call(comm, SCHEDULER_OPERATIONS.dashboard, { target: "/dashboard/refusals.json" });
  assertMatch(JSON.parse(body)[0].reason, why);
}

/** Asserts that the scheduler refuses a request from the certificate that `security` has for `role`. */
async function assertNoCertificate(
  { address }: Setting,
  op: "join_cluster" | "renew_certificate",
  { id, security }: Pick<Member, "id" | "security">,
  role: "client" | "worker",
  why: string,
): Promise<void> {
  await using comm = await dialAs(address, security, role);
  await assertRejects(() => requestOn(comm, op, id), Error, why);
}

/** What must be refused, and the check of that. */
const REFUSALS: Readonly<Record<string, (setting: Setting) => Promise<unknown>>> = {
  "an expired token": async (setting) => {
    await assertNoConnection(
      setting,
      securityOfToken(await PKI.token(setting.address, { ttlMs: -1000 })),
      /expired/,
    );
  },
  "a token that expires while its connection is open": async ({ address }) => {
    // A busy machine needs more time to connect.
    for (let ttlMs = 1200;; ttlMs *= 2) {
      const token = await PKI.token(address, { ttlMs });
      const { id, expires } = decodeToken(token);
      await using comm = await dialAs(address, securityOfToken(token), "client").catch(() => undefined);
      if (comm === undefined) continue;
      await pollUntil(() => Date.now() > expires.getTime() + 50);
      return await assertRejects(() => requestOn(comm, "join_cluster", id), Error, `${id} expired at`);
    }
  },
  "a truncated token": ({ address, token }) =>
    assertRejects(() => join(address, token.slice(0, -40)), Error, "it is cut off"),
  "a withdrawn token": async (setting) => {
    const { address, security, token } = setting;
    const { id } = decodeToken(token);
    await using open = await dialAs(address, securityOfToken(token), "client");
    await revoke(address, security, "token", id);
    await assertRejects(() => requestOn(open, "join_cluster", id), CommClosed);
    await assertNoConnection(setting, securityOfToken(token), /is revoked \(token-/);
  },
  "the token of a revoked worker": async (setting) => {
    const { address, security, token } = setting;
    await revoke(address, security, "worker", (await join(address, token)).id);
    await assertNoConnection(setting, securityOfToken(token), /is closed to new joins/);
  },
  "a foreign token": async (setting) => {
    await assertNoConnection(
      setting,
      securityOfToken(await FOREIGN.token(setting.address)),
      /whose issuer is not trusted/,
    );
  },
  "a token as a client's certificate": ({ address, token }) =>
    assertRejects(
      () => Client.connect(address, { security: securityOfToken(token) }),
      Error,
      "is a join token",
    ),
  "a token as a worker's certificate": async ({ address, token }) => {
    await using comm = await dialAs(address, securityOfToken(token), "worker");
    const request = registration("tls://127.0.0.1:1", "impostor");
    const { status, message = "" } = await call(comm, SCHEDULER_OPERATIONS["register-worker"], request);
    assertMatch(`${status}: ${message}`, /^error: .*is a join token/);
  },
  "a token at a worker": async ({ address, security, token }) => {
    await using worker = await Worker.start(address, { security, nthreads: 1 });
    assertNotEquals(await firstBytes(worker.address, security), "");
    assertEquals(await firstBytes(worker.address, securityOfToken(token)), "");
  },
  "a token at the dashboard": async ({ scheduler: { dashboardLink = "" }, security, token }) => {
    const request = "GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
    assertMatch(await firstBytes(dashboardLink, security, request), /^HTTP\/1.1 200/);
    assertEquals(await firstBytes(dashboardLink, securityOfToken(token), request), "");
  },
  "a request for other names": (setting) =>
    assertRejects(() => joinWith(setting, { names: ["scheduler"] }), Error, "the scheduler chooses"),
  "a request for another role": (setting) =>
    assertRejects(() => joinWith(setting, { role: "client" }), Error, "the scheduler chooses"),
  "a request for a key that the sender does not have": async (setting) => {
    const { publicKey } = (await makeRequest(decodeToken(setting.token).id)).request;
    await assertRejects(() => joinWith(setting, { publicKey }), Error, "does not prove");
  },
  "a renewal in the name of another worker": async (setting) => {
    const { address, token } = setting;
    const [{ security }, { id }] = [await join(address, token), await join(address, token)];
    await assertNoCertificate(setting, "renew_certificate", { id, security }, "worker", "does not prove");
  },
  "a revoked worker that renews": async (setting) => {
    const { address, security, token } = setting;
    const member = await join(address, token);
    await using open = await dialAs(address, member.security, "worker");
    await revoke(address, security, "worker", member.id);
    await assertRejects(() => requestOn(open, "renew_certificate", member.id), CommClosed);
    await assertNoConnection(setting, member.security, /is revoked \(worker-/);
  },
  "a worker of a withdrawn token": async (setting) => {
    const { address, security, token } = setting;
    const member = await join(address, token);
    await revoke(address, security, "token", decodeToken(token).id);
    await assertNoConnection(setting, member.security, /CN=worker-.* is revoked \(token-/);
  },
  "a renewal by a worker's tasks": async (setting) => {
    const member = await join(setting.address, setting.token);
    await assertNoCertificate(setting, "renew_certificate", member, "client", "this needs a worker");
  },
  "a renewal by an ordinary worker": async (setting) => {
    const ordinary = { id: (await join(setting.address, setting.token)).id, security: setting.security };
    await assertNoCertificate(setting, "renew_certificate", ordinary, "worker", "only a worker that joined");
  },
  "a join by an ordinary client": async (setting) => {
    const ordinary = { id: decodeToken(setting.token).id, security: setting.security };
    await assertNoCertificate(setting, "join_cluster", ordinary, "client", 'refuses "join_cluster"');
  },
  "a joined worker that asks for a second id": async (setting) => {
    const member = await join(setting.address, setting.token);
    await assertNoCertificate(setting, "join_cluster", member, "worker", "this needs a join token");
  },
  "a joined worker's certificate as a client's": async ({ address, token }) => {
    const { security } = await join(address, token);
    const shown = { ...security, tlsClientCert: security.tlsWorkerCert ?? "" };
    await assertRejects(() => Client.connect(address, { security: shown }), Error, "is a worker");
  },
  "the certificate of a joined worker's tasks as a worker's": async ({ address, token }) => {
    await using comm = await dialAs(address, (await join(address, token)).security, "client");
    const request = registration("tls://127.0.0.1:1", "impostor");
    const { status, message = "" } = await call(comm, SCHEDULER_OPERATIONS["register-worker"], request);
    assertMatch(`${status}: ${message}`, /^error: .*this needs a worker/);
  },
  "a joined worker that acts for an ordinary one, or commands it": async ({ address, security, token }) => {
    await using worker = await Worker.start(address, { security, nthreads: 1 });
    const member = await join(address, token);
    const requests = [
      [address, "unregister", { address: worker.address }, "may not act for the worker"],
      [address, "retire_workers", { workers: [worker.address] }, "may not act for the worker"],
      [address, "who_has", {}, "may not list all keys"],
      [worker.address, "run", {}, "is a worker"],
      [worker.address, "free_keys", { keys: [] }, "is a worker"],
    ] as const;
    for (const [to, op, fields, why] of requests) {
      await using comm = await dialAs(to, member.security, "worker");
      assertStringIncludes(await call(comm, untyped(op), fields).then(JSON.stringify, messageOf), why);
    }
  },
  "a revocation by a joined worker's tasks": async ({ address, token }) => {
    const { security } = await join(address, token);
    await assertRejects(() => revoke(address, security, "token", decodeToken(token).id), Error, "administer");
  },
};

for (const [rules, more] of [["with", { authorization: PKI.rules }], ["without", {}]] as const) {
  const security = { ...PKI.security, ...more };
  const config = new Config(); // or revocations would be saved in the user's own files
  const start = () =>
    Scheduler.start({ host: "127.0.0.1", port: 0, security, config, dashboardAddress: "127.0.0.1:0" });

  for (const [what, check] of Object.entries(REFUSALS)) {
    Deno.test(`Scheduler ${rules} rules refuses ${what}`, async () => {
      using _log = new LogWatch();
      await using scheduler = await start();
      const { address } = scheduler;
      const token = await PKI.token(address, { allowSubmit: true });
      await check({ scheduler, address, security, token });
      assertMatch((await join(address, await PKI.token(address))).id, /^worker-/, "Another token must work");
    });
  }

  Deno.test(`Scheduler ${rules} rules refuses a token every operation but joining`, async () => {
    using _log = new LogWatch();
    await using scheduler = await start();
    const holder = securityOfToken(await PKI.token(scheduler.address, { allowSubmit: true }));
    const ops = [...Object.keys({ ...SCHEDULER_OPERATIONS, ...CHANNEL_OPERATIONS }), "no_such_operation"];
    const options = await loadCommOptions(holder, "client");
    for (const op of ops.filter((op) => op !== "join_cluster")) {
      await using comm = await dial(scheduler.address, options);
      const reply = await call(comm, untyped(op), {}).then(JSON.stringify, messageOf);
      const why = op === "worker_settings" ? /only the token of a Slurm job/ : /is a join token/;
      assertMatch(reply, why, `${op}: ${reply}`);
    }
  });
}

Deno.test("Scheduler refuses a joined worker at a plain address, also if it allows plain text", async () => {
  using _log = new LogWatch();
  const security = { ...PKI.security, requireEncryption: false };
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    security,
    config: new Config(),
  });
  const member = await join(scheduler.address, await PKI.token(scheduler.address));
  await using comm = await dialAs(scheduler.address, member.security, "worker");
  const request = registration("tcp://127.0.0.1:1", "plain");
  const { status, message = "" } = await call(comm, SCHEDULER_OPERATIONS["register-worker"], request);
  assertMatch(`${status}: ${message}`, /^error: .*joined by token must use TLS/);
});
