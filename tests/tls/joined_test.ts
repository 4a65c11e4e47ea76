/** What the certificates of tokens and joined workers allow, over real TLS connections. */

import {
  assert,
  assertEquals,
  assertNotEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { securityMetrics } from "../../comm/http/process_metrics.ts";
import { exposition, metricsWith } from "../../comm/http/prometheus_format.ts";
import type { ByteStream } from "../../comm/transport/byte_stream.ts";
import { nodeTls } from "../../comm/transport/tls/node_tls.ts";
import { withLevel } from "../../security/access_level.ts";
import { makeRequest } from "../../security/join/certificate_request.ts";
import { signRequest } from "../../security/join/sign_request.ts";
import { decodeToken, tokenContext } from "../../security/join/token.ts";
import { joinedOf, joinUris } from "../../security/join_ids.ts";
import { Credentials } from "../../security/live/credentials.ts";
import { loadTlsContext, type TlsContext } from "../../security/live/tls_context.ts";
import type { PeerTerms } from "../../security/live/verify_peer.ts";
import { loadSigner, type Pair } from "../../security/material/certificate_authority.ts";
import { SecurityError } from "../../security/material/errors.ts";
import type { Security } from "../../security/security.ts";
import type { PeerCertificate } from "../../security/tls_session_info.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import {
  type CertificateContent,
  keyPem,
  makeCertificate,
  makeKeys,
} from "../../security/x509/issue_certificate.ts";
import { JoinPki } from "../support/pki/join_pki.ts";

const ADDRESS = "tls://127.0.0.1:8786";
const WORKER_ID = "worker-0123456789ab-0123456789ab";
const pki = await JoinPki.make();
const RULED: Security = { ...pki.security, authorization: pki.rules };

/** One attempt to connect. Each end has the peer that it accepted, or the message of its refusal. */
interface Link extends AsyncDisposable {
  readonly atListener: PeerCertificate | string;
  readonly atDialler: PeerCertificate | string;
  readonly accepted: ByteStream | undefined;
}

async function link(dialler: TlsContext, context: TlsContext, terms: PeerTerms = {}): Promise<Link> {
  const arrived = Promise.withResolvers<ByteStream | Error>();
  const listener = await nodeTls.listen({
    hostname: "127.0.0.1",
    port: 0,
    context,
    acceptsTokens: terms.acceptsTokens,
    onConnection: arrived.resolve,
    onRefused: arrived.resolve,
  });
  const { port } = listener.addr;
  const dialled = await nodeTls.dial({ hostname: "127.0.0.1", port, context: dialler, expect: terms.expect })
    .catch((error: Error) => error);
  const accepted = await arrived.promise;
  const outcome = (end: ByteStream | Error) => end instanceof Error ? end.message : end.tls?.peer ?? "no TLS";
  return {
    atListener: outcome(accepted),
    atDialler: outcome(dialled),
    accepted: accepted instanceof Error ? undefined : accepted,
    async [Symbol.asyncDispose]() {
      const streams = [dialled, accepted].filter((end): end is ByteStream => !(end instanceof Error));
      for (const stream of streams) stream.abort();
      await Promise.all([listener.close(), ...streams.map((stream) => stream.close())]);
    },
  };
}

/** Returns how a scheduler with `security` sees `dialler`. */
async function atScheduler(
  dialler: TlsContext,
  security: Security = pki.security,
): Promise<PeerCertificate | string> {
  await using made = await link(dialler, await loadTlsContext(security, "scheduler"), {
    acceptsTokens: true,
  });
  return made.atListener;
}

function admitted(outcome: PeerCertificate | string): PeerCertificate {
  assert(typeof outcome !== "string", String(outcome));
  return outcome;
}

function assertRefused(outcome: PeerCertificate | string, why: string): void {
  assert(typeof outcome === "string", `accepted ${JSON.stringify(outcome)}`);
  assertStringIncludes(outcome, why);
}

/** Signs any content with the key of `by`. */
async function signedBy(
  by: Pair,
  content: Pick<CertificateContent, "subject" | "uris" | "ca">,
): Promise<Pair> {
  const [keys, { issuer, certificate: { validFrom, validTo } }] = [await makeKeys(), await loadSigner(by)];
  const cert = await makeCertificate({ ...content, validFrom, validTo, issuer, publicKey: keys.publicKey });
  return { cert: cert + by.cert, key: await keyPem(keys) };
}

/** Returns the context of a role that has learned the worker issuer from its scheduler. */
async function informed(security: Security, role: "client" | "worker"): Promise<TlsContext> {
  const context = await loadTlsContext(security, role);
  context.receive({ revoked: [], roots: [pki.issuers.worker.cert] });
  return context;
}

function asWorker({ cert, key }: Pair): Promise<TlsContext> {
  return informed({ tlsCaFile: pki.authority.cert, tlsWorkerCert: cert, tlsWorkerKey: key }, "worker");
}

Deno.test("a token, a joined worker and its tasks get their rights from the issuer, with and without rules", async () => {
  const text = await pki.token(ADDRESS, { allowSubmit: true });
  const { id, token, security } = await pki.joined({ token: text });
  const ids = { token, issuer: pki.issuers.id, allowSubmit: true };
  const everybodyAdministers: Security = {
    ...pki.security,
    authorization: {
      rules: [{ cn: "scheduler", role: "scheduler" }, { role: "client", access: "administer" }],
    },
  };
  for (const own of [pki.security, RULED, everybodyAdministers]) {
    const contexts = [
      await tokenContext(decodeToken(text)),
      await loadTlsContext(security, "worker"),
      await loadTlsContext(security, "client"),
    ];
    const peers: PeerCertificate[] = [];
    for (const context of contexts) peers.push(admitted(await atScheduler(context, own)));
    assertEquals(peers.map(({ grant, joined }) => [grant, joined]), [
      [{ role: "join", access: "observe" }, { kind: "token", id: token, ...ids }],
      [{ role: "worker", access: "submit" }, { kind: "worker", id, ...ids }],
      [{ role: "client", access: "submit" }, { kind: "client", id, ...ids }],
    ]);
    assertEquals(new Set(peers.map(({ identity }) => identity)).size, 3);
  }
});

Deno.test("only the scheduler's listener for tokens accepts one, and only its own while it is valid", async () => {
  const token = await tokenContext(decodeToken(await pki.token(ADDRESS)));
  await using worker = await link(token, await loadTlsContext(pki.security, "worker"), {
    acceptsTokens: true,
  });
  assertRefused(worker.atListener, "whose issuer is not trusted here");
  await using dashboard = await link(token, await loadTlsContext(pki.security, "scheduler"));
  assertRefused(dashboard.atListener, "whose issuer is not trusted here");

  const foreign = decodeToken(await (await JoinPki.make()).token(ADDRESS));
  assertRefused(await atScheduler(await asWorker(foreign)), "whose issuer is not trusted here");
  const expired = await asWorker(decodeToken(await pki.token(ADDRESS)));
  expired.replaceCertificate(decodeToken(await pki.token(ADDRESS, { ttlMs: -60_000 })));
  assertRefused(await atScheduler(expired), "has expired");
});

Deno.test("a scheduler does not trust the token issuer when it dials", async () => {
  const server = await signedBy(pki.issuers.token, {
    subject: [["CN", "x"]],
    uris: joinUris("token", "token-0123456789ab"),
  });
  await using made = await link(await loadTlsContext(pki.security, "scheduler"), await asWorker(server));
  assertRefused(made.atDialler, "does not lead to the CA");
});

Deno.test("the key of an issuer can sign nothing but its own kind of certificate", async () => {
  const { worker, token, id } = pki.issuers;
  const subject = parseCertificate(pki.security.tlsSchedulerCert ?? "").subject;
  const tokenUris = joinUris("token", "token-0123456789ab");
  const workerUris = joinUris("worker", WORKER_ID);
  const below = (uris: string[]) =>
    signedBy(worker, { subject: parseCertificate(worker.cert).subject, uris, ca: true });
  const cases: Readonly<Record<string, Pair>> = {
    "the scheduler's names": await signedBy(worker, { subject }),
    "a client that may submit": await signedBy(worker, { subject, uris: withLevel([], "submit") }),
    "an observer from the token issuer": await signedBy(token, { subject, uris: withLevel([], "observe") }),
    "a token from the worker issuer": await signedBy(worker, { subject, uris: tokenUris }),
    "a worker from the token issuer": await signedBy(token, { subject, uris: workerUris }),
    "no id from the token issuer": await signedBy(token, { subject }),
    "a further CA without a marker": await signedBy(await below([]), { subject }),
    "a further CA for tokens": await signedBy(await below(joinUris("token-issuer", id)), {
      subject,
      uris: tokenUris,
    }),
    "a further CA with another id": await signedBy(
      await below(joinUris("worker-issuer", "issuer-0123456789ab")),
      { subject, uris: workerUris },
    ),
  };
  const { trust } = await loadTlsContext(pki.security, "scheduler");
  for (const [name, pair] of Object.entries(cases)) {
    const context = await asWorker(pair);
    assertEquals(typeof await atScheduler(context), "string", name);
    // Deno's TLS already refuses a further CA, but OpenSSL does not.
    const verdict = trust.admit(
      context.chain,
      { now: new Date(), purpose: "client" },
      { acceptsTokens: true },
    );
    assertStringIncludes("kind" in verdict ? verdict.reason : "", "may not sign such a certificate", name);
  }
});

Deno.test("a certificate from the worker issuer is never the scheduler, and has no other certificate's identity", async () => {
  const names = {
    subject: [["OU", "scheduler"], ["CN", "scheduler"]],
    uris: joinUris("worker", WORKER_ID),
  } as const;
  const joined = await asWorker(await signedBy(pki.issuers.worker, names));
  const ordinary = await asWorker(await pki.authority.issue(names.subject, names));
  for (const security of [pki.security, RULED]) {
    await using made = await link(await informed(security, "client"), joined, { expect: "scheduler" });
    assertRefused(made.atDialler, "is a worker, and a scheduler was expected");
  }
  const [one, other] = [admitted(await atScheduler(joined)), admitted(await atScheduler(ordinary))];
  assertEquals([one.subject, other.joined], [other.subject, undefined]);
  assertNotEquals(one.identity, other.identity);
});

Deno.test("a joined worker accepts only the token's scheduler as its scheduler", async () => {
  const worker = await loadTlsContext((await pki.joined()).security, "worker");
  const scheduler = await loadTlsContext(pki.security, "scheduler");
  const other = await asWorker(await pki.authority.issue([["OU", "scheduler"], ["CN", "other"]]));
  await using right = await link(worker, scheduler, { expect: "scheduler" });
  admitted(right.atDialler);
  await using wrong = await link(worker, other, { expect: "scheduler" });
  assertRefused(wrong.atDialler, "does not have the names of the scheduler");

  worker.receive({ revoked: [], rules: pki.rules.rules });
  await using calling = await link(other, worker);
  assertRefused(calling.atListener, "does not have the names of the scheduler");
  await using called = await link(scheduler, worker);
  assertEquals(admitted(called.atListener).grant?.role, "scheduler");
});

Deno.test("a revoked id refuses its certificates and those below, and a worker's closes its token", async () => {
  const text = await pki.token(ADDRESS, { allowSubmit: true });
  const [first, second, stranger] = [
    await pki.joined({ token: text }),
    await pki.joined({ token: text }),
    await pki.joined(),
  ];
  const peers = {
    token: await tokenContext(decodeToken(text)),
    first: await loadTlsContext(first.security, "worker"),
    tasks: await loadTlsContext(first.security, "client"),
    second: await loadTlsContext(second.security, "worker"),
    stranger: await loadTlsContext(stranger.security, "worker"),
    ordinary: await loadTlsContext(pki.security, "worker"),
  };
  const left = async (id: string): Promise<string[]> => {
    const names: string[] = [];
    for (const [name, peer] of Object.entries(peers)) {
      const outcome = await atScheduler(peer, { ...pki.security, tlsRevoked: [id] });
      if (typeof outcome === "string") assertStringIncludes(outcome, id);
      else names.push(name);
    }
    return names;
  };
  assertEquals(await left(first.id), ["second", "stranger", "ordinary"]);
  assertEquals(await left(first.token), ["stranger", "ordinary"]);
  assertEquals(await left(pki.issuers.id), ["ordinary"]);
});

Deno.test("TlsContext.receive closes connections, survives a reload, and replaces the earlier policy", async () => {
  const { id, security } = await pki.joined();
  const [joined, context] = [
    await loadTlsContext(security, "worker"),
    await informed(pki.security, "worker"),
  ];
  const roots = [pki.issuers.worker.cert];
  await using open = await link(joined, context);
  const read = open.accepted?.read() ?? Promise.resolve();
  context.receive({ revoked: [id], roots });
  await assertRejects(() => read, Error, `is revoked (${id})`);

  assertThrows(() => context.receive({ revoked: ["nonsense"] }), SecurityError, "nonsense");
  await context.reload();
  await using refused = await link(joined, context);
  assertRefused(refused.atListener, "is revoked");

  assertThrows(
    () => context.receive({ revoked: [], roots: [pki.authority.cert] }),
    SecurityError,
    "not a worker issuer",
  );
  context.receive({ revoked: [] });
  await using unknown = await link(joined, context);
  assertRefused(unknown.atListener, "whose issuer is not trusted here");

  context.receive({ revoked: [], roots });
  await using again = await link(joined, context);
  admitted(again.atListener);
});

Deno.test("TlsContext.sharedPolicy gives a joined worker the scheduler's CAs, rules and revocations", async () => {
  const next = await JoinPki.make();
  const serial = parseCertificate(pki.security.tlsWorkerCert ?? "").serial;
  const tlsCaFile = pki.authority.cert + next.authority.cert;
  const scheduler = await loadTlsContext({ ...RULED, tlsCaFile, tlsRevoked: [serial] }, "scheduler");
  const worker = await loadTlsContext((await pki.joined()).security, "worker");
  worker.receive(scheduler.sharedPolicy());
  await worker.reload();
  await using client = await link(await informed({ ...next.security, tlsCaFile }, "client"), worker);
  assertEquals(admitted(client.atListener).grant, { role: "client", access: "administer" });
  await using revoked = await link(await informed(pki.security, "worker"), worker);
  assertRefused(revoked.atListener, "is revoked");
});

Deno.test("TlsContext.replaceCertificate presents a renewal with the same identity, also after a reload", async () => {
  const { id, security } = await pki.joined();
  const [worker, scheduler] = [
    await loadTlsContext(security, "worker"),
    await loadTlsContext(pki.security, "scheduler"),
  ];
  const before = admitted(await atScheduler(worker));
  const own = joinedOf(worker.chain);
  assert(own !== undefined);
  const { key, request } = await makeRequest(id);
  const { workerCert: cert } = await signRequest(scheduler, own, request, 60_000);
  assertThrows(
    () => worker.replaceCertificate({ cert, key: security.tlsWorkerKey ?? "" }),
    SecurityError,
    "does not belong",
  );
  worker.replaceCertificate({ cert, key });
  await worker.reload();
  await using made = await link(scheduler, worker, { expect: "worker" });
  const after = admitted(made.atDialler);
  assertEquals([after.identity, after.serial], [before.identity, parseCertificate(cert).serial]);
});

Deno.test("the expiry metric, on which alerts fire two weeks ahead, leaves out a joined worker's certificate", async () => {
  const labelsOf = async (security: Security) => {
    await using credentials = new Credentials(await loadTlsContext(security, "worker"));
    const text = exposition(securityMetrics(metricsWith("worker"), credentials.facts()));
    return Array.from(text.matchAll(/certificate="(\w+)"/g), ([, label]) => label);
  };
  assertEquals(
    [await labelsOf(pki.security), await labelsOf((await pki.joined()).security)],
    [["own", "ca"], ["ca"]],
  );
});
