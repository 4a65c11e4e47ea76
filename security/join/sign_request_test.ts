import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import type { JoinedPeer } from "../../protocol/messages/types/access_grant.ts";
import { JoinPki } from "../../tests/support/pki/join_pki.ts";
import { AuthorizationRules } from "../authorization.ts";
import { joinedOf, newJoinId, newWorkerId } from "../join_ids.ts";
import { loadTlsContext } from "../live/tls_context.ts";
import { SecurityError } from "../material/errors.ts";
import { keyBelongsTo } from "../material/keys.ts";
import { certificatesOf, sourceOf } from "../material/pem.ts";
import { parseCertificate } from "../x509/certificate.ts";
import { type CertificateRequest, makeRequest, renewalTime } from "./certificate_request.ts";
import { signRequest } from "./sign_request.ts";

const DAY_MS = 86_400_000;
const pki = await JoinPki.make();
const scheduler = await loadTlsContext(pki.security, "scheduler");
const id = newJoinId("token");
const TOKEN: JoinedPeer = { kind: "token", id, token: id, issuer: pki.issuers.id, allowSubmit: false };
const WORKER: JoinedPeer = { ...TOKEN, kind: "worker", id: newWorkerId(id) };

const ownerOf = (pem: string = "") => joinedOf(certificatesOf(sourceOf("signed", pem)));

Deno.test("signRequest gives each join a new id, a renewal the same, and a client's certificate only if allowed", async () => {
  const { key, request } = await makeRequest(id);
  const [first, second] = [
    await signRequest(scheduler, TOKEN, request, DAY_MS),
    await signRequest(scheduler, TOKEN, request, DAY_MS),
  ];
  assertNotEquals(first.id, second.id);
  assertEquals([ownerOf(first.workerCert), first.clientCert], [{ ...WORKER, id: first.id }, undefined]);
  assert(keyBelongsTo(key, parseCertificate(first.workerCert)));

  const allowed = { ...WORKER, allowSubmit: true };
  const renewed = await signRequest(scheduler, allowed, (await makeRequest(WORKER.id)).request, DAY_MS);
  assertEquals(
    [ownerOf(renewed.workerCert), ownerOf(renewed.clientCert)],
    [allowed, {
      ...allowed,
      kind: "client",
    }],
  );
  // A peer that knows only rules must not take the tasks for an administrator.
  assertEquals(
    new AuthorizationRules(pki.rules).grant(parseCertificate(renewed.clientCert ?? "")),
    undefined,
  );
});

Deno.test("signRequest backdates a certificate and ends it with its issuer, and renewalTime is at two thirds", async () => {
  const { request } = await makeRequest(id);
  const before = Date.now();
  const certificate = parseCertificate((await signRequest(scheduler, TOKEN, request, 3 * DAY_MS)).workerCert);
  const after = Date.now();
  const times = [
    certificate.validFrom.getTime() + 300_000,
    renewalTime(certificate) - 2 * DAY_MS,
    certificate.validTo.getTime() - 3 * DAY_MS,
  ];
  for (const time of times) assert(time >= before - 1000 && time <= after + 1000, `${time - before} ms`);
  const { validTo } = await signRequest(scheduler, TOKEN, request, 100_000 * DAY_MS);
  assertEquals(validTo, parseCertificate(pki.issuers.worker.cert).validTo);
});

Deno.test("signRequest refuses a request without a proof of its key for this requester", async () => {
  const [{ request }, { request: other }] = [await makeRequest(id), await makeRequest(id)];
  const p384 = await crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-384" }, true, ["sign"]);
  const cases: readonly CertificateRequest[] = [
    { ...request, publicKey: other.publicKey },
    (await makeRequest(newJoinId("token"))).request,
    { ...request, proof: new Uint8Array() },
    { ...request, proof: new Uint8Array(64) },
    { ...request, publicKey: new Uint8Array() },
    { ...request, publicKey: request.publicKey.with(-1, (request.publicKey.at(-1) ?? 0) ^ 1) },
    { ...request, publicKey: new Uint8Array(await crypto.subtle.exportKey("spki", p384.publicKey)) },
  ];
  for (const bad of cases) {
    await assertRejects(
      () => signRequest(scheduler, TOKEN, bad, DAY_MS),
      SecurityError,
      "The certificate request ",
    );
  }
});

Deno.test("signRequest refuses tasks, revoked ids and replaced issuers, and needs a scheduler's issuers", async () => {
  const revoking = await loadTlsContext({ ...pki.security, tlsRevoked: [WORKER.id] }, "scheduler");
  const cases = [
    [scheduler, { ...WORKER, kind: "client" }, "not its tasks"],
    [scheduler, { ...WORKER, issuer: newJoinId("issuer") }, "needs a new token"],
    [revoking, WORKER, "is revoked"],
    [revoking, TOKEN, "is closed to new joins"],
    [await loadTlsContext(pki.security, "worker"), TOKEN, "has no issuers"],
  ] as const;
  for (const [context, peer, why] of cases) {
    const { request } = await makeRequest(peer.id);
    await assertRejects(() => signRequest(context, peer, request, DAY_MS), SecurityError, why);
  }
});
